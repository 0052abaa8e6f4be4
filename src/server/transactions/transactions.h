#pragma once

#include <memory>

#include "server/core/service.h"

namespace lakestream::server {

class TopicsService;
namespace txn {
struct Background;
class Ledgers;
class Sweeper;
class TransactionStore;
}  // namespace txn

/// The stored state of transactions (docs/adr/0042-transactions.md), for the services that serve their requests.
/// Thread safety: any thread.
class Transactions final : public Service {
 public:
  Transactions(GatewayContext& gateway, TopicsService& topics);
  ~Transactions() override;

  /// By the settings.
  bool enabled() const { return enabled_; }
  txn::Background& background();
  txn::Ledgers& ledgers();
  txn::TransactionStore& store();
  txn::Sweeper& sweeper();

  Task<Status> Start(OpContext context) override;
  Task<void> Stop(OpContext context) override;
  void Collect(MetricSink& sink) const override;

 private:
  struct Impl;
  const bool enabled_;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::server

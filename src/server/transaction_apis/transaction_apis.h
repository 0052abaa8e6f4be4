#pragma once

#include <memory>

#include "server/core/service.h"

namespace lakestream::server {

class TopicsService;
class Transactions;

/// The APIs of a transaction coordinator. Any gateway serves any transactional ID. Add it after ProduceService, whose
/// InitProducerId it wraps.
class TransactionApis final : public Service {
 public:
  TransactionApis(GatewayContext& gateway, TopicsService& topics, Transactions& transactions);
  ~TransactionApis() override;

  void Register(Router& router) override;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::server

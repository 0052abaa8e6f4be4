#pragma once

#include <memory>

#include "server/core/service.h"

namespace lakestream::server {

struct FetchState;
class Partitions;
class TopicsService;

/// Fetch, ListOffsets, OffsetForLeaderEpoch and DeleteRecords. Any gateway serves them for any partition.
class FetchService final : public Service {
 public:
  FetchService(GatewayContext& gateway, TopicsService& topics, Partitions& partitions);
  ~FetchService() override;

  FetchState& state() { return *state_; }

  void Register(Router& router) override;
  void Collect(MetricSink& sink) const override;

 private:
  std::unique_ptr<FetchState> state_;
};

}  // namespace lakestream::server

#pragma once

#include <memory>

#include "server/core/service.h"

namespace lakestream::server {

class TopicsService;
namespace groups {
class Coordinator;
}

/// Consumer groups of both protocols, their committed offsets and their admin APIs.
class GroupsService final : public Service {
 public:
  GroupsService(GatewayContext& gateway, TopicsService& topics);
  ~GroupsService() override;

  void Register(Router& router) override;
  Task<Status> Start(OpContext context) override;
  Task<void> Drain(OpContext context) override;
  Task<void> Stop(OpContext context) override;
  void Collect(MetricSink& sink) const override;

 private:
  std::unique_ptr<groups::Coordinator> coordinator_;
};

}  // namespace lakestream::server

#pragma once

#include <functional>
#include <memory>

#include "server/core/service.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server {

namespace groups {
class GroupConfigs;
}

/// Metadata and the admin APIs for topics and configs. It owns what other services know about topics, so it starts
/// before them and stops after them.
class TopicsService final : public Service {
 public:
  explicit TopicsService(GatewayContext& gateway);
  ~TopicsService() override;

  /// Runs before a topic's stream, with this stored name, is dropped.
  using DropHook = std::function<Task<void>(OpContext, std::string)>;

  TopicCache& cache();
  groups::GroupConfigs& group_configs();
  /// Call before Start.
  void BeforeDrop(DropHook hook);

  void Register(Router& router) override;
  Task<Status> Start(OpContext context) override;
  Task<void> Stop(OpContext context) override;
  void Collect(MetricSink& sink) const override;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::server

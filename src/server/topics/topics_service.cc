#include "server/topics/topics_service.h"

#include <utility>

#include "server/core/metric_sink.h"
#include "server/topics/topic_admin.h"

namespace lakestream::server {

struct TopicsService::Impl {
  explicit Impl(GatewayContext& gateway) : cache(gateway), time_index(gateway), admin(gateway, cache) {}

  TopicCache cache;
  TimeIndex time_index;
  TopicAdmin admin;
};

TopicsService::TopicsService(GatewayContext& gateway) : impl_(std::make_unique<Impl>(gateway)) {
  impl_->cache.OnChange([this](const TopicPtr& before, const TopicPtr& after) {
    if (after != nullptr) return;
    for (const LogId log : before->stream.logs) impl_->time_index.Forget(log);
  });
}

TopicsService::~TopicsService() = default;

TopicCache& TopicsService::cache() { return impl_->cache; }
TimeIndex& TopicsService::time_index() { return impl_->time_index; }

void TopicsService::Register(Router& router) {
  AddMetadataApis(router, impl_->admin);
  AddTopicApis(router, impl_->admin);
  AddConfigApis(router, impl_->admin);
  AddAlterConfigApis(router, impl_->admin);
  AddReplicaApis(router, impl_->admin);
}

Task<Status> TopicsService::Start(OpContext context) {
  impl_->time_index.Start();
  return impl_->cache.Start(std::move(context));
}

Task<void> TopicsService::Stop(OpContext context) {
  impl_->admin.CancelDrops();
  co_await impl_->cache.Stop();
  co_await impl_->time_index.Stop(std::move(context));
}

void TopicsService::Collect(MetricSink& sink) const {
  double partitions = 0;
  const std::vector<TopicPtr> topics = impl_->cache.List();
  for (const TopicPtr& topic : topics) partitions += topic->partitions();
  sink.Gauge("lakestream_gateway_topics", "Topics of the deployment.", static_cast<double>(topics.size()));
  sink.Gauge("lakestream_gateway_unreadable_topics", "Topics whose definition cannot be read.",
             static_cast<double>(impl_->cache.ListUnreadable().size()));
  sink.Gauge("lakestream_gateway_partitions", "Partitions of all topics.", partitions);
  sink.Counter("lakestream_gateway_catalog_scans_total", "Scans of the definitions of all topics.",
               static_cast<double>(impl_->cache.scans()));
}

}  // namespace lakestream::server

#include "server/groups/groups_service.h"

#include "server/core/metric_sink.h"
#include "server/core/settings.h"
#include "server/groups/handlers.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {
namespace {

groups::GroupConfig ReadGroupConfig(Settings& settings) {
  groups::GroupConfig config;
  const auto millis = [&](const char* name, Duration& value, std::int64_t min) {
    value = std::chrono::milliseconds(settings.Int(name, ToMillis(value), min, INT32_MAX));
  };
  const auto count = [&](const char* name, std::size_t& value, std::int64_t min, std::int64_t max) {
    value = static_cast<std::size_t>(settings.Int(name, static_cast<std::int64_t>(value), min, max));
  };
  millis("group.initial.rebalance.delay.ms", config.initial_rebalance_delay, 0);
  millis("group.min.session.timeout.ms", config.min_session_timeout, 1);
  millis("group.max.session.timeout.ms", config.max_session_timeout, 1);
  millis("group.consumer.session.timeout.ms", config.consumer_session_timeout, 1);
  millis("group.consumer.heartbeat.interval.ms", config.consumer_heartbeat_interval, 1);
  millis("offsets.retention.check.interval.ms", config.retention_check_interval, 100);
  count("group.max.size", config.max_size, 1, INT32_MAX);
  count("group.consumer.max.size", config.consumer_max_size, 1, INT32_MAX);
  // A full page of offsets must fit into one record.
  count("offset.metadata.max.bytes", config.max_metadata_bytes, 0, 12'000);
  count("group.max.active", config.max_active_groups, 1, INT32_MAX);
  count("group.memory.bytes", config.memory_bytes, std::int64_t{1} << 20, std::int64_t{1} << 40);

  // Longer than a century is forever, and would overflow.
  constexpr std::int64_t kCenturyMinutes = std::int64_t{100} * 366 * 24 * 60;
  const std::int64_t minutes =
      settings.Int("offsets.retention.minutes", config.retention / std::chrono::minutes(1), 1, INT32_MAX);
  config.retention = std::chrono::minutes(std::min(minutes, kCenturyMinutes));
  const std::string policy =
      settings.Choice("group.consumer.migration.policy", {"bidirectional", "upgrade", "downgrade", "disabled"});
  config.upgrade = policy == "bidirectional" || policy == "upgrade";
  config.downgrade = policy == "bidirectional" || policy == "downgrade";

  if (config.min_session_timeout > config.max_session_timeout) {
    settings.Reject("group.min.session.timeout.ms", "must not exceed group.max.session.timeout.ms");
  }
  if (config.consumer_heartbeat_interval >= config.consumer_session_timeout) {
    settings.Reject("group.consumer.heartbeat.interval.ms", "must be less than group.consumer.session.timeout.ms");
  }
  return config;
}

}  // namespace

GroupsService::GroupsService(GatewayContext& gateway, TopicsService& topics)
    : coordinator_(std::make_unique<groups::Coordinator>(gateway, topics.cache(), ReadGroupConfig(gateway.settings))) {}

GroupsService::~GroupsService() = default;

void GroupsService::Register(Router& router) {
  groups::AddMemberApis(router, *coordinator_);
  groups::AddOffsetApis(router, *coordinator_);
  groups::AddAdminApis(router, *coordinator_);
  groups::AddFeatureApi(router);
}

Task<Status> GroupsService::Start(OpContext /*context*/) {
  coordinator_->Start();
  co_return OkStatus();
}

Task<void> GroupsService::Drain(OpContext /*context*/) { return coordinator_->Close(); }

Task<void> GroupsService::Stop(OpContext /*context*/) { return coordinator_->Close(); }

void GroupsService::Collect(MetricSink& sink) const {
  const groups::SlotContext& shared = coordinator_->shared();
  const auto value = [](const std::atomic<std::int64_t>& count) { return static_cast<double>(count.load()); };
  sink.Gauge("lakestream_gateway_group_slots", "Slots of consumer groups that this gateway coordinates.",
             coordinator_->OwnedSlots());
  sink.Gauge("lakestream_gateway_groups_active", "Consumer groups in memory.",
             static_cast<double>(shared.memory.groups()));
  sink.Gauge("lakestream_gateway_group_memory_bytes", "Memory of consumer groups and of responses about them.",
             static_cast<double>(shared.memory.bytes()));
  sink.Counter("lakestream_gateway_group_rebalances_total", "Generations and target assignments of consumer groups.",
               value(shared.rebalances));
  sink.Counter("lakestream_gateway_group_writes_total", "Writes and deletions of group and offset records.",
               value(shared.records_written));
  sink.Counter("lakestream_gateway_group_store_failures_total", "Failed loads and writes of consumer groups.",
               value(shared.store_failures));
}

}  // namespace lakestream::server

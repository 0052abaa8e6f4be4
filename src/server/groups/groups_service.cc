#include "server/groups/groups_service.h"

#include "base/try.h"
#include "server/cluster/membership.h"
#include "server/core/metric_sink.h"
#include "server/core/settings.h"
#include "server/groups/handlers.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {
namespace {

groups::GroupConfig ReadGroupConfig(const Settings& settings) {
  groups::GroupConfig config;
  const auto count = [&](const char* name) { return static_cast<std::size_t>(settings.Int(name)); };
  config.initial_rebalance_delay = settings.Millis("group.initial.rebalance.delay.ms");
  config.min_session_timeout = settings.Millis("group.min.session.timeout.ms");
  config.max_session_timeout = settings.Millis("group.max.session.timeout.ms");
  config.consumer_session_timeout = settings.Millis("group.consumer.session.timeout.ms");
  config.consumer_heartbeat_interval = settings.Millis("group.consumer.heartbeat.interval.ms");
  config.retention_check_interval = settings.Millis("offsets.retention.check.interval.ms");
  config.max_size = count("group.max.size");
  config.consumer_max_size = count("group.consumer.max.size");
  config.max_metadata_bytes = count("offset.metadata.max.bytes");
  config.max_active_groups = count("group.max.active");
  config.memory_bytes = count("group.memory.bytes");

  // Longer than a century is forever, and would overflow.
  constexpr std::int64_t kCenturyMinutes = std::int64_t{100} * 366 * 24 * 60;
  config.retention = std::chrono::minutes(std::min(settings.Int("offsets.retention.minutes"), kCenturyMinutes));
  const std::string policy = settings.Text("group.consumer.migration.policy");
  config.upgrade = policy == "bidirectional" || policy == "upgrade";
  config.downgrade = policy == "bidirectional" || policy == "downgrade";
  return config;
}

Task<Result<GroupOffsets>> ReadGroupOffsets(groups::Coordinator& coordinator, OpContext context, std::string id) {
  using groups::GroupMemory;
  GroupMemory& memory = coordinator.memory();
  GroupMemory::Charge charge(memory, "", GroupMemory::Charge::Kind::kResponse);
  groups::GroupReadAccount account;
  account.room = [&memory, &charge](std::ptrdiff_t bytes) {
    return memory.Add(charge, bytes) == GroupMemory::Verdict::kAdded;
  };
  const groups::GroupKey key = groups::GroupKey::Of(id);
  const OpContext call = context.WithDeadline(coordinator.gateway().runtime.Now() + groups::kStoreTimeout);
  LS_CO_ASSIGN(const groups::StoredGroup stored, co_await coordinator.shared().store.Load(call, key, account));
  GroupOffsets group{std::move(id), key.digest};
  stored.group.offsets().ForEach([&group](const groups::TopicPartition& at, const groups::CommittedOffset& committed) {
    group.offsets.push_back({at.topic, at.partition, committed.offset});
  });
  co_return group;
}

}  // namespace

GroupsService::GroupsService(GatewayContext& gateway, TopicsService& topics)
    : coordinator_(std::make_unique<groups::Coordinator>(gateway, topics.cache(), ReadGroupConfig(gateway.settings))) {}

GroupsService::~GroupsService() = default;

Task<Status> GroupsService::VisitOffsets(OpContext context, const OffsetsVisitor& visit) {
  constexpr int kPageGroups = 16;
  GatewayContext& gateway = coordinator_->gateway();
  const std::shared_ptr<const ClusterView> view = gateway.membership.view();
  const groups::GroupReadAccount account;
  for (int slot = 0; slot < groups::kSlots; ++slot) {
    if (!view->IsSelf(view->CoordinatorOf(slot))) continue;
    for (std::optional<std::string> cursor = ""; cursor;) {
      const OpContext call = context.WithDeadline(gateway.runtime.Now() + groups::kStoreTimeout);
      LS_CO_ASSIGN(groups::GroupListPage page,
                   co_await coordinator_->shared().store.List(call, slot, *cursor, kPageGroups, account));
      for (groups::GroupSummary& summary : page.groups) {
        const Result<GroupOffsets> group = co_await ReadGroupOffsets(*coordinator_, context, std::move(summary.id));
        if (group.status().code() == StatusCode::kResourceExhausted) continue;
        LS_CO_TRY(group.status());
        LS_CO_TRY(co_await visit(*group));
      }
      cursor = std::move(page.next);
      co_await Yield(gateway.runtime);
    }
  }
  co_return OkStatus();
}

void GroupsService::Register(Router& router) {
  groups::AddMemberApis(router, *coordinator_);
  groups::AddOffsetApis(router, *coordinator_);
  groups::AddAdminApis(router, *coordinator_);
  groups::AddFeatureApi(router);
  groups::AddTransactionApis(router);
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
  sink.Gauge("lakestream_gateway_group_slots", "Hash slots, out of 32, whose consumer groups this gateway coordinates.",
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

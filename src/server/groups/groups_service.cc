#include "server/groups/groups_service.h"

#include "base/try.h"
#include "server/cluster/membership.h"
#include "server/core/admin_log.h"
#include "server/core/metric_sink.h"
#include "server/core/settings.h"
#include "server/group_state/lag_ages.h"
#include "server/groups/handlers.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {
namespace {

groups::GroupConfig ReadGroupConfig(const Settings& settings, const groups::GroupRules& defaults) {
  groups::GroupConfig config;
  const auto count = [&](IntSetting name) { return static_cast<std::size_t>(settings.Int(name)); };
  config.initial_rebalance_delay = settings.Millis("group.initial.rebalance.delay.ms");
  config.min_session_timeout = settings.Millis("group.min.session.timeout.ms");
  config.max_session_timeout = settings.Millis("group.max.session.timeout.ms");
  config.consumer = defaults.consumer;
  config.share = defaults.share;
  config.retention_check_interval = settings.Millis("offsets.retention.check.interval.ms");
  config.max_size = count("group.max.size");
  config.consumer_max_size = count("group.consumer.max.size");
  config.share_max_size = count("group.share.max.size");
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

/// Returns once the group's slot is served here.
Task<Status> AwaitBorrowedSlot(groups::Coordinator& coordinator, const RequestContext& request, std::string id) {
  Runtime& runtime = coordinator.gateway().runtime;
  // Longer than the default session of a gateway that has crashed.
  const MonotonicTime give_up = runtime.Now() + std::chrono::seconds(15);
  while (runtime.Now() < give_up) {
    groups::GroupOperation nothing;
    const groups::ErrorCode error = co_await coordinator.Run(request, id, std::move(nothing));
    if (error == groups::ErrorCode::kNone) co_return OkStatus();
    LS_CO_TRY(co_await SleepFor(runtime, request.op(), std::chrono::milliseconds(50)));
  }
  co_return Unavailable("the group's coordinator did not release it, and nothing was changed");
}

}  // namespace

GroupsService::GroupsService(GatewayContext& gateway, TopicsService& topics, Transactions& transactions,
                             Partitions& partitions)
    : coordinator_(
          std::make_unique<groups::Coordinator>(gateway, topics, transactions, partitions,
                                                ReadGroupConfig(gateway.settings, *topics.group_configs().defaults()))),
      append_times_(std::make_unique<groups::AppendTimes>()) {}

GroupsService::~GroupsService() = default;

Task<Status> GroupsService::VisitOffsets(OpContext context, const OffsetsVisitor& visit) {
  const std::shared_ptr<const ClusterView> view = coordinator_->gateway().membership.view();
  for (int slot = 0; slot < groups::kSlots; ++slot) {
    if (view->IsSelf(view->CoordinatorOf(slot))) LS_CO_TRY(co_await coordinator_->VisitOffsets(context, slot, visit));
  }
  co_return OkStatus();
}

Task<Status> GroupsService::Coordinate(const RequestContext& request, std::string group_id, Task<Status> work) {
  constexpr Duration kSessionTimeout = std::chrono::seconds(6);
  constexpr Duration kBorrowingInterval = std::chrono::seconds(5);
  GatewayContext& gateway = coordinator_->gateway();
  const groups::GroupKey key = groups::GroupKey::Of(group_id);
  const OpContext call = request.op().WithDeadline(gateway.runtime.Now() + groups::kStoreTimeout);
  LS_CO_ASSIGN(const std::size_t members, co_await coordinator_->shared().store.CountMembers(call, key));
  if (members > 0) co_return PreconditionFailed("The group has members. Stop its consumers first.");
  const std::shared_ptr<const ClusterView> view = gateway.membership.view();
  if (view->IsSelf(view->CoordinatorOf(key.slot))) co_return co_await work;

  // Nobody may keep a slot from its coordinator by borrowing it again and again.
  MonotonicTime next = next_borrowing_.load();
  const MonotonicTime now = gateway.runtime.Now();
  const MonotonicTime turn = std::max(next, now);
  if (turn > now + kBorrowingInterval || !next_borrowing_.compare_exchange_strong(next, turn + kBorrowingInterval)) {
    co_return PreconditionFailed("Other groups are being changed. Try again in a few seconds.");
  }
  if (turn > now) LS_CO_TRY(co_await SleepFor(gateway.runtime, request.op(), turn - now));
  const OpContext opening = request.op().WithDeadline(turn + groups::kStoreTimeout);
  LS_CO_ASSIGN(const auto session, co_await gateway.metadata.OpenSession(opening, kSessionTimeout));
  Status status = co_await groups::RequestSlot(gateway.runtime, gateway.metadata, request.op(), key.slot, session);
  if (status.ok()) {
    LogAdminChange(request, {"borrow_slot", "Group", group_id}, {{"slot", std::to_string(key.slot)}});
    coordinator_->SetBorrowed(key.slot, true);
    status = co_await AwaitBorrowedSlot(*coordinator_, request, group_id);
    if (status.ok()) status = co_await work;
    coordinator_->SetBorrowed(key.slot, false);
  }
  // If this fails, the session times out.
  (void)co_await session->Close(OpContext().WithDeadline(gateway.runtime.Now() + kSessionTimeout));
  co_return status;
}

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

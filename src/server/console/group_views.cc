// Consumer groups. They are read from the store, so any gateway can show those of the others.

#include <algorithm>
#include <atomic>
#include <iterator>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "api/engine_access.h"
#include "base/try.h"
#include "format/mirror_marks.h"
#include "log/deployment/deployment.h"
#include "runtime/when_all.h"
#include "server/cluster/membership.h"
#include "server/console/console_call.h"
#include "server/group_state/group_partitions.h"
#include "server/groups/coordinator.h"
#include "server/groups/groups_service.h"
#include "server/transactions/open_transactions.h"

namespace lakestream::server::console {
namespace {

using groups::Group;
using groups::GroupPartition;
using groups::GroupPartitions;
using groups::GroupSummary;
using groups::StoredGroup;

constexpr std::ptrdiff_t kMaxGroupBytes = std::ptrdiff_t{64} << 20;
constexpr std::size_t kMaxShownMembers = 500;
constexpr Duration kViewAgesTime = std::chrono::seconds(2);

/// Bounds the memory of the groups that one request holds at a time.
struct GroupBudget {
  explicit GroupBudget(const ConsoleCall& call)
      : account{call.context.session().client->user,
                [this](std::ptrdiff_t bytes) { return (used += bytes) <= kMaxGroupBytes; }} {}

  std::atomic<std::ptrdiff_t> used = 0;
  const groups::GroupReadAccount account;
};

bool MayDescribeGroup(const ConsoleCall& call, const std::string& id) {
  return call.context.Allowed(AclOperation::kDescribe, ResourceType::kGroup, id);
}

using NamedPartition = GroupPartitions::value_type;
using KnownRanges = std::map<LogId, std::optional<PartitionRange>>;

/// Null if the partition does not exist, or the user may not know of it.
GroupPartition* AddPosition(const ConsoleCall& call, GroupPartitions& positions, const TopicPtr& topic,
                            std::int32_t partition) {
  const std::optional<LogId> log = topic != nullptr ? topic->LogOf(partition) : std::nullopt;
  if (!log || !call.MayDescribe(*topic)) return nullptr;
  const GroupPartition added{*log, topic->partitions(), MayHaveFillers(topic->stream.properties)};
  return &positions.try_emplace({topic->name, partition}, added).first->second;
}

Task<Result<groups::GroupRulesPtr>> RulesOfGroup(const ConsoleCall& call, const std::string& id) {
  return groups::RulesForLag(call.state.groups.coordinator().configs(), call.op, id);
}

Task<Status> AddSharePositions(const ConsoleCall& call, const StoredGroup& stored, GroupPartitions& positions) {
  LS_CO_ASSIGN(const groups::GroupRulesPtr rules, co_await RulesOfGroup(call, stored.id));
  const groups::ShareStore store(call.runtime(), call.state.gateway.metadata, groups::GroupKey::Of(stored.id).digest);
  for (const auto& [id, shared] : stored.group.share()->state().topics) {
    const TopicPtr topic = call.state.topics.Find(id);
    if (topic == nullptr || !call.MayDescribe(*topic)) continue;
    LS_CO_ASSIGN(const std::vector<groups::StoredShare> shares, co_await store.Read(call.op, topic->stream.logs));
    for (std::int32_t index = 0; index < topic->partitions(); ++index) {
      GroupPartition* const position = AddPosition(call, positions, topic, index);
      if (position == nullptr) continue;
      position->progress = groups::GroupProgress::Shared(shares[static_cast<std::size_t>(index)], index,
                                                         shared.incarnation, shared.first_partitions, *rules);
    }
  }
  co_return OkStatus();
}

Task<Result<GroupPartitions>> CommittedPositions(const ConsoleCall& call, const StoredGroup& stored) {
  const Group& group = stored.group;
  GroupPartitions positions;
  if (group.share() != nullptr) LS_CO_TRY(co_await AddSharePositions(call, stored, positions));
  group.offsets().ForEach([&](const groups::TopicPartition& at, const groups::CommittedOffset& committed) {
    GroupPartition* const position = AddPosition(call, positions, call.state.topics.Find(at.topic), at.partition);
    if (position == nullptr || committed.offset < 0) return;
    position->progress = groups::GroupProgress::Committed(committed.offset);
    position->commit_ms = committed.commit_ms;
  });
  co_return positions;
}

/// Looks up the logs that are not known yet, and those whose known end a group has passed.
Task<void> LearnRanges(const ConsoleCall& call, std::span<NamedPartition* const> rows, KnownRanges& known) {
  std::vector<TopicLog> wanted;
  for (const NamedPartition* row : rows) {
    const auto& [name, position] = *row;
    const auto [range, added] = known.try_emplace(position.log);
    if (!added && !(range->second && position.progress.IsBeyond(*range->second))) continue;
    const TopicPtr topic = call.state.topics.Find(name.first);
    if (topic != nullptr && topic->LogOf(name.second) == position.log) wanted.push_back({topic, position.log});
  }
  const std::vector<Result<PartitionRange>> ranges = co_await call.ReadRanges(wanted);
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    if (ranges[i].ok()) known[wanted[i].log] = *ranges[i];
  }
  for (NamedPartition* row : rows) row->second.range = known[row->second.log];
}

/// Adds the lag as time to positions, and whether they are stuck.
class WaitMeter {
 public:
  explicit WaitMeter(const ConsoleCall& call)
      : call_(call),
        ages_(call.runtime(), TopicReader(DeploymentOf(call.state.gateway.catalog).reader()),
              call.state.groups.append_times(), call.state.gateway.membership.clock().NowMs(), kViewAgesTime) {}

  /// The positions must stay in place until Measure has ended.
  Task<Status> Add(const StoredGroup& stored, GroupPartitions& positions) {
    if (!stored.group.ProtocolType().empty() && !std::exchange(read_stuck_, true)) {
      LS_CO_ASSIGN(stuck_, co_await groups::ReadStuckPartitions(call_.state.gateway.metadata, call_.op));
    }
    WantWaits(stored.id, stuck_, ages_, positions);
    co_return OkStatus();
  }
  Task<void> Measure() { return ages_.Measure(call_.op); }

 private:
  const ConsoleCall& call_;
  groups::LagAges ages_;
  groups::StuckPartitions stuck_;
  bool read_stuck_ = false;
};

/// The worst is the greatest.
auto Urgency(const groups::GroupLag& lag) { return std::tuple(lag.stall, lag.age.ms, lag.known()); }

/// Leaves out what the user could not learn through the Kafka protocol.
Task<Result<groups::LagCauses>> FindLagCauses(const ConsoleCall& call, const std::string& id,
                                              const GroupPartitions& positions) {
  std::vector<LogId> blocked;
  groups::LagCauses causes = CausesOf(positions, blocked);
  const bool letters_wait = TotalLag(positions).waiting_dead_letters > 0;
  causes.transactional_ids = co_await txn::FindBlockingTransactions(call.state.gateway.metadata, call.op, blocked);
  std::erase_if(causes.transactional_ids, [&call](const std::string& name) {
    return !call.context.Allowed(AclOperation::kDescribe, ResourceType::kTransactionalId, name);
  });
  if (!letters_wait || !call.context.Allowed(AclOperation::kDescribeConfigs, ResourceType::kGroup, id))
    co_return causes;
  LS_CO_ASSIGN(const groups::GroupRulesPtr rules, co_await RulesOfGroup(call, id));
  const std::string& name = causes.dead_letter_topic = rules->dead_letter_topic;
  if (!name.empty() && call.context.Allowed(AclOperation::kDescribeConfigs, ResourceType::kTopic, name)) {
    const TopicPtr topic = call.state.topics.Find(name);
    causes.dead_letter_refusal = groups::DeadLetterRefusal(topic != nullptr ? &topic->stream : nullptr);
  }
  co_return causes;
}

struct GroupRow {
  GroupSummary summary;
  groups::GroupLag lag = {};
  std::int64_t uncommitted = 0;
  bool is_share = false;
  bool has_partitions = false;
};

Task<Result<std::vector<GroupRow>>> ListSlot(const ConsoleCall& call, int slot, GroupBudget& budget) {
  constexpr int kGroupsPerRead = 256;
  const bool all = call.context.AllowedOnCluster(AclOperation::kDescribe);
  std::vector<GroupRow> rows;
  for (auto listing = call.state.group_store.Iterate(call.op, slot, kGroupsPerRead, budget.account); !listing.done();) {
    LS_CO_ASSIGN(std::vector<GroupSummary> page, co_await listing.NextPage());
    for (GroupSummary& group : page) {
      if (!call.MatchesSearch(group.id) || !(all || MayDescribeGroup(call, group.id))) continue;
      if (!budget.account.room(std::ssize(group.id) + std::ptrdiff_t{sizeof(GroupRow)})) {
        co_return InvalidArgument("There are too many groups to list. Search for a part of the ID.");
      }
      rows.push_back({std::move(group)});
    }
    co_await Yield(call.runtime());
  }
  co_return rows;
}

/// Also notes each partition's member in `positions`.
JsonValue DescribeMembers(const ConsoleCall& call, const Group& group, GroupPartitions& positions) {
  JsonValue members = JsonValue::Array();
  ForEachMember(group, [&](const groups::AssignedMember& member) {
    const auto& [id, client, assigned] = member;
    JsonValue topics = JsonValue::Array();
    for (const auto& [name, partitions] : assigned) {
      const TopicPtr topic = call.state.topics.Find(name);
      JsonValue visible = JsonValue::Array();
      for (const std::int32_t partition : partitions) {
        GroupPartition* const position = AddPosition(call, positions, topic, partition);
        // A classic group's leader can assign a partition any number of times.
        if (position == nullptr || (position->member_id && group.share() == nullptr)) continue;
        position->member_id = id.substr(0, 200);
        visible.Append(JsonValue::Int(partition));
      }
      if (visible.items.empty()) continue;
      topics.Append(JsonValue::Object().Add("topic", JsonValue::String(name)).Add("partitions", std::move(visible)));
    }
    if (members.items.size() == kMaxShownMembers) return;
    members.Append(JsonValue::Object()
                       .Add("id", JsonValue::String(id))
                       .Add("instance_id", JsonValue::String(client.instance_id.value_or("")))
                       .Add("client_id", JsonValue::String(client.id))
                       .Add("host", JsonValue::String(client.host))
                       .Add("assignment", std::move(topics)));
  });
  return members;
}

/// A group that is too large or damaged has no known lag. With the argument `topic`, only that topic counts.
Task<Status> MeasureGroups(const ConsoleCall& call, std::span<GroupRow> rows) {
  constexpr std::size_t kGroupsAtOnce = 16;
  const std::string topic = call.arguments.Text("topic");
  KnownRanges known;
  WaitMeter waits(call);
  for (std::size_t next = 0; next < rows.size();) {
    GroupBudget budget(call);
    std::vector<GroupRow*> chosen;
    std::vector<Task<Result<StoredGroup>>> loads;
    for (; next < rows.size() && loads.size() < kGroupsAtOnce; ++next) {
      if (!MayDescribeGroup(call, rows[next].summary.id)) continue;
      chosen.push_back(&rows[next]);
      loads.push_back(
          call.state.group_store.Load(call.op, groups::GroupKey::Of(rows[next].summary.id), budget.account));
    }
    const std::vector<Result<StoredGroup>> loaded = co_await WhenAll(call.runtime(), std::move(loads));
    std::vector<GroupPartitions> positions(loaded.size());
    std::vector<NamedPartition*> wanted;
    for (std::size_t i = 0; i < loaded.size(); ++i) {
      if (loaded[i].status().code() == StatusCode::kResourceExhausted) continue;
      LS_CO_TRY(loaded[i].status());
      LS_CO_ASSIGN(positions[i], co_await CommittedPositions(call, *loaded[i]));
      DescribeMembers(call, loaded[i]->group, positions[i]);
      if (!topic.empty()) std::erase_if(positions[i], [&topic](const auto& one) { return one.first.first != topic; });
      chosen[i]->is_share = loaded[i]->group.share() != nullptr;
      for (NamedPartition& entry : positions[i]) wanted.push_back(&entry);
    }
    co_await LearnRanges(call, wanted, known);
    for (std::size_t i = 0; i < loaded.size(); ++i) {
      if (loaded[i].ok()) LS_CO_TRY(co_await waits.Add(*loaded[i], positions[i]));
    }
    co_await waits.Measure();
    for (std::size_t i = 0; i < chosen.size(); ++i) {
      chosen[i]->lag = TotalLag(positions[i]);
      chosen[i]->uncommitted = CountUncommitted(positions[i]);
      chosen[i]->has_partitions = !positions[i].empty();
    }
    co_await Yield(call.runtime());
  }
  co_return OkStatus();
}

JsonValue DescribePosition(const NamedPartition& entry) {
  const GroupPartition& position = entry.second;
  const std::optional<PartitionRange>& range = position.range;
  const groups::GroupLag lag = position.lag();
  return JsonValue::Object()
      .Add("topic", JsonValue::String(entry.first.first))
      .Add("partition", JsonValue::Int(entry.first.second))
      .Add("offset", JsonValue::Int(position.progress.OffsetIn(range).value_or(-1)))
      .Add("committed_ms", JsonValue::Int(position.commit_ms.value_or(-1)))
      .Add("end", JsonValue::Int(range ? range->end.value() : -1))
      .Add("stable", JsonValue::Int(range ? range->stable.value() : -1))
      .Add("lag", JsonValue::Int(lag.known().value_or(-1)))
      .Add("lag_ms", JsonValue::Int(lag.age.ms.value_or(-1)))
      .Add("lag_ms_exact", JsonValue::Bool(lag.age.exact))
      .Add("problems", groups::DescribeProblems(lag))
      .Add("member", JsonValue::String(position.member_id.value_or("")));
}

}  // namespace

Task<Result<JsonValue>> ViewGroups(const ConsoleCall& call) {
  LS_CO_TRY(co_await call.state.topics.Refresh(call.op));
  GroupBudget budget(call);
  std::vector<Task<Result<std::vector<GroupRow>>>> listings;
  for (int slot = 0; slot < groups::kSlots; ++slot) listings.push_back(ListSlot(call, slot, budget));
  std::vector<Result<std::vector<GroupRow>>> slots = co_await WhenAll(call.runtime(), std::move(listings));
  std::vector<GroupRow> rows;
  for (Result<std::vector<GroupRow>>& slot : slots) {
    LS_CO_TRY(slot.status());
    for (GroupRow& row : *slot) rows.push_back(std::move(row));
  }

  const bool by_age = call.arguments.Text("sort") == "lag_ms";
  const bool by_lag = by_age || call.arguments.Text("sort") == "lag";
  const bool of_topic = !call.arguments.Text("topic").empty();
  if (by_lag || of_topic) LS_CO_TRY(co_await MeasureGroups(call, rows));
  if (of_topic) std::erase_if(rows, [](const GroupRow& row) { return !row.has_partitions; });
  std::sort(rows.begin(), rows.end(), [by_lag, by_age](const GroupRow& a, const GroupRow& b) {
    if (by_age && Urgency(a.lag) != Urgency(b.lag)) return Urgency(a.lag) < Urgency(b.lag);
    return by_lag && a.lag.known() != b.lag.known() ? a.lag.known() < b.lag.known() : a.summary.id < b.summary.id;
  });
  if (call.arguments.Flag("descending")) std::reverse(rows.begin(), rows.end());
  const Page page = call.PageOf(rows.size(), 200);
  const std::span<GroupRow> shown = std::span(rows).subspan(page.begin, page.end - page.begin);
  if (!by_lag && !of_topic) LS_CO_TRY(co_await MeasureGroups(call, shown));

  JsonValue list = JsonValue::Array();
  for (const auto& [group, lag, uncommitted, is_share, has_partitions] : shown) {
    list.Append(JsonValue::Object()
                    .Add("id", JsonValue::String(group.id))
                    .Add("type", JsonValue::String(group.type))
                    .Add("state", JsonValue::String(group.state))
                    .Add("members", MayDescribeGroup(call, group.id) ? Count(group.members) : JsonValue::Int(-1))
                    .Add("lag", JsonValue::Int(lag.known().value_or(-1)))
                    .Add("lag_ms", JsonValue::Int(lag.age.ms.value_or(-1)))
                    .Add("lag_ms_exact", JsonValue::Bool(lag.age.exact))
                    .Add("problems", groups::DescribeProblems(lag))
                    .Add("dead_letters", JsonValue::Int(is_share ? lag.dead_letters : -1))
                    .Add("uncommitted", JsonValue::Int(uncommitted)));
  }
  JsonValue json = JsonValue::Object();
  json.Add("total", Count(rows.size())).Add("groups", std::move(list));
  co_return json;
}

Task<Result<JsonValue>> ViewGroup(const ConsoleCall& call) {
  const std::string id = call.arguments.Text("group");
  if (!MayDescribeGroup(call, id)) co_return PermissionDenied("Your ACLs do not allow describing this group.");
  LS_CO_TRY(co_await call.state.topics.Refresh(call.op));
  GroupBudget budget(call);
  const groups::GroupKey key = groups::GroupKey::Of(id);
  LS_CO_ASSIGN(const StoredGroup stored, co_await call.state.group_store.Load(call.op, key, budget.account));
  LS_CO_TRY(stored.damage);
  const Group& group = stored.group;
  if (!group.exists()) co_return NotFound("There is no such group.");
  LS_CO_ASSIGN(GroupPartitions positions, co_await CommittedPositions(call, stored));
  JsonValue members = DescribeMembers(call, group, positions);
  if (const std::string only = call.arguments.Text("topic"); !only.empty()) {
    std::erase_if(positions, [&only](const auto& one) { return one.first.first != only; });
  }
  const Page page = call.PageOf(positions.size(), 2000);
  std::vector<NamedPartition*> rows;
  for (NamedPartition& entry : positions) rows.push_back(&entry);
  const auto shown = std::span(rows).subspan(page.begin, page.end - page.begin);
  // The total lag takes a lookup of every partition, which a first view does not wait for.
  const bool total_lag = !call.arguments.Flag("brief") || shown.size() == positions.size();
  KnownRanges known;
  const std::span<NamedPartition*> wanted = total_lag ? std::span(rows) : shown;
  co_await LearnRanges(call, wanted, known);
  WaitMeter waits(call);
  LS_CO_TRY(co_await waits.Add(stored, positions));
  co_await waits.Measure();
  if (total_lag && call.arguments.Text("sort") == "lag_ms") {
    std::ranges::stable_sort(rows, std::greater(), [](const auto* row) { return Urgency(row->second.lag()); });
  }
  const groups::GroupLag lag = TotalLag(positions);
  LS_CO_ASSIGN(const groups::LagCauses causes, co_await FindLagCauses(call, id, positions));

  JsonValue topics = JsonValue::Array();
  for (const auto& entry : positions) {
    const std::string& topic = entry.first.first;
    if (topics.items.empty() || topics.items.back().text != topic) topics.Append(JsonValue::String(topic));
  }
  JsonValue partitions = JsonValue::Array();
  for (const auto* entry : shown) partitions.Append(DescribePosition(*entry));
  const std::shared_ptr<const ClusterView> view = call.state.gateway.membership.view();
  const Node* const coordinator = view->CoordinatorOf(key.slot);
  JsonValue json = JsonValue::Object();
  json.Add("type", JsonValue::String(group.TypeName()))
      .Add("state", JsonValue::String(group.StateName()))
      .Add("coordinator", JsonValue::Int(coordinator != nullptr ? coordinator->id : -1))
      .Add("lag", JsonValue::Int(lag.known().value_or(-1)))
      .Add("lag_ms", JsonValue::Int(total_lag ? lag.age.ms.value_or(-1) : -1))
      .Add("lag_ms_exact", JsonValue::Bool(lag.age.exact))
      .Add("problems", groups::DescribeProblems(lag, causes))
      .Add("uncommitted", JsonValue::Int(CountUncommitted(positions)))
      .Add("dead_letters", JsonValue::Int(group.share() != nullptr ? lag.dead_letters : -1))
      .Add("member_count", Count(group.size()))
      .Add("members", std::move(members))
      .Add("topics", std::move(topics))
      .Add("total", Count(positions.size()))
      .Add("partitions", std::move(partitions));
  co_return json;
}

Task<Result<JsonValue>> ViewStuck(const ConsoleCall& call) {
  LS_CO_ASSIGN(const groups::StuckPartitions stuck,
               co_await groups::ReadStuckPartitions(call.state.gateway.metadata, call.op));
  const std::int64_t now_ms = call.state.gateway.membership.clock().NowMs();
  JsonValue rows = JsonValue::Array();
  for (const auto& [key, one] : stuck) {
    // A label that is not the whole ID says too little about the ACLs that apply.
    const bool whole = groups::GroupKey::Of(one.group).digest == key.first;
    if (!(whole ? MayDescribeGroup(call, one.group) : call.context.AllowedOnCluster(AclOperation::kAlter))) continue;
    if (!call.context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, one.topic)) continue;
    rows.items.emplace_back(JsonValue::Object())
        .Add("group", JsonValue::String(one.group))
        .Add("topic", JsonValue::String(one.topic))
        .Add("partition", JsonValue::Int(one.partition))
        .Add("certain", JsonValue::Bool(one.certain))
        .Add("waited_ms", JsonValue::Int(now_ms - one.since_ms));
  }
  co_return rows;
}

}  // namespace lakestream::server::console

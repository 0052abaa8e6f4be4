#include "server/groups/commit_batch.h"

#include <functional>

#include "base/logging.h"
#include "server/cluster/membership.h"
#include "server/partition/partition_set.h"
#include "server/topics/partition_epochs.h"

namespace lakestream::server::groups {

std::int64_t NoteClientStart(Coordinator& coordinator, const RequestContext& context, const std::string& group_id,
                             std::string_view member_id, bool opening) {
  ClientSession& session = context.session();
  const std::size_t group = std::hash<std::string>()(group_id);
  if (std::exchange(session.group_hash, group) != group) session.group_started_ms.reset();
  const std::int64_t now_ms = coordinator.gateway().membership.clock().NowMs();
  return session.group_started_ms.emplace(StartOfClient(session.group_started_ms, member_id, opening, now_ms));
}

CommitBatch::CommitBatch(Coordinator& coordinator, const RequestContext& context, const std::string& group_id,
                         const std::string& member_id)
    : coordinator_(coordinator),
      context_(context),
      group_id_(group_id),
      member_id_(member_id),
      started_ms_(NoteClientStart(coordinator, context, group_id, member_id)) {}

void CommitBatch::Add(const TopicPtr& topic, std::int32_t partition, CommittedOffset position) {
  const Membership& membership = coordinator_.gateway().membership;
  const std::int32_t epoch = position.leader_epoch;
  const Offset offset(position.offset);
  const bool foreign = epoch > topic->latest_epoch && epoch > membership.view()->leader_epoch;
  // The epoch of a stored position follows from its offset.
  position.leader_epoch = epoch < 0 || foreign ? -1 : 0;
  commits_.emplace_back(TopicPartition{topic->id, partition}, std::move(position));
  // Other clients may not send the epoch of what they have read. sarama repeats the one with which it started.
  if (epoch >= topic->latest_epoch || context_.software() == ClientSoftware::kOther) return;
  const PartitionEpochs epochs(*topic, *topic->LogOf(partition), membership);
  // A tool may have copied the epoch from another cluster, unless this partition has batches with it. But a client that
  // asked for the group's offsets before the event may be a consumer that uses assign().
  const bool was_running = started_ms_ != 0 && started_ms_ <= topic->reassigned_ms;
  const bool own =
      !member_id_.empty() || was_running || (epochs.Floor(epoch) == epoch && epochs.At(Offset(0)) <= epoch);
  if (!own || !epochs.Diverges(offset, epoch)) return;
  const DivergingCommit facts{.offset = offset.value(),
                              .epoch_end = epochs.EndOf(epoch)->value(),
                              .history_start = epochs.LatestStart().value(),
                              .event_ms = topic->reassigned_ms};
  suspects_.push_back({topic, partition, epoch, commits_.size() - 1, facts});
}

void CommitBatch::ReadGroup(const Group& group) {
  if (!member_id_.empty()) started_ms_ = StartOfMember(member_id_).value_or(0);
  if (group.consumer() != nullptr) {
    const auto& members = group.consumer()->state().members;
    const auto member = members.find(member_id_);
    if (member != members.end() && !member->second.classic()) started_ms_ = member->second.client.started_ms;
  }
  for (Suspect& suspect : suspects_) {
    const CommittedOffset* const stored = group.offsets().Find(commits_[suspect.index].first);
    if (stored != nullptr) suspect.facts.stored = stored->offset;
  }
}

// Unlike its member ID, a client's start stays the same when it joins again.
std::size_t CommitBatch::KeyOf(const Suspect& suspect) const {
  std::string key = suspect.topic->id_text;
  for (const std::int64_t number : {std::int64_t{suspect.partition}, suspect.facts.event_ms, started_ms_}) {
    key.append(std::to_string(number)).push_back(' ');
  }
  return std::hash<std::string>()(key + group_id_);
}

Task<ErrorCode> CommitBatch::LowerOldPositions() {
  if (suspects_.empty()) co_return ErrorCode::kNone;
  GroupOperation read;
  read.wait = GroupOperation::Wait::kNothing;
  read.uses_offsets = true;
  read.apply = [this](Group& group, Step&) { ReadGroup(group); };
  const ErrorCode error = co_await coordinator_.Run(context_, group_id_, std::move(read));
  if (error != ErrorCode::kNone) co_return error;

  Runtime& runtime = coordinator_.gateway().runtime;
  PartitionSet set(coordinator_.partitions(), suspects_.size());
  for (const Suspect& suspect : suspects_) set.Add(suspect.topic, *suspect.topic->LogOf(suspect.partition));
  const OpContext lookup = context_.op().WithDeadline(runtime.Now() + kStoreTimeout);
  co_await set.LookUp(lookup, true);
  for (std::size_t i = 0; i < suspects_.size(); ++i) {
    const KafkaPartition& partition = set.all()[i];
    Suspect& suspect = suspects_[i];
    DivergingCommit& facts = suspect.facts;
    if (partition.status().ok()) {
      facts.log_start = partition.range().start.value();
      facts.log_end = partition.range().end.value();
    } else if (partition.status().code() != StatusCode::kCorrupt) {  // damage must not block the other partitions
      co_return ErrorCode::kCoordinatorNotAvailable;
    }
    facts.started_ms = started_ms_;
    facts.now_ms = coordinator_.gateway().membership.clock().NowMs();
    facts.lowered_for = coordinator_.lowering_times().Since(KeyOf(suspect), runtime.Now());
    suspect.result = commits_[suspect.index].second.offset = OffsetToStore(facts);
  }
  co_return ErrorCode::kNone;
}

void CommitBatch::ReportLowered() const {
  for (const Suspect& suspect : suspects_) {
    if (suspect.result == suspect.facts.offset) continue;
    coordinator_.lowering_times().Note(KeyOf(suspect), coordinator_.gateway().runtime.Now());
    LogMessage(LogLevel::kWarning, "lowered a committed offset, so the group may read records again",
               PreconditionFailed("the position may be from before a restore or the topic's re-creation")
                   .With("group", group_id_)
                   .With("topic", suspect.topic->name)
                   .With("partition", suspect.partition)
                   .With("offset", suspect.facts.offset)
                   .With("leader_epoch", suspect.epoch)
                   .With("stored", suspect.result)
                   .With("client_id", context_.client_id()));
  }
}

}  // namespace lakestream::server::groups

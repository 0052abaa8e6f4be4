#include "server/group_state/group_lag.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace lakestream::server::groups {
namespace {

std::string CountedNoun(std::int64_t count, const char* noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

}  // namespace

GroupProgress GroupProgress::Committed(std::int64_t offset) {
  GroupProgress progress;
  if (offset >= 0) progress.record = ShareRecord{.start = offset};
  return progress;
}

GroupProgress GroupProgress::Shared(const StoredShare& stored, std::int32_t partition, std::int64_t incarnation,
                                    std::int32_t first_partitions, const GroupRules& rules) {
  GroupProgress progress{.may_read_committed = rules.read_committed};
  if (const ShareRecord* const own = stored.Of(incarnation)) {
    progress.record = *own;
  } else {
    progress.from_beginning = stored.record.ok() && rules.StartsAtBeginning(partition, first_partitions);
  }
  return progress;
}

std::optional<std::int64_t> GroupProgress::OffsetIn(const std::optional<PartitionRange>& range) const {
  if (record) return record->start;
  return from_beginning && range ? std::optional(range->start.value()) : std::nullopt;
}

GroupLag& GroupLag::operator+=(const GroupLag& other) {
  age.Add(other.age);
  stall = std::max(stall, other.stall);
  records += other.records;
  deleted += other.deleted;
  dead_letters += other.dead_letters;
  waiting_dead_letters += other.waiting_dead_letters;
  measured += other.measured;
  unreadable += other.unreadable;
  out_of_range += other.out_of_range;
  behind_transaction += other.behind_transaction;
  return *this;
}

GroupLag LagOf(const GroupProgress& progress, const std::optional<PartitionRange>& range) {
  const std::int64_t start = range ? range->start.value() : 0;
  const ShareRecord unread{.start = start};
  const ShareRecord& record = progress.record ? *progress.record : unread;
  GroupLag lag{.age = progress.age,
               .stall = progress.stall,
               .deleted = record.Lag(0, start),
               .dead_letters = record.dead_letters};
  std::int64_t first = record.start;
  for (const ShareRecord::Range& part : record.ranges) {
    if (AwaitsDeadLetter(part.state)) {
      lag.waiting_dead_letters += part.size;
      lag.deleted -= std::clamp<std::int64_t>(start - first, 0, part.size);  // these were read
    }
    first += part.size;
  }
  if (progress.known()) ++(range ? lag.measured : lag.unreadable);
  if (!range) return lag;
  if (progress.known()) lag.records = record.Lag(start, range->end.value());
  if (progress.IsBeyond(*range)) lag.out_of_range = 1;
  const std::int64_t stable = range->stable.value();
  const bool at_stable = record.start <= stable && record.Lag(start, stable) == 0;
  if (progress.may_read_committed && at_stable && range->stable < range->end) lag.behind_transaction = 1;
  return lag;
}

Task<Result<GroupRulesPtr>> RulesForLag(GroupConfigs& configs, OpContext context, std::string group_id) {
  Result<GroupRulesPtr> rules = co_await configs.Rules(context, std::move(group_id));
  const StatusCode code = rules.status().code();
  if (code == StatusCode::kCorrupt || code == StatusCode::kUnimplemented) co_return configs.defaults();
  co_return rules;
}

JsonValue DescribeProblems(const GroupLag& lag, const LagCauses& causes) {
  JsonValue problems = JsonValue::Array();
  const auto add = [&problems](std::string_view kind, const std::string& message) {
    problems.Append(
        JsonValue::Object().Add("kind", JsonValue::String(kind)).Add("message", JsonValue::String(message)));
  };
  std::string names;
  for (const std::string& name : causes.stuck_partitions) names += (names.empty() ? " in " : ", ") + name;
  if (lag.stall == Stall::kStuck) {
    add("stuck", "The group has unread records, but makes no progress" + names +
                     ". Its consumer hangs or keeps restarting, so read its log.");
  }
  if (lag.stall == Stall::kPossible) {
    add("possibly_stuck",
        "The group has unread records, but has never advanced. It is stuck, unless it commits rarely or never.");
  }
  if (lag.waiting_dead_letters > 0) {
    const std::string waits = "The group waits for " + CountedNoun(lag.waiting_dead_letters, "dead letter");
    const bool refused = causes.dead_letter_refusal != nullptr;
    add("dead_letters", refused ? waits + " to " + causes.dead_letter_topic + ": " + causes.dead_letter_refusal
                                : waits + ". If that lasts, the log of the partition's gateway has the reason.");
  }
  if (lag.behind_transaction > 0) {
    std::string ids;
    for (const std::string& id : causes.transactional_ids) ids += (ids.empty() ? " Transactional ID: " : ", ") + id;
    add("transaction", "An open transaction stops read_committed consumers in " +
                           CountedNoun(lag.behind_transaction, "partition") + "." + ids);
  }
  if (lag.out_of_range > 0) {
    add("out_of_range",
        "The offset is beyond the end of " + CountedNoun(lag.out_of_range, "partition") +
            ". Reset only those partitions, to their first unread record, or the group may skip records.");
  }
  if (lag.deleted > 0) {
    add("deleted_unread",
        CountedNoun(lag.deleted, "record") + (lag.deleted == 1 ? " was" : " were") + " deleted unread.");
  }
  return problems;
}

}  // namespace lakestream::server::groups

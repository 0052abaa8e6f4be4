#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "format/json.h"
#include "server/group_state/group_configs.h"
#include "server/group_state/share_store.h"
#include "topic/topic_reader.h"

// The lag of every type of group, and what holds a group up. The API, the metrics, the command and the console all
// report these results.

namespace lakestream::server::groups {

/// Of the oldest unread record, as LagAges measures it.
struct LagAge {
  void Add(const LagAge& other) { *this = {std::max(ms, other.ms), exact && other.exact}; }

  std::optional<std::int64_t> ms = std::nullopt;
  bool exact = true;  ///< otherwise it may be greater
};

/// As the group's coordinator reports it.
enum class Stall : std::uint8_t { kNone, kPossible, kStuck };

/// Where a group is in one partition. By default, that is unknown.
struct GroupProgress {
  /// A negative offset is none.
  static GroupProgress Committed(std::int64_t offset);
  /// `incarnation` and `first_partitions` are those of the group's ShareTopic.
  static GroupProgress Shared(const StoredShare& stored, std::int32_t partition, std::int64_t incarnation,
                              std::int32_t first_partitions, const GroupRules& rules);

  bool known() const { return record || from_beginning; }
  /// The first offset that is not finished. `range` is nothing if the partition cannot be read.
  std::optional<std::int64_t> OffsetIn(const std::optional<PartitionRange>& range) const;
  /// If the range was read before the progress, read it again before believing this.
  bool IsBeyond(const PartitionRange& range) const { return record && record->start > range.end.value(); }

  std::optional<ShareRecord> record = std::nullopt;  ///< that of a committed offset has only a start
  bool from_beginning = false;     ///< nothing is stored, but it is certain that the group gets every record
  bool may_read_committed = true;  ///< only the consumers of a consumer group know
  LagAge age = {};
  Stall stall = Stall::kNone;
};

/// Of one partition, or the sum of several.
struct GroupLag {
  GroupLag& operator+=(const GroupLag& other);
  /// Nothing if no partition was measured, or one that should count cannot be read.
  std::optional<std::int64_t> known() const {
    return measured > 0 && unreadable == 0 ? std::optional(records) : std::nullopt;
  }

  LagAge age = {};
  Stall stall = Stall::kNone;  ///< the worst
  // Offsets.
  std::int64_t records = 0;  ///< retained, and not finished
  std::int64_t deleted = 0;  ///< deleted before they were finished
  std::int64_t dead_letters = 0;
  std::int64_t waiting_dead_letters = 0;
  // Partitions.
  std::int64_t measured = 0;
  std::int64_t unreadable = 0;
  std::int64_t out_of_range = 0;        ///< the group is beyond their end
  std::int64_t behind_transaction = 0;  ///< it has finished exactly what precedes an open transaction
};

/// `range` is nothing if the partition cannot be read.
GroupLag LagOf(const GroupProgress& progress, const std::optional<PartitionRange>& range);

/// The rules for GroupProgress::Shared. Damaged configs count as none, so that the group can still be shown.
/// Errors: the store's.
Task<Result<GroupRulesPtr>> RulesForLag(GroupConfigs& configs, OpContext context, std::string group_id);

/// As far as a view knows them and may show them.
struct LagCauses {
  std::set<std::string> transactional_ids;
  std::vector<std::string> stuck_partitions;  ///< such as "orders-3"
  std::string dead_letter_topic;
  const char* dead_letter_refusal = nullptr;  ///< of that topic
};

/// An array with the `kind` and the `message` of each problem that the lag shows.
JsonValue DescribeProblems(const GroupLag& lag, const LagCauses& causes = {});

}  // namespace lakestream::server::groups

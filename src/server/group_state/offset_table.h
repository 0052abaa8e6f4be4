#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/group_state/heap_bytes.h"
#include "server/group_state/step.h"

namespace lakestream::server::groups {

struct CommittedOffset {
  std::int64_t offset = -1;
  std::int32_t leader_epoch = -1;
  std::int64_t commit_ms = 0;
  std::int64_t expire_ms = -1;  ///< set if the client chose a retention time (OffsetCommit v2 to v4)
  std::string metadata;
};

using OffsetPage = std::map<TopicPartition, CommittedOffset>;

/// A group's committed offsets, keyed by topic ID so that a topic that is created again starts without any.
///
/// They are divided into pages, each stored as one record. A partition stays on the page that had room at its first
/// commit. A small group therefore commits with one write, and a member of a large one rewrites only a few pages.
class OffsetTable {
 public:
  static constexpr std::size_t kPageSize = 256;
  /// A full page of offsets must fit into one record.
  static constexpr std::size_t kMaxMetadataBytes = 12'000;
  /// The memory of an offset without metadata.
  static constexpr std::size_t kOffsetBytes = sizeof(OffsetPage::value_type) + kMapNodeBytes;

  const CommittedOffset* Find(const TopicPartition& partition) const;
  void Put(const TopicPartition& partition, CommittedOffset offset);
  /// Whether the partition's page has changed since it was restored. Until it has, an earlier write with an unknown
  /// outcome can still replace the stored page. Requires: the partition has an offset.
  bool Rewritten(const TopicPartition& partition) const { return !restored_.contains(page_of_.at(partition)); }
  /// Marks every page dirty that has not changed since it was restored.
  void RewriteRestored() { dirty_.merge(std::exchange(restored_, {})); }
  void Erase(const TopicPartition& partition);
  void EraseIf(const std::function<bool(const TopicPartition&, const CommittedOffset&)>& predicate);
  void Clear();
  /// Visits the offsets by topic ID and partition.
  void ForEach(const std::function<void(const TopicPartition&, const CommittedOffset&)>& visit) const;
  bool empty() const { return page_of_.empty(); }
  std::size_t size() const { return page_of_.size(); }
  /// The memory of the table, and the part of it that is metadata.
  std::size_t bytes() const;
  std::size_t metadata_bytes() const { return metadata_bytes_; }

  /// Adds a stored page. Its offsets replace those of the same partitions on pages that were restored before.
  void Restore(std::int32_t number, OffsetPage page);
  const OffsetPage& page(std::int32_t number) const { return pages_.at(number); }
  bool dirty() const { return !dirty_.empty(); }
  /// The numbers of the pages that have changed since the last call.
  std::set<std::int32_t> TakeDirty() { return std::exchange(dirty_, {}); }
  /// The partitions whose offsets were put or erased since the last call.
  std::vector<TopicPartition> TakeChanged();
  /// Makes TakeChanged also report the offsets from `from` on, until they reach `max_bytes`, at `overhead` plus the
  /// metadata for each. Returns the first partition that was left out.
  std::optional<TopicPartition> MarkChanged(const TopicPartition& from, std::size_t overhead, std::size_t max_bytes);

 private:
  void MarkDirty(std::int32_t number);

  std::map<std::int32_t, OffsetPage> pages_;
  std::map<TopicPartition, std::int32_t> page_of_;
  std::set<std::int32_t> dirty_;
  std::set<std::int32_t> restored_;
  std::vector<TopicPartition> changed_;  // with duplicates
  std::int32_t first_open_ = 0;          // the pages below it are full
  std::size_t metadata_bytes_ = 0;
};

}  // namespace lakestream::server::groups

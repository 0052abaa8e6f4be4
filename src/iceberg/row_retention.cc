#include "iceberg/row_retention.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/log_records.h"
#include "iceberg/delete_files.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::int64_t kWindowsPerRetention = 16;
constexpr std::int64_t kMaxManifestBytesPerRemoval = std::int64_t{4} << 20;

/// "SEQUENCE:TIME,...". Without a mark rows only count as younger, so what does not parse is skipped.
std::map<std::int64_t, std::int64_t> DecodeRowTimes(std::string_view text) {
  std::map<std::int64_t, std::int64_t> marks;
  while (!text.empty()) {
    const std::string_view mark = text.substr(0, text.find(','));
    text.remove_prefix(std::min(mark.size() + 1, text.size()));
    const std::size_t colon = mark.find(':');
    if (colon == std::string_view::npos) continue;
    const std::optional<std::int64_t> sequence = ParseDecimal(mark.substr(0, colon));
    const std::optional<std::int64_t> time_ms = ParseDecimal(mark.substr(colon + 1));
    if (sequence && time_ms) marks[*sequence] = *time_ms;
  }
  return marks;
}

}  // namespace

std::int64_t RetentionWindowMs(std::int64_t retention_ms) {
  return std::max<std::int64_t>(retention_ms / kWindowsPerRetention, 1);
}

RowTimes::RowTimes(const TableMetadata& metadata, std::int64_t retention_ms, std::int64_t now_ms)
    : window_ms_(RetentionWindowMs(retention_ms)) {
  std::map<std::int64_t, std::int64_t> times = DecodeRowTimes(Member(metadata.properties(), kRowTimesProperty).text);
  for (const JsonValue& snapshot : metadata.snapshots()) {
    times[Member(snapshot, "sequence-number").integer] = Member(snapshot, "timestamp-ms").integer;
  }
  const std::int64_t first_live_window = (now_ms - retention_ms) / window_ms_;
  std::int64_t latest_ms = 0;
  for (const auto& [sequence, time_ms] : times) {
    // Another engine's clock may be behind.
    latest_ms = std::max(latest_ms, time_ms);
    const std::int64_t window = latest_ms / window_ms_;
    if (window < first_live_window) {
      expired_ = sequence;
      marks_.clear();
    } else if (!marks_.empty() && marks_.rbegin()->second / window_ms_ == window) {
      marks_.erase(marks_.rbegin()->first);
    }
    marks_.emplace(sequence, latest_ms);
  }
}

std::int64_t RowTimes::WindowOf(std::int64_t sequence) const {
  const auto mark = marks_.lower_bound(sequence);
  return mark == marks_.end() ? std::numeric_limits<std::int64_t>::max() : mark->second / window_ms_;
}

std::string RowTimes::Encode() const {
  std::string text;
  for (const auto& [sequence, time_ms] : marks_) {
    text += fmt::format("{}{}:{}", text.empty() ? "" : ",", sequence, time_ms);
  }
  return text;
}

Result<bool> RemoveExpiredRows(Table& table) {
  using State = ManifestEntry::State;
  const std::int64_t now_ms = ToMillis(table.runtime().clock.Wall());
  const std::int64_t expired = RowTimes(table.metadata(), *table.retention().rows_ms, now_ms).expired();
  if (expired == 0) return false;
  LS_ASSIGN(const std::vector<ManifestFile> manifests, Wait(table.CurrentManifests()));
  SnapshotDraft draft = table.NewSnapshot(/*replaces=*/true);
  draft.deletes = true;
  std::vector<ManifestEntry> entries;
  std::int64_t bytes = 0;
  bool more = false;
  for (const ManifestFile& manifest : manifests) {
    // We cannot rewrite another engine's manifest, so it is left out once all of it has expired.
    const bool ours = CommitOfFile(manifest.path).has_value();
    const bool has_files = manifest.content == 0 && manifest.added_files + manifest.existing_files > 0;
    if (!has_files || (ours ? manifest.min_sequence : manifest.sequence) > expired) continue;
    more = bytes >= kMaxManifestBytesPerRemoval;
    if (more) break;
    bytes += manifest.bytes;
    draft.removed.insert(manifest.path);
    LS_TRY(table.ReadManifest(manifest, [&](ManifestEntry entry) {
      if (entry.status == State::kDeleted) return;
      if (ours) {
        entry.status = entry.sequence.value_or(manifest.sequence) <= expired ? State::kDeleted : State::kExisting;
        entries.push_back(std::move(entry));
      } else {
        draft.unlisted_files += 1;
        draft.unlisted_rows += entry.stats.rows;
        draft.removed_bytes += entry.stats.bytes;
      }
    }));
  }
  if (draft.removed.empty()) return false;
  LS_TRY(table.WriteManifests(std::move(entries), /*settled=*/true, draft));
  LS_TRY(AlignDeletes(table, draft));
  LS_TRY(Wait(table.Commit(draft, table.checkpoint())));
  return more;
}

}  // namespace lakestream::iceberg

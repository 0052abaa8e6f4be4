#include "iceberg/snapshot_expiry.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "iceberg/table.h"

namespace lakestream::iceberg {
namespace {

constexpr std::int64_t kDayMs = std::int64_t{24} * 3'600'000;
/// Iceberg's default.
constexpr std::int64_t kDefaultSnapshotAgeMs = 5 * kDayMs;
/// These expire only by their age.
constexpr std::int64_t kNewestSnapshots = 100;
// Every commit and every query reads the whole metadata, so older snapshots must fit a budget.
constexpr std::size_t kDefaultHistoryBytes = std::size_t{2} << 20;
constexpr std::size_t kRequestedHistoryBytes = std::size_t{16} << 20;
/// One of ours, with its entry in the snapshot log.
constexpr std::size_t kSnapshotBytes = 700;

/// A setting of the main branch overrides the table's.
std::optional<std::int64_t> RetentionSetting(const TableMetadata& metadata, const std::string& name) {
  const JsonValue& own = Member(Member(Member(metadata.json, "refs"), "main"), name);
  if (own.kind == JsonValue::Kind::kInt && own.integer > 0) return own.integer;
  return NumberIn(metadata.properties(), "history.expire." + name);
}

}  // namespace

std::vector<std::int64_t> ExpiredSnapshots(const TableMetadata& metadata, std::int64_t now_ms,
                                           const ExpiryRules& rules) {
  if (!rules.all && Member(metadata.properties(), "gc.enabled").text == "false") return {};
  const std::optional<std::int64_t> max_age_ms =
      std::max(RetentionSetting(metadata, "max-snapshot-age-ms"), rules.max_age_ms);
  const std::int64_t grace_ms = std::min(max_age_ms.value_or(kDayMs), kDayMs);
  const std::int64_t min_kept = RetentionSetting(metadata, "min-snapshots-to-keep").value_or(1);
  const std::size_t budget = max_age_ms ? kRequestedHistoryBytes : kDefaultHistoryBytes;
  std::set<std::int64_t> named;
  for (const JsonMember& ref : Member(metadata.json, "refs").members) {
    if (ref.name != "main") named.insert(Member(ref.value, "snapshot-id").integer);
  }
  std::multimap<std::int64_t, const JsonValue*, std::greater<>> newest_first;
  for (const JsonValue& each : metadata.snapshots())
    newest_first.emplace(Member(each, "sequence-number").integer, &each);
  std::vector<std::int64_t> expired;
  std::set<std::int64_t> schemas;
  std::size_t bytes = 0;
  std::int64_t rank = rules.adds ? 1 : 0;
  std::int64_t next_ms = now_ms;
  for (const auto& [sequence, snapshot] : newest_first) {
    ++rank;
    bytes += kSnapshotBytes;
    if (const std::int64_t schema_id = Member(*snapshot, "schema-id").integer; schemas.insert(schema_id).second) {
      const JsonValue* const schema = FindById(Member(metadata.json, "schemas"), "schema-id", schema_id);
      if (schema != nullptr) bytes += DumpJson(*schema).size();
    }
    const JsonValue& id = Member(*snapshot, "snapshot-id");
    const std::int64_t made_ms = Member(*snapshot, "timestamp-ms").integer;
    const bool surplus = rank > kNewestSnapshots &&
                         (bytes > budget || made_ms < now_ms - max_age_ms.value_or(kDayMs)) &&
                         NumberIn(Member(*snapshot, "summary"), kCommitProperty);
    const bool current = id == Member(metadata.json, "current-snapshot-id");
    // However old a snapshot is, queries that began before the next one was made may still read its files.
    const bool old = std::exchange(next_ms, made_ms) < now_ms - grace_ms &&
                     made_ms < now_ms - max_age_ms.value_or(kDefaultSnapshotAgeMs);
    const bool due = rank > min_kept && !current && (surplus || old);
    if (!named.contains(id.integer) && (rules.all || due)) expired.push_back(id.integer);
  }
  return expired;
}

}  // namespace lakestream::iceberg

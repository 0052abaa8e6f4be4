#include "model/cleaning.h"

#include <algorithm>

#include "base/parse_number.h"
#include "model/topic_config_table.h"

namespace lakestream::model {
namespace {

constexpr std::int64_t kMaxSpareMs = 600'000;
constexpr std::int64_t kMaxDirtyThreshold = std::int64_t{64} << 20;
/// On a nearly full disk, these bound the ratio and the time for which dirty bytes wait.
constexpr double kFullDiskDirtyRatio = 0.05;
constexpr std::int64_t kFullDiskMaxLagMs = 3'600'000;
/// A gateway may serve the log for a second after the start record has changed.
constexpr std::int64_t kStaleViewMs = 2'000;
/// Adding it to a time does not overflow.
constexpr std::int64_t kCleaningForeverMs = std::int64_t{1} << 50;
constexpr std::size_t kMaxCoverTimes = 32;

/// Removing a time delays its offsets to the next one, so the one with the closest neighbors is removed.
void AddCoverTime(std::vector<CoverTime>& times, CoverTime time) {
  if (!times.empty()) time.ms = std::max(time.ms, times.back().ms);
  times.push_back(time);
  if (times.size() <= kMaxCoverTimes) return;
  const auto gap = [](auto at) { return (at + 1)->ms - (at - 1)->ms; };
  auto best = times.begin() + 1;
  for (auto at = best; at + 1 != times.end(); ++at) {
    if (gap(at) < gap(best)) best = at;
  }
  times.erase(best);
}

std::int64_t TombstoneExpiry(const CleaningRules& rules, const CoverTime& time) {
  return time.ms + rules.delete_retention_ms + kStaleViewMs;
}

}  // namespace

std::int64_t CleaningRules::SpareMs() const {
  return std::max(min_lag_ms, std::min({segment_ms, max_lag_ms, kMaxSpareMs}));
}

std::optional<CleaningRules> ParseCleaningRules(const std::map<std::string, std::string>& properties) {
  if (!properties.contains("cleanup.policy") || !properties.contains("lakestream.kafka.topic.name")) {
    return std::nullopt;
  }
  bool valid = true;
  const auto text = [&](std::string_view name) {
    const TopicConfigDefinition& definition = *FindTopicConfig(name);
    const auto own = properties.find(std::string(name));
    if (own == properties.end()) return std::string(definition.default_value);
    const Result<std::string> value = NormalizeTopicConfig(definition, own->second);
    valid = valid && value.ok();
    return value.ok() ? *value : std::string(definition.default_value);
  };
  const auto number = [&text](std::string_view name) {
    return std::min(ConfigInteger(text(name)), kCleaningForeverMs);
  };
  if (std::ranges::count(SplitList(text("cleanup.policy")), "compact") == 0) return std::nullopt;
  CleaningRules rules;
  rules.dirty_ratio = LeadingNumber(text("min.cleanable.dirty.ratio"), rules.dirty_ratio);
  rules.min_lag_ms = number("min.compaction.lag.ms");
  rules.max_lag_ms = number("max.compaction.lag.ms");
  rules.segment_ms = number("segment.ms");
  rules.segment_bytes = number("segment.bytes");
  rules.delete_retention_ms = number("delete.retention.ms");
  const auto fallback = properties.find(std::string(kCleaningDefaultProperty));
  const bool wanted = properties.contains(std::string(kCleaningProperty))
                          ? text(kCleaningProperty) == "true"
                          : fallback != properties.end() && fallback->second == "true";
  rules.enabled = wanted && valid;
  return rules;
}

bool IsCleaningTurnedOff(const std::map<std::string, std::string>& properties) {
  const auto own = properties.find(std::string(kCleaningProperty));
  return own != properties.end() && own->second == "false" && ParseCleaningRules(properties).has_value();
}

std::optional<std::int64_t> CleaningDueMs(const CleaningRules& rules, const CleaningFacts& facts) {
  if (facts.dirty_bytes <= 0) return std::nullopt;
  const auto total = static_cast<double>(facts.clean_bytes + facts.dirty_bytes);
  const bool dirty_enough = static_cast<double>(facts.dirty_bytes) >= rules.dirty_ratio * total;
  const std::int64_t spared_until = facts.oldest_dirty_ms + (facts.rolled ? rules.min_lag_ms : rules.SpareMs());
  if (dirty_enough && facts.dirty_bytes >= std::min(rules.segment_bytes, kMaxDirtyThreshold)) return spared_until;
  std::int64_t age = dirty_enough ? std::min(rules.segment_ms, rules.max_lag_ms) : rules.max_lag_ms;
  // In Kafka, a ratio of 1 is a way to turn compaction off.
  if (facts.disk_nearly_full && rules.dirty_ratio < 1) {
    if (dirty_enough || static_cast<double>(facts.dirty_bytes) >= kFullDiskDirtyRatio * total) return spared_until;
    age = std::min(age, kFullDiskMaxLagMs);
  }
  if (age >= kCleaningForeverMs) return std::nullopt;
  return std::max({facts.oldest_dirty_ms + age, spared_until, facts.timed_pass_ms});
}

std::optional<std::int64_t> TombstonesDueMs(const CleaningRules& rules, const CleaningRecord& record) {
  const std::optional<Offset> first = record.FirstTombstone();
  if (!first || record.tombstones.empty() || record.tombstones.back().end <= *first) return std::nullopt;
  return TombstoneExpiry(rules, record.tombstones.back());
}

Offset ExpiredBelow(const CleaningRules& rules, const CleaningRecord& record, std::int64_t now_ms) {
  Offset below(0);
  for (const CoverTime& time : record.tombstones) {
    if (TombstoneExpiry(rules, time) <= now_ms) below = time.end;
  }
  return below;
}

void NoteCovered(CleaningRecord& record, Offset end, std::int64_t now_ms, std::int64_t grace_ms) {
  if (end <= record.published) return;
  record.published = end;
  record.grace_ms = grace_ms;
  AddCoverTime(record.trims, CoverTime{end, now_ms});
  const Offset first = record.FirstTombstone().value_or(end);
  std::erase_if(record.tombstones, [first](const CoverTime& time) { return time.end <= first; });
  if (first < end) AddCoverTime(record.tombstones, CoverTime{end, now_ms});
}

}  // namespace lakestream::model

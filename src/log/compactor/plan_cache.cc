#include "log/compactor/plan_cache.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/try.h"
#include "log/fields/log_fields.h"

namespace lakestream {
namespace {

/// A shorter range costs little more to scan than to validate.
constexpr std::int64_t kMinCachedRecords = 64;
constexpr std::size_t kMaxCachedPlans = 200'000;
constexpr std::int64_t kGrowthDivisor = 4;

Task<std::optional<IndexKey>> ReadLastKey(MetadataStore& meta, OpContext context, LogId log) {
  const Result<LogFields> fields = co_await ReadLogFields(meta, std::move(context), log, LogQuery(LastIndexKey));
  if (!fields.ok() || !fields->stored(LastIndexKey)) co_return std::nullopt;
  const Result<IndexKey> key = fields->last_key();
  if (!key.ok()) co_return std::nullopt;
  co_return *key;
}

}  // namespace

bool PlanCache::Entry::StillHolds(const IndexKey& last, std::int64_t now_ms) const {
  if (now_ms < planned_ms) return false;
  const bool due = decision.look_again_ms && now_ms >= *decision.look_again_ms;
  if (last.end == last_key.end && !due) return true;
  return now_ms - planned_ms < range_age_ms / kGrowthDivisor &&
         last.end - last_key.end <= decision.records() / kGrowthDivisor &&
         last.cumulative_size - last_key.cumulative_size <= decision.bytes() / kGrowthDivisor;
}

std::optional<PlanCache::Entry> PlanCache::Take(LogId log) {
  const MutexLock lock(mutex_);
  auto node = entries_.extract(log);
  if (node.empty()) return std::nullopt;
  return std::move(node.mapped());
}

void PlanCache::Put(LogId log, Entry entry) {
  const MutexLock lock(mutex_);
  // Entries of deleted logs are never taken out again.
  if (entries_.size() >= kMaxCachedPlans) entries_.clear();
  entries_.insert_or_assign(log, std::move(entry));
}

void PlanCache::Expedite(std::map<LogId, std::int64_t> through_ms) {
  const MutexLock lock(mutex_);
  expedited_ = std::move(through_ms);
  for (const auto& [log, ms] : expedited_) entries_.erase(log);
}

std::optional<std::int64_t> PlanCache::DueThrough(LogId log) {
  const MutexLock lock(mutex_);
  const auto found = expedited_.find(log);
  return found == expedited_.end() ? std::nullopt : std::optional(found->second);
}

Task<Result<LogPlan>> PlanCache::Plan(MetadataStore& meta, OpContext context, LogId log, CompactionLook look,
                                      model::CompactionOptions options, std::int64_t now_ms) {
  std::optional<Entry> cached = Take(log);
  if (options.sweep_through_ms) cached.reset();
  if (cached && cached->record_version == look.version && cached->trim_marker == look.trim_marker) {
    const std::optional<IndexKey> last = co_await ReadLastKey(meta, context, log);
    if (last && cached->StillHolds(*last, now_ms)) {
      LogPlan plan;
      plan.decision = cached->decision;
      // The records that were not scanned need a plan even if no more follow.
      const std::int64_t expires_ms = cached->planned_ms + cached->range_age_ms / kGrowthDivisor;
      if (last->end != cached->last_key.end) {
        plan.decision.look_again_ms = std::min(expires_ms, plan.decision.look_again_ms.value_or(expires_ms));
      }
      Put(log, *std::move(cached));
      co_return plan;
    }
  }
  options.due_through_ms = std::max(options.due_through_ms, DueThrough(log));
  Entry entry;
  entry.record_version = look.version;
  entry.trim_marker = look.trim_marker;
  LS_CO_ASSIGN(LogPlan plan, co_await PlanLog(meta, context, log, std::move(look), options, now_ms));
  const bool nothing = plan.decision.kind == model::CompactionDecision::Kind::kNothing;
  if (!nothing || options.sweep_through_ms || plan.decision.index_records < kMinCachedRecords) co_return plan;
  const std::optional<IndexKey> last = co_await ReadLastKey(meta, std::move(context), log);
  if (!last) co_return plan;
  entry.last_key = *last;
  entry.planned_ms = now_ms;
  entry.range_age_ms = now_ms - plan.oldest_created_ms;
  entry.decision = plan.decision;
  Put(log, std::move(entry));
  co_return plan;
}

}  // namespace lakestream

#include "log/retention/cleaned_log.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/checked.h"
#include "base/invariant.h"
#include "base/try.h"
#include "log/cursor/cursor_store.h"
#include "log/trim/log_start.h"
#include "log/trim/soft_trim.h"
#include "log/trim/table_offset.h"

namespace lakestream {

/// As in Kafka, sizes are enforced in whole segments.
void CleanedLog::PlanLimits() {
  const CleaningRecord& record = state_.record;
  std::int64_t bytes = extent_.cumulative_size - record.log_bytes;
  std::int64_t records = extent_.end - record.end;
  for (auto segment = record.segments.rbegin(); segment != record.segments.rend(); ++segment) {
    if (segment->end <= plan_.start) return;
    const bool by_bytes = rules_.bytes && bytes >= *rules_.bytes;
    if (by_bytes || (rules_.records && records >= *rules_.records)) {
      plan_.start = segment->end;
      plan_.reason = by_bytes ? model::RetentionReason::kBytes : model::RetentionReason::kRecords;
      return;
    }
    bytes += segment->payload_bytes;
    records += segment->records;
  }
}

Task<Status> CleanedLog::PlanAge(OpContext context, std::int64_t now_ms) {
  if (!rules_.ms || plan_.start >= state_.record.end) co_return OkStatus();
  const auto record = std::make_shared<const CleaningRecord>(state_.record);
  LS_CO_ASSIGN(const std::optional<LogEntryHeader> kept,
               co_await segments_.FindAppendTime(std::move(context), log_, record, plan_.start, now_ms - *rules_.ms));
  if (kept) DueAt(CheckedAdd(kept->timestamp_ms, *rules_.ms).value_or(INT64_MAX));
  const Offset keep_from = kept ? kept->offset : record->end;
  // The start stays before a gap: a consumer there has missed nothing.
  const auto has_records = [&](const SegmentInfo& segment) {
    return segment.end > plan_.start && std::max(segment.first, plan_.start) < keep_from;
  };
  if (std::ranges::any_of(record->segments, has_records)) {
    plan_.start = keep_from;
    plan_.reason = model::RetentionReason::kTime;
  }
  co_return OkStatus();
}

Task<Status> CleanedLog::PlanTrim(OpContext context, std::int64_t now_ms) {
  const CleaningRecord& record = state_.record;
  std::vector<model::TableWait> waits;
  if (rules_.table) waits.push_back(*rules_.table);
  bool cursors_read = false;
  for (const CoverTime& trim : record.trims) {
    const Offset end = std::min({trim.end, state_.start.covered, extent_.last_start});
    if (end <= plan_.marker) continue;
    const std::int64_t due_ms = trim.ms + record.grace_ms;
    if (due_ms > now_ms) {
      DueAt(due_ms);
      break;
    }
    if (!std::exchange(cursors_read, true)) {
      CursorStore store(parts_.runtime, parts_.meta, parts_.leases);
      LS_CO_ASSIGN(const std::vector<ListedCursor> cursors, co_await store.List(context, log_));
      for (const ListedCursor& cursor : cursors) waits.push_back({kCursorWaitMs, cursor.mark_delete + 1});
    }
    Offset allowed = end;
    for (const model::TableWait& wait : waits) {
      if (!wait.Spares(end, due_ms, now_ms)) continue;
      allowed = std::min(allowed, wait.from);
      DueAt(due_ms + wait.ms + 1);
    }
    plan_.marker = std::max(plan_.marker, allowed);
    if (allowed < end) break;
  }
  co_return OkStatus();
}

Task<Status> CleanedLog::MakePlan(OpContext context, std::int64_t now_ms) {
  plan_ = Plan{.start = start_before_, .marker = state_.marker};
  due_ms_.reset();
  PlanLimits();
  LS_CO_TRY(co_await PlanAge(context, now_ms));
  // The marker has passed what a table lacks only after the wait for it.
  if (rules_.table) plan_.start = std::min(plan_.start, std::max({start_before_, rules_.table->from, state_.marker}));
  co_return co_await PlanTrim(std::move(context), now_ms);
}

Task<Status> CleanedLog::Verify(OpContext context, SegmentInfo segment, Offset from, Offset until) {
  LS_CO_ASSIGN(const SegmentReader::FooterPtr footer, co_await segments_.Footer(context, log_, segment));
  for (const SegmentBlock& block : *footer) {
    if (block.end <= from || block.first >= until) continue;
    const Result<SegmentReader::BlockPtr> read = co_await segments_.Block(context, log_, segment.name, block);
    LS_CO_TRY(read.status());
  }
  co_return OkStatus();
}

/// Until now the log has been a second copy, so the segments are read first. One at a time, so that a visit that runs
/// out of time leaves progress.
Task<Status> CleanedLog::Trim(OpContext context) {
  const std::vector<SegmentInfo>& segments = state_.record.segments;
  while (state_.marker < plan_.marker) {
    const Offset from = std::max(state_.marker, plan_.start);
    const auto segment = std::ranges::upper_bound(segments, from, {}, &SegmentInfo::end);
    Offset until = plan_.marker;
    if (segment != segments.end() && segment->first < until) {
      if (segment + 1 != segments.end()) until = std::min(until, (segment + 1)->first);
      const Status intact = co_await Verify(context, *segment, from, until);
      // A pass may have replaced it.
      LS_CO_TRY(intact.code() == StatusCode::kNotFound ? intact.As(StatusCode::kUnavailable) : intact);
    }
    LS_INVARIANT(until <= state_.start.covered, "the log's copy is trimmed only where readers use the segments");
    LS_INVARIANT(until <= extent_.last_start, "the trim marker does not enter the last index record");
    LS_CO_ASSIGN(const SoftTrimOutcome trimmed,
                 co_await SoftTrim(parts_.runtime, parts_.meta, parts_.leases, context, log_, until - 1));
    state_.marker = trimmed.after;
    if (trimmed.after < until) break;
  }
  co_return OkStatus();
}

Task<Status> CleanedLog::Run(OpContext context) {
  LS_CO_ASSIGN(state_, co_await ReadCleaningState(parts_.meta, context, log_));
  start_before_ = state_.log_start();
  if (rules_.table) {
    LS_CO_ASSIGN(const ReadAnswer table,
                 co_await parts_.meta.Get(context, Partition::OfLog(log_), TableOffsetKey(log_)));
    LS_CO_ASSIGN(rules_.table->from, DecodeTableOffset(table));
  }
  const std::int64_t now_ms = ToMillis(parts_.runtime.clock.Wall());
  LS_CO_TRY(co_await MakePlan(context, now_ms));
  if (dry_run_) co_return OkStatus();
  if (plan_.start > start_before_ || plan_.marker > state_.marker) {
    // As elsewhere in retention, the earlier of two clocks decides.
    LS_CO_ASSIGN(const LeaseUse lease, co_await parts_.leases.Acquire(context, log_));
    const std::int64_t store_ms = lease.StoreMillis(parts_.runtime.Now());
    if (store_ms < now_ms) LS_CO_TRY(co_await MakePlan(context, store_ms));
  }
  if (plan_.start > start_before_) {
    LS_INVARIANT(rules_.any() && plan_.reason != model::RetentionReason::kNone, "only a limit expires segments");
    LS_CO_ASSIGN(plan_.start, co_await RaiseLogStart(parts_.runtime, parts_.meta, context, log_, plan_.start));
  }
  if (plan_.marker > state_.marker) LS_CO_TRY(co_await Trim(context));

  const CleaningEdit forget = [this](CleaningRecord& record) {
    std::erase_if(record.segments, [this](const SegmentInfo& segment) { return segment.end <= plan_.start; });
    std::erase_if(record.trims, [this](const CoverTime& trim) { return trim.end <= state_.marker; });
    return OkStatus();
  };
  CleaningRecord wanted = state_.record;
  LS_CO_TRY(forget(wanted));
  if (wanted == state_.record) co_return OkStatus();
  // A start that only the marker gives would move back if `covered` were raised by a pass that has not seen it.
  LS_CO_ASSIGN(plan_.start, co_await RaiseLogStart(parts_.runtime, parts_.meta, context, log_, plan_.start));
  const Result<CleaningState> edited = co_await EditCleaningRecord(parts_.meta, context, log_, forget);
  co_return edited.status();
}

}  // namespace lakestream

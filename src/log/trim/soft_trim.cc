#include "log/trim/soft_trim.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/half_done.h"
#include "base/invariant.h"
#include "base/try.h"
#include "format/entry_index.h"
#include "format/gateway_keys.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/fields/stored_offsets.h"
#include "log/trim/log_start.h"
#include "model/read_plan.h"
#include "model/trim.h"
#include "runtime/backoff.h"

namespace lakestream {

namespace {

/// Conflicts before a trim gives up, and the pauses between: 10 ms doubling to 320 ms, half of it by chance.
constexpr int kMaxSwaps = 10;
constexpr Backoff kSwapBackoff{std::chrono::milliseconds(10), std::chrono::milliseconds(320)};

struct MarkerRecord {
  Offset marker;
  std::optional<std::int64_t> version;  ///< none where there is no marker
};

struct TrimState {
  MarkerRecord marker;
  std::optional<Offset> last_record_start;
};

Result<MarkerRecord> DecodeMarker(const ReadAnswer& answer) {
  MarkerRecord record;
  if (!answer) return record;
  LS_ASSIGN(record.marker, DecodeTrimMarker(answer->value.text(), answer->key));
  record.version = answer->version;
  return record;
}

Task<Result<TrimState>> ReadState(MetadataStore& meta, OpContext context, LogId log) {
  LS_CO_ASSIGN(const LogFields fields, co_await ReadCheckedOffsets(meta, std::move(context), log));
  TrimState state;
  LS_CO_ASSIGN(state.marker, DecodeMarker(fields.stored(TrimMarkerKey)));
  if (!fields.stored(LastIndexKey)) co_return state;
  LS_CO_ASSIGN(const StoredIndex last, fields.last());
  LS_CO_ASSIGN(const model::IndexSpan span, model::SpanOf(last.key, last.index));
  state.last_record_start = span.start;
  co_return state;
}

Task<Status> WriteMarker(MetadataStore& meta, OpContext context, LogId log, Offset marker,
                         std::optional<std::int64_t> version, std::shared_ptr<MetadataSession> session) {
  const Partition partition = Partition::OfLog(log);
  const WriteGuard guard = {std::move(session)};
  const std::string key = TrimMarkerKey(log);
  const Buffer value(EncodeTrimMarker(marker));
  if (version) {
    const Result<WriteAnswer> set =
        co_await meta.CompareAndSet(std::move(context), partition, key, value, *version, guard);
    co_return set.status();
  }
  const Result<WriteAnswer> created = co_await meta.CreateIfAbsent(std::move(context), partition, key, value, guard);
  co_return created.status();
}

/// What a deletion has done to Kafka's log start of a log that is compacted by key.
struct StartChange {
  std::optional<Offset> before;
  Offset after = Offset(0);
};

Task<Status> RaiseStartIfCleaned(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, Offset marker,
                                 Offset start, StartChange* change) {
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, Partition::OfLog(log), LogStartKey(log)));
  LS_CO_ASSIGN(const LogStart record, DecodeLogStart(stored));
  if (!record.cleaned) co_return OkStatus();
  change->after = record.Effective(marker);
  if (!change->before) change->before = change->after;
  if (record.start >= start) co_return OkStatus();
  LS_CO_ASSIGN(const Offset raised, co_await RaiseLogStart(runtime, meta, std::move(context), log, start));
  change->after = std::max(change->after, raised);
  co_return OkStatus();
}

enum class Settled { kDone, kNotDone, kUnknown };

/// What became of a write of `target` over `before` whose answer was lost. Once the marker has another version
/// than the write named, the write has happened or never will.
Task<Settled> SettleWrite(MetadataStore& meta, OpContext context, LogId log, MarkerRecord before, Offset target) {
  const Result<ReadAnswer> answer = co_await meta.Get(std::move(context), Partition::OfLog(log), TrimMarkerKey(log));
  if (!answer.ok()) co_return Settled::kUnknown;
  const Result<MarkerRecord> now = DecodeMarker(*answer);
  if (!now.ok()) co_return Settled::kUnknown;
  if (now->version == before.version) co_return Settled::kUnknown;
  co_return now->marker >= target ? Settled::kDone : Settled::kNotDone;
}

/// `deletion` is null if only the marker is to move.
Task<Result<SoftTrimOutcome>> MoveMarker(Runtime& runtime, MetadataStore& meta, LeaseKeeper& leases, OpContext context,
                                         LogId log, Offset through, StartChange* deletion) {
  if (log.value() < 0) co_return InvalidArgument("log ID must be non-negative").With("log", log.value());
  if (through.value() < 0) co_return InvalidArgument("offset must be non-negative").With("got", through.value());
  for (int attempt = 0; attempt < kMaxSwaps; ++attempt) {
    if (attempt > 0) LS_CO_TRY(co_await kSwapBackoff.Sleep(runtime, context, attempt - 1));
    LS_CO_ASSIGN(const LeaseUse lease, co_await leases.Acquire(context, log));
    LS_CO_ASSIGN(const TrimState state, co_await ReadState(meta, context, log));
    const model::TrimDecision decision = model::DecideTrim(state.marker.marker, state.last_record_start, through);
    SoftTrimOutcome outcome = {state.marker.marker, decision.marker, decision.capped};
    const Offset start = through < decision.marker ? through + 1 : decision.marker;
    // FenceEarlierTrims relies on the marker's version being read before the start record.
    if (deletion != nullptr) {
      LS_CO_TRY(co_await RaiseStartIfCleaned(runtime, meta, context, log, outcome.before, start, deletion));
    }
    if (!decision.write) co_return outcome;
    if (!lease.Usable()) continue;

    LS_INVARIANT(decision.marker > state.marker.marker, "the trim marker only moves forward");
    LS_INVARIANT(decision.marker - 1 <= through, "a trim takes no more than it was asked to");
    LS_INVARIANT(state.last_record_start && decision.marker <= *state.last_record_start,
                 "the trim marker does not enter the last index record");
    Task<Status> write = WriteMarker(meta, context, log, decision.marker, state.marker.version, lease.session());
    const Status written = co_await write;
    switch (written.code()) {
      case StatusCode::kOk:
        co_return outcome;
      case StatusCode::kAlreadyExists:
      case StatusCode::kPreconditionFailed:
        break;
      case StatusCode::kFenced:
        // The session has ended; whether the log is fenced shows when the lease is taken again.
        lease.Invalidate();
        break;
      case StatusCode::kIndeterminate: {
        Task<Settled> settle = SettleWrite(meta, context, log, state.marker, decision.marker);
        const Settled settled = co_await settle;
        if (settled == Settled::kDone) co_return outcome;
        if (settled == Settled::kNotDone) break;
        lease.KeepForUnknownChange();
        co_return written.With("log", log.value()).With("marker", decision.marker.value());
      }
      default:
        co_return written.With("log", log.value());
    }
  }
  co_return Unavailable("the trim marker is being changed concurrently; try again")
      .With("log", log.value())
      .With("attempts", kMaxSwaps);
}

}  // namespace

Task<Result<SoftTrimOutcome>> SoftTrim(Runtime& runtime, MetadataStore& meta, LeaseKeeper& leases, OpContext context,
                                       LogId log, Offset through, TrimPurpose purpose) {
  StartChange change;
  StartChange* const deletion = purpose == TrimPurpose::kDeletion ? &change : nullptr;
  Result<SoftTrimOutcome> outcome = co_await MoveMarker(runtime, meta, leases, context, log, through, deletion);
  if (!outcome.ok()) co_return change.before && change.after > *change.before ? HalfDone(outcome.status()) : outcome.status();
  // There the marker says nothing about what was deleted.
  if (change.before) co_return SoftTrimOutcome{*change.before, change.after, outcome->capped};
  co_return outcome;
}

Task<Status> FenceEarlierTrims(MetadataStore& meta, LeaseKeeper& leases, OpContext context, LogId log) {
  LS_CO_ASSIGN(const LeaseUse lease, co_await leases.Acquire(context, log));
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, Partition::OfLog(log), TrimMarkerKey(log)));
  LS_CO_ASSIGN(const MarkerRecord found, DecodeMarker(stored));
  const Status lease_lost = Unavailable("the log's write lease has ended; try again").With("log", log.value());
  if (!lease.Usable()) co_return lease_lost;
  Task<Status> write = WriteMarker(meta, context, log, found.marker, found.version, lease.session());
  const Status written = co_await write;
  const StatusCode code = written.code();
  // Another write has changed the version, which has the same effect.
  if (code == StatusCode::kAlreadyExists || code == StatusCode::kPreconditionFailed) co_return OkStatus();
  if (code == StatusCode::kIndeterminate) lease.KeepForUnknownChange();
  if (code != StatusCode::kFenced) co_return written;
  lease.Invalidate();
  co_return lease_lost;
}

}  // namespace lakestream

#include "topic/cleaning/key_cleaner.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/compaction_record.h"
#include "log/compactor/claim_keeper.h"
#include "log/deployment/deployment.h"
#include "log/trim/cleaning_store.h"
#include "log/trim/log_start.h"
#include "log/trim/soft_trim.h"
#include "topic/cleaning/cleaning_pass.h"

namespace lakestream {
namespace {

/// Limits the PUTs of quiet partitions on S3.
constexpr std::int64_t kRemoteTimedPassMs = 3'600'000;
constexpr std::int64_t kMinCleaningPollMs = 1'000;
/// Less than the margin of a tombstone's expiry.
constexpr std::int64_t kToleratedSkewMs = 500;
constexpr int kMaxSmallerPasses = 3;
constexpr Duration kCleanupTimeout = std::chrono::seconds(5);

std::int64_t SizeBefore(const LogEntryHeader& header) { return header.cumulative_size - header.entry_size; }

void ClearPass(CleaningRecord& record) {
  record.owner.clear();
  record.pass.clear();
  record.files.clear();
}

/// See docs/format/gateway-node.md.
Task<Result<bool>> AllGatewaysClean(MetadataStore& meta, OpContext context) {
  const std::string prefix = "/lakestream/gateway/nodes/";
  const KeyRange range{Partition::Named(prefix), prefix + "0", prefix + ":"};
  for (std::optional<std::string> cursor = ""; cursor;) {
    LS_CO_ASSIGN(ScanPage page, co_await meta.Scan(context, range, *cursor, 1000));
    for (const MetadataRecord& node : page.records) {
      if (node.value.text().find("\nfeature=cleaning\n") == std::string_view::npos) co_return false;
    }
    cursor = std::move(page.next);
  }
  co_return true;
}

class KeyCleaner final : public LogCleaner {
 public:
  KeyCleaner(Runtime& runtime, Deployment& deployment, const CleanerOptions& options)
      : runtime_(runtime),
        parts_(deployment.compactor_parts()),
        reader_(deployment.reader()),
        options_(options),
        timed_pass_interval_ms_(deployment.options().compacted_url.starts_with("s3://") ? kRemoteTimedPassMs : 0),
        collector_(deployment.MakeCollector(deployment.DefaultCollectorOptions())),
        claims_(runtime, parts_.meta, parts_.sessions, deployment.options().writer.session_timeout) {}

  Task<Status> Stop(OpContext context) override { return claims_.Close(std::move(context)); }

  Task<Result<CleaningOutcome>> Visit(OpContext context, LogId log, model::CleaningRules rules,
                                      CleaningConsent consent) override {
    std::int64_t max_offsets = options_.max_offsets;
    for (int attempt = 0;; ++attempt) {
      Choice choice{.rules = rules, .max_offsets = max_offsets};
      choice.plan.log = log;
      choice.consent = &consent;
      const Result<CleaningOutcome> outcome = co_await VisitOnce(context, &choice);
      // A smaller pass needs less space, and frees some.
      max_offsets = (choice.plan.end - choice.plan.from) / 4;
      if (outcome.status().code() != StatusCode::kResourceExhausted || attempt == kMaxSmallerPasses ||
          max_offsets < 1) {
        co_return outcome;
      }
    }
  }

 private:
  struct Choice {
    model::CleaningRules rules;
    std::int64_t max_offsets = 0;
    const CleaningConsent* consent = nullptr;
    CleaningPlan plan = {};
    bool due = false;
    std::optional<std::int64_t> due_ms = std::nullopt;

    void DueAt(std::int64_t ms) { due_ms = std::min(due_ms.value_or(ms), ms); }
  };

  std::int64_t NowMs() const { return ToMillis(runtime_.clock.Wall()); }
  OpContext Step(const OpContext& context) const {
    return context.WithDeadline(runtime_.Now() + options_.step_timeout);
  }

  Task<Result<std::int64_t>> StoreMs(OpContext context, LogId log) {
    LS_CO_ASSIGN(const LeaseUse lease, co_await parts_.leases.Acquire(std::move(context), log));
    co_return lease.StoreMillis(runtime_.Now());
  }

  /// Of the entry that holds the offset.
  Task<Result<LogEntryHeader>> HeaderAt(OpContext context, LogId log, Offset offset) {
    std::vector<ReadTarget> targets(1, ReadTarget{log, offset});
    targets.front().bounds.headers_only = true;
    targets.front().bounds.max_entries = 1;
    LS_CO_ASSIGN(const std::vector<TargetRead> reads,
                 co_await reader_.ReadMany(std::move(context), std::move(targets), 1));
    LS_CO_TRY(reads.front().status);
    const std::vector<LogEntry>& entries = reads.front().read.entries;
    if (entries.empty() || entries.front().header.offset > offset) {
      co_return Unavailable("the log was trimmed during its compaction by key");
    }
    co_return entries.front().header;
  }

  /// Sets the plan's `end`. An entry below the last stable offset always stays in the log, so that a read from any
  /// gap finds something to return.
  Task<Status> ChooseEnd(OpContext context, Choice* choice, std::int64_t now_ms) {
    CleaningPlan& plan = choice->plan;
    const CleaningRecord& record = plan.record;
    const model::CleaningRules& rules = choice->rules;
    const TopicReader topics(reader_);
    std::vector<LogId> logs(1, plan.log);
    LS_CO_ASSIGN(const std::vector<Result<PartitionRange>> ranges, co_await topics.Ranges(context, std::move(logs)));
    LS_CO_ASSIGN(const PartitionRange range, ranges.front());
    if (plan.from >= range.stable) co_return OkStatus();
    Offset first_end = record.next_end;
    std::int64_t size_before = record.log_bytes;
    model::CleaningFacts facts{.oldest_dirty_ms = record.next_ms,
                               .timed_pass_ms = record.pass_ms + timed_pass_interval_ms_};
    if (plan.from >= first_end) {
      LS_CO_ASSIGN(const LogEntryHeader first, co_await HeaderAt(context, plan.log, plan.from));
      first_end = first.end();
      size_before = SizeBefore(first);
      facts.oldest_dirty_ms = first.timestamp_ms;
    }
    if (first_end >= range.stable) co_return OkStatus();
    for (const SegmentInfo& segment : record.segments) {
      if (segment.end > plan.start) facts.clean_bytes += segment.payload_bytes;
    }
    const std::int64_t spare_ms = options_.young_entries ? rules.min_lag_ms : rules.SpareMs();
    const auto is_due = [&](std::int64_t size) {
      facts.dirty_bytes = size - size_before;
      if (options_.always) return true;
      const std::optional<std::int64_t> due_ms = model::CleaningDueMs(rules, facts);
      if (due_ms > now_ms) choice->DueAt(*due_ms);
      return due_ms && *due_ms <= now_ms;
    };
    if (!is_due(range.cumulative_size)) co_return OkStatus();

    Offset limit = range.stable - 1;
    if (spare_ms > 0) {
      LS_CO_ASSIGN(const Offset young,
                   co_await reader_.FindTime(context, plan.log, std::max<std::int64_t>(now_ms - spare_ms, 0)));
      if (young < limit) choice->DueAt(now_ms + std::max(spare_ms / 10, kMinCleaningPollMs));
      limit = std::min(limit, young);
    }
    if (limit < first_end) co_return OkStatus();
    LS_CO_ASSIGN(plan.next, co_await HeaderAt(context, plan.log, limit));
    if (!is_due(SizeBefore(plan.next))) co_return OkStatus();
    if (plan.next.offset - plan.from > choice->max_offsets) {
      const Offset capped = std::max(plan.from + choice->max_offsets, first_end);
      LS_CO_ASSIGN(plan.next, co_await HeaderAt(context, plan.log, capped));
    }
    plan.end = plan.next.offset;
    co_return OkStatus();
  }

  Task<Status> Choose(OpContext context, CleaningState state, Choice* choice, std::int64_t now_ms) {
    CleaningPlan& plan = choice->plan;
    plan.record = state.record;
    plan.start = state.log_start();
    plan.from = plan.end = std::max(plan.record.end, plan.start);
    plan.expired_below = model::ExpiredBelow(choice->rules, plan.record, now_ms);
    choice->due_ms.reset();
    LS_CO_TRY(co_await ChooseEnd(std::move(context), choice, now_ms));
    choice->due = plan.end > plan.from;
    if (const std::optional<std::int64_t> expiry = model::TombstonesDueMs(choice->rules, plan.record)) {
      const std::int64_t due_ms = std::max(*expiry, plan.record.pass_ms + timed_pass_interval_ms_);
      const bool some_expired = plan.record.FirstTombstone() < plan.expired_below;
      choice->due = choice->due || (options_.always ? some_expired : due_ms <= now_ms);
      choice->DueAt(due_ms);
    }
    co_return OkStatus();
  }

  /// Makes readers use the installed segments, and then starts the waits for the trim and for the tombstones.
  Task<Result<CleaningState>> Publish(OpContext context, LogId log, CleaningState state) {
    const Offset end = state.record.end;
    if (state.record.published == end) co_return state;
    const LogStart cover{.start = state.log_start(), .covered = end, .cleaned = true};
    const Result<LogStart> covered = co_await UpdateLogStart(runtime_, parts_.meta, context, log, cover);
    LS_CO_TRY(covered.status());
    LS_CO_ASSIGN(const CollectorOptions collection, co_await collector_->CurrentOptions(context));
    LS_CO_ASSIGN(const std::int64_t store_ms, co_await StoreMs(context, log));
    const CleaningEdit note = [&](CleaningRecord& record) {
      model::NoteCovered(record, end, std::max(store_ms, NowMs()), ToMillis(collection.grace));
      return OkStatus();
    };
    co_return co_await EditCleaningRecord(parts_.meta, context, log, note);
  }

  Task<Result<CleaningState>> EndPass(OpContext context, LogId log, std::string id) {
    const CleaningEdit clear = [&id](CleaningRecord& record) {
      if (record.pass == id) ClearPass(record);
      return OkStatus();
    };
    co_return co_await EditCleaningRecord(parts_.meta, std::move(context), log, clear);
  }

  Task<Result<CleaningOutcome>> VisitOnce(OpContext context, Choice* choice) {
    const LogId log = choice->plan.log;
    const OpContext step = Step(context);
    LS_CO_ASSIGN(CleaningState state, co_await ReadCleaningState(parts_.meta, step, log));
    CleaningOutcome outcome{.end = state.record.end, .due_ms = NowMs()};
    if (!options_.dry_run) {
      if (!state.record.pass.empty()) {
        const std::string key = CompactionClaimKey(log, state.record.owner);
        LS_CO_ASSIGN(const ReadAnswer claim, co_await parts_.meta.Get(step, Partition::OfLog(log), key));
        LS_CO_ASSIGN(const ClaimKeeper::SessionPtr own, co_await claims_.For(log).Live(step));
        if (claim && own->id() != state.record.owner) {
          outcome.kind = CleaningOutcome::Kind::kBusy;
          co_return outcome;
        }
        LS_CO_ASSIGN(state, co_await EndPass(step, log, state.record.pass));
      }
      LS_CO_ASSIGN(state, co_await Publish(step, log, state));
    }
    const std::int64_t now_ms = NowMs();
    LS_CO_TRY(co_await Choose(step, state, choice, now_ms));
    if (choice->due && !options_.dry_run) {
      LS_CO_ASSIGN(const bool supported, co_await AllGatewaysClean(parts_.meta, step));
      if (!supported) {
        outcome.kind = CleaningOutcome::Kind::kOldGateway;
        outcome.due_ms = now_ms + 60'000;
        co_return outcome;
      }
      // A clock that is ahead must remove nothing early.
      LS_CO_ASSIGN(const std::int64_t store_ms, co_await StoreMs(step, log));
      if (store_ms < now_ms - kToleratedSkewMs) LS_CO_TRY(co_await Choose(step, state, choice, store_ms));
    }
    outcome.due_ms = choice->due_ms;
    if (!choice->due) co_return outcome;
    if (!options_.dry_run) co_return co_await RunClaimed(std::move(context), &choice->plan, choice->consent);
    CleaningPass pass(parts_, TopicReader(reader_), options_, choice->plan, "");
    LS_CO_TRY(co_await pass.Mark(std::move(context)));
    co_return pass.outcome();
  }

  /// The claim only keeps others from displacing a live pass. Safety rests on the pass's ID in the record.
  Task<Result<CleaningOutcome>> RunClaimed(OpContext context, const CleaningPlan* plan,
                                           const CleaningConsent* consent) {
    ClaimKeeper& keeper = claims_.For(plan->log);
    LS_CO_ASSIGN(const ClaimKeeper::SessionPtr session, co_await keeper.Live(Step(context)));
    const Result<std::optional<std::int64_t>> claimed = co_await keeper.Claim(Step(context), session, plan->log);
    if (claimed.status().code() == StatusCode::kFenced) keeper.Forget(session);
    LS_CO_TRY(claimed.status());
    const std::string id = runtime_.random.Uuid();
    Result<CleaningOutcome> outcome = co_await Run(std::move(context), plan, consent, session->id(), id);
    const OpContext cleanup = OpContext().WithDeadline(runtime_.Now() + kCleanupTimeout);
    if (!outcome.ok()) {
      const Result<CleaningState> now = co_await EndPass(cleanup, plan->log, id);
      const Status failure = outcome.status();
      if (failure.code() == StatusCode::kPreconditionFailed) {
        outcome = CleaningOutcome{.kind = CleaningOutcome::Kind::kBusy, .end = plan->record.end, .due_ms = NowMs()};
      } else if (failure.code() == StatusCode::kNotFound) {
        const bool missing = now.ok() && now->record.segments == plan->record.segments;
        outcome = failure.As(missing ? StatusCode::kCorrupt : StatusCode::kUnavailable);
      }
    }
    co_await keeper.Release(cleanup, session, plan->log);
    co_return outcome;
  }

  Task<Result<CleaningOutcome>> Run(OpContext context, const CleaningPlan* plan, const CleaningConsent* consent,
                                    std::string owner, std::string id) {
    const LogId log = plan->log;
    const OpContext before = Step(context);
    // From now on, whoever trims the log raises the start first.
    const LogStart cleaned{.start = plan->start, .cleaned = true};
    const Result<LogStart> flagged = co_await UpdateLogStart(runtime_, parts_.meta, before, log, cleaned);
    LS_CO_TRY(flagged.status());
    // A trim that has missed the flag must not move the marker after the install has read it.
    if (plan->record.end == Offset(0)) LS_CO_TRY(co_await FenceEarlierTrims(parts_.meta, parts_.leases, before, log));
    const CleaningEdit begin = [&](CleaningRecord& record) {
      if (record.pass.empty() && record.end == plan->record.end && record.segments == plan->record.segments) {
        record.owner = owner;
        record.pass = id;
      }
      return CheckOwnPass(record, id);
    };
    const Result<CleaningState> begun = co_await EditCleaningRecord(parts_.meta, before, log, begin);
    LS_CO_TRY(begun.status());

    CleaningPass pass(parts_, TopicReader(reader_), options_, *plan, id);
    LS_CO_TRY(co_await pass.Mark(context));
    LS_CO_ASSIGN(const std::vector<SegmentInfo> segments, co_await pass.Sweep(context));
    const OpContext after = Step(context);
    if (*consent) {
      Task<Result<bool>> asking = (*consent)(after);
      LS_CO_ASSIGN(const bool allowed, co_await asking);
      if (!allowed) {
        LS_CO_ASSIGN(const CleaningState unchanged, co_await EndPass(after, log, id));
        co_return CleaningOutcome{.end = unchanged.record.end, .due_ms = NowMs()};
      }
    }

    const CleaningEdit install = [&](CleaningRecord& record) {
      LS_TRY(CheckOwnPass(record, id));
      // Retention may have released a segment meanwhile, and the collector deleted it.
      std::vector<std::string> named = record.AllFiles();
      std::ranges::sort(named);
      record.segments = segments;
      std::erase_if(record.segments,
                    [&](const SegmentInfo& one) { return !std::ranges::binary_search(named, one.name); });
      if (plan->end > plan->from) {
        record.end = plan->end;
        record.next_end = plan->next.end();
        record.next_ms = plan->next.timestamp_ms;
        record.log_bytes = SizeBefore(plan->next);
      }
      record.pass_ms = NowMs();
      ClearPass(record);
      return OkStatus();
    };
    LS_CO_ASSIGN(const CleaningState installed, co_await EditCleaningRecord(parts_.meta, after, log, install));
    const Result<CleaningState> published = co_await Publish(after, log, installed);
    LS_CO_TRY(published.status());
    CleaningOutcome outcome = pass.outcome();
    outcome.due_ms = NowMs();
    co_return outcome;
  }

  Runtime& runtime_;
  const CompactorParts parts_;
  LogReader& reader_;
  const CleanerOptions options_;
  const std::int64_t timed_pass_interval_ms_;
  const std::unique_ptr<Collector> collector_;  ///< knows the current grace period
  ShardClaims claims_;
};

}  // namespace

std::unique_ptr<LogCleaner> MakeKeyCleaner(Runtime& runtime, Deployment& deployment, CleanerOptions options) {
  return std::make_unique<KeyCleaner>(runtime, deployment, options);
}

}  // namespace lakestream

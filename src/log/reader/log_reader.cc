#include "log/reader/log_reader.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <map>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "format/index_key.h"
#include "log/reader/background_tasks.h"
#include "log/reader/cache_budget.h"
#include "log/reader/log_index.h"
#include "log/reader/log_scan.h"
#include "log/reader/log_watch.h"
#include "log/reader/missing_object.h"
#include "log/reader/read_ahead.h"
#include "log/reader/segment_reader.h"
#include "log/reader/time_seek.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

constexpr std::int64_t kNoBound = std::numeric_limits<std::int64_t>::max();

Status CheckLogId(LogId log) {
  return log.value() < 0 ? InvalidArgument("log ID must be non-negative").With("log", log.value()) : OkStatus();
}

Status CheckMaxBytes(std::int64_t max_bytes) {
  return max_bytes < 1 ? InvalidArgument("max_bytes must be positive").With("max_bytes", max_bytes) : OkStatus();
}

Status CheckArguments(LogId log, Offset from, const ReadBounds& bounds) {
  LS_TRY(CheckLogId(log));
  if (from.value() < 0) return InvalidArgument("offset must be non-negative").With("offset", from.value());
  if (bounds.max_records < 1) {
    return InvalidArgument("max_records must be positive").With("max_records", bounds.max_records);
  }
  LS_TRY(CheckMaxBytes(bounds.max_bytes));
  if (bounds.max_entries < 1) {
    return InvalidArgument("max_entries must be positive").With("max_entries", bounds.max_entries);
  }
  return OkStatus();
}

std::int64_t EntryBytes(const LogRead& read) {
  if (read.entries.empty()) return 0;
  const LogEntryHeader& first = read.entries.front().header;
  return read.entries.back().header.cumulative_size - first.cumulative_size + first.entry_size;
}

/// The result for a log that is not read.
TargetRead Unread(const TrackedLog& log) {
  const ReadTarget& target = log.target;
  TargetRead result;
  result.status = log.status();
  if (log.ends.ok()) result.extent = log.ends->extent;
  result.read.next = target.bounds.include_trimmed ? target.from : std::max(target.from, result.extent.trim_marker);
  return result;
}

/// The last guard against a skipped or repeated record: drops the entries from the first that is out of place.
void KeepAdjacentEntries(const ReadTarget& target, TargetRead& result) {
  std::vector<LogEntry>& entries = result.read.entries;
  const Offset wanted = std::max({target.from, result.extent.trim_marker, result.extent.first});
  if (entries.front().header.offset > wanted || entries.front().header.end() <= target.from) {
    result.status = Corrupt("the entries that were read do not hold the wanted offset")
                        .With("log", target.log.value())
                        .With("offset", wanted.value());
    result.read = LogRead{{}, {}, wanted};
    return;
  }
  const auto apart = [](const LogEntry& a, const LogEntry& b) { return a.header.end() != b.header.offset; };
  const auto last = std::ranges::adjacent_find(entries, apart);
  if (last == entries.end()) return;
  result.read.next = last->header.end();
  entries.erase(last + 1, entries.end());
}

Result<LogExtent> ExtentOf(const Result<LogEnds>& ends) {
  if (!ends.ok()) return ends.status();
  return ends->extent;
}

/// What a sequential reader has passed serves only another one that is close behind. That saves requests to a bucket,
/// but a disk can read it again for less than the memory is worth.
std::optional<std::int64_t> SpentLimit(ObjectStore& wal, ObjectStore& compacted, const ReaderOptions& options) {
  if (!wal.capabilities().keys_are_paths || !compacted.capabilities().keys_are_paths) return std::nullopt;
  return options.cache_bytes / 8;
}

}  // namespace

struct LogReader::Impl {
  Impl(Runtime& r, MetadataStore& m, ObjectStore& wal, ObjectStore& compacted, LogHomes& homes, const ReaderOptions& o,
       ObjectStore* backlog)
      : runtime(r),
        meta(m),
        options(o),
        background(std::make_unique<BackgroundTasks>(r)),
        budget(o.cache_bytes / 4 * 3, o.read_ahead_bytes, SpentLimit(wal, compacted, o)),
        index(r, m, o),
        objects(r, wal, o, budget, background.get(), backlog),
        packs(r, m, objects, background.get()),
        files(r, compacted, homes, budget, background.get()),
        caches{r, index, objects, packs, files},
        scanner(caches, *background, budget, o.read_ahead_bytes),
        watch(r, m, index),
        segments(r, m, compacted, homes, budget, background.get()),
        read_ahead(caches, *background, o.read_ahead_bytes) {}
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  // In the simulator tasks may still be suspended here, and their frames refer to the other members.
  ~Impl() { background.reset(); }

  Runtime& runtime;
  MetadataStore& meta;
  const ReaderOptions options;
  std::unique_ptr<BackgroundTasks> background;
  CacheBudget budget;
  LogIndex index;
  WalObjectCache objects;
  PackReader packs;
  CompactedFiles files;
  const ReadCaches caches;
  LogScanner scanner;
  LogWatch watch;
  SegmentReader segments;
  ReadAhead read_ahead;
  std::atomic<std::int64_t> reads{0};
  std::atomic<std::int64_t> failed{0};
  std::atomic<std::int64_t> entries{0};
  std::atomic<std::int64_t> bytes{0};

  /// Counts a read and tells read-ahead of it. `scan` is null unless the entries come from it.
  void Finish(const ReadTarget& target, const TargetRead& result, const LogScan* scan, bool many_logs,
              std::int64_t file_logs);
  /// Steps R1 to R4 for one log, with new lookups where an object is missing or damaged.
  Task<Result<LogRead>> ReadOne(OpContext context, ReadTarget target, model::ReadAllowance* total, ReadPace pace);
  /// Reads the logs that the batch could not serve, one by one, with what is left of `max_bytes`.
  Task<void> ReadAgain(OpContext context, TrackedLogs logs, std::vector<std::size_t> again, std::int64_t max_bytes,
                       ReadPace pace, std::vector<TargetRead>* results);
  /// `ready_age`: as in LookupPolicy.
  Task<Status> Locate(OpContext context, TrackedLogs logs, std::optional<MonotonicTime> wait_until, Duration ready_age,
                      bool topic = false);
  Task<Result<std::vector<TargetRead>>> Read(LogReader& reader, OpContext context, std::vector<ReadTarget> targets,
                                             std::int64_t max_bytes, std::optional<MonotonicTime> wait_until);
};

void LogReader::Impl::Finish(const ReadTarget& target, const TargetRead& result, const LogScan* scan, bool many_logs,
                             std::int64_t file_logs) {
  const LogRead& read = result.read;
  (result.status.ok() ? reads : failed).fetch_add(1, std::memory_order_relaxed);
  if (read.entries.empty() || target.bounds.headers_only) return;
  ReadAhead::FinishedRead finished;
  finished.log = target.log;
  finished.from = target.from;
  finished.next = read.next;
  finished.bytes = EntryBytes(read);
  finished.more =
      scan != nullptr && scan->worth_reading_ahead && read.next < std::min(result.extent.end, target.bounds.until);
  finished.many_logs = many_logs;
  finished.file_bytes = scan != nullptr ? scan->file_bytes : 0;
  finished.file_logs = file_logs;
  entries.fetch_add(std::ssize(read.entries), std::memory_order_relaxed);
  bytes.fetch_add(finished.bytes, std::memory_order_relaxed);
  read_ahead.OnRead(finished);
}

Task<Result<LogRead>> LogReader::Impl::ReadOne(OpContext context, ReadTarget target, model::ReadAllowance* total,
                                               ReadPace pace) {
  const LogId log = target.log;
  Offset from = target.from;
  MissingTwice missing;
  bool fetched_again = false;
  while (missing.looks() < MissingTwice::kMostLooks) {
    Task<Result<FoundRecord>> find = target.bounds.include_trimmed ? index.FindTrimmed(context, log, from)
                                                                   : index.Find(context, log, from, missing.looks() > 0);
    LS_CO_ASSIGN(const FoundRecord found, co_await find);
    LogScan scan(log, found.wanted, target.bounds, found.record);
    if (found.record == nullptr) co_return std::move(scan.read);

    // A failed attempt must not use up the allowance.
    model::ReadAllowance attempt = *total;
    co_await scanner.Run(context, std::span(&scan, 1), &attempt, pace);
    if (MayBeMissing(scan.status)) index.Forget(log, scan.read.next);
    if (scan.status.ok() || !scan.read.entries.empty()) {
      *total = attempt;
      co_return std::move(scan.read);
    }
    if (LooksDamaged(scan.status) && !std::exchange(fetched_again, true)) continue;
    if (scan.status.code() == StatusCode::kNotFound && found.wanted < found.marker) {
      from = std::min(scan.after_missing, found.marker);  // trimmed and reclaimed
      continue;
    }
    LS_CO_TRY(missing.Judge(scan.status, *found.record, log, found.wanted));
  }
  co_return Unavailable("the index keeps changing; try again").With("log", log.value());
}

Task<void> LogReader::Impl::ReadAgain(OpContext context, TrackedLogs logs, std::vector<std::size_t> again,
                                      std::int64_t max_bytes, ReadPace pace, std::vector<TargetRead>* results) {
  model::ReadAllowance total(kNoBound, max_bytes);
  std::int64_t taken = 0;
  for (const TargetRead& result : *results) taken += EntryBytes(result.read);
  if (taken > 0) total.Take(0, taken);
  // One damaged object can concern hundreds of logs, for which the healthy ones must not wait.
  const MonotonicTime hurry_at = runtime.Now() + std::chrono::milliseconds(taken > 0 ? 250 : 2000);
  for (const std::size_t i : again) {
    if (total.full() || (pace.impatient && runtime.Now() >= hurry_at)) break;
    // The log may have been trimmed or deleted since it was looked up.
    watch.Invalidate(logs[i]->target.log);
    Result<LogRead> read = co_await ReadOne(context, logs[i]->target, &total, pace);
    TargetRead& result = (*results)[i];
    result.status = read.status();
    if (read.ok()) result.read = *std::move(read);
    if (!read.ok() || logs[i]->target.bounds.include_trimmed) continue;
    // A trim may also have passed the read's bound.
    const Offset first = result.read.entries.empty() ? result.read.next : result.read.entries.front().header.offset;
    if (first > logs[i]->target.from) result.extent.first = std::max(result.extent.first, first);
  }
}

const EntryPlace& LogRead::PlaceOf(const LogEntry& entry) const {
  const auto after = std::upper_bound(places.begin(), places.end(), entry.header.offset,
                                      [](Offset offset, const EntryPlace& place) { return offset < place.first; });
  LS_INVARIANT(after != places.begin(), "an entry has a place");
  return *std::prev(after);
}

LogReader::LogReader(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, ObjectStore& compacted, LogHomes& homes,
                     ReaderOptions options, ObjectStore* wal_backlog)
    : impl_(std::make_unique<Impl>(runtime, meta, wal, compacted, homes, options, wal_backlog)) {}
LogReader::~LogReader() = default;

void LogReader::Start() { impl_->background->Start(); }

Task<void> LogReader::Stop() {
  co_await impl_->watch.Stop();
  co_await impl_->background->Stop();
}

LogWatch& LogReader::watch() { return impl_->watch; }

Task<Status> LogReader::Impl::Locate(OpContext context, TrackedLogs logs, std::optional<MonotonicTime> wait_until,
                                     Duration ready_age, bool topic) {
  if (logs.empty()) co_return InvalidArgument("at least one log must be given");
  for (const TrackedLog* log : logs) LS_CO_TRY(CheckArguments(log->target.log, log->target.from, log->target.bounds));
  LookupPolicy policy;
  policy.since = watch.Now();
  policy.ready_age = ready_age;
  policy.log_start = topic;
  if (wait_until) policy.idle_age = options.tail_poll;
  LS_CO_TRY(co_await watch.LookUp(context, logs, policy));
  if (!wait_until) co_return OkStatus();
  const OpContext waiting = context.WithDeadline(*wait_until);
  while (std::ranges::none_of(logs, &TrackedLog::ready) && runtime.Now() < waiting.deadline) {
    Status status = co_await watch.AwaitChange(waiting, logs, policy, std::stop_token());
    if (status.ok()) status = co_await watch.LookUp(context, logs, policy);
    if (status.code() == StatusCode::kDeadlineExceeded && runtime.Now() >= waiting.deadline) break;
    LS_CO_TRY(status);
  }
  co_return OkStatus();
}

SegmentReader& LogReader::segments() { return impl_->segments; }

CacheBudget& LogReader::cache_budget() { return impl_->budget; }

Task<Status> LogReader::Locate(OpContext context, TrackedLogs logs, std::optional<MonotonicTime> wait_until,
                               bool topic) {
  // A read must see every trim that ended before it began, so entries are never taken from an earlier lookup.
  return impl_->Locate(std::move(context), logs, wait_until, Duration::zero(), topic);
}

Task<std::vector<TargetRead>> LogReader::ReadTracked(OpContext context, TrackedLogs logs, std::int64_t max_bytes,
                                                     ReadPace pace) {
  std::vector<TargetRead> results;
  results.reserve(logs.size());
  std::vector<LogScan> scans;
  scans.reserve(static_cast<std::size_t>(std::ranges::count_if(logs, &TrackedLog::ready)));
  std::vector<std::size_t> again;
  const auto readable = [](const TrackedLog& log) { return log.status().ok() && log.ends->last && log.ready(); };
  for (const TrackedLog* log : logs) {
    results.push_back(Unread(*log));
    if (!readable(*log) || log->target.bounds.include_trimmed) continue;
    ReadBounds bounds = log->target.bounds;
    bounds.until = std::min(bounds.until, log->limit());
    scans.emplace_back(log->target.log, results.back().read.next, bounds, log->ends->last);
    scans.back().follows = log->target.bounds.until == ReadBounds().until;
  }
  model::ReadAllowance total(kNoBound, max_bytes);
  if (!scans.empty()) co_await impl_->scanner.Run(context, scans, &total, pace);

  std::vector<const LogScan*> served(logs.size());
  auto next_scan = scans.begin();
  for (std::size_t i = 0; i < logs.size(); ++i) {
    if (!readable(*logs[i])) continue;
    if (logs[i]->target.bounds.include_trimmed) {
      again.push_back(i);
      continue;
    }
    LogScan& scan = *next_scan++;
    if (MayBeMissing(scan.status)) impl_->index.Forget(scan.log, scan.read.next);
    if (!scan.read.entries.empty()) {
      served[i] = &scan;
      results[i].read = std::move(scan.read);
    } else if (scan.at_end || MayBeMissing(scan.status) || LooksDamaged(scan.status)) {
      again.push_back(i);
    } else if (!scan.status.ok()) {
      results[i].status = scan.status;
      impl_->watch.Invalidate(scan.log);
    }
  }
  if (!again.empty()) co_await impl_->ReadAgain(context, logs, std::move(again), max_bytes, pace, &results);
  const auto file_logs = std::ranges::count_if(scans, [](const LogScan& scan) { return scan.file_bytes > 0; });
  for (std::size_t i = 0; i < logs.size(); ++i) {
    TargetRead& result = results[i];
    const ReadTarget& target = logs[i]->target;
    if (!result.read.entries.empty() && !target.bounds.include_trimmed) KeepAdjacentEntries(target, result);
    if (!result.read.entries.empty()) result.extent.end = std::max(result.extent.end, result.read.next);
    impl_->Finish(target, result, served[i], logs.size() > 1, file_logs);
  }
  if (file_logs > 0) impl_->read_ahead.OnScans(scans, max_bytes - total.bytes());
  co_return results;
}

Task<Result<std::vector<TargetRead>>> LogReader::Impl::Read(LogReader& reader, OpContext context,
                                                            std::vector<ReadTarget> targets, std::int64_t max_bytes,
                                                            std::optional<MonotonicTime> wait_until) {
  LS_CO_TRY(CheckMaxBytes(max_bytes));
  const TrackedLogList list(targets);
  LS_CO_TRY(co_await reader.Locate(context, list.logs(), wait_until));
  co_return co_await reader.ReadTracked(std::move(context), list.logs(), max_bytes);
}

Task<Result<std::vector<TargetRead>>> LogReader::ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                          std::int64_t max_bytes) {
  return impl_->Read(*this, std::move(context), std::move(targets), max_bytes, std::nullopt);
}

Task<Result<std::vector<TargetRead>>> LogReader::ReadManyOrAwait(OpContext context, std::vector<ReadTarget> targets,
                                                                 std::int64_t max_bytes, MonotonicTime wait_until) {
  return impl_->Read(*this, std::move(context), std::move(targets), max_bytes, wait_until);
}

Task<Result<std::vector<std::size_t>>> LogReader::AwaitAny(OpContext context, std::vector<ReadTarget> targets,
                                                           MonotonicTime wait_until) {
  const TrackedLogList list(targets);
  LS_CO_TRY(co_await impl_->Locate(std::move(context), list.logs(), wait_until, impl_->options.tail_poll));
  std::vector<std::size_t> ready;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    if (list.logs()[i]->ready()) ready.push_back(i);
  }
  co_return ready;
}

ReaderStats LogReader::stats() const {
  ReaderStats stats;
  stats.reads = impl_->reads.load(std::memory_order_relaxed);
  stats.failed = impl_->failed.load(std::memory_order_relaxed);
  stats.entries = impl_->entries.load(std::memory_order_relaxed);
  stats.bytes = impl_->bytes.load(std::memory_order_relaxed);
  const WalDirectoryCache& directories = impl_->objects.directories();
  stats.cache_hits = impl_->budget.hits() + directories.hits();
  stats.cache_bytes = impl_->budget.bytes() + impl_->budget.ahead_bytes() + directories.bytes();
  return stats;
}

Task<Result<Offset>> LogReader::FindTime(OpContext context, LogId log, std::int64_t timestamp_ms) {
  LS_CO_TRY(CheckLogId(log));
  const Duration skew = std::max(impl_->options.max_clock_skew, impl_->meta.capabilities().max_clock_skew);
  TimeSeek seek(impl_->index, impl_->files, log, timestamp_ms, skew);
  Task<Result<Offset>> finding = seek.Find(std::move(context));
  co_return co_await finding;
}

Task<Result<LogExtent>> LogReader::Extent(OpContext context, LogId log) {
  LS_CO_TRY(CheckLogId(log));
  Task<Result<LogExtent>> extent = impl_->index.Extent(std::move(context), log);
  co_return co_await extent;
}

Task<Result<std::vector<Result<LogExtent>>>> LogReader::Extents(OpContext context, std::vector<LogId> logs) {
  for (const LogId log : logs) LS_CO_TRY(CheckLogId(log));
  std::map<ShardId, std::vector<std::size_t>> by_shard;
  for (std::size_t i = 0; i < logs.size(); ++i) by_shard[impl_->meta.ShardIdOf(Partition::OfLog(logs[i]))].push_back(i);
  using ShardEnds = Result<std::vector<Result<LogEnds>>>;
  std::vector<Task<ShardEnds>> lookups;
  for (const auto& [shard, positions] : by_shard) {
    std::vector<LogId> own;
    for (const std::size_t i : positions) own.push_back(logs[i]);
    lookups.push_back(impl_->index.Ends(context, std::move(own), EndsQuery{.fences = true}));
  }
  const std::vector<ShardEnds> found = co_await WhenAll(impl_->runtime, std::move(lookups));
  const auto failed = [](const ShardEnds& ends) { return !ends.ok(); };
  if (!found.empty() && std::ranges::all_of(found, failed)) co_return found.front().status();
  std::vector<Result<LogExtent>> extents(logs.size(), LogExtent());
  auto ends = found.begin();
  for (const auto& [shard, positions] : by_shard) {
    for (std::size_t k = 0; k < positions.size(); ++k) {
      extents[positions[k]] = ends->ok() ? ExtentOf((**ends)[k]) : Result<LogExtent>(ends->status());
    }
    ++ends;
  }
  co_return extents;
}

Task<Result<std::optional<LogEntryHeader>>> LogReader::LastEntry(OpContext context, LogId log) {
  LS_CO_ASSIGN(const LogExtent extent, co_await Extent(context, log));
  if (!extent.has_records) co_return std::optional<LogEntryHeader>();
  ReadTarget target = {log, extent.end - 1};
  target.bounds.max_entries = 1;
  target.bounds.headers_only = true;
  model::ReadAllowance total(kNoBound, kNoBound);
  LS_CO_ASSIGN(const LogRead read, co_await impl_->ReadOne(std::move(context), target, &total, ReadPace()));
  if (read.entries.empty()) co_return std::optional<LogEntryHeader>();
  co_return std::optional(read.entries.front().header);
}

Task<Result<std::vector<IndexRecordPtr>>> LogReader::ReadIndexRange(OpContext context, LogId log, Offset from,
                                                                    Offset until, std::size_t limit) {
  LS_CO_TRY(CheckArguments(log, from, ReadBounds()));
  co_return co_await impl_->index.Range(std::move(context), log, from, until, limit);
}

Task<Result<std::vector<IndexRecordPtr>>> LogReader::NextIndexRecords(OpContext context,
                                                                      std::vector<ReadTarget> targets) {
  std::vector<ReadRequest> requests;
  for (const ReadTarget& target : targets) {
    LS_CO_TRY(CheckArguments(target.log, target.from, target.bounds));
    requests.push_back(
        ReadRequest{Partition::OfLog(target.log), IndexKeyCeilingOf(target.log, target.from), KeyComparison::kHigher});
  }
  LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await impl_->meta.Read(context, std::move(requests)));
  std::vector<IndexRecordPtr> records(targets.size());
  for (std::size_t i = 0; i < targets.size(); ++i) {
    if (!answers[i] || !IsIndexKeyOf(answers[i]->key, targets[i].log)) continue;
    LS_CO_ASSIGN(records[i], impl_->index.Decode(*answers[i]));
  }
  co_return records;
}

void LogReader::Invalidate(LogId log, Offset from) {
  impl_->index.Forget(log, from);
  impl_->watch.Invalidate(log);
}

void LogReader::Prefetch(LogId log, std::string location, std::int64_t region_bytes) {
  impl_->read_ahead.Prefetch(log, std::move(location), region_bytes);
}

void LogReader::OnObjectWritten(const std::string& name, const BufferChain& bytes) {
  LogWatch& watch = impl_->watch;
  if (!watch.HasAnyReaders()) return;
  impl_->objects.AddWritten(name, bytes, [&watch](LogId log) { return watch.HasReaders(log); });
}

}  // namespace lakestream

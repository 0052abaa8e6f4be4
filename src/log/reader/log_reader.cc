#include "log/reader/log_reader.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <map>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "log/reader/background_tasks.h"
#include "log/reader/cache_budget.h"
#include "log/reader/log_index.h"
#include "log/reader/log_scan.h"
#include "log/reader/log_watch.h"
#include "log/reader/missing_object.h"
#include "log/reader/read_ahead.h"
#include "log/reader/silent_shard.h"
#include "log/reader/time_seek.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

constexpr std::int64_t kNoBound = std::numeric_limits<std::int64_t>::max();

Status CheckLogId(LogId log) {
  return log.value() < 0 ? InvalidArgument("log ID must be non-negative").With("log", log.value()) : OkStatus();
}

Status CheckArguments(LogId log, Offset from, const ReadBounds& bounds) {
  LS_TRY(CheckLogId(log));
  if (from.value() < 0) return InvalidArgument("offset must be non-negative").With("offset", from.value());
  if (bounds.max_records < 1) {
    return InvalidArgument("max_records must be positive").With("max_records", bounds.max_records);
  }
  if (bounds.max_bytes < 1) {
    return InvalidArgument("max_bytes must be positive").With("max_bytes", bounds.max_bytes);
  }
  if (bounds.max_entries < 1) {
    return InvalidArgument("max_entries must be positive").With("max_entries", bounds.max_entries);
  }
  return OkStatus();
}

Status CheckTargets(const std::vector<ReadTarget>& targets, std::int64_t max_bytes) {
  if (targets.empty()) return InvalidArgument("at least one log must be given");
  if (max_bytes < 1) return InvalidArgument("max_bytes must be positive").With("max_bytes", max_bytes);
  for (const ReadTarget& target : targets) LS_TRY(CheckArguments(target.log, target.from, target.bounds));
  return OkStatus();
}

std::int64_t EntryBytes(const LogRead& read) {
  if (read.entries.empty()) return 0;
  const LogEntryHeader& first = read.entries.front().header;
  return read.entries.back().header.cumulative_size - first.cumulative_size + first.entry_size;
}

/// The result for a target that is not read.
TargetRead Unread(const ReadTarget& target, const Result<LogExtent>& extent) {
  TargetRead result;
  result.status = extent.status();
  if (extent.ok()) result.extent = *extent;
  result.read.next = target.bounds.include_trimmed ? target.from : std::max(target.from, result.extent.trim_marker);
  return result;
}

Result<LogExtent> ExtentOf(const Result<LogEnds>& ends) {
  if (!ends.ok()) return ends.status();
  return ends->extent;
}

}  // namespace

struct LogReader::Parts {
  Parts(Runtime& r, MetadataStore& m, ObjectStore& wal, ObjectStore& compacted, LogHomes& homes, const ReaderOptions& o)
      : runtime(r),
        meta(m),
        options(o),
        background(std::make_unique<BackgroundTasks>(r)),
        budget(o.cache_bytes / 4 * 3, o.read_ahead_bytes),
        index(r, m, o),
        objects(r, wal, o, budget, background.get()),
        files(r, compacted, homes, budget, background.get()),
        caches{r, index, objects, files},
        watch(r, m, index, *background, o.tail_poll),
        read_ahead(caches, *background, o.read_ahead_bytes) {}
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;
  // In the simulator tasks may still be suspended here, and their frames refer to the other members.
  ~Parts() { background.reset(); }

  Runtime& runtime;
  MetadataStore& meta;
  const ReaderOptions options;
  std::unique_ptr<BackgroundTasks> background;
  CacheBudget budget;
  LogIndex index;
  WalObjectCache objects;
  CompactedFiles files;
  const ReadCaches caches;
  LogWatch watch;
  ReadAhead read_ahead;
  std::atomic<std::int64_t> reads{0};
  std::atomic<std::int64_t> failed{0};
  std::atomic<std::int64_t> entries{0};
  std::atomic<std::int64_t> bytes{0};

  /// Counts a read and tells read-ahead of it. `more`: it ended at a size bound.
  void Finish(const ReadTarget& target, const Status& status, const LogRead& read, bool more, bool many_logs);
  /// Steps R1 to R4 for one log, with new lookups where an object is missing or damaged. Sets `*more` as for Finish.
  Task<Result<LogRead>> ReadOne(OpContext context, ReadTarget target, model::ReadAllowance* total, bool* more);
  /// `among_others`: as for LogWatch::LookUp.
  Task<Result<std::vector<TargetRead>>> ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                 std::int64_t max_bytes, bool among_others);
  /// Reads the targets that the batch could not serve, one by one, with what is left of `max_bytes`.
  Task<void> ReadAgain(OpContext context, const std::vector<ReadTarget>* targets, std::vector<std::size_t> again,
                       std::int64_t max_bytes, std::vector<TargetRead>* results);
};

void LogReader::Parts::Finish(const ReadTarget& target, const Status& status, const LogRead& read, bool more,
                              bool many_logs) {
  (status.ok() ? reads : failed).fetch_add(1, std::memory_order_relaxed);
  if (read.entries.empty() || target.bounds.headers_only) return;
  ReadAhead::FinishedRead finished;
  finished.log = target.log;
  finished.from = target.from;
  finished.next = read.next;
  finished.bytes = EntryBytes(read);
  finished.more = more && read.next < target.bounds.until;
  finished.many_logs = many_logs;
  entries.fetch_add(std::ssize(read.entries), std::memory_order_relaxed);
  bytes.fetch_add(finished.bytes, std::memory_order_relaxed);
  read_ahead.OnRead(finished);
}

Task<Result<LogRead>> LogReader::Parts::ReadOne(OpContext context, ReadTarget target, model::ReadAllowance* total,
                                                bool* more) {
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
    std::vector<LogScan*> scans(1, &scan);
    co_await RunScans(context, caches, std::move(scans), &attempt);
    if (MayBeMissing(scan.status)) index.Forget(log, scan.read.next);
    if (scan.status.ok() || !scan.read.entries.empty()) {
      *total = attempt;
      *more = scan.allowance.full();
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

Task<void> LogReader::Parts::ReadAgain(OpContext context, const std::vector<ReadTarget>* targets,
                                       std::vector<std::size_t> again, std::int64_t max_bytes,
                                       std::vector<TargetRead>* results) {
  model::ReadAllowance total(kNoBound, max_bytes);
  std::int64_t taken = 0;
  for (const TargetRead& result : *results) taken += EntryBytes(result.read);
  if (taken > 0) total.Take(0, taken);
  for (const std::size_t i : again) {
    if (total.full()) break;
    bool more = false;
    Result<LogRead> read = co_await ReadOne(context, (*targets)[i], &total, &more);
    (*results)[i].status = read.status();
    if (read.ok()) (*results)[i].read = *std::move(read);
  }
}

const EntryPlace& LogRead::PlaceOf(const LogEntry& entry) const {
  const auto after = std::upper_bound(places.begin(), places.end(), entry.header.offset,
                                      [](Offset offset, const EntryPlace& place) { return offset < place.first; });
  LS_INVARIANT(after != places.begin(), "an entry has a place");
  return *std::prev(after);
}

LogReader::LogReader(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, ObjectStore& compacted, LogHomes& homes,
                     ReaderOptions options)
    : parts_(std::make_unique<Parts>(runtime, meta, wal, compacted, homes, options)) {}
LogReader::~LogReader() = default;

void LogReader::Start() { parts_->background->Start(); }
Task<void> LogReader::Stop() { return parts_->background->Stop(); }

Task<Result<LogRead>> LogReader::Read(OpContext context, LogId log, Offset from, ReadBounds bounds) {
  const ReadTarget target = {log, from, bounds};
  Result<LogRead> read = LogRead();
  bool more = false;
  if (Status valid = CheckArguments(log, from, bounds); !valid.ok()) {
    read = std::move(valid);
  } else {
    parts_->watch.NoteInterest(log);
    model::ReadAllowance total(kNoBound, kNoBound);
    read = co_await parts_->ReadOne(std::move(context), target, &total, &more);
  }
  const LogRead none;
  parts_->Finish(target, read.status(), read.ok() ? *read : none, more, false);
  co_return read;
}

Task<Result<LogRead>> LogReader::ReadOrAwait(OpContext context, LogId log, Offset from, ReadBounds bounds) {
  return ReadOrAwait(std::move(context), log, from, bounds, MonotonicTime::max());
}

Task<Result<LogRead>> LogReader::ReadOrAwait(OpContext context, LogId log, Offset from, ReadBounds bounds,
                                             MonotonicTime wait_until) {
  const Partition partition = Partition::OfLog(log);
  wait_until = std::min(wait_until, context.deadline);
  LogRead seen;
  bool looked = false;
  while (true) {
    // The hint is taken before the look, so that no change falls between the two.
    std::uint64_t hint = parts_->meta.ChangeHint(partition);
    Task<Result<LogRead>> reading = Read(context, log, from, bounds);
    Result<LogRead> read = co_await reading;
    const bool timed_out = read.status().code() == StatusCode::kDeadlineExceeded && looked;
    if (timed_out) co_return seen;
    if (!read.ok() || !read->entries.empty()) co_return read;
    seen = *std::move(read);
    looked = true;
    const MonotonicTime now = parts_->runtime.Now();
    if (now >= wait_until) co_return seen;
    const OpContext wait = context.WithDeadline(std::min(wait_until, now + parts_->options.tail_poll));
    LS_CO_TRY(co_await parts_->meta.AwaitChange(wait, partition, hint));
    if (parts_->runtime.Now() >= wait_until) co_return seen;
  }
}

Task<Result<std::vector<TargetRead>>> LogReader::ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                          std::int64_t max_bytes) {
  return parts_->ReadMany(std::move(context), std::move(targets), max_bytes, false);
}

Task<Result<std::vector<TargetRead>>> LogReader::Parts::ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                                 std::int64_t max_bytes, bool among_others) {
  LS_CO_TRY(CheckTargets(targets, max_bytes));
  LS_CO_ASSIGN(const std::vector<Result<LogEnds>> ends, co_await watch.LookUp(context, &targets, among_others));

  std::vector<TargetRead> results;
  std::vector<std::optional<LogScan>> scans(targets.size());
  std::vector<LogScan*> ready;
  std::vector<std::size_t> again;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    const Result<LogExtent> extent = ExtentOf(ends[i]);
    results.push_back(Unread(targets[i], extent));
    if (!extent.ok() || ends[i]->last == nullptr || !LogWatch::Ready(targets[i], extent)) continue;
    if (targets[i].bounds.include_trimmed) {
      again.push_back(i);
      continue;
    }
    ReadBounds bounds = targets[i].bounds;
    bounds.until = std::min(bounds.until, extent->end);
    ready.push_back(&scans[i].emplace(targets[i].log, results[i].read.next, bounds, ends[i]->last));
  }
  model::ReadAllowance total(kNoBound, max_bytes);
  co_await RunScans(context, caches, std::move(ready), &total);

  for (std::size_t i = 0; i < targets.size(); ++i) {
    if (!scans[i]) continue;
    LogScan& scan = *scans[i];
    if (MayBeMissing(scan.status)) index.Forget(scan.log, scan.read.next);
    if (!scan.read.entries.empty()) {
      results[i].read = std::move(scan.read);
    } else if (scan.at_end || MayBeMissing(scan.status) || LooksDamaged(scan.status)) {
      again.push_back(i);
    } else {
      results[i].status = scan.status;
    }
  }
  if (!again.empty()) co_await ReadAgain(context, &targets, std::move(again), max_bytes, &results);
  for (std::size_t i = 0; i < targets.size(); ++i) {
    TargetRead& result = results[i];
    if (!result.read.entries.empty()) result.extent.end = std::max(result.extent.end, result.read.next);
    Finish(targets[i], result.status, result.read, result.read.next < result.extent.end, targets.size() > 1);
  }
  co_return results;
}

Task<Result<std::vector<std::size_t>>> LogReader::AwaitAny(OpContext context, std::vector<ReadTarget> targets,
                                                           MonotonicTime wait_until) {
  LS_CO_TRY(CheckTargets(targets, kNoBound));
  LS_CO_ASSIGN(const auto extents, co_await parts_->watch.Await(std::move(context), &targets, wait_until));
  std::vector<std::size_t> ready;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    if (LogWatch::Ready(targets[i], extents[i])) ready.push_back(i);
  }
  co_return ready;
}

Task<Result<std::vector<TargetRead>>> LogReader::ReadManyOrAwait(OpContext context, std::vector<ReadTarget> targets,
                                                                 std::int64_t max_bytes, MonotonicTime wait_until) {
  LS_CO_TRY(CheckTargets(targets, max_bytes));
  LS_CO_ASSIGN(const auto extents, co_await parts_->watch.Await(context, &targets, wait_until));
  std::vector<TargetRead> results;
  std::vector<std::size_t> positions;
  std::vector<ReadTarget> ready;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    results.push_back(Unread(targets[i], extents[i]));
    if (!LogWatch::Ready(targets[i], extents[i]) || IsSilentShard(extents[i].status())) continue;
    positions.push_back(i);
    ready.push_back(targets[i]);
  }
  if (ready.empty()) co_return results;
  const bool among_others = parts_->watch.SpansShards(targets) && ready.size() < targets.size();
  LS_CO_ASSIGN(std::vector<TargetRead> read,
               co_await parts_->ReadMany(std::move(context), std::move(ready), max_bytes, among_others));
  for (std::size_t k = 0; k < positions.size(); ++k) results[positions[k]] = std::move(read[k]);
  co_return results;
}

ReaderStats LogReader::stats() const {
  ReaderStats stats;
  stats.reads = parts_->reads.load(std::memory_order_relaxed);
  stats.failed = parts_->failed.load(std::memory_order_relaxed);
  stats.entries = parts_->entries.load(std::memory_order_relaxed);
  stats.bytes = parts_->bytes.load(std::memory_order_relaxed);
  const WalDirectoryCache& directories = parts_->objects.directories();
  stats.cache_hits = parts_->budget.hits() + directories.hits();
  stats.cache_bytes = parts_->budget.bytes() + parts_->budget.ahead_bytes() + directories.bytes();
  return stats;
}

Task<Result<Offset>> LogReader::FindTime(OpContext context, LogId log, std::int64_t timestamp_ms) {
  LS_CO_TRY(CheckLogId(log));
  const Duration skew = std::max(parts_->options.max_clock_skew, parts_->meta.capabilities().max_clock_skew);
  TimeSeek seek(parts_->index, parts_->files, log, timestamp_ms, skew);
  Task<Result<Offset>> finding = seek.Find(std::move(context));
  co_return co_await finding;
}

Task<Result<LogExtent>> LogReader::Extent(OpContext context, LogId log) {
  LS_CO_TRY(CheckLogId(log));
  Task<Result<LogExtent>> extent = parts_->index.Extent(std::move(context), log);
  co_return co_await extent;
}

Task<Result<std::vector<Result<LogExtent>>>> LogReader::Extents(OpContext context, std::vector<LogId> logs) {
  for (const LogId log : logs) LS_CO_TRY(CheckLogId(log));
  std::map<ShardId, std::vector<std::size_t>> by_shard;
  for (std::size_t i = 0; i < logs.size(); ++i) by_shard[parts_->meta.ShardIdOf(Partition::OfLog(logs[i]))].push_back(i);
  using ShardEnds = Result<std::vector<Result<LogEnds>>>;
  std::vector<Task<ShardEnds>> lookups;
  for (const auto& [shard, positions] : by_shard) {
    std::vector<LogId> own;
    for (const std::size_t i : positions) own.push_back(logs[i]);
    lookups.push_back(parts_->index.Ends(context, std::move(own), true));
  }
  const std::vector<ShardEnds> found = co_await WhenAll(parts_->runtime, std::move(lookups));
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
  bool more = false;
  LS_CO_ASSIGN(const LogRead read, co_await parts_->ReadOne(std::move(context), target, &total, &more));
  if (read.entries.empty()) co_return std::optional<LogEntryHeader>();
  co_return std::optional(read.entries.front().header);
}

Task<Result<std::vector<IndexRecordPtr>>> LogReader::ReadIndexRange(OpContext context, LogId log, Offset from,
                                                                    Offset until, std::size_t limit) {
  LS_CO_TRY(CheckArguments(log, from, ReadBounds()));
  co_return co_await parts_->index.Range(std::move(context), log, from, until, limit);
}

std::vector<IndexRecordPtr> LogReader::CachedIndex(LogId log, Offset from, Offset until) {
  return parts_->index.Kept(log, from, ReadBounds{kNoBound, kNoBound, until});
}

void LogReader::CacheIndex(LogId log, IndexRecordPtr record) {
  parts_->index.Keep(log, Offset(0), std::vector<IndexRecordPtr>(1, std::move(record)));
}

void LogReader::Invalidate(LogId log, Offset from) { parts_->index.Forget(log, from); }

void LogReader::Prefetch(LogId log, std::string location, std::int64_t region_bytes) {
  parts_->read_ahead.Prefetch(log, std::move(location), region_bytes);
}

void LogReader::OnObjectWritten(const std::string& name, const BufferChain& bytes) {
  LogWatch& watch = parts_->watch;
  if (!watch.HasAnyInterest()) return;
  parts_->objects.AddWritten(name, bytes, [&watch](LogId log) { return watch.HasInterest(log); });
}

}  // namespace lakestream

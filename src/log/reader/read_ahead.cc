#include "log/reader/read_ahead.h"

#include <algorithm>

#include "base/try.h"
#include "log/reader/next_turns.h"

namespace lakestream {
namespace {

constexpr std::int64_t kReadAheadSlots = 32;
constexpr std::size_t kMaxSlicesPerStream = 512;
constexpr std::size_t kMaxFirstReads = 16'384;
constexpr Duration kStreamIdleTime = std::chrono::seconds(10);
/// A window is this many times the bytes read so far, so an abandoned short scan wastes little.
constexpr std::int64_t kWindowGrowth = 8;
constexpr std::int64_t kInitialWindow = 512 << 10;
constexpr std::int64_t kMinWindow = 128 << 10;
/// A WAL object of the usual size fits in one slice, and is then fetched whole.
constexpr std::int64_t kMaxRawSlice = 16 << 20;
constexpr std::int64_t kMaxParquetSlice = 4 << 20;

/// Loads a file's companion and footer one file early, so that its first slices do not wait for them.
Task<Status> OpenCompactedFileAt(ReadCaches caches, OpContext context, LogId log, Offset at, ReadBounds bounds) {
  PartSource source(caches, log, PartPurpose::kReadAhead);
  LS_CO_TRY((co_await source.Refill(context, at, bounds)).status());
  const ReadPartPtr part = source.PartAt(at);
  if (part == nullptr || part->AsRaw() != nullptr) co_return OkStatus();
  if (part->bytes() <= CompactedFileCache::kSmallFileBytes) co_return OkStatus();  // its slice fetches it whole
  co_return co_await part->Open(context, 0);
}

class SlotGuard {
 public:
  explicit SlotGuard(AsyncSemaphore& slots) : slots_(slots) {}
  SlotGuard(const SlotGuard&) = delete;
  SlotGuard& operator=(const SlotGuard&) = delete;
  ~SlotGuard() { slots_.Release(1); }

 private:
  AsyncSemaphore& slots_;
};

}  // namespace

ReadAhead::ReadAhead(const ReadCaches& caches, BackgroundTasks& background, std::int64_t budget_bytes)
    : caches_(caches), background_(background), budget_bytes_(budget_bytes), slots_(caches.runtime, kReadAheadSlots) {}

std::int64_t ReadAhead::WindowLocked(const Stream& stream) const {
  // A quarter of the budget is left for errors in the size estimates.
  const std::int64_t logs = std::max<std::int64_t>({1, std::ssize(streams_), stream.file_logs});
  const std::int64_t share = (budget_bytes_ / 4 * 3 - turn_bytes_) / logs;
  // Slices are half a window. Smaller ones than a read would add requests, and the read would still wait for the rest.
  const std::int64_t least = std::max(kMinWindow, 2 * std::min(stream.file_bytes, kMaxParquetSlice));
  return share < least ? 0 : std::min(share, std::max(kInitialWindow, kWindowGrowth * stream.read_bytes));
}

bool ReadAhead::HasRoomLocked(const Stream& stream) const {
  const std::int64_t window = WindowLocked(stream);
  if (stream.closed || window == 0 || stream.issued.size() >= kMaxSlicesPerStream) return false;
  // A reader that is behind the last known record would otherwise scan for a new one with every read.
  if (stream.position < stream.resume_at) return false;
  return stream.issued.empty() || stream.issued_bytes + stream.next_slice_bytes <= window;
}

void ReadAhead::OnRead(const FinishedRead& read) {
  if (budget_bytes_ == 0 || !background_.running()) return;
  const MonotonicTime now = caches_.runtime.Now();
  const StreamKey from(read.log, read.from);
  const StreamKey next(read.log, read.next);
  StreamPtr stream;
  {
    const MutexLock lock(mutex_);
    streams_.Expire(now, kStreamIdleTime);
    first_reads_.Expire(now, kStreamIdleTime);
    while (!turns_.empty() && now - turns_.oldest().used > kStreamIdleTime) EndTurnLocked(turns_.oldest().key);
    EndTurnLocked(from);
    if (const StreamPtr* known = streams_.Find(from)) {
      stream = *known;
      streams_.Erase(from);
    } else if (const std::int64_t* bytes = first_reads_.Find(from)) {
      stream = std::make_shared<Stream>();
      stream->log = read.log;
      stream->read_bytes = *bytes;
      first_reads_.Erase(from);
    } else {
      if (read.more) first_reads_.Touch(next, now) = read.bytes;
      if (first_reads_.size() > kMaxFirstReads) first_reads_.PopOldest();
      return;
    }
    stream->closed = !read.more;
    if (stream->closed) return;
    streams_.Touch(next, now) = stream;
    stream->position = read.next;
    stream->read_bytes += read.bytes;
    stream->many_logs = read.many_logs;
    stream->file_bytes = read.file_bytes;
    stream->file_logs = read.file_logs;
    while (!stream->issued.empty() && stream->issued.front().until <= read.next) {
      stream->issued_bytes -= stream->issued.front().bytes;
      stream->issued.pop_front();
    }
    if (stream->pumping || !HasRoomLocked(*stream)) return;
    stream->pumping = true;
  }
  background_.Spawn(Pump(std::move(stream)));
}

void ReadAhead::EndTurnLocked(StreamKey key) {
  if (const std::int64_t* bytes = turns_.Find(key)) turn_bytes_ -= *bytes;
  turns_.Erase(key);
}

bool ReadAhead::AwaitsTurn(StreamKey key) {
  const MutexLock lock(mutex_);
  return turns_.Find(key) != nullptr;
}

void ReadAhead::OnScans(std::span<const LogScan> scans, std::int64_t bytes) {
  if (budget_bytes_ == 0 || !background_.running()) return;
  const MonotonicTime now = caches_.runtime.Now();
  std::int64_t ahead = 0;
  for (const LogScan* scan : NextTurns(scans)) {
    // The second read's worth hides slow requests, but leaves room for the first of other readers.
    if (ahead >= 2 * bytes) break;
    const std::int64_t limit = ahead < bytes ? budget_bytes_ / 2 : budget_bytes_ / 8 * 3;
    ahead += scan->file_bytes;
    const StreamKey key(scan->log, scan->read.next);
    {
      const MutexLock lock(mutex_);
      // Without a stream, only a consumer of several logs is expected to go on.
      const StreamPtr* const stream = streams_.Find(key);
      if (stream != nullptr ? WindowLocked(**stream) > 0 : !scan->comes_back() || scans.size() == 1) continue;
      if (turns_.Find(key) != nullptr) {
        turns_.Touch(key, now);
        continue;
      }
      const std::int64_t charged = std::max(scan->file_bytes, kMinWindow / 2);
      if (turn_bytes_ + charged > limit) continue;
      turns_.Touch(key, now) = charged;
      turn_bytes_ += charged;
    }
    ReadBounds bounds = scan->bounds;
    bounds.max_bytes = std::min(bounds.max_bytes, scan->file_bytes / 4 * 5 + kMinWindow / 2);
    background_.Spawn(FetchTurn(scan->log, scan->read.next, bounds, scan->record));
  }
}

Task<Status> ReadAhead::FetchTurn(LogId log, Offset from, ReadBounds bounds, IndexRecordPtr known) {
  const OpContext context = background_.ContextFor(OpContext());
  LS_CO_TRY(co_await slots_.Acquire(context, 1));
  const SlotGuard slot(slots_);
  PartSource source(caches_, log, PartPurpose::kReadAhead, std::move(known));
  model::ReadAllowance allowance(bounds.max_records, bounds.max_bytes);
  allowance.Limit(bounds.max_entries, bounds.until);
  for (Offset at = from; at < bounds.until && !allowance.full() && AwaitsTurn({log, from});) {
    const ReadPartPtr part = source.PartAt(at);
    if (part == nullptr) {
      LS_CO_ASSIGN(const bool more, co_await source.Refill(context, at, bounds));
      if (more) continue;
    }
    if (part == nullptr || part->AsRaw() != nullptr) break;
    LS_CO_TRY(co_await part->Open(context, allowance.bytes()));
    LS_CO_TRY(part->Plan(at, allowance));
    LS_CO_TRY(co_await part->Fetch(context));
    at = part->end();
  }
  co_return OkStatus();
}

std::optional<Offset> ReadAhead::NextOffset(Stream& stream) {
  const MutexLock lock(mutex_);
  stream.pumping = HasRoomLocked(stream);
  if (!stream.pumping) return std::nullopt;
  return stream.issued.empty() ? stream.position : stream.issued.back().until;
}

std::optional<ReadAhead::Slice> ReadAhead::Issue(Stream& stream, ReadPart& part, Offset at) {
  const bool raw = part.AsRaw() != nullptr;
  // A decoded row also takes a Buffer in the cache.
  const std::int64_t bytes = part.bytes() + (raw ? 0 : part.entries() * std::int64_t{sizeof(Buffer)});
  const MutexLock lock(mutex_);
  const std::int64_t window = WindowLocked(stream);
  const std::int64_t max_bytes = std::clamp(window / 2, kMinWindow / 2, raw ? kMaxRawSlice : kMaxParquetSlice);
  const std::int64_t pieces = std::clamp<std::int64_t>((bytes + max_bytes - 1) / max_bytes, 1, part.records());
  const Slice slice = {at, at + (part.records() + pieces - 1) / pieces, bytes / pieces,
                       part.WorthReadingAhead(stream.many_logs)};
  // One entry can be larger than the whole window.
  if (slice.bytes > window) {
    stream.resume_at = part.end();
    return std::nullopt;
  }
  stream.next_slice_bytes = slice.bytes;
  if (slice.until <= stream.position || stream.issued_bytes + slice.bytes > window) return std::nullopt;
  stream.issued.push_back(slice);
  stream.issued_bytes += slice.bytes;
  return slice;
}

Task<Status> ReadAhead::Pump(StreamPtr stream) {
  PartSource source(caches_, stream->log, PartPurpose::kReadAhead);
  ReadBounds bounds;
  bounds.max_bytes = budget_bytes_;
  Offset opened;
  while (const std::optional<Offset> at = NextOffset(*stream)) {
    const OpContext context = background_.ContextFor(OpContext());
    ReadPartPtr part = source.PartAt(*at);
    if (part == nullptr) {
      const Result<bool> more = co_await source.Refill(context, *at, bounds);
      if (more.ok() && *more) continue;
      const MutexLock lock(mutex_);
      stream->resume_at = *at + 1;
      continue;
    }
    if (part->AsRaw() == nullptr && std::exchange(opened, part->end()) != part->end()) {
      background_.Spawn(OpenCompactedFileAt(caches_, context, stream->log, part->end(), bounds));
    }
    const Status slot = co_await slots_.Acquire(context, 1);
    if (!background_.running()) co_return slot;
    if (!slot.ok()) continue;
    const std::optional<Slice> slice = Issue(*stream, *part, *at);
    if (slice && slice->fetched) {
      background_.Spawn(FetchSlice(std::move(part), *slice));
    } else {
      slots_.Release(1);
    }
  }
  co_return OkStatus();
}

Task<Status> ReadAhead::FetchSlice(ReadPartPtr part, Slice slice) {
  const SlotGuard slot(slots_);
  const OpContext context = background_.ContextFor(OpContext());
  LS_CO_TRY(co_await part->Open(context, slice.bytes));
  // The byte bound only matters where entry sizes are far from the record's average.
  constexpr std::int64_t kUnbounded = std::numeric_limits<std::int64_t>::max();
  model::ReadAllowance allowance(kUnbounded, 2 * slice.bytes + kMinWindow);
  allowance.Limit(kUnbounded, slice.until);
  LS_CO_TRY(part->Plan(slice.from, allowance));
  co_return co_await part->Fetch(context);
}

void ReadAhead::Prefetch(LogId log, std::string location, std::int64_t region_bytes) {
  if (budget_bytes_ == 0 || region_bytes < 0 || !background_.running() || !slots_.TryAcquire(1)) return;
  background_.Spawn(FetchSection(log, std::move(location), region_bytes));
}

Task<Status> ReadAhead::FetchSection(LogId log, std::string location, std::int64_t region_bytes) {
  const SlotGuard slot(slots_);
  const OpContext context = background_.ContextFor(OpContext());
  if (const std::optional<PackMember> member = PackMember::Parse(location)) {
    PackReader::Wanted wanted = {&*member, &location};
    co_await caches_.packs.Read(context, std::span(&wanted, 1), PartPurpose::kBacklog);
    co_return OkStatus();
  }
  WalOpenRequest request;
  request.name = location;
  request.region_bytes = static_cast<std::uint64_t>(region_bytes);
  request.log = log;
  request.purpose = PartPurpose::kReadAhead;
  LS_CO_ASSIGN(const FetchedObjectPtr directory, co_await caches_.objects.Open(context, std::move(request)));
  const WalHeader& header = directory->header;
  const WalSection* const section = header.index.Find(log);
  if (section == nullptr || section->PayloadBytes() > budget_bytes_) co_return OkStatus();
  std::vector<model::PayloadRange> ranges;
  for (const WalEntry& entry : section->entries) {
    const std::uint64_t begin = header.header_size + static_cast<std::uint64_t>(entry.payload_offset);
    if (entry.payload_size > 0) ranges.push_back({begin, begin + static_cast<std::uint64_t>(entry.payload_size)});
  }
  if (ranges.empty()) co_return OkStatus();
  Task<Result<WalObjectCache::Extents>> fetch =
      caches_.objects.Payloads(context, location, header.header_size + header.payload_size,
                               model::MergeRanges(std::move(ranges), 0), PartPurpose::kReadAhead);
  const Result<WalObjectCache::Extents> fetched = co_await fetch;
  co_return fetched.status();
}

}  // namespace lakestream

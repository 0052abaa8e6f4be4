#include "log/reader/log_scan.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <memory_resource>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/try.h"
#include "log/reader/missing_object.h"
#include "log/reader/raw_part.h"
#include "model/record_size.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// Store requests that one read keeps in flight, so that a catch-up read leaves connections for others.
constexpr std::size_t kStepsAtOnce = 32;
/// A part takes about 2 KiB however small its entries are, so the byte bound alone does not bound a round's memory.
constexpr std::size_t kMaxPartsPerScan = 1024;
constexpr std::size_t kPartsPerRound = 4096;

/// Memory for the lists of one round, which only the scan's own coroutine allocates from. A read of a few parts, as at
/// the tail of a log, fits without the heap.
class RoundMemory {
 public:
  std::pmr::memory_resource* get() { return &resource_; }

 private:
  std::array<std::byte, 1024> first_;
  std::pmr::monotonic_buffer_resource resource_{first_.data(), first_.size()};
};

/// A list of tasks that run kStepsAtOnce at a time.
class Steps {
 public:
  explicit Steps(RoundMemory& memory) : steps_(memory.get()) {}

  /// The task's status is stored in `*result`.
  void Add(Task<Status> task, Status* result) { steps_.push_back(Step{std::move(task), result}); }

  Task<void> Run(Runtime& runtime) {
    if (steps_.size() == 1) {
      Step& only = steps_.front();
      *only.result = co_await only.task;
      co_return;
    }
    std::vector<Task<Status>> workers;
    for (std::size_t i = 0; i < std::min(kStepsAtOnce, steps_.size()); ++i) workers.push_back(Work(runtime));
    co_await WhenAll(runtime, std::move(workers));
  }

 private:
  struct Step {
    Task<Status> task;
    Status* result;
  };

  Task<Status> Work(Runtime& runtime) {
    // Without optimization, g++ uses stack for every await that does not suspend.
    constexpr int kStepsPerYield = 128;
    int done = 0;
    for (std::size_t i = next_++; i < steps_.size(); i = next_++) {
      Task<Status> task = std::move(steps_[i].task);
      *steps_[i].result = co_await task;
      if (++done % kStepsPerYield == 0) co_await Yield(runtime);
    }
    co_return OkStatus();
  }

  std::pmr::vector<Step> steps_;
  std::atomic<std::size_t> next_{0};
};

struct RoundPart {
  ReadPartPtr part;
  std::int64_t wanted_bytes = 0;    ///< an estimate from the index
  Status status;                    ///< of the last step
  const Status* fetched = nullptr;  ///< the status of the fetch, which parts of one object share; null if not planned
};

/// One scan in one round.
struct ScanRound {
  LogScan* scan = nullptr;
  std::int64_t max_bytes = 0;
  std::size_t max_parts = 0;
  std::vector<RoundPart> parts;
  Status lookup;        ///< of the records that follow the parts
  bool at_end = false;  ///< no record follows the parts
};

/// Bytes that were damaged on their way must not answer the reads to come.
Status ForgetIfDamaged(ReadPart& part, Status status) {
  if (LooksDamaged(status)) part.Forget();
  return status;
}

bool Finished(const LogScan& scan) {
  return !scan.status.ok() || scan.at_end || scan.allowance.full() || scan.wanted >= scan.bounds.until;
}

/// Before any lookup: what the scan will take, judged by the record that it knows.
std::int64_t ExpectedBytes(const LogScan& scan) {
  const model::IndexSpan& span = scan.record->span;
  const double per_record = model::EstimateRecordBytes(span.start, span.end, span.bytes, span.cumulative_size);
  const auto records = static_cast<double>(std::min(scan.bounds.until - scan.wanted, scan.allowance.records()));
  constexpr double kHuge = 1e18;
  return std::min(static_cast<std::int64_t>(std::min(per_record * records, kHuge)), scan.allowance.bytes());
}

std::size_t ExpectedParts(const LogScan& scan, std::int64_t max_bytes) {
  const model::IndexSpan& span = scan.record->span;
  const std::int64_t records = std::min(scan.bounds.until - scan.wanted, scan.allowance.records());
  const std::int64_t parts =
      std::min(records / (span.end - span.start), max_bytes / std::max<std::int64_t>(span.bytes, 1));
  return std::clamp<std::size_t>(parts, 1, kMaxPartsPerScan);
}

std::vector<ScanRound> SelectScans(std::span<LogScan> scans, std::int64_t bytes_left) {
  std::vector<ScanRound> rounds;
  std::size_t parts = 0;
  for (LogScan& scan : scans) {
    if (bytes_left <= 0 || parts >= kPartsPerRound) break;
    if (Finished(scan)) continue;
    ScanRound& round = rounds.emplace_back();
    round.scan = &scan;
    round.max_bytes = std::min(bytes_left, scan.allowance.bytes());
    round.max_parts = ExpectedParts(scan, round.max_bytes);
    bytes_left -= ExpectedBytes(scan);
    parts += round.max_parts;
  }
  // The estimates rest on one record each. The margin spares most scans a second round.
  for (ScanRound& round : rounds) {
    round.max_parts = std::min(kMaxPartsPerScan, 2 * round.max_parts + kPartsPerRound / rounds.size());
  }
  return rounds;
}

/// Creates the parts that the scan will need according to the sizes in the index.
Task<Status> GatherParts(OpContext context, const ReadCaches& caches, ScanRound* round) {
  const LogScan& scan = *round->scan;
  PartSource source(caches, scan.log, scan.bounds.headers_only ? PartPurpose::kHeaders : PartPurpose::kEntries,
                    scan.record);
  ReadBounds left = scan.bounds;
  left.max_records = scan.allowance.records();
  left.max_bytes = round->max_bytes;
  left.max_entries = scan.allowance.entries();
  Offset at = scan.wanted;
  while (left.max_records > 0 && left.max_bytes > 0 && left.max_entries > 0 && at < left.until &&
         round->parts.size() < round->max_parts) {
    ReadPartPtr part = source.PartAt(at);
    if (part == nullptr) {
      LS_CO_ASSIGN(const bool more, co_await source.Refill(context, at, left));
      round->at_end = !more;
      if (!more) break;
      continue;
    }
    const double by_records =
        static_cast<double>(std::min(left.max_records, left.until - at)) / static_cast<double>(part->records());
    const double by_entries = static_cast<double>(left.max_entries) / static_cast<double>(part->entries());
    const auto bytes =
        static_cast<std::int64_t>(static_cast<double>(part->bytes()) * std::min({1.0, by_records, by_entries}));
    RoundPart& added = round->parts.emplace_back();
    added.wanted_bytes = std::min(bytes, left.max_bytes);
    left.max_records -= part->records();
    left.max_bytes -= part->bytes();
    left.max_entries -= part->entries();
    at = part->end();
    added.part = std::move(part);
  }
  co_return OkStatus();
}

/// Drops the parts that lie beyond the bytes of the whole read. A later round creates them again if there is room.
void DropExcessParts(std::vector<ScanRound>& rounds, std::int64_t bytes_left) {
  for (ScanRound& round : rounds) {
    std::size_t keep = 0;
    for (; keep < round.parts.size() && bytes_left > 0; ++keep) bytes_left -= round.parts[keep].wanted_bytes;
    if (keep == round.parts.size()) continue;
    round.parts.resize(keep);
    round.at_end = false;
    round.lookup = OkStatus();
  }
}

Task<void> OpenParts(OpContext context, Runtime& runtime, RoundMemory& memory, std::vector<ScanRound>* rounds) {
  std::pmr::unordered_map<std::string_view, std::int64_t> of_object(memory.get());
  for (const ScanRound& round : *rounds) {
    for (const RoundPart& one : round.parts) {
      const RawPart* const raw = one.part->AsRaw();
      if (raw != nullptr && !round.scan->bounds.headers_only) of_object[raw->object()] += one.wanted_bytes;
    }
  }
  Steps opens(memory);
  for (ScanRound& round : *rounds) {
    for (RoundPart& one : round.parts) {
      const RawPart* const raw = one.part->AsRaw();
      opens.Add(one.part->Open(context, raw != nullptr ? of_object[raw->object()] : one.wanted_bytes), &one.status);
    }
  }
  co_await opens.Run(runtime);
}

Task<void> PlanAndFetch(OpContext context, Runtime& runtime, RoundMemory& memory, std::vector<ScanRound>* rounds) {
  struct Shared {
    std::pmr::vector<RawPart*> parts;
    Status* status;
  };
  std::pmr::vector<Shared> objects(memory.get());
  std::pmr::unordered_map<std::string_view, std::size_t> object_of(memory.get());
  Steps fetches(memory);
  for (ScanRound& round : *rounds) {
    LogScan& scan = *round.scan;
    for (RoundPart& one : round.parts) {
      if (scan.allowance.full()) break;
      if (one.status.ok()) one.status = one.part->Plan(scan.wanted, scan.allowance);
      if (!one.status.ok()) break;
      scan.wanted = one.part->end();
      RawPart* const raw = one.part->AsRaw();
      if (raw == nullptr) {
        one.fetched = &one.status;
        fetches.Add(one.part->Fetch(context), &one.status);
        continue;
      }
      const auto [at, added] = object_of.try_emplace(raw->object(), objects.size());
      if (added) objects.push_back(Shared{std::pmr::vector<RawPart*>(memory.get()), &one.status});
      objects[at->second].parts.push_back(raw);
      one.fetched = objects[at->second].status;
    }
  }
  for (Shared& object : objects) fetches.Add(RawPart::FetchTogether(context, object.parts), object.status);
  co_await fetches.Run(runtime);
}

void AppendEntries(ScanRound& round) {
  LogScan& scan = *round.scan;
  for (RoundPart& one : round.parts) {
    // Planning stopped here, because of the bounds or because of this part's error.
    if (one.fetched == nullptr && scan.allowance.full()) return;
    Status status = one.fetched != nullptr ? *one.fetched : one.status;
    if (status.ok()) status = one.part->AppendTo(&scan.read);
    if (status.ok()) continue;
    scan.after_missing = one.part->NextAfterMissing(scan.read.next);
    scan.status = ForgetIfDamaged(*one.part, status);
    return;
  }
  if (scan.allowance.full()) return;
  scan.status = round.lookup;
  scan.at_end = round.at_end;
}

}  // namespace

LogScan::LogScan(LogId log_id, Offset from, const ReadBounds& read_bounds, IndexRecordPtr known)
    : log(log_id),
      bounds(read_bounds),
      record(std::move(known)),
      wanted(from),
      allowance(bounds.max_records, bounds.max_bytes) {
  allowance.Limit(bounds.max_entries, bounds.until);
  read.next = from;
}

Task<void> RunScans(OpContext context, const ReadCaches& caches, std::span<LogScan> scans,
                    model::ReadAllowance* total) {
  for (LogScan& scan : scans) scan.allowance.Share(total);
  while (!total->full()) {
    std::vector<ScanRound> rounds = SelectScans(scans, total->bytes());
    if (rounds.empty()) break;
    RoundMemory memory;
    Steps lookups(memory);
    for (ScanRound& round : rounds) lookups.Add(GatherParts(context, caches, &round), &round.lookup);
    co_await lookups.Run(caches.runtime);
    DropExcessParts(rounds, total->bytes());
    co_await OpenParts(context, caches.runtime, memory, &rounds);
    co_await PlanAndFetch(context, caches.runtime, memory, &rounds);
    for (ScanRound& round : rounds) AppendEntries(round);
  }
}

}  // namespace lakestream

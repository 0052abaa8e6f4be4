#include "log/reader/log_scan.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <unordered_map>

#include "base/try.h"
#include "log/reader/missing_object.h"
#include "log/reader/raw_part.h"
#include "model/read_window.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// Lagging windows divide this many objects among them, so that the store's queue stays short for a newcomer.
constexpr std::size_t kLaggingObjects = 256;
constexpr int kMaxLookupWaves = 4;
constexpr Duration kNextWindowPatience = std::chrono::milliseconds(250);

/// A list of tasks that run side by side, up to a limit.
class Steps {
 public:
  /// The task's status is stored in `*result`, unless that is null.
  void Add(Task<Status> task, Status* result) { steps_.emplace_back(std::move(task), result); }

  Task<Status> Run(Runtime& runtime) { return steps_.size() <= 1 ? Work(runtime) : RunWorkers(runtime); }

 private:
  Task<Status> RunWorkers(Runtime& runtime) {
    constexpr std::size_t kStepsAtOnce = 256;
    std::vector<Task<Status>> workers;
    for (std::size_t i = 0; i < std::min(kStepsAtOnce, steps_.size()); ++i) workers.push_back(Work(runtime));
    co_await WhenAll(runtime, std::move(workers));
    co_return OkStatus();
  }

  Task<Status> Work(Runtime& runtime) {
    // Without optimization, g++ uses stack for every await that does not suspend.
    constexpr int kStepsPerYield = 128;
    int done = 0;
    for (std::size_t i = next_++; i < steps_.size(); i = next_++) {
      Task<Status> task = std::move(steps_[i].first);
      const Status status = co_await task;
      if (steps_[i].second != nullptr) *steps_[i].second = status;
      if (++done % kStepsPerYield == 0) co_await Yield(runtime);
    }
    co_return OkStatus();
  }

  std::vector<std::pair<Task<Status>, Status*>> steps_;
  std::atomic<std::size_t> next_{0};
};

bool Finished(const LogScan& scan) {
  return !scan.status.ok() || scan.at_end || scan.allowance.full() || scan.wanted >= scan.bounds.until;
}

/// The index records that the scan has left, judged by the one that it knows.
double RecordsLeft(const LogScan& scan) {
  const model::IndexSpan& span = scan.record->span;
  return static_cast<double>(scan.bounds.until - scan.wanted) / static_cast<double>(span.end - span.start);
}

/// Whether the reader is new, or has come back soon enough that index records looked up ahead would still be cached.
bool ReadsQuickly(std::span<const LogScan> scans, MonotonicTime now) {
  std::optional<MonotonicTime> last_read;
  for (const LogScan& scan : scans) last_read = std::max(last_read, scan.history.left_at);
  return !last_read || now - *last_read < std::chrono::seconds(2);
}

/// An object that takes longer fails its logs with deadline_exceeded.
struct ObjectPatience {
  Duration usual;
  Duration slow;  ///< if all of its logs are known to be slow
};

/// One window of a read.
class ScanWindow {
 public:
  ScanWindow(const ReadCaches& caches, std::span<LogScan> scans, model::WindowLimits limits,
             std::atomic<std::size_t>& lagging_windows, std::optional<ObjectPatience> patience, PartPurpose wanted)
      : caches_(caches), limits_(limits), lagging_windows_(lagging_windows), patience_(patience) {
    for (LogScan& scan : scans) {
      if (Finished(scan) || lanes_.size() == limits_.parts) continue;
      const PartPurpose purpose = scan.bounds.headers_only ? PartPurpose::kHeaders : wanted;
      const ReadBounds left = {scan.allowance.records(), std::min(limits.bytes, scan.allowance.bytes()),
                               scan.bounds.until, scan.allowance.entries()};
      lanes_.push_back(Lane{&scan, PartSource(caches, scan.log, purpose, scan.record), left, scan.wanted});
      logs_.push_back({.parts = {}, .follows = scan.follows});
      if (!limits.serves_first) {
        logs_.back().waited_ms = 0;
      } else if (scan.history.left_at) {
        logs_.back().waited_ms = ToMillis(now_ - *scan.history.left_at);
      }
      any_healthy_ = any_healthy_ || !scan.history.failing_since;
    }
  }
  ScanWindow(const ScanWindow&) = delete;
  ScanWindow& operator=(const ScanWindow&) = delete;
  ~ScanWindow() {
    if (lagging_) --lagging_windows_;
  }

  /// Looks up more records of the logs whose parts were all chosen, until the window is full.
  Task<void> Choose(OpContext context) {
    SizeLookups();
    for (int wave = 0; wave < kMaxLookupWaves; ++wave) {
      Steps lookups;
      bool grown = false;
      for (std::size_t i = 0; i < lanes_.size(); ++i) {
        Lane& lane = lanes_[i];
        if (wave > 0) {
          if (window_.taken[i] < lane.max_parts || logs_[i].then != model::WindowLog::Then::kUnknown || HeldBack(lane))
            continue;
          lane.max_parts = std::min(4 * lane.max_parts, limits_.parts);
        }
        grown = true;
        if (AddParts(lane, logs_[i])) lookups.Add(LookUpParts(context, &lane, &logs_[i]), &lane.lookup);
      }
      if (!grown) break;
      (void)co_await lookups.Run(caches_.runtime);
      for (std::size_t i = 0; i < lanes_.size(); ++i) {
        NumberObjects(lanes_[i], logs_[i]);
        if (lagging_ || model::IsTail(logs_[i], now_ms_)) continue;
        lagging_ = true;
        limits_.objects = std::clamp<std::size_t>(kLaggingObjects / ++lagging_windows_, 2, limits_.objects);
      }
      window_ = model::PlanWindow(logs_, limits_);
    }
    for (std::size_t i = 0; i < lanes_.size(); ++i) {
      const Lane& lane = lanes_[i];
      std::int64_t bytes = 0;
      for (std::size_t k = 0; k < lane.parts.size() && lane.parts[k]->AsRaw() == nullptr; ++k) {
        bytes += logs_[i].parts[k].bytes;
      }
      lane.scan->file_bytes = std::max(lane.scan->file_bytes, bytes);
    }
  }

  /// The scans of the reader's next window, if this one has chosen many old sections, and the last lies in a pack.
  std::vector<LogScan> NextScans() const {
    constexpr std::size_t kManySections = 32;
    std::vector<LogScan> next;
    if (!lagging_ || window_.order.size() < kManySections) return next;
    const std::uint32_t last = window_.order.back();
    if (logs_[last].parts[window_.taken[last] - 1].pack_bytes == 0) return next;
    for (std::size_t i = 0; i < lanes_.size(); ++i) {
      const LogScan& scan = *lanes_[i].scan;
      if (!scan.comes_back() || scan.history.failing_since) continue;
      const Offset at = window_.taken[i] == 0 ? scan.wanted : lanes_[i].parts[window_.taken[i] - 1]->end();
      if (at < scan.bounds.until) next.emplace_back(scan.log, at, scan.bounds, scan.record).follows = true;
    }
    return next;
  }

  /// Instead of Read, for a window that is ahead of its reader.
  Task<void> FetchPacks(OpContext context) { return Load(std::move(context), Step::kPacks); }

  Task<void> Read(OpContext context, bool many_logs) {
    co_await Load(context, Step::kOpen);
    PlanEntries();
    co_await Load(std::move(context), Step::kFetch);
    for (Lane& lane : lanes_) AppendEntries(lane, many_logs);
  }

 private:
  enum class Step : std::uint8_t { kOpen, kFetch, kPacks };
  /// One scan in this window.
  struct Lane {
    LogScan* scan;
    PartSource source;
    ReadBounds left;  ///< after `parts`
    Offset at;        ///< after `parts`
    std::vector<ReadPartPtr> parts = {};
    std::size_t max_parts = 0;
    std::size_t numbered = 0;  ///< parts whose object has its number
    std::size_t planned = 0;
    Status lookup = {};   ///< of the records that follow the parts
    bool at_end = false;  ///< no record follows the parts
  };
  /// What the window wants of one object.
  struct Object {
    std::vector<RawPart*> sections;
    ReadPart* file = nullptr;
    std::int64_t bytes = 0;
    bool lagging = true;
    bool slow = true;
  };

  bool HeldBack(const Lane& lane) const { return (patience_ || any_healthy_) && lane.scan->history.failing_since; }

  /// Divides the window's index records among the logs as their backlogs are divided, with a margin.
  void SizeLookups() {
    double records = 0;
    double bytes = 1;
    for (const Lane& lane : lanes_) {
      records += RecordsLeft(*lane.scan);
      bytes += RecordsLeft(*lane.scan) * static_cast<double>(lane.scan->record->span.bytes);
    }
    const double share =
        1.25 * std::min(static_cast<double>(limits_.parts) / records, static_cast<double>(limits_.bytes) / bytes);
    const std::size_t least = std::clamp<std::size_t>(2048 / lanes_.size(), 2, 16);
    for (Lane& lane : lanes_) {
      // A failing log would otherwise fill every window, since it stays the oldest.
      lane.max_parts =
          HeldBack(lane) ? 1 : least + static_cast<std::size_t>(std::min(share * RecordsLeft(*lane.scan), 1000.0));
    }
  }

  /// Adds parts from the records at hand, and returns whether more records are needed.
  static bool AddParts(Lane& lane, model::WindowLog& log) {
    ReadBounds& left = lane.left;
    while (log.then == model::WindowLog::Then::kUnknown && lane.parts.size() < lane.max_parts) {
      ReadPartPtr part = lane.source.PartAt(lane.at);
      if (part == nullptr) return true;
      const double by_records =
          static_cast<double>(std::min(left.max_records, left.until - lane.at)) / static_cast<double>(part->records());
      const double by_entries = static_cast<double>(left.max_entries) / static_cast<double>(part->entries());
      const auto bytes =
          static_cast<std::int64_t>(static_cast<double>(part->bytes()) * std::min({1.0, by_records, by_entries}));
      // An entry that does not fit leaves its room to other logs.
      const bool too_large = !lane.parts.empty() && part->entries() == 1 && bytes > left.max_bytes;
      log.parts.push_back({.bytes = too_large ? 0 : std::min(bytes, left.max_bytes)});
      left.max_records -= part->records();
      left.max_bytes -= part->bytes();
      left.max_entries -= part->entries();
      lane.at = part->end();
      lane.parts.push_back(std::move(part));
      if (std::min({left.max_records, left.max_bytes, left.max_entries}) <= 0)
        log.then = model::WindowLog::Then::kLimit;
      if (lane.at >= left.until) log.then = model::WindowLog::Then::kEnd;
    }
    return false;
  }

  static Task<Status> LookUpParts(OpContext context, Lane* lane, model::WindowLog* log) {
    do {
      ReadBounds page = lane->left;
      page.max_entries =
          std::min(std::max<std::int64_t>(page.max_entries, 16), static_cast<std::int64_t>(lane->max_parts));
      LS_CO_ASSIGN(const bool more, co_await lane->source.Refill(context, lane->at, page));
      lane->at_end = !more;
      if (!more) log->then = model::WindowLog::Then::kEnd;
    } while (AddParts(*lane, *log));
    co_return OkStatus();
  }

  void NumberObjects(Lane& lane, model::WindowLog& log) {
    for (; lane.numbered < lane.parts.size(); ++lane.numbered) {
      model::WindowPart& part = log.parts[lane.numbered];
      part.object = object_count_;
      if (const RawPart* const raw = lane.parts[lane.numbered]->AsRaw()) {
        part.object = numbers_.try_emplace(raw->stored_object(), object_count_).first->second;
        part.appended_ms = raw->record().created_ms;
        part.pack_bytes = raw->member() ? static_cast<std::int64_t>(raw->member()->end()) : 0;
      }
      if (part.object == object_count_) ++object_count_;
    }
  }

  Task<void> Load(OpContext context, Step step) {
    std::vector<Object> objects(object_count_);
    for (std::size_t i = 0; i < lanes_.size(); ++i) {
      const Lane& lane = lanes_[i];
      const bool lagging = !model::IsTail(logs_[i], now_ms_);
      for (std::size_t k = 0; k < (step == Step::kFetch ? lane.planned : window_.taken[i]); ++k) {
        Object& object = objects[logs_[i].parts[k].object];
        RawPart* const raw = lane.parts[k]->AsRaw();
        if (step == Step::kPacks && (raw == nullptr || !raw->member())) continue;
        if (raw == nullptr) object.file = lane.parts[k].get();
        if (raw != nullptr && (step != Step::kFetch || !raw->member())) object.sections.push_back(raw);
        if (!lane.scan->bounds.headers_only) object.bytes += logs_[i].parts[k].bytes;
        object.lagging = object.lagging && lagging;
        object.slow = object.slow && lane.scan->history.slow();
      }
    }
    Steps steps;
    const MonotonicTime now = caches_.runtime.Now();
    for (Object& object : objects) {
      if (object.file == nullptr && object.sections.empty()) continue;
      const OpContext own =
          patience_ ? context.WithDeadline(now + (object.slow ? patience_->slow : patience_->usual)) : context;
      if (ReadPart* const file = object.file) {
        steps.Add(step == Step::kOpen ? file->Open(own, object.bytes) : file->Fetch(own), &file->status);
      } else if (step != Step::kFetch) {
        steps.Add(RawPart::OpenTogether(own, object.sections, object.bytes, object.lagging), nullptr);
      } else {
        steps.Add(RawPart::FetchTogether(own, object.sections, object.lagging), nullptr);
      }
    }
    (void)co_await steps.Run(caches_.runtime);
  }

  /// In the window's order, since the sizes that it was chosen by are estimates.
  void PlanEntries() {
    for (const std::uint32_t i : window_.order) {
      Lane& lane = lanes_[i];
      ReadPart& part = *lane.parts[lane.planned];
      if (lane.scan->allowance.full() || !part.status.ok()) continue;
      part.status = part.Plan(lane.scan->wanted, lane.scan->allowance);
      if (!part.status.ok()) continue;
      lane.scan->wanted = part.end();
      ++lane.planned;
    }
  }

  static void AppendEntries(Lane& lane, bool many_logs) {
    LogScan& scan = *lane.scan;
    for (std::size_t k = 0; k < lane.parts.size(); ++k) {
      ReadPart& part = *lane.parts[k];
      if (k == lane.planned && (part.status.ok() || scan.allowance.full())) return;
      scan.status = part.status.ok() ? part.AppendTo(&scan.read) : part.status;
      scan.worth_reading_ahead = scan.worth_reading_ahead || part.WorthReadingAhead(many_logs);
      if (scan.status.ok()) continue;
      scan.after_missing = part.NextAfterMissing(scan.read.next);
      // Bytes that were damaged in transit must not serve later reads.
      if (LooksDamaged(scan.status)) part.Forget();
      return;
    }
    if (scan.allowance.full()) return;
    scan.status = lane.lookup;
    scan.at_end = lane.at_end;
  }

  const ReadCaches& caches_;
  const MonotonicTime now_ = caches_.runtime.Now();
  const std::int64_t now_ms_ = ToMillis(caches_.runtime.clock.Wall());
  model::WindowLimits limits_;
  std::atomic<std::size_t>& lagging_windows_;
  const std::optional<ObjectPatience> patience_;
  bool lagging_ = false;
  bool any_healthy_ = false;
  std::vector<Lane> lanes_;
  std::vector<model::WindowLog> logs_;  ///< one for each lane
  std::unordered_map<std::string_view, std::uint32_t> numbers_;
  std::uint32_t object_count_ = 0;
  model::Window window_;
};

}  // namespace

LogScan::LogScan(LogId log_id, Offset from, const ReadBounds& read_bounds, IndexRecordPtr known)
    : log(log_id),
      bounds(read_bounds),
      record(std::move(known)),
      start(from),
      wanted(from),
      allowance(bounds.max_records, bounds.max_bytes) {
  allowance.Limit(bounds.max_entries, bounds.until);
  read.next = from;
}

LogScanner::NextWindowPtr LogScanner::StartNextWindow(std::vector<LogScan> scans, std::int64_t bytes) {
  if (scans.empty()) return nullptr;
  auto next = std::make_shared<NextWindow>(caches_.runtime, scans.front());
  background_.Spawn(FetchNextWindow(next, std::move(scans), bytes));
  const MutexLock lock(mutex_);
  next_window_ = next;
  return next;
}

LogScanner::NextWindowPtr LogScanner::FindNextWindow(std::span<const LogScan> scans) {
  const MutexLock lock(mutex_);
  const NextWindowPtr next = next_window_.lock();
  const auto expected = [&next](const LogScan& scan) { return scan.log == next->log && scan.start == next->start; };
  return next != nullptr && std::ranges::any_of(scans, expected) ? next : nullptr;
}

Task<Status> LogScanner::FetchNextWindow(NextWindowPtr next, std::vector<LogScan> scans, std::int64_t bytes) {
  const OpContext context = background_.ContextFor(OpContext());
  model::WindowLimits limits = {.bytes = bytes, .serves_first = false};
  limits.pack_bytes = std::min(limits.pack_bytes, (read_ahead_bytes_ + 3) / 4);
  ScanWindow window(caches_, scans, limits, windows_ahead_, std::nullopt, PartPurpose::kReadAhead);
  const MonotonicTime began = caches_.runtime.Now();
  co_await window.Choose(context);
  next->looked_up.Set();
  LS_CO_TRY(co_await next->may_fetch.WaitFor(context));
  // On a store this slow, the next read would take these GETs for stuck, and repeat them.
  if (caches_.runtime.Now() - began >= std::chrono::seconds(1)) co_return OkStatus();
  co_await window.FetchPacks(context);
  co_return OkStatus();
}

Task<void> LogScanner::Run(OpContext context, std::span<LogScan> scans, model::ReadAllowance* total, ReadPace pace) {
  for (LogScan& scan : scans) scan.allowance.Share(total);
  std::optional<ObjectPatience> patience;
  if (pace.impatient && background_.running()) {
    const Duration usual = 2 * background_.patience();
    patience = {usual, SlowLogPatience(budget_, usual)};
  }
  const bool remembers = patience || scans.size() > 1;
  const MonotonicTime began = caches_.runtime.Now();
  if (remembers) {
    for (LogScan& scan : scans) scan.history = histories_.Recall(scan.log, scan.start, began);
  }
  const auto failing = [](const LogScan& scan) { return scan.history.failing_since.has_value(); };
  if (patience && !std::ranges::all_of(scans, failing)) {
    // Bytes that are planned and then fail are lost to the other logs.
    for (LogScan& scan : scans) {
      if (failing(scan)) scan.allowance.Limit(1, scan.bounds.until);
    }
  }
  const NextWindowPtr started = patience ? FindNextWindow(scans) : nullptr;
  if (started != nullptr) {
    // Otherwise the same index records would be looked up twice.
    const OpContext briefly = context.WithDeadline(began + kNextWindowPatience);
    (void)co_await started->looked_up.WaitFor(briefly);
  }
  const MonotonicTime last_start = LastWindowStart(context, began);
  const std::int64_t room = total->bytes();
  for (bool first = true; !total->full() && !std::ranges::all_of(scans, Finished); first = false) {
    const std::int64_t bytes = room - total->bytes();
    if (bytes > 0 && (bytes >= pace.min_bytes || caches_.runtime.Now() >= last_start)) break;
    if (!first && patience && caches_.runtime.Now() >= last_start) break;
    ScanWindow window(caches_, scans, {.bytes = total->bytes(), .serves_first = first}, lagging_windows_, patience,
                      PartPurpose::kEntries);
    co_await window.Choose(context);
    NextWindowPtr next;
    // Several lagging readers fill each other's waits, and would only compete for the memory.
    if (first && patience && read_ahead_bytes_ > 0 && lagging_windows_ == 1 && windows_ahead_ < 2 &&
        ReadsQuickly(scans, began)) {
      next = StartNextWindow(window.NextScans(), room);
    }
    co_await window.Read(context, scans.size() > 1);
    if (next != nullptr) next->may_fetch.Set();
  }
  if (!remembers) co_return;
  const MonotonicTime now = caches_.runtime.Now();
  for (LogScan& scan : scans) {
    const bool served = scan.status.ok() && !scan.read.entries.empty();
    const bool left = scan.follows && !scan.at_end && scan.read.next < scan.bounds.until;
    if (served && !left && !scan.history.left_at && !scan.history.failing_since) continue;
    const bool deferred = histories_.Remember(scan.log, scan.start, scan.read, scan.status, left, now);
    if (deferred && patience && context.Check(now).ok()) scan.status = OkStatus();
  }
}

}  // namespace lakestream

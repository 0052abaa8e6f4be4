#include "log/compactor/wal_window.h"

#include <algorithm>
#include <set>
#include <unordered_map>

#include "base/mutex.h"
#include "base/try.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/pack.h"
#include "log/compactor/compaction_look.h"
#include "log/compactor/pooled_scan.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// Bounds the memory of a window, at about 200 bytes each.
constexpr std::size_t kMaxWindowObjects = 600'000;
constexpr std::size_t kWindowLogsAtOnce = 16;
constexpr Duration kWindowCallTimeout = std::chrono::seconds(10);

class WindowScan {
 public:
  WindowScan(const CompactorParts& parts, std::int64_t through_ms, std::int64_t max_bytes)
      : runtime_(parts.runtime), meta_(parts.meta), max_bytes_(max_bytes), through_ms_(through_ms) {}

  Task<Result<WalWindow>> Run(OpContext context, const std::vector<LogId>* logs) {
    std::set<ShardId> failed;
    for (auto next = logs->begin(); next != logs->end();) {
      std::vector<Task<Status>> scans;
      std::vector<ShardId> shards;
      for (; next != logs->end() && scans.size() < kWindowLogsAtOnce; ++next) {
        const ShardId shard = meta_.ShardIdOf(Partition::OfLog(*next));
        if (failed.contains(shard)) continue;
        shards.push_back(shard);
        scans.push_back(ScanLog(context, *next));
      }
      const std::vector<Status> scanned = co_await WhenAll(runtime_, std::move(scans));
      LS_CO_TRY(context.Check(runtime_.Now()));
      for (std::size_t i = 0; i < scanned.size(); ++i) {
        if (!scanned[i].ok() && scanned[i].code() != StatusCode::kCorrupt) failed.insert(shards[i]);
      }
      co_await Yield(runtime_);
    }
    // A sweep without a sort would read the WAL once for every few logs.
    if (failed.size() == meta_.ShardPartitions().size()) co_return Unavailable("the index cannot be scanned");
    const std::function<WalWindow()> finish = [this] { return Finish(); };
    co_return co_await RunBlocking(runtime_, finish);
  }

 private:
  Task<Status> ScanLog(OpContext context, LogId log) {
    const OpContext call = context.WithDeadline(runtime_.Now() + kWindowCallTimeout);
    LS_CO_ASSIGN(const CompactionLook look, co_await LookAtCompaction(meta_, call, log, std::string()));
    if (look.fenced || look.state() == model::CompactionState::kDropped) co_return OkStatus();
    const Offset from = std::max(FirstUncompacted(look.record), look.trim_marker);
    // A damaged compaction record may give the greatest offset.
    if (from == Offset(kMaxIndexKeyNumber)) co_return OkStatus();
    auto records =
        IterateRecords(meta_, context, IndexRangeOf(log, from + 1)).WithPageTimeout(runtime_.clock, kWindowCallTimeout);
    const PageConsumer add = [this, log](const std::vector<MetadataRecord>& page) { return AddPage(log, page); };
    co_return co_await ScanOnPool(runtime_, std::move(records), add);
  }

  /// Returns false at the end of the window.
  bool AddPage(LogId log, const std::vector<MetadataRecord>& records) {
    const MutexLock lock(mutex_);
    for (const MetadataRecord& stored : records) {
      if (!IsIndexKeyOf(stored.key, log)) continue;
      const Result<EntryIndexValue> index = DecodeEntryIndex(stored.value.span(), stored.key);
      if (!index.ok() || index->file_type != FileType::kRaw) continue;
      if (stored.created_ms > through_ms_) return false;
      Add(log, *index, stored.created_ms);
    }
    if (bytes_ / 2 > max_bytes_ || objects_.size() > kMaxWindowObjects) Truncate(kMaxWindowObjects / 4 * 3);
    return true;
  }

  void Add(LogId log, const EntryIndexValue& index, std::int64_t created_ms) LS_REQUIRES(mutex_) {
    const std::int64_t bytes = std::clamp<std::int64_t>(index.entry_size_bytes, 0, INT32_MAX);
    WalWindow::Log& waiting = logs_.try_emplace(log, WalWindow::Log{log, 0, created_ms}).first->second;
    waiting.weight += bytes + WalWindow::kSectionWeight;
    waiting.first_ms = std::min(waiting.first_ms, created_ms);
    const std::optional<PackMember> member = PackMember::Parse(index.location);
    WalWindow::Object& object = objects_[member ? member->pack : index.location];
    if (object.sections++ == 0) {
      object.first_ms = created_ms;
      object.log = log;
    }
    object.first_ms = std::min(object.first_ms, created_ms);
    object.last_ms = std::max(object.last_ms, created_ms);
    const std::int64_t end = member ? static_cast<std::int64_t>(member->end()) : index.file_size;
    object.bytes = std::max(object.bytes, std::min<std::int64_t>(end, INT32_MAX));
    object.from = std::min(object.from, member ? static_cast<std::int64_t>(member->frame_offset()) : 0);
    object.wanted_bytes += bytes;
    object.shared = object.shared || object.log != log;
    bytes_ += bytes;
  }

  /// Drops the newest objects that exceed the limits.
  void Truncate(std::size_t max_objects) LS_REQUIRES(mutex_) {
    std::vector<std::pair<std::int64_t, std::int64_t>> by_time;
    by_time.reserve(objects_.size());
    for (const auto& [name, object] : objects_) by_time.emplace_back(object.first_ms, object.wanted_bytes);
    std::ranges::sort(by_time);
    std::size_t kept = 0;
    for (bytes_ = 0; kept < std::min(by_time.size(), max_objects) && bytes_ < max_bytes_; ++kept) {
      bytes_ += by_time[kept].second;
    }
    if (kept == by_time.size()) return;
    const std::int64_t last_ms = by_time[kept - 1].first;
    through_ms_ = last_ms;
    truncated_ = true;
    std::erase_if(objects_, [last_ms](const auto& entry) { return entry.second.first_ms > last_ms; });
  }

  WalWindow Finish() {
    const MutexLock lock(mutex_);
    Truncate(kMaxWindowObjects);
    WalWindow window;
    window.truncated = truncated_;
    window.objects.reserve(objects_.size());
    while (!objects_.empty()) {
      auto node = objects_.extract(objects_.begin());
      window.through_ms = std::max(window.through_ms, node.mapped().last_ms);
      window.objects.push_back(std::move(node.mapped()));
      window.objects.back().name = std::move(node.key());
    }
    window.through_ms = std::min(window.through_ms, through_ms_);
    std::ranges::sort(window.objects, {}, [](const auto& object) { return std::tie(object.first_ms, object.name); });
    window.logs.reserve(logs_.size());
    for (const auto& [id, log] : logs_) window.logs.push_back(log);
    // A commit stores its logs' records in this order, so that deleting them in it finishes with each of PostgreSQL's
    // pages quickly. A page that is changed again after a checkpoint is written to its WAL whole.
    std::ranges::sort(window.logs, {}, &WalWindow::Log::id);
    return window;
  }

  Runtime& runtime_;
  MetadataStore& meta_;
  const std::int64_t max_bytes_;
  Mutex mutex_;
  std::int64_t through_ms_ LS_GUARDED_BY(mutex_);
  bool truncated_ LS_GUARDED_BY(mutex_) = false;
  std::int64_t bytes_ LS_GUARDED_BY(mutex_) = 0;
  std::unordered_map<LogId, WalWindow::Log> logs_ LS_GUARDED_BY(mutex_);
  std::unordered_map<std::string, WalWindow::Object> objects_ LS_GUARDED_BY(mutex_);
};

}  // namespace

Task<Result<WalWindow>> ScanWalWindow(const CompactorParts& parts, OpContext context, std::vector<LogId> logs,
                                      std::int64_t through_ms, std::int64_t max_bytes) {
  WindowScan all(parts, through_ms, std::max<std::int64_t>(max_bytes, 1));
  LS_CO_ASSIGN(WalWindow window, co_await all.Run(context, &logs));
  if (!window.truncated) co_return window;
  // The weights of the logs that were scanned first include records beyond the final window.
  WindowScan shorter(parts, window.through_ms, INT64_MAX);
  window = WalWindow();
  LS_CO_ASSIGN(window, co_await shorter.Run(context, &logs));
  window.truncated = true;
  co_return window;
}

}  // namespace lakestream

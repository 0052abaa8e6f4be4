#include "server/partition/time_index.h"

#include <algorithm>
#include <deque>
#include <set>
#include <unordered_map>
#include <utility>

#include "base/mutex.h"
#include "base/try.h"
#include "format/gateway_keys.h"
#include "log/fields/log_fields.h"
#include "log/trim/log_start.h"
#include "meta/metadata_store.h"
#include "runtime/background.h"
#include "runtime/when_all.h"
#include "server/core/service.h"
#include "server/partition/time_spans.h"

namespace lakestream::server {
namespace {

constexpr Duration kStoreInterval = std::chrono::seconds(5);
/// Appends and searches that were in flight can add spans for this long after a topic is deleted.
constexpr Duration kLateSpanTime = std::chrono::minutes(5);
constexpr std::size_t kStoresAtOnce = 32;

std::string TimeIndexKey(LogId log) { return GatewayLogKey(log, "time-index"); }

/// A damaged index counts as empty, because the log has everything to build it again.
Result<std::vector<TimeSpan>> StoredSpans(const ReadAnswer& answer) {
  if (!answer) return std::vector<TimeSpan>();
  Result<std::vector<TimeSpan>> spans = DecodeSpans(answer->value.span(), answer->key);
  if (spans.status().code() == StatusCode::kCorrupt) return std::vector<TimeSpan>();
  return spans;
}

}  // namespace

class TimeIndex::Impl {
 public:
  explicit Impl(GatewayContext& gateway) : runtime(gateway.runtime), metadata(gateway.metadata), work(runtime) {}

  std::vector<TimeSpan> Pending(LogId log) {
    const MutexLock lock(mutex);
    const auto found = pending.find(log);
    return found == pending.end() ? std::vector<TimeSpan>() : found->second;
  }
  void DropLocked(LogId log) LS_REQUIRES(mutex) {
    if (const auto node = pending.extract(log)) pending_spans -= node.mapped().size();
  }
  void DropLateSpans();
  Task<void> StoreAll(OpContext context);

  Runtime& runtime;
  MetadataStore& metadata;
  Mutex mutex;
  std::unordered_map<LogId, std::vector<TimeSpan>> pending LS_GUARDED_BY(mutex);  ///< not stored yet
  std::size_t pending_spans LS_GUARDED_BY(mutex) = 0;
  std::set<LogId> due LS_GUARDED_BY(mutex);
  std::deque<std::pair<MonotonicTime, LogId>> deleted LS_GUARDED_BY(mutex);  ///< oldest first
  BackgroundWork work;

 private:
  /// Removes the spans that will not grow any more. If storing them fails, the index has a gap.
  std::vector<TimeSpan> TakeComplete(LogId log);
  Task<Status> Store(OpContext context, LogId log);
};

std::vector<TimeSpan> TimeIndex::Impl::TakeComplete(LogId log) {
  const MutexLock lock(mutex);
  const auto found = pending.find(log);
  if (found == pending.end() || found->second.empty()) return {};
  std::vector<TimeSpan> complete = std::exchange(found->second, {});
  if (complete.back().bytes < kTimeSpanBytes) {
    found->second.push_back(complete.back());
    complete.pop_back();
  }
  pending_spans -= complete.size();
  return complete;
}

Task<Status> TimeIndex::Impl::Store(OpContext context, LogId log) {
  const Partition partition = Partition::OfLog(log);
  const std::string key = TimeIndexKey(log);
  const LogQuery query(TimeIndexKey, TrimMarkerKey);
  LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(metadata, context, log, query));
  const ReadAnswer& stored = fields.stored(TimeIndexKey);
  const std::vector<TimeSpan> complete = TakeComplete(log);
  if (complete.empty()) co_return OkStatus();
  LS_CO_ASSIGN(std::vector<TimeSpan> spans, StoredSpans(stored));
  for (const TimeSpan& span : complete) InsertSpan(spans, span);
  LS_CO_ASSIGN(const Offset marker, fields.trim_marker());
  std::erase_if(spans, [marker](const TimeSpan& span) { return span.end <= marker; });
  LimitSpans(spans, kMaxStoredSpans);
  const Buffer value(EncodeSpans(spans));
  if (!stored) co_return co_await CreateLogRecord(metadata, context, log, key, value);
  const Result<WriteAnswer> set = co_await metadata.CompareAndSet(context, partition, key, value, stored->version);
  co_return set.status();
}

Task<void> TimeIndex::Impl::StoreAll(OpContext context) {
  std::set<LogId> logs;
  {
    const MutexLock lock(mutex);
    logs.swap(due);
  }
  while (!logs.empty()) {
    const OpContext each = context.WithDeadline(runtime.Now() + kStoreInterval);
    std::vector<Task<Status>> stores;
    while (!logs.empty() && stores.size() < kStoresAtOnce) {
      stores.push_back(Store(each, logs.extract(logs.begin()).value()));
    }
    co_await WhenAll(runtime, std::move(stores));
  }
}

void TimeIndex::Impl::DropLateSpans() {
  const MonotonicTime now = runtime.Now();
  const MutexLock lock(mutex);
  for (; !deleted.empty() && deleted.front().first + kLateSpanTime <= now; deleted.pop_front()) {
    DropLocked(deleted.front().second);
  }
}

TimeIndex::TimeIndex(GatewayContext& gateway) : impl_(std::make_unique<Impl>(gateway)) {}
TimeIndex::~TimeIndex() = default;

void TimeIndex::Add(LogId log, const TimeSpan& span) {
  const MutexLock lock(impl_->mutex);
  std::vector<TimeSpan>& spans = impl_->pending[log];
  const std::size_t in_other_logs = impl_->pending_spans - spans.size();
  if (AddPendingSpan(spans, span, impl_->pending_spans)) impl_->due.insert(log);
  impl_->pending_spans = in_other_logs + spans.size();
}

Task<Result<std::vector<TimeSpan>>> TimeIndex::Spans(OpContext context, LogId log) {
  const std::vector<TimeSpan> pending = impl_->Pending(log);
  Task<Result<ReadAnswer>> read = impl_->metadata.Get(std::move(context), Partition::OfLog(log), TimeIndexKey(log));
  LS_CO_ASSIGN(const ReadAnswer answer, co_await read);
  Result<std::vector<TimeSpan>> spans = StoredSpans(answer);
  if (!spans.ok()) co_return pending;
  for (const TimeSpan& span : pending) InsertSpan(*spans, span);
  co_return spans;
}

void TimeIndex::Forget(LogId log) {
  const MutexLock lock(impl_->mutex);
  impl_->DropLocked(log);
  impl_->due.erase(log);
  impl_->deleted.emplace_back(impl_->runtime.Now(), log);
}

void TimeIndex::Start() {
  impl_->work.Spawn(RepeatEvery(impl_->runtime, impl_->work.context(), kStoreInterval, [this](OpContext context) {
    impl_->DropLateSpans();
    return impl_->StoreAll(std::move(context));
  }));
}

Task<void> TimeIndex::Stop(OpContext context) {
  co_await impl_->work.Stop();
  co_await impl_->StoreAll(context.WithDeadline(impl_->runtime.Now() + std::chrono::seconds(1)));
}

}  // namespace lakestream::server

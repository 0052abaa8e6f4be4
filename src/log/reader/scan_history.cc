#include "log/reader/scan_history.h"

#include <cstddef>

#include "log/reader/missing_object.h"

namespace lakestream {
namespace {

constexpr std::size_t kMaxScanHistories = 65'536;
constexpr Duration kScanHistoryAge = std::chrono::minutes(10);
/// A log that has been too slow for this long gets an error.
constexpr Duration kMaxSlowLogTime = std::chrono::seconds(12);
/// Short waits succeed only through the cache, which may fail to keep an object. So a slow log starts over this often.
constexpr Duration kFullWaitInterval = std::chrono::seconds(30);

}  // namespace

ScanHistory ScanHistories::Recall(LogId log, Offset at, MonotonicTime now) {
  const MutexLock lock(mutex_);
  histories_.Expire(now, kScanHistoryAge);
  ScanHistory* const history = histories_.Find({log, at});
  if (history == nullptr) return {};
  if (now - history->failed_at > kMaxSlowLogTime / 2) history->failing_since.reset();
  if (history->slow() && now - *history->failing_since > kFullWaitInterval) history->failing_since.reset();
  return *history;
}

bool ScanHistories::Remember(LogId log, Offset from, const LogRead& read, const Status& status, bool left,
                             MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (!read.entries.empty()) {
    histories_.Erase({log, from});
    if (status.ok() && !left) return false;
  }
  if (histories_.size() >= kMaxScanHistories) histories_.PopOldest();
  ScanHistory& history = histories_.Touch({log, read.next}, now);
  history.passed_over = read.entries.empty();
  if (left && (!status.ok() || !history.left_at)) history.left_at = now;
  if (status.ok() || status.code() == StatusCode::kCancelled) return false;
  history.failing_since = history.failing_since.value_or(now);
  history.failed_at = now;
  history.damaged = MayBeMissing(status) || LooksDamaged(status);
  return status.code() == StatusCode::kDeadlineExceeded && now - *history.failing_since < kMaxSlowLogTime;
}

}  // namespace lakestream

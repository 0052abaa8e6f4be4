#include "server/groups/offsets_topic.h"
#include "api/engine_access.h"
#include "log/deployment/deployment.h"

#include "base/logging.h"
#include "base/try.h"
#include "kafka/protocol/codec.h"
#include "kafka/records/batch_builder.h"
#include "lakestream/catalog.h"

namespace lakestream::server::groups {
namespace {

// Bounds the appends, and with them the PUT requests, that commits cause.
constexpr Duration kCopyInterval = std::chrono::seconds(1);
constexpr std::size_t kMaxPendingCopyBytes = std::size_t{16} << 20U;
constexpr std::size_t kCopyOverheadBytes = 176;
// The last quarter of the queue is for users that have added less than this.
constexpr std::size_t kSmallCopyShareBytes = std::size_t{512} << 10U;
constexpr std::size_t kCopyBatchBytes = std::size_t{512} << 10U;

void PutCopyString(wire::Encoder& out, const std::string& text) {
  out.Int16(static_cast<std::int16_t>(text.size()));
  out.Raw(AsBytes(text));
}

std::string OffsetCommitKey(const std::string& group_id, const std::string& topic, std::int32_t partition) {
  wire::Encoder out;
  out.Int16(1);  // the record type
  PutCopyString(out, group_id);
  PutCopyString(out, topic);
  out.Int32(partition);
  return std::string(out.Finish().front().text());
}

// Version 3 is the last without tagged fields, which older tools cannot parse.
std::string OffsetCommitValue(const CommittedOffset& committed) {
  wire::Encoder out;
  out.Int16(3);
  out.Int64(committed.offset);
  out.Int32(committed.leader_epoch);
  PutCopyString(out, committed.metadata);
  out.Int64(committed.commit_ms);
  return std::string(out.Finish().front().text());
}

std::size_t CopyValueBytes(const std::optional<std::string>& value) { return value ? value->size() : 0; }

struct CopyAppend final : AppendCallback {
  explicit CopyAppend(Executor& executor) : done(executor) {}
  void OnAppendDone(Result<LogEntryHeader> result) override { done.Set(result.status()); }
  const Future<Status> done;
};

}  // namespace

void OffsetsTopic::Add(int slot, const std::string& user, const std::string& group_id, const Changes& changes) {
  if (changes.empty()) return;
  const MutexLock lock(mutex_);
  for (const auto& [partition, committed] : changes) {
    const TopicPtr topic = topics_.Find(partition.topic);
    if (topic == nullptr) continue;
    std::optional<std::string> value;
    if (committed) value = OffsetCommitValue(*committed);
    if (!Enqueue(user, {slot, OffsetCommitKey(group_id, topic->name, partition.partition)}, std::move(value))) break;
  }
  if (!running_) running_ = gate_.Spawn(Run());
}

bool OffsetsTopic::busy() const {
  const MutexLock lock(mutex_);
  return pending_bytes_ > kMaxPendingCopyBytes / 8;
}

bool OffsetsTopic::TakeDropped(int slot) {
  const MutexLock lock(mutex_);
  return dropped_.erase(slot) > 0;
}

bool OffsetsTopic::Enqueue(const std::string& user, Records::key_type key, Records::mapped_type value) {
  std::size_t& user_bytes = user_bytes_[user];
  if (pending_bytes_ >= (user_bytes < kSmallCopyShareBytes ? kMaxPendingCopyBytes : kMaxPendingCopyBytes / 4 * 3)) {
    full_.Reached(user);
    dropped_.insert(key.first);
    return false;
  }
  const std::size_t before = pending_bytes_;
  const auto [at, added] = pending_.try_emplace(std::move(key));
  if (added) pending_bytes_ += at->first.second.size() + kCopyOverheadBytes;
  pending_bytes_ = pending_bytes_ + CopyValueBytes(value) - CopyValueBytes(at->second);
  if (pending_bytes_ > before) user_bytes += pending_bytes_ - before;
  at->second = std::move(value);
  return true;
}

Task<void> OffsetsTopic::Run() {
  while (true) {
    (void)co_await SleepFor(gateway_.runtime, OpContext().WithCancel(closing_.get_token()), kCopyInterval);
    Records records;
    {
      const MutexLock lock(mutex_);
      records.swap(pending_);
      pending_bytes_ = 0;
      user_bytes_.clear();
      running_ = !records.empty();
      if (!running_) co_return;
    }
    const Status appended = co_await Append(records);
    if (appended.ok() || appended.code() == StatusCode::kFenced) continue;
    LogMessage(LogLevel::kWarning, "cannot copy commits to __consumer_offsets", appended);
    if (closing_.stop_requested()) co_return;
    const MutexLock lock(mutex_);
    for (auto& [key, value] : records) {
      if (!pending_.contains(key)) Enqueue("", key, std::move(value));
    }
  }
}

Task<Status> OffsetsTopic::Append(const Records& records) {
  const TopicPtr topic = topics_.Find(kOffsetsTopic);
  if (topic == nullptr) co_return OkStatus();
  const auto log_of = [&topic](Records::const_iterator record) {
    return topic->stream.logs[static_cast<std::size_t>(record->first.first % topic->partitions())];
  };
  LogWriter& writer = DeploymentOf(gateway_.catalog).writer();
  const std::int64_t now_ms = ToMillis(gateway_.runtime.clock.Wall());
  kafka::BatchBuilder builder(Compression::kNone);
  std::vector<Future<Status>> appends;
  for (auto next = records.begin(); next != records.end();) {
    const LogId log = log_of(next);
    for (; next != records.end() && log_of(next) == log && builder.size_bytes() < kCopyBatchBytes; ++next) {
      LS_CO_TRY(builder.Append(now_ms, next->first.second, next->second));
    }
    AppendRequest request;
    request.log = log;
    request.records = builder.record_count();
    LS_CO_ASSIGN(request.payload, builder.Finish());
    const auto append = std::make_shared<CopyAppend>(gateway_.runtime.executor);
    const Result<AppendTicket> ticket = writer.Submit(OpContext(), std::move(request), append, WhenFull::kRefuse);
    if (!ticket.ok()) append->done.Set(ticket.status());
    appends.push_back(append->done);
  }
  // An append that is still in flight must not be repeated: it could land after a later value.
  Status outcome;
  for (const Future<Status>& append : appends) {
    const Status ready = co_await append.Ready(OpContext().WithCancel(closing_.get_token()));
    if (!ready.ok()) break;
    if (outcome.ok()) outcome = append.value();
  }
  co_return outcome;
}

Task<void> OffsetsTopic::Close() {
  closing_.request_stop();
  return gate_.Close();
}

}  // namespace lakestream::server::groups

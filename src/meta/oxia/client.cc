#include "meta/oxia/client.h"

#include "base/logging.h"
#include "base/try.h"
#include "runtime/backoff.h"

namespace lakestream::oxia {
namespace {

constexpr Backoff kQueryBackoff{std::chrono::milliseconds(10), std::chrono::milliseconds(200)};
// How often a waiting query checks that its server is still the leader.
constexpr Duration kLeaderCheckInterval = std::chrono::milliseconds(250);
// Failures further apart than this belong to different outages.
constexpr Duration kOutageGap = std::chrono::seconds(2);
constexpr std::size_t kMaxRangeReplyBytes = std::size_t{4} << 20;

}  // namespace

/// Guarded by the client's mutex.
struct Client::Attempt {
  explicit Attempt(Executor& executor) : done(executor) {}

  std::string server;
  Call call;
  Reply reply;
  std::size_t items = 0;
  std::size_t bytes = 0;
  std::size_t bytes_at_last_check = 0;
  std::optional<Status> status;  ///< set with `done`
  Event done;

  void Finish(Status outcome) {
    call.Reset();
    status = std::move(outcome);
    done.Set();
  }
};

Client::Shard::Shard(Client& client, ShardId id)
    : writer(client.runtime_, *client.transport_, *client.directory_, client.options_, id),
      notifications(client.runtime_, *client.transport_, client.hints_, id) {}

void Client::Shard::Close(const Status& why) {
  writer.Close(why);
  for (ShardSession& session : sessions) session.End();
}

Client::Client(Runtime& runtime, OxiaOptions options)
    : runtime_(runtime), options_(std::move(options)), hints_(runtime.executor), opened_(runtime.executor) {}

Task<Status> Client::Connect(OpContext context) {
  LS_CO_TRY(context.Check(runtime_.Now()));
  const auto open = [this] {
    return GrpcTransport::Open(runtime_.clock, options_, mutex_, [this] {
      mutex_.AssumeHeld();
      Tick();
    });
  };
  Task<Result<std::unique_ptr<GrpcTransport>>> opening = RunBlocking(runtime_, open);
  LS_CO_ASSIGN(transport_, co_await opening);
  {
    ShardDirectory::Listener listener;
    listener.on_shards = [this](std::shared_ptr<const ShardMap> map) {
      mutex_.AssumeHeld();
      SetShards(std::move(map));
    };
    listener.on_leader = [this](ShardId shard) {
      mutex_.AssumeHeld();
      shards_.at(shard).writer.OnLeaderChange();
    };
    listener.on_rejected = [this](Status why) {
      mutex_.AssumeHeld();
      rejection_ = std::move(why);
      opened_.Set();
    };
    const MutexLock lock(mutex_);
    directory_.emplace(runtime_, *transport_, options_, std::move(listener));
    directory_->Tick();
  }
  (void)co_await opened_.WaitFor(context.WithDeadline(runtime_.Now() + options_.connect_timeout));
  const MutexLock lock(mutex_);
  if (!shards_.empty()) co_return OkStatus();
  if (!rejection_.ok()) co_return rejection_;
  co_return TimedOut(context, directory_->last_error());
}

void Client::Stop() {
  if (!transport_) return;
  {
    const MutexLock lock(mutex_);
    if (!std::exchange(stopped_, true)) {
      for (auto& [id, shard] : shards_) shard.Close(Unavailable("the Oxia client is stopped"));
      shards_.clear();
      directory_.reset();
      hints_.Invalidate();
    }
  }
  transport_->Stop();
}

void Client::Tick() {
  if (!directory_) return;
  directory_->Tick();
  for (auto& [id, shard] : shards_) {
    ShardWriter& writer = shard.writer;
    writer.Tick();
    shard.notifications.Tick(writer);
    shard.sessions.remove_if([&writer](ShardSession& session) { return !session.Tick(writer); });
  }
}

void Client::SetShards(std::shared_ptr<const ShardMap> map) {
  for (const ShardMap::Shard& shard : map->shards()) shards_.try_emplace(shard.id, *this, shard.id);
  if (const std::shared_ptr<const ShardMap> previous = this->map()) {
    for (const ShardMap::Shard& parent : previous->shards()) {
      if (map->Find(parent.id) != nullptr) continue;
      Shard& retired = shards_.at(parent.id);
      retired.Close(Unavailable("Oxia shard was split"));
      for (const ShardId child : map->SuccessorsOf(parent)) shards_.at(child).writer.InheritDoubts(retired.writer);
      shards_.erase(parent.id);
      split_.emplace(parent.id, parent);
      LogMessage(LogLevel::kWarning,
                 "an Oxia shard was split, which is unsafe up to Oxia 0.17.1; keep autoSplit off and run \"lakestream "
                 "fsck\" shard=" +
                     std::to_string(parent.id));
    }
  }
  {
    const MutexLock lock(map_mutex_);
    map_ = std::move(map);
  }
  opened_.Set();
}

std::shared_ptr<const ShardMap> Client::map() const {
  const MutexLock lock(map_mutex_);
  return map_;
}

std::vector<ShardId> Client::SuccessorsOf(ShardId shard) {
  const MutexLock lock(mutex_);
  const auto found = split_.find(shard);
  return found == split_.end() ? std::vector<ShardId>() : map()->SuccessorsOf(found->second);
}

bool Client::LooksReplicated() {
  const MutexLock lock(mutex_);
  return options_.servers.size() > 1 || (directory_ && directory_->addresses_identify_servers());
}

Status Client::Divergence() {
  const MutexLock lock(mutex_);
  for (const auto& [id, shard] : shards_) LS_TRY(shard.writer.divergence().With("shard", id));
  return OkStatus();
}

Result<Client::Shard*> Client::Find(ShardId shard) {
  if (stopped_) return Unavailable("the Oxia client is stopped");
  const auto found = shards_.find(shard);
  if (found == shards_.end()) return Unavailable("Oxia shard was split").With("shard", shard);
  return &found->second;
}

Status Client::TimedOut(const OpContext& context, const Status& last_error) const {
  const Status ended = context.Check(runtime_.Now());
  if (ended.ok()) return last_error;
  return ended.code() == StatusCode::kCancelled ? ended : ended.With("why", last_error.message());
}

Task<Result<Reply>> Client::Run(OpContext context, ShardId shard, Query query) {
  LS_CO_TRY(context.Check(runtime_.Now()));
  const OpContext bounded = context.WithDeadline(runtime_.Now() + options_.request_timeout);
  const BootTime called_at = runtime_.clock.Boot();
  for (int retry = 0;; ++retry) {
    Attempt attempt(runtime_.executor);
    LS_CO_ASSIGN(const bool started, StartAttempt(shard, query, called_at, attempt));
    if (!started) {
      const Status synced = co_await Sync(context, shard);
      if (!synced.ok() && (!RetrySync(shard, synced) || !bounded.Check(runtime_.Now()).ok())) co_return synced;
      continue;
    }
    while (true) {
      const Status waited = co_await attempt.done.WaitFor(bounded.WithDeadline(runtime_.Now() + kLeaderCheckInterval));
      if (waited.ok() || !bounded.Check(runtime_.Now()).ok() || !KeepWaiting(shard, attempt)) break;
    }
    if (std::optional<Result<Reply>> result = FinishAttempt(shard, attempt)) co_return *std::move(result);
    const Status slept = co_await kQueryBackoff.Sleep(runtime_, bounded, std::min(retry, 10));
    if (!slept.ok() || !bounded.Check(runtime_.Now()).ok()) co_return TimedOut(context, *attempt.status);
  }
}

Task<Result<std::vector<MaybeRecord>>> Client::Read(OpContext context, ShardId shard, std::string request,
                                                    std::size_t count) {
  Query query{kReadMethod, std::move(request)};
  LS_CO_ASSIGN(const Reply reply, co_await Run(context, shard, std::move(query)));
  std::vector<MaybeRecord> records;
  records.reserve(count);
  for (const std::string& message : reply.messages) LS_CO_TRY(DecodeRecords(message, records));
  if (records.size() == count) co_return records;
  co_return Unavailable("Oxia returned the wrong number of records")
      .With("expected", count)
      .With("got", records.size());
}

bool Client::RetrySync(ShardId id, const Status& status) {
  const MutexLock lock(mutex_);
  const Result<Shard*> shard = Find(id);
  return status.code() == StatusCode::kUnavailable && shard.ok() && !(*shard)->writer.IsDown();
}

Result<bool> Client::StartAttempt(ShardId id, const Query& query, BootTime called_at, Attempt& attempt) {
  const MutexLock lock(mutex_);
  LS_ASSIGN(Shard* const shard, Find(id));
  if (!shard->writer.HasReadLease(called_at)) return false;
  attempt.server = shard->writer.leader();
  CallSpec spec;
  spec.address = attempt.server;
  spec.method = query.method;
  spec.request = query.request;
  spec.on_message = [&attempt, max_items = query.max_items](std::string message) {
    attempt.bytes += message.size();
    if (max_items) attempt.items += CountItems(message);
    attempt.reply.messages.push_back(std::move(message));
    attempt.reply.cut_off = max_items && (attempt.items > *max_items || attempt.bytes >= kMaxRangeReplyBytes);
    if (attempt.reply.cut_off) attempt.Finish(OkStatus());
  };
  spec.on_end = [this, id, &attempt](const GrpcStatus& status) {
    if (status.code == 0) return attempt.Finish(OkStatus());
    const RpcError error = ClassifyRpcError(status, attempt.server);
    mutex_.AssumeHeld();
    if (directory_) directory_->ReportError(id, error);
    attempt.Finish(error.status.With("shard", id));
  };
  attempt.reply.sent_at = runtime_.clock.Boot();
  attempt.call = transport_->Start(std::move(spec));
  return true;
}

bool Client::KeepWaiting(ShardId id, Attempt& attempt) {
  const MutexLock lock(mutex_);
  if (std::exchange(attempt.bytes_at_last_check, attempt.bytes) != attempt.bytes) return true;
  const Result<Shard*> shard = Find(id);
  if (!shard.ok()) return false;
  directory_->Suspect();
  const std::string& leader = (*shard)->writer.leader();
  (*shard)->writer.Ping();
  return !NoteFailure(**shard) && (leader.empty() || leader == attempt.server);
}

std::optional<Result<Reply>> Client::FinishAttempt(ShardId id, Attempt& attempt) {
  const MutexLock lock(mutex_);
  if (!attempt.status)
    attempt.Finish(Unavailable("Oxia did not respond").With("server", attempt.server).With("shard", id));
  const Result<Shard*> shard = Find(id);
  if (attempt.status->ok()) {
    if (shard.ok()) (*shard)->failing_since.reset();
    return std::move(attempt.reply);
  }
  if (!shard.ok()) return shard.status();
  if (attempt.status->code() != StatusCode::kUnavailable || NoteFailure(**shard)) return *attempt.status;
  // If the server no longer leads, this ends its write stream too.
  (*shard)->writer.Ping();
  return std::nullopt;
}

bool Client::NoteFailure(Shard& shard) {
  const MonotonicTime now = runtime_.Now();
  if (!shard.failing_since || now - shard.failed_at > kOutageGap) shard.failing_since = now;
  shard.failed_at = now;
  return now - *shard.failing_since > options_.failover_timeout;
}

Task<void> Client::Write(OpContext context, ShardId shard, std::shared_ptr<WriteGroup> group) {
  {
    const MutexLock lock(mutex_);
    const Result<Shard*> found = Find(shard);
    const Status ready = found.ok() ? context.Check(runtime_.Now()) : found.status();
    ready.ok() ? (*found)->writer.Submit(group) : group->Abandon(ready);
  }
  const Status waited = co_await group->done.WaitFor(context.WithDeadline(runtime_.Now() + options_.request_timeout));
  if (waited.ok()) co_return;
  const MutexLock lock(mutex_);
  group->Abandon(TimedOut(context, Unavailable("Oxia did not respond").With("shard", shard)));
}

Task<Status> Client::Sync(OpContext context, ShardId shard) {
  const auto group = std::make_shared<WriteGroup>(runtime_.executor);
  group->ops.emplace_back();
  co_await Write(context, shard, group);
  const Status status = group->ops.front().result->status();
  if (status.code() != StatusCode::kIndeterminate) co_return status;
  co_return TimedOut(context, Unavailable("Oxia did not respond").With("shard", shard));
}

Task<Status> Client::Barrier(OpContext context, ShardId shard) {
  LS_CO_TRY(co_await Sync(context, shard));
  const MutexLock lock(mutex_);
  LS_CO_ASSIGN(Shard* const found, Find(shard));
  if (!found->writer.HasDoubts()) co_return OkStatus();
  co_return Unavailable("a write on a lost connection could still reach the Oxia leader").With("shard", shard);
}

void Client::KeepAlive(const std::shared_ptr<SessionLiveness>& liveness, ShardId shard, std::int64_t id,
                       Duration timeout, BootTime created_at) {
  const MutexLock lock(mutex_);
  const Result<Shard*> found = Find(shard);
  if (!found.ok()) return liveness->End();
  (*found)->sessions.emplace_back(runtime_.clock, *transport_, liveness, shard, id, timeout, created_at);
}

}  // namespace lakestream::oxia

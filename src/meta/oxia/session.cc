#include "meta/oxia/session.h"

#include "base/try.h"
#include "meta/oxia/orphans.h"
#include "meta/oxia/requests.h"
#include "runtime/when_all.h"

namespace lakestream::oxia {
namespace {

constexpr Duration kMaxSweepTime = std::chrono::seconds(3);

}  // namespace

Session::Session(std::shared_ptr<Client> client, Duration timeout)
    : client_(std::move(client)),
      timeout_(timeout),
      id_(client_->runtime().random.Uuid()),
      liveness_(std::make_shared<SessionLiveness>(client_->runtime().clock)),
      creation_ended_(client_->runtime().executor) {}

Task<Result<std::int64_t>> Session::IdOn(OpContext context, ShardId shard) {
  while (true) {
    Signal::Ticket other_creator;
    {
      const MutexLock lock(mutex_);
      if (!liveness_->Alive()) co_return Fenced("the session has ended").With("session", id_);
      Part& part = parts_[shard];
      if (part.id) co_return *part.id;
      if (std::exchange(part.creating, true)) other_creator = creation_ended_.Next();
    }
    if (other_creator) {
      LS_CO_TRY(co_await other_creator.WaitFor(context));
      continue;
    }
    const Result<std::int64_t> created = co_await Create(context, shard);
    const MutexLock lock(mutex_);
    parts_[shard] = Part{created.ok() ? std::optional(*created) : std::nullopt};
    creation_ended_.Set();
    if (!created.ok()) co_return created;
  }
}

// A retry can leave an extra session behind. It has no records and expires.
Task<Result<std::int64_t>> Session::Create(OpContext context, ShardId shard) {
  Query query{kCreateSessionMethod, EncodeCreateSession(shard, timeout_, id_)};
  LS_CO_ASSIGN(const Reply reply, co_await client_->Run(context, shard, std::move(query)));
  if (reply.messages.size() != 1) co_return Unavailable("Oxia returned no session ID");
  LS_CO_ASSIGN(const std::int64_t id, DecodeSessionId(reply.messages.front()));
  client_->KeepAlive(liveness_, shard, id, timeout_, reply.sent_at);
  co_return id;
}

Task<Status> Session::Close(OpContext context) {
  LS_CO_TRY(context.Check(client_->runtime().Now()));
  std::vector<Task<Status>> closes;
  {
    const MutexLock lock(mutex_);
    liveness_->End();
    for (const auto& [shard, part] : parts_) {
      if (part.id) closes.push_back(ClosePart(context, shard, *part.id));
    }
  }
  const std::vector<Status> results = co_await WhenAll(client_->runtime(), std::move(closes));
  if (!results.empty()) client_->hints().Invalidate();
  for (const Status& result : results) LS_CO_TRY(result);
  co_return OkStatus();
}

Task<Status> Session::ClosePart(OpContext context, ShardId shard, std::int64_t id) {
  const Status closed = co_await CloseOn(context, shard, id);
  const std::vector<ShardId> successors = client_->SuccessorsOf(shard);
  if (successors.empty()) LS_CO_TRY(closed);
  std::vector<Task<Status>> closes;
  closes.reserve(successors.size());
  for (const ShardId successor : successors) closes.push_back(CloseCopyOn(context, successor, id));
  const std::vector<Status> results = co_await WhenAll(client_->runtime(), std::move(closes));
  for (const Status& result : results) LS_CO_TRY(result);
  const MutexLock lock(mutex_);
  parts_.erase(shard);
  co_return OkStatus();
}

// A split copies every session to both new shards, under the same ID.
Task<Status> Session::CloseCopyOn(OpContext context, ShardId successor, std::int64_t id) {
  std::string request = EncodeShard(successor);
  AppendGet(request, SessionKey(id), KeyComparison::kEqual);
  const Result<std::vector<MaybeRecord>> copy = co_await client_->Read(context, successor, std::move(request), 1);
  LS_CO_TRY(copy.status());
  // A namespace that was created again also has new shards, on which the ID can be another client's.
  const bool ours = copy->front() && copy->front()->value.text().find(id_) != std::string_view::npos;
  if (ours) LS_CO_TRY(co_await CloseOn(context, successor, id));
  // Orphans count as absent already, so those that this misses can wait for a later read or for fsck.
  const OpContext brief = context.WithDeadline(client_->runtime().Now() + kMaxSweepTime);
  (void)co_await FindOrphansOn(*client_, brief, successor, true, nullptr);
  co_return OkStatus();
}

Task<Status> Session::CloseOn(OpContext context, ShardId shard, std::int64_t id) {
  const Query query{kCloseSessionMethod, EncodeSessionReference(shard, id)};
  // A server that is being re-elected reports every session as unknown, so that is believed only after a commit.
  for (int round = 0; round < 2; ++round) {
    const Result<Reply> closed = co_await client_->Run(context, shard, query);
    if (closed.ok()) break;
    if (closed.status().code() != StatusCode::kNotFound) co_return closed.status();
    LS_CO_TRY(co_await client_->Sync(context, shard));
  }
  co_return OkStatus();
}

}  // namespace lakestream::oxia

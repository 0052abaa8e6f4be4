#include "meta/oxia/session.h"

#include "base/try.h"
#include "runtime/when_all.h"

namespace lakestream::oxia {

Session::Session(std::shared_ptr<Client> client, Duration timeout)
    : client_(std::move(client)),
      timeout_(timeout),
      id_(client_->runtime().random.Uuid()),
      liveness_(std::make_shared<SessionLiveness>(client_->runtime().clock)) {}

Task<Result<std::int64_t>> Session::IdOn(OpContext context, ShardId shard) {
  while (true) {
    std::shared_ptr<Event> creating;
    bool creator = false;
    {
      const std::lock_guard lock(mutex_);
      if (!liveness_->Alive()) co_return Fenced("the session has ended").With("session", id_);
      Part& part = parts_[shard];
      if (part.id) co_return *part.id;
      creator = part.creating == nullptr;
      if (creator) part.creating = std::make_shared<Event>(client_->runtime().executor);
      creating = part.creating;
    }
    if (!creator) {
      LS_CO_TRY(co_await creating->WaitFor(context));
      continue;
    }
    const Result<std::int64_t> created = co_await Create(context, shard);
    const std::lock_guard lock(mutex_);
    parts_[shard] = Part{created.ok() ? std::optional(*created) : std::nullopt, nullptr};
    creating->Set();
    if (!created.ok()) co_return created;
  }
}

// A retry can leave an extra session behind. It has no records and expires.
Task<Result<std::int64_t>> Session::Create(OpContext context, ShardId shard) {
  Query query{kCreateSessionMethod, EncodeCreateSession(shard, timeout_, id_)};
  LS_CO_ASSIGN(const Reply reply, co_await client_->Run(context, shard, std::move(query)));
  if (reply.messages.size() != 1) co_return Corrupt("Oxia returned no session ID");
  LS_CO_ASSIGN(const std::int64_t id, DecodeSessionId(reply.messages.front()));
  client_->KeepAlive(liveness_, shard, id, timeout_, reply.sent_at);
  co_return id;
}

Task<Status> Session::Close(OpContext context) {
  LS_CO_TRY(context.Check(client_->runtime().Now()));
  std::vector<Task<Status>> closes;
  {
    const std::lock_guard lock(mutex_);
    liveness_->End();
    for (const auto& [shard, part] : parts_) {
      if (part.id) closes.push_back(CloseOn(context, shard, *part.id));
    }
  }
  const std::vector<Status> results = co_await WhenAll(client_->runtime(), std::move(closes));
  if (!results.empty()) client_->hints().Invalidate();
  for (const Status& result : results) LS_CO_TRY(result);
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
  const std::lock_guard lock(mutex_);
  parts_.erase(shard);
  co_return OkStatus();
}

}  // namespace lakestream::oxia

#include "server/produce/owner_registry.h"

#include "base/try.h"
#include "server/cluster/membership.h"

namespace lakestream::server {
namespace {

std::string SequencerOwnerKey(const std::string& token) { return "/lakestream/gateway/sequencers/" + token; }

}  // namespace

Task<Result<std::shared_ptr<const SequencerOwner>>> OwnerRegistry::Current(OpContext context) {
  OwnerPtr revoked;
  std::optional<Future<Result<OwnerPtr>>> replacement;
  bool first = false;
  {
    const std::lock_guard lock(mutex_);
    if (current_ != nullptr && current_->Alive()) co_return current_;
    revoked = current_;
    first = !replacement_;
    if (first) replacement_.emplace(gateway_.runtime.executor);
    replacement = replacement_;
  }
  if (first) {
    const Result<OwnerPtr> owner = co_await Replace(context, revoked);
    const std::lock_guard lock(mutex_);
    if (owner.ok()) current_ = *owner;
    replacement_.reset();
    replacement->Set(owner);
  }
  LS_CO_TRY(co_await replacement->Ready(context));
  co_return replacement->value();
}

Task<Result<OwnerRegistry::OwnerPtr>> OwnerRegistry::Replace(OpContext context, OwnerPtr revoked) {
  if (revoked != nullptr) {
    // The session may survive a late heartbeat, and its record would then block every partition of the old owner.
    const std::string old_key = SequencerOwnerKey(revoked->token());
    LS_CO_TRY(co_await gateway_.metadata.Delete(context, Partition::OfKey(old_key), old_key));
  }
  const std::string token = gateway_.runtime.random.Uuid();
  const std::string key = SequencerOwnerKey(token);
  const Partition partition = Partition::OfKey(key);
  LS_CO_ASSIGN(const std::shared_ptr<MetadataSession> session,
               co_await gateway_.membership.Session(context, partition));
  LS_CO_TRY(
      (co_await gateway_.metadata.CreateEphemeral(context, partition, key, Buffer::CopyOf("1"), session)).status());
  co_return std::make_shared<const SequencerOwner>(token, session);
}

Task<Result<bool>> OwnerRegistry::IsAlive(OpContext context, std::string token) {
  {
    const std::lock_guard lock(mutex_);
    if (token == last_dead_) co_return false;
  }
  const std::string key = SequencerOwnerKey(token);
  LS_CO_ASSIGN(const ReadAnswer record, co_await gateway_.metadata.Get(std::move(context), Partition::OfKey(key), key));
  const std::lock_guard lock(mutex_);
  if (!record) last_dead_ = std::move(token);
  co_return record.has_value();
}

}  // namespace lakestream::server

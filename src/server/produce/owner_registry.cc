#include "server/produce/owner_registry.h"

#include "base/try.h"
#include "server/cluster/membership.h"

namespace lakestream::server {
namespace {

std::string SequencerOwnerKey(const std::string& token) { return "/lakestream/gateway/sequencers/" + token; }

}  // namespace

Task<Result<std::shared_ptr<const SequencerOwner>>> OwnerRegistry::Current(OpContext context) {
  LS_CO_ASSIGN(const AsyncMutex::Lock held, co_await mutex_.Acquire(context));
  if (current_ != nullptr) {
    if (current_->Alive()) co_return current_;
    // The session may survive a late heartbeat, and its record would then block every partition of the old owner.
    const std::string old_key = SequencerOwnerKey(current_->token());
    LS_CO_TRY(co_await gateway_.metadata.Delete(context, Partition::OfKey(old_key), old_key));
    current_ = nullptr;
  }
  const std::string token = gateway_.runtime.random.Uuid();
  const std::string key = SequencerOwnerKey(token);
  const Partition partition = Partition::OfKey(key);
  LS_CO_ASSIGN(const std::shared_ptr<MetadataSession> session,
               co_await gateway_.membership.Session(context, partition));
  LS_CO_TRY(
      (co_await gateway_.metadata.CreateEphemeral(context, partition, key, Buffer::CopyOf("1"), session)).status());
  current_ = std::make_shared<SequencerOwner>(token, session);
  co_return current_;
}

Task<Result<bool>> OwnerRegistry::IsAlive(OpContext context, std::string token) {
  const std::string key = SequencerOwnerKey(token);
  LS_CO_ASSIGN(const ReadAnswer record, co_await gateway_.metadata.Get(std::move(context), Partition::OfKey(key), key));
  co_return record.has_value();
}

}  // namespace lakestream::server

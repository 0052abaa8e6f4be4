#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "meta/oxia/client.h"
#include "runtime/signal.h"

namespace lakestream::oxia {

/// A MetadataSession made of one Oxia session for each shard on which it has created a record. It may outlive the
/// store.
class Session final : public MetadataSession {
 public:
  Session(std::shared_ptr<Client> client, Duration timeout);
  ~Session() override { liveness_->End(); }

  const std::string& id() const override { return id_; }
  bool ProvablyAlive() const override { return liveness_->Alive(); }
  Task<Status> Close(OpContext context) override;

  /// The Oxia session on the shard, which the first call creates. Errors: fenced if this session has ended.
  Task<Result<std::int64_t>> IdOn(OpContext context, ShardId shard);
  void End() { liveness_->End(); }

 private:
  struct Part {
    std::optional<std::int64_t> id;
    bool creating = false;
  };

  Task<Result<std::int64_t>> Create(OpContext context, ShardId shard);
  /// Closes the session that was created on `shard`, wherever it is now.
  Task<Status> ClosePart(OpContext context, ShardId shard, std::int64_t id);
  Task<Status> CloseCopyOn(OpContext context, ShardId successor, std::int64_t id);
  Task<Status> CloseOn(OpContext context, ShardId shard, std::int64_t id);

  const std::shared_ptr<Client> client_;
  const Duration timeout_;
  const std::string id_;
  const std::shared_ptr<SessionLiveness> liveness_;
  Signal creation_ended_;

  Mutex mutex_;
  std::map<ShardId, Part> parts_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::oxia

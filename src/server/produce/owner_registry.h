#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "meta/metadata_store.h"
#include "runtime/event.h"
#include "server/core/service.h"

namespace lakestream::server {

/// The identity under which a gateway claims partitions. Thread safety: any thread.
class SequencerOwner {
 public:
  SequencerOwner(std::string token, std::shared_ptr<MetadataSession> session)
      : token_(std::move(token)), session_(std::move(session)) {}

  const std::string& token() const { return token_; }
  /// True while no other gateway can have seen this owner as dead. Once false, it stays false. Never blocks.
  bool Alive() const {
    if (!session_->ProvablyAlive()) revoked_ = true;
    return !revoked_;
  }

 private:
  const std::string token_;
  const std::shared_ptr<MetadataSession> session_;
  mutable std::atomic<bool> revoked_ = false;
};

/// An owner is alive while its ephemeral record exists. One record covers all of a gateway's partitions, so claiming a
/// partition is a single write. Thread safety: any thread.
class OwnerRegistry {
 public:
  explicit OwnerRegistry(GatewayContext& gateway) : gateway_(gateway) {}

  /// This gateway's owner. A revoked one is replaced after its record is deleted, which frees its claims.
  Task<Result<std::shared_ptr<const SequencerOwner>>> Current(OpContext context);
  Task<Result<bool>> IsAlive(OpContext context, std::string token);

 private:
  using OwnerPtr = std::shared_ptr<const SequencerOwner>;

  Task<Result<OwnerPtr>> Replace(OpContext context, OwnerPtr revoked);

  GatewayContext& gateway_;
  std::mutex mutex_;  ///< guards the members below
  OwnerPtr current_;
  std::string last_dead_;  ///< a token is never used again, and all partitions of its owner ask about it
  std::optional<Future<Result<OwnerPtr>>> replacement_;  ///< in progress; thousands of partitions may wait for it
};

}  // namespace lakestream::server

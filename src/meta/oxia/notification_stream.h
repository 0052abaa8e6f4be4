#pragma once

#include <string>

#include "meta/oxia/change_hints.h"
#include "meta/oxia/shard_writer.h"

namespace lakestream::oxia {

/// Feeds one shard's notifications into the change hints. Thread safety: requires the client's mutex.
class NotificationStream {
 public:
  NotificationStream(Runtime& runtime, GrpcTransport& transport, ChangeHints& hints, ShardId shard)
      : runtime_(runtime), transport_(transport), hints_(hints), shard_(shard) {}

  /// Subscribes at the leader of `writer`, and pings it while no notification arrives.
  void Tick(ShardWriter& writer);

 private:
  void OnMessage(std::string_view message);
  void OnEnd(const GrpcStatus& status);

  Runtime& runtime_;
  GrpcTransport& transport_;
  ChangeHints& hints_;
  const ShardId shard_;

  Call stream_;
  std::string server_;
  bool positioned_ = false;
  bool warned_ = false;
  MonotonicTime retry_at_;
  MonotonicTime ping_at_;  ///< valid while positioned
};

}  // namespace lakestream::oxia

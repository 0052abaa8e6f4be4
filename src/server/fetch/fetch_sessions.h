#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "kafka/protocol/messages/fetch.h"
#include "runtime/runtime.h"

namespace lakestream::server {

/// A topic as a Fetch request names it: by ID from version 13, by name before.
struct FetchTopicKey {
  std::string name;
  kafka::protocol::Uuid id;
  friend auto operator<=>(const FetchTopicKey&, const FetchTopicKey&) = default;
};

/// A partition that a client wants, and what it was last told about it.
struct FetchSlot {
  std::shared_ptr<const FetchTopicKey> topic;  ///< shared by the slots of a topic
  kafka::protocol::FetchRequest::FetchPartition wanted;
  std::int64_t sent_high_watermark = -1;
  std::int64_t sent_log_start = -1;
};

/// What one request asks for, with its session applied.
struct FetchPlan {
  kafka::protocol::ErrorCode error = kafka::protocol::ErrorCode::kNone;
  std::int32_t session_id = 0;  ///< 0 without a session
  std::int32_t next_epoch = 0;
  bool incremental = false;  ///< the response lists only partitions with news
  std::vector<FetchSlot> slots;
};

/// Incremental fetch sessions (KIP-227). They are local to a gateway. When the cache is full, a client gets no session
/// and keeps sending full requests. Thread safety: any thread.
class FetchSessions {
 public:
  FetchSessions(Runtime& runtime, std::size_t max_sessions);
  ~FetchSessions();

  FetchPlan Begin(const kafka::protocol::FetchRequest& request, bool topic_ids, const std::string& principal);
  /// Records what the response tells the client, and moves the partitions that had records behind the others.
  void Finish(const FetchPlan& plan, const kafka::protocol::FetchResponse& response);
  std::size_t size() const;

 private:
  class Session;

  FetchPlan ContinueLocked(const kafka::protocol::FetchRequest& request, Session& session);
  /// Evicts idle sessions, and returns whether a session of this weight fits.
  bool MakeRoomLocked(std::size_t weight);
  void EraseLocked(std::int32_t id);

  Runtime& runtime_;
  const std::size_t max_sessions_;
  mutable std::mutex mutex_;
  std::unordered_map<std::int32_t, std::unique_ptr<Session>> sessions_;  ///< guarded by mutex_, like the rest
  std::size_t weight_ = 0;
  MonotonicTime evicted_at_;
};

}  // namespace lakestream::server

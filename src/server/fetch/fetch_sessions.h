#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "kafka/protocol/messages/fetch.h"
#include "runtime/runtime.h"
#include "server/core/limits.h"
#include "server/core/request_context.h"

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
  std::int64_t sent_last_stable = -1;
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

/// Incremental fetch sessions (KIP-227). They are local to a gateway. When the cache is full, the user that holds most
/// of it gives way. A client without a session keeps sending full requests. Thread safety: any thread.
class FetchSessions {
 public:
  FetchSessions(Runtime& runtime, Limit& limit, std::size_t max_sessions);
  ~FetchSessions();

  /// Unless `may_keep` is set, no session is left afterwards.
  FetchPlan Begin(const kafka::protocol::FetchRequest& request, RequestContext& context, bool may_keep);
  /// Records what the response tells the client, and moves the partitions that had records behind the others.
  void Finish(const FetchPlan& plan, const kafka::protocol::FetchResponse& response);
  std::size_t size() const;

 private:
  class Session;
  struct Usage {
    std::size_t sessions = 0;
    std::size_t weight = 0;
  };

  FetchPlan ContinueLocked(const kafka::protocol::FetchRequest& request, RequestContext& context, Session& session)
      LS_REQUIRES(mutex_);
  /// Evicts sessions that are idle or beyond their user's share, and returns whether a session of this weight fits.
  bool MakeRoomLocked(const std::string& user, std::size_t weight) LS_REQUIRES(mutex_);
  /// Evicts a session of the user with the most of `what`, if it has more than `than`.
  bool EvictFromLargestLocked(std::size_t Usage::*what, std::size_t than) LS_REQUIRES(mutex_);
  void AddUsageLocked(const Session& session) LS_REQUIRES(mutex_);
  void RemoveUsageLocked(const Session& session) LS_REQUIRES(mutex_);
  void EraseLocked(std::int32_t id) LS_REQUIRES(mutex_);

  Runtime& runtime_;
  Limit& limit_;
  const std::size_t max_sessions_;
  mutable Mutex mutex_;
  std::unordered_map<std::int32_t, std::unique_ptr<Session>> sessions_ LS_GUARDED_BY(mutex_);
  std::size_t weight_ LS_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Usage> by_user_ LS_GUARDED_BY(mutex_);
  MonotonicTime evicted_at_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server

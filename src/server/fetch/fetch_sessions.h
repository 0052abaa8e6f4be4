#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "kafka/protocol/messages/fetch.h"
#include "log/reader/log_subscription.h"
#include "runtime/runtime.h"
#include "server/core/limits.h"
#include "server/core/request_context.h"

namespace lakestream::server {

struct ClusterView;
class KafkaPartition;
class Partitions;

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
  std::uint64_t turn = 0;  ///< slots are served in this order
  /// KafkaPartition::size_before of `log` at the wanted offset, if that is known.
  std::optional<std::int64_t> size_before = std::nullopt;
  LogId log = LogId(0);
};

/// What a partition's response depends on, apart from its slot and its log. When any of it changes, all partitions of
/// the session are examined again. Take it before they are resolved.
struct FetchConditions {
  bool may_idle = false;  ///< the gateway is serving, and the request accepts earlier lookups
  std::uint64_t connection_id = 0;
  std::uint64_t acl_generation = 0;
  std::uint64_t topic_generation = 0;
  std::shared_ptr<const ClusterView> view = nullptr;
  std::string rack = {};
  bool committed = false;
  friend bool operator==(const FetchConditions&, const FetchConditions&) = default;
};

/// What one request asks for, with its session applied.
struct FetchPlan {
  kafka::protocol::ErrorCode error = kafka::protocol::ErrorCode::kNone;
  std::int32_t session_id = 0;        ///< 0 without a session
  std::uint64_t serial = 0;           ///< unique, unlike a session's ID and epoch
  bool incremental = false;           ///< the response lists only partitions with news
  std::vector<FetchSlot> slots = {};  ///< by turn, and without the idle ones
  bool has_idle = false;
  SubscribedLogs idle = {};
};

/// Incremental fetch sessions (KIP-227). They are local to a gateway. When the cache is full, the user that holds most
/// of it gives way. A client without a session keeps sending full requests.
///
/// A partition is idle while the client has nothing to learn about it. Requests leave it out until the client changes
/// it, its log changes, or the conditions do (docs/adr/0069). Thread safety: any thread.
class FetchSessions {
 public:
  FetchSessions(Runtime& runtime, Partitions& partitions, Limit& limit, std::size_t max_sessions);
  ~FetchSessions();

  /// Unless `may_keep` is set, no session is left afterwards.
  FetchPlan Begin(const kafka::protocol::FetchRequest& request, RequestContext& context, bool may_keep,
                  FetchConditions conditions);
  /// Adds the slots that are no longer idle to the plan. Returns false if the request has lost its session, and so must
  /// not wait any longer. Requires: the plan has idle slots.
  bool Extend(FetchPlan& plan, RequestContext& context, FetchConditions conditions);
  /// Records what the response tells the client, and moves the partitions that had records behind the others. For each
  /// slot of the plan, `idle` has its partition if that may become idle, and otherwise null.
  void Finish(const FetchPlan& plan, const kafka::protocol::FetchResponse& response,
              std::span<const KafkaPartition* const> idle);
  /// Takes the place of Finish if the client gets nothing. As in Kafka, a session that the plan has opened ends.
  void Withhold(const FetchPlan& plan);
  std::size_t size() const;

 private:
  class Session;
  struct Usage {
    std::size_t sessions = 0;
    std::size_t weight = 0;
  };

  FetchPlan ContinueLocked(const kafka::protocol::FetchRequest& request, RequestContext& context, Session& session,
                           FetchConditions conditions) LS_REQUIRES(mutex_);
  /// Null if the session has ended, or a later request has continued it.
  Session* SessionOfLocked(const FetchPlan& plan) LS_REQUIRES(mutex_);
  /// Evicts sessions that are idle or beyond their user's share, and returns whether a session of this weight fits.
  bool MakeRoomLocked(const std::string& user, std::size_t weight) LS_REQUIRES(mutex_);
  /// Evicts a session of the user with the most of `what`, if it has more than `than`.
  bool EvictFromLargestLocked(std::size_t Usage::* what, std::size_t than) LS_REQUIRES(mutex_);
  void AddUsageLocked(const Session& session) LS_REQUIRES(mutex_);
  void RemoveUsageLocked(const Session& session) LS_REQUIRES(mutex_);
  void EraseLocked(std::int32_t id) LS_REQUIRES(mutex_);

  Runtime& runtime_;
  Partitions& partitions_;
  Limit& limit_;
  const std::size_t max_sessions_;
  mutable Mutex mutex_;
  std::unordered_map<std::int32_t, std::unique_ptr<Session>> sessions_ LS_GUARDED_BY(mutex_);
  std::uint64_t plans_ LS_GUARDED_BY(mutex_) = 0;
  std::size_t weight_ LS_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Usage> by_user_ LS_GUARDED_BY(mutex_);
  MonotonicTime evicted_at_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server

#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "server/shares/held_share.h"

namespace lakestream::server::shares {

inline constexpr std::int32_t kOpeningEpoch = 0;
inline constexpr std::int32_t kClosingEpoch = -1;

/// One member's partitions and locks on this gateway. Thread safety: the request that has it.
struct ShareSession {
  struct Slot {
    HeldSharePtr share;
    bool fetching = true;  ///< one that is not remains while it has locks
    bool checked = false;  ///< since it was added, the share has been compared with the store
    std::optional<std::int64_t> appended_ms = std::nullopt;  ///< of the records of its last turn
    MonotonicTime served_at = {};
  };

  /// False if there is no memory for another partition.
  bool Add(const groups::TopicPartition& partition);
  /// Removes the slots that are of no more use.
  void Prune();
  bool HoldsLocks() const;

  const std::string group;
  const std::string digest;
  const Owner owner;
  const PoolClientPtr payer;
  SharedPool::Lease permit;
  SharedPool::Lease memory;
  const std::shared_ptr<Signal> waker;  ///< ends the wait of its ShareFetch
  std::map<groups::TopicPartition, Slot> slots = {};
  groups::TopicPartition last_served = {};  ///< partitions take turns
  bool has_last_attempt = false;            ///< its latest delivery was one
  bool in_own_files = false;                ///< all records of its latest delivery were
  MonotonicTime delivered_at = {};
  MonotonicTime steer_at = MonotonicTime::min();
};

/// The share sessions of this gateway. One ends with its final request, or with the connection that opened it, and
/// then releases its records. Thread safety: any thread.
class ShareSessions {
 public:
  /// Destroying it ends the request.
  using Use = std::shared_ptr<ShareSession>;

  explicit ShareSessions(ShareContext& context);

  /// Checks and advances the epoch. The opening epoch of a known member empties its session, but keeps its locks.
  std::variant<ErrorCode, Use> Begin(const RequestContext& request, const std::string& group, const std::string& member,
                                     std::int32_t epoch);
  std::size_t size() const;

 private:
  struct Entry;
  using EntryPtr = std::shared_ptr<Entry>;
  using Key = std::pair<std::string, std::string>;  // the group's digest, and the member ID

  EntryPtr Open(const RequestContext& request, const std::string& group, const Key& key) LS_REQUIRES(mutex_);
  Task<void> CloseWithConnection(OpContext connection, EntryPtr entry, std::shared_ptr<Event> reopened);
  /// The records are released once no request uses the session.
  void Close(Entry& entry) LS_REQUIRES(mutex_);

  ShareContext& context_;
  const std::shared_ptr<SharedPool> permits_;
  mutable Mutex mutex_;
  std::map<Key, EntryPtr> entries_ LS_GUARDED_BY(mutex_);
  Owner last_owner_ LS_GUARDED_BY(mutex_) = 0;
};

}  // namespace lakestream::server::shares

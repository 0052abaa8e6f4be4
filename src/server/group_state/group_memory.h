#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "server/core/limits.h"

namespace lakestream::server::groups {

/// Divides a gateway's memory for groups, and its number of groups, among users (docs/adr/0022-groups.md).
///
/// One user may fill seven eighths. Groups are stored, so room is made by evicting them: a user's request evicts the
/// groups that no client has asked for, the user's own idle groups, and any group of a user that holds more. Responses
/// and small users may also use the last eighth, because not everything can be evicted at once.
///
/// Thread safety: any thread.
class GroupMemory {
 public:
  class Charge;
  enum class Verdict : std::uint8_t { kAdded, kFull, kTooLarge };

  GroupMemory(Limits& limits, std::size_t max_bytes, std::size_t max_groups);

  /// Evicts nothing and reports nothing.
  Verdict TryAdd(Charge& charge, std::size_t bytes);
  /// Evicts what the charge's user is entitled to evict. Requires: no slot's lock is held.
  void MakeRoom(const Charge& charge, std::size_t bytes);
  /// Logs and counts a refusal.
  void Report(const Charge& charge, Verdict verdict);
  /// All three of the above. Negative bytes are given back.
  Verdict Add(Charge& charge, std::ptrdiff_t bytes);
  /// Records a group's measured size, whatever the limits, and that the group has just been used.
  void Update(Charge& charge, std::size_t bytes, bool idle);
  void Transfer(Charge& charge, const std::string& user);
  /// Evicts if updates have exceeded the limit. Requires: no slot's lock is held.
  void Trim();

  std::size_t bytes() const;
  std::size_t groups() const;

 private:
  struct Account {
    std::size_t bytes = 0;
    std::size_t groups = 0;
    std::size_t charges = 0;
    /// The groups that can be evicted, least recently used first.
    std::list<Charge*> idle;
    std::list<Charge*> active;
  };
  using Accounts = std::map<std::string, Account>;

  std::size_t shared_bytes() const { return max_bytes_ - (max_bytes_ / 8); }
  void Evict(const Charge* requester, std::size_t bytes);
  bool LacksPlace(const Charge& charge) const LS_REQUIRES(mutex_);
  Charge* ChooseVictim(const Charge* requester, std::size_t bytes, bool by_count) LS_REQUIRES(mutex_);
  void Attach(Charge& charge, const std::string& user) LS_REQUIRES(mutex_);
  void Detach(Charge& charge) LS_REQUIRES(mutex_);
  void Resize(Charge& charge, std::size_t bytes) LS_REQUIRES(mutex_);
  static void Enlist(Charge& charge, std::list<Charge*>* list);

  Limit& memory_limit_;
  Limit& count_limit_;
  Limit& group_limit_;
  Limit& response_limit_;
  Limit& evictions_;
  const std::size_t max_bytes_;
  const std::size_t max_groups_;

  mutable Mutex mutex_;  // also guards all charges
  Accounts accounts_ LS_GUARDED_BY(mutex_);
  std::size_t bytes_ LS_GUARDED_BY(mutex_) = 0;
  std::size_t groups_ LS_GUARDED_BY(mutex_) = 0;
};

/// The memory of one group or response.
class GroupMemory::Charge {
 public:
  enum class Kind : std::uint8_t { kGroup, kResponse };

  /// An empty user is the gateway itself.
  Charge(GroupMemory& memory, const std::string& user, Kind kind);
  ~Charge() { Release(); }
  Charge(const Charge&) = delete;
  Charge& operator=(const Charge&) = delete;

  /// `evict` is called with no lock held, and must soon release the charge. Requires: Update has not been called.
  void OnEviction(std::function<void()> evict) { evict_ = std::move(evict); }
  /// Lifts or restores the limit on one group's size, which must not keep a stored group from being loaded.
  void SetLoading(bool loading);
  /// From now on nothing can be added.
  void Release();

 private:
  friend class GroupMemory;

  GroupMemory& memory_;
  const Kind kind_;
  std::function<void()> evict_;
  Accounts::iterator account_;
  std::size_t bytes_ = 0;
  bool counted_ = false;  // among the groups
  bool loading_ = false;
  bool evicted_ = false;
  bool released_ = false;
  std::list<Charge*>* list_ = nullptr;
  std::list<Charge*>::iterator place_;
};

}  // namespace lakestream::server::groups

#include "server/fetch/fetch_sessions.h"

#include <algorithm>
#include <iterator>
#include <list>
#include <map>
#include <utility>

#include "base/invariant.h"
#include "server/partition/partition.h"
#include "server/partition/partitions.h"

namespace lakestream::server {
namespace {

using kafka::protocol::ErrorCode;
using kafka::protocol::FetchRequest;
using kafka::protocol::FetchResponse;

/// A partition weighs 1 and takes about 300 bytes.
constexpr std::size_t kMaxSessionWeight = 500'000;
/// What a running request needs for each partition of its plan.
constexpr std::size_t kPlannedSlotBytes = 512;
constexpr std::int32_t kNewSessionEpoch = 0;
constexpr std::int32_t kNoSessionEpoch = -1;

/// No session is kept for a name that no topic can have: every response would repeat it.
std::size_t TopicWeight(const std::string& name) {
  return name.size() > 249 ? kMaxSessionWeight + 1 : 2 + name.size() / 100;
}

/// Compares the fields that affect a response.
bool SameWanted(const FetchRequest::FetchPartition& a, const FetchRequest::FetchPartition& b) {
  return a.fetch_offset == b.fetch_offset && a.partition_max_bytes == b.partition_max_bytes &&
         a.current_leader_epoch == b.current_leader_epoch && a.last_fetched_epoch == b.last_fetched_epoch;
}

}  // namespace

class FetchSessions::Session {
 public:
  Session(Runtime& runtime, Partitions& partitions) : runtime_(runtime), partitions_(partitions) {}
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;
  ~Session() { Interrupt(); }

  void Update(const FetchRequest& request) {
    for (const auto& forgotten : request.forgotten_topics_data) {
      const auto topic = topics_.find(FetchTopicKey{forgotten.topic, forgotten.topic_id});
      if (topic == topics_.end()) continue;
      for (const std::int32_t partition : forgotten.partitions) {
        const auto node = topic->second.extract(partition);
        if (!node) continue;
        Activate(node.mapped());
        active_.erase(node.mapped());
      }
      if (!topic->second.empty()) continue;
      topic_weight_ -= TopicWeight(forgotten.topic);
      topics_.erase(topic);
    }
    for (const auto& wanted : request.topics) {
      if (wanted.partitions.empty()) continue;
      const auto [topic, added] = topics_.try_emplace(FetchTopicKey{wanted.topic, wanted.topic_id});
      if (added) topic_weight_ += TopicWeight(wanted.topic);
      const auto key =
          added ? std::make_shared<const FetchTopicKey>(topic->first) : topic->second.begin()->second->topic;
      for (const auto& partition : wanted.partitions) {
        const auto [slot, is_new] = topic->second.try_emplace(partition.partition);
        if (is_new) {
          slot->second = active_.insert(active_.end(), FetchSlot{.topic = key, .wanted = partition, .turn = ++turns_});
        } else if (!SameWanted(slot->second->wanted, partition)) {
          Activate(slot->second);
          slot->second->wanted = partition;
          slot->second->size_before.reset();
        }
      }
    }
  }

  /// Ends the wait of a request that is still running.
  void Interrupt() {
    if (subscription_ != nullptr) subscription_->Wake();
  }

  /// Activates the idle slots that may have news under these conditions, and describes the rest in the plan.
  void Refresh(FetchConditions conditions, FetchPlan& plan) {
    if (conditions != conditions_ || (subscription_ != nullptr && subscription_->expires_at() <= runtime_.Now())) {
      conditions_ = std::move(conditions);
      active_.splice(active_.end(), idle_);
      idle_by_log_.clear();
      subscription_ = nullptr;
    }
    if (subscription_ != nullptr) {
      for (const LogId log : subscription_->TakeChanged(plan.idle)) {
        if (const auto node = idle_by_log_.extract(log)) active_.splice(active_.end(), idle_, node.mapped());
      }
    }
    plan.has_idle = !idle_.empty();
    if (!plan.has_idle) plan.idle = SubscribedLogs();
  }

  /// Completes `slots`, which has the first of the active ones. Afterwards both are in the order of their turns.
  void CopyActive(std::vector<FetchSlot>& slots) {
    slots.insert(slots.end(), std::prev(active_.end(), std::ssize(active_) - std::ssize(slots)), active_.end());
    const auto earlier = [](const FetchSlot& a, const FetchSlot& b) { return a.turn < b.turn; };
    if (std::ranges::is_sorted(slots, earlier)) return;
    std::ranges::sort(slots, earlier);
    active_.sort(earlier);
  }

  void NoteIdle(std::span<const KafkaPartition* const> partitions) {
    LS_INVARIANT(partitions.size() == active_.size(), "the plan has the active slots");
    if (!conditions_.may_idle) return;
    auto next = active_.begin();
    for (const KafkaPartition* partition : partitions) {
      const SlotPtr slot = next++;
      if (partition == nullptr || idle_by_log_.contains(partition->log())) continue;
      if (subscription_ == nullptr) subscription_ = std::make_shared<LogSubscription>(runtime_.executor);
      if (!partition->Subscribe(subscription_)) continue;
      slot->log = partition->log();
      slot->size_before = partition->size_before();
      idle_by_log_.emplace(slot->log, slot);
      idle_.splice(idle_.end(), active_, slot);
    }
  }

  /// Requires: no slot that had records is idle.
  void NoteSent(const FetchResponse& response) {
    for (const auto& sent : response.responses) {
      const auto topic = topics_.find(FetchTopicKey{sent.topic, sent.topic_id});
      if (topic == topics_.end()) continue;
      for (const auto& partition : sent.partitions) {
        const auto slot = topic->second.find(partition.partition_index);
        if (slot == topic->second.end()) continue;
        slot->second->sent_high_watermark = partition.high_watermark;
        slot->second->sent_last_stable = partition.last_stable_offset;
        slot->second->sent_log_start = partition.log_start_offset;
        if (partition.records.size() == 0) continue;
        slot->second->turn = ++turns_;
        active_.splice(active_.end(), active_, slot->second);
      }
    }
  }

  std::size_t active() const { return active_.size(); }
  std::size_t weight() const { return active_.size() + idle_.size() + topic_weight_; }

  std::string principal;
  std::string user;  ///< who is charged
  bool topic_ids = false;
  std::int32_t next_epoch = 1;
  std::uint64_t latest_plan = 0;
  MonotonicTime used_at;

 private:
  using SlotPtr = std::list<FetchSlot>::iterator;

  void Activate(SlotPtr slot) {
    const auto found = idle_by_log_.find(slot->log);
    if (found == idle_by_log_.end() || &*found->second != &*slot) return;
    idle_by_log_.erase(found);
    partitions_.Unsubscribe(subscription_, slot->log);
    active_.splice(active_.end(), idle_, slot);
  }

  Runtime& runtime_;
  Partitions& partitions_;
  std::list<FetchSlot> active_;
  std::list<FetchSlot> idle_;
  std::unordered_map<LogId, SlotPtr> idle_by_log_;
  std::shared_ptr<LogSubscription> subscription_;                    ///< to the logs of idle_
  FetchConditions conditions_;                                       ///< under which those slots became idle
  std::map<FetchTopicKey, std::map<std::int32_t, SlotPtr>> topics_;  ///< none is empty
  std::size_t topic_weight_ = 0;
  std::uint64_t turns_ = 0;
};

FetchSessions::FetchSessions(Runtime& runtime, Partitions& partitions, Limit& limit, std::size_t max_sessions)
    : runtime_(runtime), partitions_(partitions), limit_(limit), max_sessions_(max_sessions) {}
FetchSessions::~FetchSessions() = default;

void FetchSessions::AddUsageLocked(const Session& session) {
  Usage& usage = by_user_[session.user];
  ++usage.sessions;
  usage.weight += session.weight();
  weight_ += session.weight();
}

void FetchSessions::RemoveUsageLocked(const Session& session) {
  Usage& usage = by_user_.at(session.user);
  usage.weight -= session.weight();
  weight_ -= session.weight();
  if (--usage.sessions == 0) by_user_.erase(session.user);
}

void FetchSessions::EraseLocked(std::int32_t id) {
  if (const auto node = sessions_.extract(id)) RemoveUsageLocked(*node.mapped());
}

bool FetchSessions::EvictFromLargestLocked(std::size_t Usage::* what, std::size_t than) {
  const auto largest = std::ranges::max_element(by_user_, {}, [what](const auto& user) { return user.second.*what; });
  if (largest == by_user_.end() || largest->second.*what <= than) return false;
  const auto owned = [&](const auto& session) { return session.second->user == largest->first; };
  EraseLocked(std::ranges::find_if(sessions_, owned)->first);
  return true;
}

bool FetchSessions::MakeRoomLocked(const std::string& user, std::size_t weight) {
  if (max_sessions_ == 0 || weight > kMaxSessionWeight) return false;
  const auto fits = [&]() LS_REQUIRES(mutex_) {
    return sessions_.size() < max_sessions_ && weight_ + weight <= kMaxSessionWeight;
  };
  const MonotonicTime now = runtime_.Now();
  if (now >= evicted_at_ + std::chrono::seconds(1)) {
    evicted_at_ = now;
    const MonotonicTime idle_since = now - std::chrono::minutes(fits() ? 5 : 2);
    std::erase_if(sessions_, [&](const auto& session) {
      mutex_.AssumeHeld();
      const bool idle = session.second->used_at < idle_since;
      if (idle) RemoveUsageLocked(*session.second);
      return idle;
    });
  }
  if (fits()) return true;
  limit_.Reached(user);
  const auto found = by_user_.find(user);
  const Usage own = found == by_user_.end() ? Usage() : found->second;
  for (bool evicted = true; evicted && !fits();) {
    evicted = sessions_.size() >= max_sessions_ ? EvictFromLargestLocked(&Usage::sessions, own.sessions + 1)
                                                : EvictFromLargestLocked(&Usage::weight, own.weight + weight);
  }
  return fits();
}

FetchPlan FetchSessions::ContinueLocked(const FetchRequest& request, RequestContext& context, Session& session,
                                        FetchConditions conditions) {
  FetchPlan plan;
  session.Interrupt();
  RemoveUsageLocked(session);
  session.Update(request);
  AddUsageLocked(session);
  if (weight_ > kMaxSessionWeight) limit_.Reached(session.user);
  session.Refresh(std::move(conditions), plan);
  // Without memory for the plan, the client sends a full request, which waits for its turn.
  if (session.weight() == 0 || weight_ > kMaxSessionWeight ||
      !context.TryCharge(session.active() * kPlannedSlotBytes)) {
    if (session.weight() > 0) plan.error = ErrorCode::kFetchSessionIdNotFound;
    EraseLocked(request.session_id);
    return plan;
  }
  session.next_epoch = session.next_epoch == INT32_MAX ? 1 : session.next_epoch + 1;
  session.used_at = runtime_.Now();
  plan.session_id = request.session_id;
  plan.serial = session.latest_plan = ++plans_;
  plan.incremental = true;
  session.CopyActive(plan.slots);
  return plan;
}

FetchPlan FetchSessions::Begin(const FetchRequest& request, RequestContext& context, bool may_keep,
                               FetchConditions conditions) {
  const bool topic_ids = context.version() >= 13;
  const std::string& principal = context.session().principal;
  const std::string& user = context.session().client->user;
  FetchPlan plan;
  const bool full = request.session_epoch == kNewSessionEpoch || request.session_epoch == kNoSessionEpoch;
  std::size_t weight = 0;
  if (full) {
    std::map<FetchTopicKey, std::map<std::int32_t, std::size_t>> slots;
    for (const auto& topic : request.topics) {
      const auto key = std::make_shared<const FetchTopicKey>(FetchTopicKey{topic.topic, topic.topic_id});
      auto& of_topic = slots[*key];
      for (const auto& partition : topic.partitions) {
        const auto [slot, added] = of_topic.try_emplace(partition.partition, plan.slots.size());
        if (added) plan.slots.push_back(FetchSlot{key, partition});
        plan.slots[slot->second].wanted = partition;
      }
      weight += topic.partitions.size() + TopicWeight(topic.topic);
    }
    if (request.session_id == 0 && request.session_epoch == kNoSessionEpoch) return plan;
  }

  const MutexLock lock(mutex_);
  const auto found = sessions_.find(request.session_id);
  Session* const known =
      found != sessions_.end() && found->second->principal == principal ? found->second.get() : nullptr;
  if (!full) {
    if (known == nullptr) {
      plan.error = ErrorCode::kFetchSessionIdNotFound;
    } else if (known->next_epoch != request.session_epoch) {
      plan.error = ErrorCode::kInvalidFetchSessionEpoch;
    } else if (known->topic_ids != topic_ids) {
      plan.error = ErrorCode::kFetchSessionTopicIdError;
    } else if (!may_keep) {
      plan.error = ErrorCode::kFetchSessionIdNotFound;
      EraseLocked(request.session_id);
    }
    return plan.error == ErrorCode::kNone ? ContinueLocked(request, context, *known, std::move(conditions)) : plan;
  }
  if (known != nullptr) EraseLocked(request.session_id);
  if (request.session_epoch == kNoSessionEpoch || !may_keep || plan.slots.empty() || !MakeRoomLocked(user, weight))
    return plan;
  auto session = std::make_unique<Session>(runtime_, partitions_);
  session->Update(request);
  session->Refresh(std::move(conditions), plan);
  session->principal = principal;
  session->user = user;
  session->topic_ids = topic_ids;
  session->used_at = runtime_.Now();
  while (plan.session_id == 0 || sessions_.contains(plan.session_id)) {
    plan.session_id = static_cast<std::int32_t>(runtime_.random.Below(INT32_MAX));
  }
  plan.serial = session->latest_plan = ++plans_;
  AddUsageLocked(*session);
  sessions_.emplace(plan.session_id, std::move(session));
  return plan;
}

FetchSessions::Session* FetchSessions::SessionOfLocked(const FetchPlan& plan) {
  const auto found = sessions_.find(plan.session_id);
  return found != sessions_.end() && found->second->latest_plan == plan.serial ? found->second.get() : nullptr;
}

bool FetchSessions::Extend(FetchPlan& plan, RequestContext& context, FetchConditions conditions) {
  const MutexLock lock(mutex_);
  Session* const session = SessionOfLocked(plan);
  if (session == nullptr) return false;
  session->Refresh(std::move(conditions), plan);
  const std::size_t added = session->active() - plan.slots.size();
  if (added == 0) return true;
  if (!context.TryCharge(added * kPlannedSlotBytes)) {
    EraseLocked(plan.session_id);
    return false;
  }
  session->CopyActive(plan.slots);
  return true;
}

void FetchSessions::Finish(const FetchPlan& plan, const FetchResponse& response,
                           std::span<const KafkaPartition* const> idle) {
  if (plan.session_id == 0) return;
  const MutexLock lock(mutex_);
  Session* const session = SessionOfLocked(plan);
  if (session == nullptr) return;
  session->used_at = runtime_.Now();
  session->NoteIdle(idle);
  session->NoteSent(response);
}

void FetchSessions::Withhold(const FetchPlan& plan) {
  const MutexLock lock(mutex_);
  if (!plan.incremental && SessionOfLocked(plan) != nullptr) EraseLocked(plan.session_id);
}

std::size_t FetchSessions::size() const {
  const MutexLock lock(mutex_);
  return sessions_.size();
}

}  // namespace lakestream::server

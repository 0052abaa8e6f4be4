#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "runtime/background.h"
#include "runtime/signal.h"
#include "server/core/request_context.h"
#include "server/core/service.h"
#include "server/group_state/group_configs.h"
#include "server/group_state/group_deletion.h"
#include "server/groups/commit_rules.h"
#include "server/groups/group_slot.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {
class Partitions;
}  // namespace lakestream::server

namespace lakestream::server::groups {

/// Whose share of memory and turns a request uses: its user's, or its address's if it is anonymous.
std::string UserOf(const RequestContext& context);

/// Claims the slots that the cluster view places on this gateway, releases the others, and routes requests to them.
/// A slot is served only under its claim, an ephemeral record, so gateways whose views differ never both serve it.
/// Thread safety: any thread.
class Coordinator {
 public:
  Coordinator(GatewayContext& gateway, TopicsService& topics, Transactions& transactions, Partitions& partitions,
              const GroupConfig& config);

  void Start();
  /// Releases all slots, so that their next owners need not wait for this gateway's session to end.
  Task<void> Close();

  /// GroupSlot::Execute. Waits briefly for a slot that is being taken over.
  Task<Outcome> Execute(const RequestContext& request, std::string group_id, GroupOperation operation);
  /// The same for an operation that does not wait for a reply.
  Task<ErrorCode> Run(const RequestContext& request, std::string group_id, GroupOperation operation);

  /// Makes this gateway claim a slot that the view places elsewhere, or ends that. See GroupsService::Coordinate.
  void SetBorrowed(int slot, bool borrowed);
  Task<ErrorCode> CommitInTransaction(const RequestContext& request, TransactionalCommit commit);
  /// Deletes what transactions are committing for a group that has been deleted.
  Task<ErrorCode> DiscardPendingOffsets(const RequestContext& request, std::string group_id);

  /// As OffsetsCache::Visit.
  Task<Status> VisitOffsets(OpContext context, int slot, const OffsetsCache::Visitor& visit);

  GatewayContext& gateway() { return gateway_; }
  TopicCache& topics() { return shared_.topics; }
  Partitions& partitions() { return partitions_; }
  LoweringTimes& lowering_times() { return lowering_times_; }
  GroupConfigs& configs() { return configs_; }
  /// The defaults if the configs cannot be read, which must not stop heartbeats.
  Task<GroupRulesPtr> RulesOf(const RequestContext& request, std::string group_id);
  GroupMemory& memory() { return shared_.memory; }
  const SlotContext& shared() const { return shared_; }
  int OwnedSlots() const;

 private:
  struct SlotState {
    explicit SlotState(Executor& executor) : changed(executor) {}
    std::shared_ptr<GroupSlot> serving;
    bool wanted = false;
    bool borrowed = false;
    bool in_transition = false;
    bool may_hold_claim = false;
    /// Until then, a claim whose outcome was unknown may still appear.
    MonotonicTime claim_in_doubt_until = MonotonicTime::min();
    Signal changed;  ///< for requests that wait
  };

  struct Refill {
    std::weak_ptr<GroupSlot> slot;
    Uuid topic;
    MonotonicTime began;
    bool failed = false;
  };

  /// Sets `slot`, unless it returns an error.
  Task<ErrorCode> FindSlot(OpContext context, int index, std::shared_ptr<GroupSlot>& slot);
  /// Follows the requests of `lakestream group delete` for slots. Returns the delay before the next call.
  Task<Duration> ReadRequests(OpContext context);
  /// Keeps the latest commit of every group in __consumer_offsets, whose records expire.
  Task<void> RefillOffsetsTopic(OpContext context);
  void ReviewAll();
  /// Starts a transition if the slot is not as it should be.
  void Review(int index) LS_REQUIRES(mutex_);
  static bool Settled(const SlotState& state);
  Task<void> Transition(int index);
  /// Deletes this gateway's claim if there is one and then, with `acquire`, makes a new one and serves the slot.
  /// Errors: already_exists (another gateway holds the claim), and the store's.
  Task<Status> Reclaim(int index, bool acquire);
  SlotState& StateOf(int index) LS_REQUIRES(mutex_) { return slots_[static_cast<std::size_t>(index)]; }

  GatewayContext& gateway_;
  Partitions& partitions_;
  LoweringTimes lowering_times_;
  GroupConfigs& configs_;
  SlotContext shared_;
  std::vector<Refill> refills_ = std::vector<Refill>(kSlots);  ///< by slot; used only by RefillOffsetsTopic

  mutable Mutex mutex_;
  std::deque<SlotState> slots_ LS_GUARDED_BY(mutex_);
  SlotSet requested_ LS_GUARDED_BY(mutex_);

  BackgroundWork work_;
};

}  // namespace lakestream::server::groups

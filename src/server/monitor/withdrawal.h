#pragma once

#include <cstdint>

#include "server/core/service.h"

namespace lakestream {
class Deployment;
}

namespace lakestream::server {

/// Takes this gateway out of the cluster while it cannot reach the object store and another gateway can
/// (docs/adr/0047-withdrawal.md). Both tasks end when `op` is cancelled.
class Withdrawal {
 public:
  explicit Withdrawal(GatewayContext& gateway);

  Task<void> Run(OpContext op);
  /// Deletes the trouble reports of other gateways, if this one can reach the store.
  Task<void> AnswerOthers(OpContext op);

 private:
  /// Ends when the gateway is back in the cluster.
  Task<void> WithdrawIfCutOff(OpContext op);
  bool HasPeers() const;
  /// Whether the writer has stored an object since the last call.
  bool WriterHasStored();
  Task<bool> SuspectsTrouble(OpContext op);
  /// Returns ok once another gateway has reached the store, or may be able to.
  Task<Status> AwaitWitness(OpContext op);
  /// ok as soon as the store is reached.
  Task<Status> ProbeRepeatedly(OpContext op);
  /// Ends when the store has worked for `probation`, or no other gateway is left.
  Task<void> StayOut(OpContext op, Duration probation);
  Task<Status> AnswerReports(OpContext op);

  Runtime& runtime_;
  MetadataStore& metadata_;
  Membership& membership_;
  Deployment& deployment_;

  // Used only by Run.
  std::int64_t objects_ = 0;
  std::int64_t failed_puts_ = 0;
  MonotonicTime checked_;
  Duration probation_{};  ///< of the last withdrawal
  MonotonicTime relapse_until_ = MonotonicTime::min();
};

}  // namespace lakestream::server

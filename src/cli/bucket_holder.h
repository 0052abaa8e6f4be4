#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cli/commands/serve.h"
#include "cli/stop_signals.h"
#include "meta/journal/journal_options.h"
#include "server/gateway.h"

namespace lakestream {

/// What `serve` does on a deployment that is only a bucket: it stands by, takes over, and gives way. With other
/// metadata, none of its callbacks is called. It must outlive the deployment.
class BucketHolder {
 public:
  /// Makes the kernel queue the connections of Kafka clients, or refuse them again.
  using Listen = std::function<Status(bool)>;

  /// `signals` must outlive the opening of the deployment, and `listen` is called only during it.
  void Configure(JournalOptions& journal, const std::vector<server::Endpoint>& advertised, const ServeOptions& options,
                 const StopSignals& signals, Listen listen);
  /// Call it before the gateway starts.
  void Attach(server::Gateway& gateway);
  /// A gateway that is cut off from the bucket would keep its clients. Blocks for a few seconds at most.
  void TellReplacedHolder() const;
  /// Whether another machine is taking over, and waits for this gateway to drain.
  bool asked_to_drain() const { return asked_to_drain_; }

 private:
  /// A standby listens from when the holder says that it is leaving, unless another gateway becomes the holder.
  Status AnticipateHandover(const std::string& holder, bool leaving);

  Listen listen_;
  std::optional<std::string> leaving_holder_;  ///< its ID, while this standby listens
  std::optional<HeldJournal> held_;
  std::atomic<bool> asked_to_drain_ = false;
};

}  // namespace lakestream

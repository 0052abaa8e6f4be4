#pragma once

#include <cstddef>
#include <optional>

#include "base/time.h"

namespace lakestream::server {

/// Decides whether a gateway that has lost the metadata store sends its clients away (docs/adr/0072).
class EvictionRule {
 public:
  /// What the other gateways of the last view have responded.
  struct Peers {
    std::size_t asked = 0;
    std::size_t members = 0;
    std::size_t cut_off = 0;
  };

  /// Gateways reconnect at different moments after an outage, and a paused one needs time to register again.
  static constexpr Duration kConfirmation = std::chrono::seconds(4);

  /// Returns whether to send them away. `peers` is empty while this gateway reaches the store.
  bool Update(const std::optional<Peers>& peers, MonotonicTime now) {
    // If nobody responds, this gateway may have lost the rest of the cluster too.
    const bool better_elsewhere = peers && peers->asked > 0 && (peers->members > 0 || peers->cut_off == 0);
    if (!better_elsewhere) since_ = MonotonicTime::max();
    if (better_elsewhere && since_ > now) since_ = now;
    return better_elsewhere && now - since_ >= kConfirmation;
  }

 private:
  MonotonicTime since_ = MonotonicTime::max();
};

}  // namespace lakestream::server

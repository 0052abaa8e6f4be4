#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "runtime/op_context.h"
#include "server/topics/topic.h"

namespace lakestream {
class MetadataStore;
}  // namespace lakestream

namespace lakestream::server {

class Membership;

/// The leader epochs of one partition's batches, as the cluster serves them now. They rise only where a restore or the
/// topic's creation has assigned offsets again (docs/adr/0060-leaders.md).
class PartitionEpochs {
 public:
  /// `topic` outlives this.
  PartitionEpochs(const Topic& topic, LogId log, const Membership& membership);

  /// The epoch of the record that has, or will get, this offset.
  std::int32_t At(Offset offset) const {
    std::int32_t epoch = 0;
    for (const EpochStart& start : starts_) {
      if (start.offset <= offset) epoch = start.epoch;
    }
    return epoch;
  }
  /// The partition's highest epoch that is not above `epoch`.
  std::int32_t Floor(std::int32_t epoch) const;
  /// The first offset that has been assigned again since `epoch`. Nothing if there is none, or `epoch` is negative.
  std::optional<Offset> EndOf(std::int32_t epoch) const;
  /// Where the highest epoch starts.
  Offset LatestStart() const { return starts_.empty() ? Offset(0) : starts_.back().offset; }
  /// Whether a client that reached `position` in `epoch` has passed records that it has not seen.
  bool Diverges(Offset position, std::int32_t epoch) const { return position > EndOf(epoch).value_or(position); }

 private:
  std::span<const EpochStart> starts_;
  std::int32_t histories_since_ = 0;
};

/// Sets the topic's `epochs`, `latest_epoch` and `reassigned_ms`. `restore` is the value under kRestoreKey, if any.
/// It reads the store only after a restore or a re-creation.
Task<Status> LoadEpochs(MetadataStore& metadata, OpContext context, std::int32_t first_epoch, std::string restore,
                        Topic* topic);

}  // namespace lakestream::server

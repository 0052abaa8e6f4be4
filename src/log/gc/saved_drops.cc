#include "log/gc/saved_drops.h"

#include <algorithm>
#include <utility>

#include "base/logging.h"
#include "log/catalog/dropped_topics.h"

namespace lakestream {

Task<void> ExpireSavedDrops(CollectorParts parts, OpContext context, WallTime limit, std::vector<BackupPin> pins) {
  // No drop saves anything on such a store.
  if (!parts.meta.capabilities().guarded_writes) co_return;
  const std::function<bool(const DroppedTopic&)> expired = [&](const DroppedTopic& topic) {
    const auto is_recovery = [&topic](const BackupPin& pin) {
      return topic.dropped && pin.name.starts_with(RecoveryPinPrefix(topic.stream));
    };
    return topic.since_ms < ToMillis(limit) && std::ranges::none_of(pins, is_recovery);
  };
  const CatalogAccess access(parts.runtime, parts.meta);
  const Result<std::vector<DroppedTopic>> removed = co_await RemoveDroppedTopics(access, std::move(context), expired);
  if (!removed.ok()) LogMessage(LogLevel::kWarning, "the records of dropped topics were not removed", removed.status());
}

}  // namespace lakestream

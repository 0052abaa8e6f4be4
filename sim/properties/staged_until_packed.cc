#include <fmt/format.h>

#include "log/staging/staged_keys.h"
#include "sim/properties/property.h"

namespace lakestream::sim::staged_until_packed {
namespace {

Contradiction Check(const Evidence& evidence) {
  if (!evidence.packed) return std::nullopt;
  for (const StoreEvent& event : evidence.store) {
    const std::string& key = event.change.record.key;
    if (!event.change.removed || !key.starts_with(kStagedKeyPrefix)) continue;
    const auto packed = evidence.packed->find(key);
    if (packed != evidence.packed->end() && packed->second < event.place) continue;
    return fmt::format("{} is deleted at {}, before a pack holds it", key, event.place);
  }
  return std::nullopt;
}

const PropertyRegistration kRegistered(Property{
    "staged_until_packed", "a staged record is deleted only after a pack with its member was written", Check,
    Needs::kStores});

}  // namespace
}  // namespace lakestream::sim::staged_until_packed

#include <fmt/format.h>

#include <iterator>
#include <limits>
#include <map>

#include "format/collection_holds.h"
#include "format/collection_records.h"
#include "sim/properties/log_view.h"

namespace lakestream::sim::holds_stop_deletions {
namespace {

/// The holds of a changed record; those that stood before stand since then.
std::map<std::string, Place> Standing(const StoreEvent& event, const std::map<std::string, Place>& before) {
  std::map<std::string, Place> now;
  if (event.change.removed) return now;
  const Result<CollectionHolds> record = DecodeCollectionHolds(event.change.record.value.text(), kCollectionHoldsKey);
  if (!record.ok()) return before;
  for (const CollectionHold& hold : record->holds) {
    const auto known = before.find(hold.name);
    now.emplace(hold.name, known != before.end() ? known->second : event.place);
  }
  return now;
}

/// Who looks for holds needs not see one that comes meanwhile: it must be older than the pass.
Contradiction CheckCollections(const Evidence& evidence) {
  std::map<std::string, Place> holds;   // that stand, by their names: since when
  std::map<std::string, Place> passes;  // by their keys: where they began
  std::size_t asked = 0;
  const auto until = [&](Place place) -> Contradiction {
    for (; asked < evidence.collected.size() && evidence.collected[asked].place < place; ++asked) {
      const CollectedEvent& event = evidence.collected[asked];
      const auto pass = passes.find(event.pass_key);
      for (const auto& [hold, since] : holds) {
        if (pass == passes.end() || since > pass->second) continue;
        return fmt::format("{} is collected by {} at {}; {} stands since {}", event.object, event.process, event.place,
                           hold, since);
      }
    }
    return std::nullopt;
  };
  for (const StoreEvent& event : evidence.store) {
    if (Contradiction found = until(event.place)) return found;
    const std::string& key = event.change.record.key;
    if (key == kCollectionHoldsKey) holds = Standing(event, holds);
    // Numbers of passes do not come again.
    if (NumberOfCollectionPassKey(key) && !event.change.removed) passes.emplace(key, event.place);
  }
  return until(std::numeric_limits<Place>::max());
}

/// A hard trim that is under way when a hold comes goes on, with what was trimmed by then.
Contradiction CheckTrims(const Evidence& evidence) {
  std::map<Place, std::map<std::string, Place>> holds_from;
  std::map<std::string, Place> holds;
  for (const StoreEvent& event : evidence.store) {
    if (event.change.record.key == kCollectionHoldsKey) holds_from[event.place] = holds = Standing(event, holds);
  }
  if (holds_from.empty()) return std::nullopt;
  std::map<std::string, Place> trimmed;  // compacted objects: when the marker passed their record
  LogView view;
  LogWatch watch;
  watch.after = [&](const StoreEvent& event, const LogState& log) -> Contradiction {
    if (!event.of_log.marker) return std::nullopt;
    for (const auto& [end, record] : log.records) {
      if (end > log.marker) break;
      for (const std::string& key : ObjectsOf(log.log, record)) trimmed.emplace(key, event.place);
    }
    return std::nullopt;
  };
  watch.before = [&](const StoreEvent& event, const LogState& log) -> Contradiction {
    // Installed below the marker: no copy has ever needed it.
    if (!event.of_log.index || event.of_log.index->end > log.marker) return std::nullopt;
    for (const std::string& key : ObjectsOf(log.log, *event.of_log.index)) trimmed.emplace(key, 0);
    return std::nullopt;
  };
  watch.object = [&](const CompactedEvent& event) -> Contradiction {
    const auto when = trimmed.find(event.key);
    const auto later = holds_from.upper_bound(event.place);
    const bool removed = event.kind == CompactedEvent::Kind::kRemoved;
    if (!removed || when == trimmed.end() || later == holds_from.begin()) return std::nullopt;
    for (const auto& [hold, since] : std::prev(later)->second) {
      if (since > when->second) continue;
      return fmt::format("{} was trimmed at {} and is removed at {}; {} stands since {}", event.key, when->second,
                         event.place, hold, since);
    }
    return std::nullopt;
  };
  return Replay(evidence, view, watch);
}

Contradiction Check(const Evidence& evidence) {
  const Contradiction collected = CheckCollections(evidence);
  return collected ? collected : CheckTrims(evidence);
}

const PropertyRegistration kRegistered(Property{
    "holds_stop_deletions", "while a hold stands that was there before the pass, or the trim, no object is deleted", Check,
    Needs::kStores});

}  // namespace
}  // namespace lakestream::sim::holds_stop_deletions

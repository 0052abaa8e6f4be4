#include <fmt/format.h>

#include "sim/properties/property.h"

namespace lakestream::sim::names_unique {
namespace {

Contradiction Check(const Evidence& evidence) {
  std::map<std::string, const PutEvent*> names;
  for (const PutEvent& put : evidence.puts) {
    const auto [at, first] = names.emplace(put.name, &put);
    if (first) continue;
    return fmt::format("{} was put by {} at {} and by {} at {}", put.name, at->second->process, at->second->place,
                       put.process, put.place);
  }
  // An upload may be repeated by whoever began it.
  std::map<std::string, const CompactedEvent*> files;
  for (const CompactedEvent& event : evidence.compacted) {
    if (event.kind != CompactedEvent::Kind::kAsked) continue;
    const auto [at, first] = files.emplace(event.key, &event);
    if (first || at->second->process == event.process) continue;
    return fmt::format("{} was uploaded by {} at {} and by {} at {}", event.key, at->second->process, at->second->place,
                       event.process, event.place);
  }
  return std::nullopt;
}

const PropertyRegistration kRegistered(
    Property{"names_unique", "no object name is used twice, whatever the clocks say (P23)", Check, Needs::kStores});

}  // namespace
}  // namespace lakestream::sim::names_unique

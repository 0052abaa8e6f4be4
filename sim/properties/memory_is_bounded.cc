#include <fmt/format.h>

#include <map>
#include <set>

#include "sim/properties/property.h"

namespace lakestream::sim::memory_is_bounded {
namespace {

/// A process that starts a new writer still has what the old one gave up.
std::set<std::string> Restarted(const Evidence& evidence) {
  std::set<std::string> restarted;
  for (const Happening& happening : evidence.happenings) {
    if (happening.kind == Happening::Kind::kRestarted) restarted.insert(happening.process);
  }
  return restarted;
}

Contradiction Check(const Evidence& evidence) {
  if (evidence.most_under_way == 0) return std::nullopt;
  const std::set<std::string> restarted = Restarted(evidence);
  std::multimap<Place, const PutEvent*> ends;
  for (const PutEvent& put : evidence.puts) {
    if (put.ended) ends.emplace(*put.ended, &put);
  }
  std::map<std::string, std::int64_t> under_way;  // bytes, by process
  auto end = ends.begin();
  for (const PutEvent& put : evidence.puts) {
    for (; end != ends.end() && end->first < put.place; ++end) {
      under_way[end->second->process] -= end->second->bytes;
    }
    const std::int64_t bytes = under_way[put.process] += put.bytes;
    if (bytes <= evidence.most_under_way || restarted.contains(put.process)) continue;
    return fmt::format("{} puts {} at {} and has {} B under way; its writer may hold {}", put.process, put.name, put.place,
                       bytes, evidence.most_under_way);
  }
  return std::nullopt;
}

const PropertyRegistration kRegistered(
    Property{"memory_is_bounded", "whatever the stores do, a writer holds no more than it may (P27, P38)", Check,
             Needs::kStores});

}  // namespace
}  // namespace lakestream::sim::memory_is_bounded

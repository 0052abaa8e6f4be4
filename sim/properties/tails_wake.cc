#include <fmt/format.h>

#include <algorithm>

#include "sim/properties/property.h"

namespace lakestream::sim::tails_wake {
namespace {

/// The acknowledged appends of each log by their offsets, each as the one among itself and those behind it that was
/// acknowledged first.
using Earliest = std::map<LogId, std::map<Offset, const Operation*>>;

Earliest CollectAppends(const Evidence& evidence) {
  Earliest appends;
  for (const Operation& append : evidence.operations) {
    if (append.kind == Operation::Kind::kAppend && append.done()) appends[append.log][append.acknowledged->offset] = &append;
  }
  for (auto& [log, by_offset] : appends) {
    const Operation* earliest = nullptr;
    for (auto at = by_offset.rbegin(); at != by_offset.rend(); ++at) {
      if (earliest == nullptr || at->second->ended_at < earliest->ended_at) earliest = at->second;
      at->second = earliest;
    }
  }
  return appends;
}

/// A torn scan returns its page late, and a tail can meet several in a row. That time is the store's, not the tail's.
Duration TornTime(const Evidence& evidence, const Operation& tail, MonotonicTime from) {
  Duration torn{};
  for (const TornScan& scan : evidence.torn_scans) {
    if (scan.process != tail.process || scan.log != tail.log || scan.from < tail.at) continue;
    torn += std::max(Duration(0), std::min(scan.to, tail.ended_at) - std::max(scan.from, from));
  }
  return torn;
}

Contradiction Check(const Evidence& evidence) {
  const Earliest appends = CollectAppends(evidence);
  for (const Operation& tail : evidence.operations) {
    if (tail.kind != Operation::Kind::kTail || !tail.done() || !tail.entries.empty()) continue;
    if (IsDeleted(evidence, tail.log) || HadTrouble(evidence, tail.process, MonotonicTime::min(), tail.ended_at)) continue;
    const auto of_log = appends.find(tail.log);
    if (of_log == appends.end()) continue;
    const auto wanted = of_log->second.lower_bound(tail.next);
    if (wanted == of_log->second.end()) continue;
    const Operation& append = *wanted->second;
    if (append.ended_at + evidence.tail_wakes_within >= tail.ended_at) continue;
    if (append.ended_at + evidence.tail_wakes_within + TornTime(evidence, tail, append.ended_at) >= tail.ended_at) continue;
    return fmt::format("{} waited {} longer, and did not see {}", ToString(tail),
                       FormatDuration(tail.ended_at - append.ended_at), ToString(append));
  }
  return std::nullopt;
}

const PropertyRegistration kRegistered(
    Property{"tails_wake", "a tail that waits gets what is acknowledged meanwhile (P4)", Check});

}  // namespace
}  // namespace lakestream::sim::tails_wake

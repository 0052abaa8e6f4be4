#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "sim/properties/property.h"

namespace lakestream::sim::queues {
namespace {

using Position = std::pair<std::int32_t, std::int64_t>;
using enum ShareEvent::Kind;

Contradiction CheckConfirmedStayAway(const Evidence& evidence) {
  const std::vector<ShareEvent>& events = evidence.kafka.share_events;
  std::map<Position, std::size_t> confirmed;
  for (std::size_t i = 0; i < events.size(); ++i) {
    const ShareEvent& event = events[i];
    if (event.kind == kConfirmed) confirmed.try_emplace({event.partition, event.offset}, i);
    const auto found = confirmed.find({event.partition, event.offset});
    if (event.kind != kDelivered || found == confirmed.end() || found->second >= event.asked_after) continue;
    return fmt::format("offset {} of partition {} was delivered after its acknowledgement was confirmed", event.offset,
                       event.partition);
  }
  return std::nullopt;
}

Contradiction CheckQueueLosesNothing(const Evidence& evidence) {
  // The queue is not drained if a client is stuck.
  if (!evidence.stuck.empty()) return std::nullopt;
  std::set<Position> delivered;
  std::set<Position> finished;
  for (const ShareEvent& event : evidence.kafka.share_events) {
    if (event.kind == kDelivered) delivered.insert({event.partition, event.offset});
    if (event.kind == kAccepting || event.kind == kDeadLetter) finished.insert({event.partition, event.offset});
  }
  // With `latest`, the group has begun by the first record that it delivered.
  std::set<std::int32_t> begun;
  for (const KafkaRecord& record : evidence.kafka.final_records) {
    const Position at(record.partition, record.offset);
    if (delivered.erase(at) > 0 || evidence.kafka.shares_from_earliest) begun.insert(record.partition);
    if (!begun.contains(record.partition) || finished.contains(at)) continue;
    return fmt::format("offset {} of partition {} was not accepted and has no dead letter", at.second, at.first);
  }
  if (delivered.empty()) return std::nullopt;
  return fmt::format("offset {} of partition {} was delivered, but is not committed", delivered.begin()->second,
                     delivered.begin()->first);
}

const PropertyRegistration kRegistered[] = {
    PropertyRegistration({"confirmed_records_stay_away", "no record is delivered after a confirmed acknowledgement",
                          CheckConfirmedStayAway, Needs::kStores}),
    PropertyRegistration({"queues_lose_nothing",
                          "each committed record, and no other, is accepted or has a dead letter",
                          CheckQueueLosesNothing, Needs::kStores}),
};

}  // namespace
}  // namespace lakestream::sim::queues

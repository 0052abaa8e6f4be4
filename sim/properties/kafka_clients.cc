#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "sim/properties/property.h"

namespace lakestream::sim::kafka_clients {
namespace {

std::string Describe(const KafkaRecord& record) {
  return fmt::format("record {} of producer {} at offset {} of partition {}", record.number, record.producer,
                     record.offset, record.partition);
}

Contradiction CheckSequences(const Evidence& evidence) {
  std::map<int, std::int64_t> expected;
  for (const KafkaRecord& record : evidence.kafka.final_records) {
    if (record.producer >= kFirstTeller) continue;
    const std::int64_t number = expected[record.producer]++;
    if (record.number != number) return fmt::format("{}: expected record {}", Describe(record), number);
  }
  if (evidence.kafka.fatal_errors.empty()) return std::nullopt;
  return "a client got a fatal error: " + evidence.kafka.fatal_errors.front();
}

Contradiction CheckRecordsStay(const Evidence& evidence) {
  // The final read is skipped if a client is stuck.
  if (!evidence.stuck.empty()) return std::nullopt;
  std::map<std::pair<std::int32_t, std::int64_t>, KafkaRecord> stored;
  for (const KafkaRecord& record : evidence.kafka.final_records) stored[{record.partition, record.offset}] = record;
  for (const std::vector<KafkaRecord>* seen : {&evidence.kafka.acknowledged, &evidence.kafka.consumed}) {
    for (const KafkaRecord& record : *seen) {
      const auto found = stored.find({record.partition, record.offset});
      if (found != stored.end() && found->second == record) continue;
      return fmt::format("{} was {}, but in the end there is {}", Describe(record),
                         seen == &evidence.kafka.consumed ? "consumed" : "acknowledged",
                         found == stored.end() ? "nothing" : Describe(found->second));
    }
  }
  return std::nullopt;
}

Contradiction CheckCommits(const Evidence& evidence) {
  struct Possible {
    std::int64_t acknowledged = -1;
    std::set<std::int64_t> failed_since;
    std::set<std::int64_t> unanswered;
  };
  std::map<std::string, Possible> groups;
  for (const OffsetCall& call : evidence.kafka.offset_calls) {
    Possible& group = groups[call.group];
    switch (call.kind) {
      case OffsetCall::Kind::kCommitted:
        group.acknowledged = call.offset;
        group.failed_since.clear();
        break;
      case OffsetCall::Kind::kFailed: group.failed_since.insert(call.offset); break;
      case OffsetCall::Kind::kUnanswered: group.unanswered.insert(call.offset); break;
      case OffsetCall::Kind::kFetched:
        if (call.offset == group.acknowledged) break;
        if (group.failed_since.contains(call.offset) || group.unanswered.contains(call.offset)) break;
        return fmt::format("{} has offset {}, but the last acknowledged commit was {}", call.group, call.offset,
                           group.acknowledged);
    }
  }
  return std::nullopt;
}

Contradiction CheckFetchesAdvance(const Evidence& evidence) {
  if (evidence.kafka.empty_fetches.empty()) return std::nullopt;
  return "a client could take this for a hole: " + evidence.kafka.empty_fetches.front();
}

const PropertyRegistration kRegistered[] = {
    PropertyRegistration({"fetches_advance", "a Fetch of one partition below its end gets a batch or an error",
                          CheckFetchesAdvance, Needs::kStores}),
    PropertyRegistration({"sequences_are_exact", "an idempotent producer gets no duplicate, gap or reordering",
                          CheckSequences, Needs::kStores}),
    PropertyRegistration({"records_keep_their_offsets", "what Produce acknowledged or Fetch returned stays there",
                          CheckRecordsStay, Needs::kStores}),
    PropertyRegistration({"commits_are_durable", "no earlier commit replaces an acknowledged one, even if it failed",
                          CheckCommits, Needs::kStores}),
};

}  // namespace
}  // namespace lakestream::sim::kafka_clients

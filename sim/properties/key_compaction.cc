#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "format/gateway_keys.h"
#include "format/log_start_record.h"
#include "sim/properties/property.h"

namespace lakestream::sim::key_compaction {
namespace {

using Fate = KeyedRecord::Fate;

Contradiction CheckReplay(const std::vector<KeyedRecord>& written, const KeyReplay& replay) {
  std::map<int, KeyReplay::Seen> table;
  std::int64_t before = -1;
  for (const KeyReplay::Seen& seen : replay.records) {
    const KeyedRecord& record = written.at(static_cast<std::size_t>(seen.place));
    if (record.fate == Fate::kAborted || seen.offset <= std::exchange(before, seen.offset) ||
        (record.offset >= 0 && record.offset != seen.offset)) {
      return fmt::format("has record {} at offset {}, which is aborted or out of place", seen.place, seen.offset);
    }
    table[record.key] = seen;
  }
  std::map<int, const KeyedRecord*> latest;
  for (const KeyedRecord& record : written) {
    if (record.partition != replay.partition || record.fate != Fate::kCommitted || record.offset >= replay.end)
      continue;
    const KeyedRecord*& known = latest[record.key];
    if (known == nullptr || known->offset < record.offset) known = &record;
  }
  for (const auto& [key, record] : latest) {
    const auto seen = table.find(key);
    if (record->offset < replay.deleted_below || (seen != table.end() && seen->second.offset >= record->offset))
      continue;
    const bool may_be_deleted =
        record->tombstone || std::ranges::any_of(written, [&, own = record](const KeyedRecord& other) {
          return other.fate == Fate::kUnknown && other.tombstone && other.key == own->key &&
                 other.partition == own->partition && (other.offset < 0 || other.offset > own->offset);
        });
    const bool deleted = seen == table.end() || written[static_cast<std::size_t>(seen->second.place)].tombstone;
    if (may_be_deleted && (deleted || replay.slow)) continue;
    return fmt::format("lacks the {} of key {} at offset {}", record->tombstone ? "tombstone" : "value", key,
                       record->offset);
  }
  return std::nullopt;
}

/// At rest, only the last batch is not compacted.
Contradiction CheckCompacted(const std::vector<KeyedRecord>& written, const KeyReplay& replay) {
  constexpr std::int64_t kMaxBatch = 4;
  std::set<int> keys;
  for (const KeyReplay::Seen& seen : replay.records) {
    const KeyedRecord& record = written[static_cast<std::size_t>(seen.place)];
    if (seen.offset < replay.end - kMaxBatch && (!keys.insert(record.key).second || record.tombstone)) {
      return fmt::format("is not compacted at offset {}, although all has been at rest", seen.offset);
    }
  }
  return std::nullopt;
}

Contradiction CheckReplays(const Evidence& evidence) {
  const KeyHistory& history = evidence.kafka.keys;
  for (const KeyReplay& replay : history.replays) {
    Contradiction wrong = CheckReplay(history.written, replay);
    if (!wrong && replay.at_rest) wrong = CheckCompacted(history.written, replay);
    if (wrong) return fmt::format("a replay of partition {} up to {} {}", replay.partition, replay.end, *wrong);
  }
  return std::nullopt;
}

Contradiction CheckLogStart(const Evidence& evidence) {
  struct State {
    Offset marker = Offset(0);
    LogStart record;
  };
  if (evidence.kafka.keys.written.empty()) return std::nullopt;
  std::map<LogId, State> logs;
  for (const StoreEvent& event : evidence.store) {
    const MetadataRecord& stored = event.change.record;
    const std::string_view directory = std::string_view(stored.key).substr(0, stored.key.rfind('/'));
    const LogId named(ParseDecimal(directory.substr(directory.rfind('/') + 1)).value_or(0));
    const bool is_start = stored.key == LogStartKey(named);
    if (!is_start && !event.of_log.marker) continue;
    State& log = logs[is_start ? named : event.of_log.log];
    const Offset before = log.record.Effective(log.marker);
    if (is_start) log.record = *DecodeLogStart(stored.value.text(), stored.key);
    log.marker = event.of_log.marker.value_or(log.marker);
    const Offset after = log.record.Effective(log.marker);
    if (after < before)
      return fmt::format("{} moves the log start from {} to {}", stored.key, before.value(), after.value());
  }
  return std::nullopt;
}

const PropertyRegistration kRegistered[] = {
    PropertyRegistration({"replays_give_the_table", "any replay of a compacted topic gives the table of its history",
                          CheckReplays, Needs::kStores}),
    PropertyRegistration(
        {"log_start_never_back", "compaction by key never moves a log start back", CheckLogStart, Needs::kStores}),
};

}  // namespace
}  // namespace lakestream::sim::key_compaction

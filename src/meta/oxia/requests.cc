#include "meta/oxia/requests.h"

#include <charconv>
#include <map>
#include <utility>

#include "base/try.h"
#include "codec/utf8.h"
#include "meta/checks.h"
#include "meta/oxia/orphans.h"

namespace lakestream::oxia {
namespace {

bool InRange(const KeyRange& range, std::string_view key) {
  return !MetadataKeyLess(key, range.from) && MetadataKeyLess(key, range.to);
}

/// The next key to ask for, in a shard of the map.
struct ScanPosition {
  std::size_t shard_index = 0;
  std::string from;
};

// A cursor is "SHARD:KEY", with the last key that was returned. It holds the shard's ID, so that it survives the split
// of another shard.
Result<ScanPosition> StartOfPage(Client& client, const ShardMap& map, const KeyRange& range, std::string_view cursor) {
  const std::size_t first = range.partition ? map.IndexOfHash(RoutingHash(range.partition->name())) : 0;
  if (cursor.empty()) return ScanPosition{first, range.from};
  const Status foreign = InvalidArgument("a cursor does not belong to this range").With("cursor", cursor);
  ShardId id = 0;
  const auto [colon, error] = std::from_chars(cursor.begin(), cursor.end(), id);
  if (error != std::errc() || colon == cursor.end() || *colon != ':') return foreign;
  const std::string key(colon + 1, cursor.end());
  if (!InRange(range, key) || !IsUtf8(key)) return foreign;
  const ShardMap::Shard* const shard = map.Find(id);
  if (shard == nullptr && client.SuccessorsOf(id).empty()) return foreign;
  if (shard == nullptr && !range.partition) return Unavailable("Oxia shard was split during a scan").With("shard", id);
  const std::size_t index = shard == nullptr ? first : map.IndexOfHash(shard->min_hash);
  if (range.partition && index != first) return foreign;
  return ScanPosition{index, key + '\0'};
}

/// Orphans are hidden from this client in any case, but would block older releases and Ursa.
Task<void> RemoveOrphansIfWriter(Client& client, OpContext context, ShardId shard, std::vector<Record*> records) {
  if (client.is_writer()) (void)co_await RemoveOrphans(client, context, shard, std::move(records));
}

/// Answers the requests at `places`, which belong to one shard.
Task<Status> ReadFromShard(Client& client, OpContext context, ShardId shard, const std::vector<ReadRequest>* requests,
                           const std::vector<std::size_t>* places, std::vector<ReadAnswer>* answers) {
  OrphanDetector detector(client, shard);
  std::vector<MaybeRecord> found;
  std::vector<Record*> owned;
  std::vector<std::string_view> keys;
  for (const std::size_t place : *places) keys.emplace_back((*requests)[place].key);
  for (bool settled = false; !settled;) {
    std::string request = EncodeShard(shard);
    for (std::size_t i = 0; i < keys.size(); ++i) AppendGet(request, keys[i], (*requests)[(*places)[i]].comparison);
    LS_CO_ASSIGN(found, co_await client.Read(context, shard, std::move(request), places->size()));
    owned.clear();
    bool skipped = false;
    for (std::size_t i = 0; i < found.size(); ++i) {
      if (!found[i]) continue;
      const ReadRequest& asked = (*requests)[(*places)[i]];
      // The other comparisons serve index lookups, which ignore whatever lies beyond the index.
      if (asked.comparison == KeyComparison::kEqual) {
        found[i]->key = asked.key;
        if (found[i]->owner) owned.push_back(&*found[i]);
      }
      if (found[i]->key.empty()) co_return Unavailable("Oxia returned a record without a key");
      // The witness is private to this client, so a search that meets it continues on its other side.
      if (asked.comparison != KeyComparison::kEqual && found[i]->key.starts_with(kWitnessKeyPrefix)) {
        const std::string_view beyond = asked.comparison == KeyComparison::kFloor ? kWitnessKeyPrefix : kWitnessKeysEnd;
        if (std::exchange(keys[i], beyond) != beyond) skipped = true;
      }
    }
    if (skipped) continue;
    if (owned.empty()) break;
    LS_CO_ASSIGN(settled, co_await detector.Mark(context, owned));
  }
  if (!owned.empty()) co_await RemoveOrphansIfWriter(client, context, shard, owned);
  for (std::size_t i = 0; i < found.size(); ++i) {
    if (found[i] && !found[i]->orphaned) (*answers)[(*places)[i]].emplace(*std::move(found[i]));
  }
  co_return OkStatus();
}

/// What one query read of a range.
struct RangePart {
  std::vector<Record> records;
  std::optional<std::string> rest;  ///< where the range continues in this shard

  std::vector<Record*> Owned() {
    std::vector<Record*> owned;
    for (Record& record : records) {
      if (record.owner) owned.push_back(&record);
    }
    return owned;
  }
};

Result<RangePart> DecodeRangePart(const Reply& reply, const KeyRange& range, std::size_t limit, bool with_values) {
  std::vector<MaybeRecord> found;
  for (const std::string& message : reply.messages) {
    LS_TRY(with_values ? DecodeRecords(message, found) : DecodeKeys(message, found));
  }
  if (reply.cut_off && found.empty()) return Unavailable("Oxia returned a large response without records");
  RangePart part;
  for (MaybeRecord& record : found) {
    if (!record || record->key.empty()) return Unavailable("Oxia returned a record without a key");
    if (part.records.size() == limit) break;
    if (reply.cut_off) part.rest = record->key + '\0';
    if (record->key.starts_with(kWitnessKeyPrefix)) continue;
    // Oxia's key order differs from MetadataKeyLess between directories, so its range can hold other keys too.
    if (InRange(range, record->key)) part.records.push_back(*std::move(record));
  }
  return part;
}

/// A listing does not say which keys are ephemeral. Index records, whose keys have no slash, never are.
Task<Status> AddOwners(Client& client, OpContext context, ShardId shard, RangePart* part) {
  std::vector<Record*> asked;
  std::string request = EncodeShard(shard);
  for (Record& record : part->records) {
    if (record.key.find('/') == std::string::npos) continue;
    asked.push_back(&record);
    AppendGetVersion(request, record.key);
  }
  if (asked.empty()) co_return OkStatus();
  LS_CO_ASSIGN(std::vector<MaybeRecord> found, co_await client.Read(context, shard, std::move(request), asked.size()));
  for (std::size_t i = 0; i < asked.size(); ++i) {
    if (!found[i]) continue;
    found[i]->key = std::move(asked[i]->key);
    *asked[i] = *std::move(found[i]);
  }
  co_return OkStatus();
}

/// Reads at most `limit` records, from `from` on. Orphans are included and marked.
Task<Result<RangePart>> ReadRangePart(Client& client, OpContext context, ShardId shard, KeyRange range,
                                      std::string from, std::size_t limit, bool with_values) {
  OrphanDetector detector(client, shard);
  while (true) {
    Query query{with_values ? kRangeScanMethod : kListMethod, EncodeRangeRequest(shard, from, range.to), limit};
    LS_CO_ASSIGN(const Reply reply, co_await client.Run(context, shard, std::move(query)));
    LS_CO_ASSIGN(RangePart part, DecodeRangePart(reply, range, limit, with_values));
    if (!with_values) LS_CO_TRY(co_await AddOwners(client, context, shard, &part));
    LS_CO_ASSIGN(const bool settled, co_await detector.Mark(context, part.Owned()));
    if (settled) co_return part;
  }
}

}  // namespace

Status CheckOxiaKey(std::string_view key) {
  if (!IsUtf8(key)) return InvalidArgument("Oxia keys must be UTF-8").With("key", Printable(key));
  if (key.starts_with("__oxia/")) return InvalidArgument("the key prefix __oxia/ is reserved").With("key", key);
  return OkStatus();
}

Status CheckOxiaKey(const Partition& partition, std::string_view key) {
  if (!IsUtf8(partition.name())) {
    return InvalidArgument("Oxia partition keys must be UTF-8").With("partition", Printable(partition.name()));
  }
  return CheckOxiaKey(key);
}

Status RejectedWrite(OpStatus status, std::string_view key) {
  return InvalidArgument("Oxia rejected a write").With("status", static_cast<std::uint64_t>(status)).With("key", key);
}

Task<Result<std::vector<ReadAnswer>>> ReadRecords(Client& client, OpContext context,
                                                  std::vector<ReadRequest> requests) {
  LS_CO_TRY(CheckReads(requests));
  LS_CO_TRY(context.Check(client.runtime().Now()));
  const std::shared_ptr<const ShardMap> map = client.map();
  std::map<ShardId, std::vector<std::size_t>> by_shard;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    LS_CO_TRY(CheckOxiaKey(requests[i].key));
    by_shard[map->ShardOf(requests[i].partition)].push_back(i);
  }
  std::vector<ReadAnswer> answers(requests.size());
  std::vector<Task<Status>> reads;
  reads.reserve(by_shard.size());
  for (const auto& [shard, places] : by_shard) {
    reads.push_back(ReadFromShard(client, context, shard, &requests, &places, &answers));
  }
  const std::vector<Status> results = co_await RunAll(client.runtime(), std::move(reads));
  for (const Status& result : results) LS_CO_TRY(result);
  co_return answers;
}

Task<Result<ScanPage>> ReadPage(Client& client, OpContext context, KeyRange range, std::string cursor, int limit,
                                bool with_values) {
  LS_CO_TRY(CheckMetadataPage(range, limit));
  LS_CO_TRY(CheckOxiaKey(range.from));
  LS_CO_TRY(CheckOxiaKey(range.to));
  LS_CO_TRY(context.Check(client.runtime().Now()));
  const std::shared_ptr<const ShardMap> map = client.map();
  LS_CO_ASSIGN(ScanPosition at, StartOfPage(client, *map, range, cursor));
  const std::size_t end = range.partition ? at.shard_index + 1 : map->shards().size();
  const auto capacity = static_cast<std::size_t>(limit);
  ScanPage page;
  ShardId last_shard = 0;
  while (at.shard_index < end && MetadataKeyLess(range.from, range.to)) {
    const ShardId shard = map->shards()[at.shard_index].id;
    const std::size_t room = capacity - page.records.size();
    LS_CO_ASSIGN(RangePart part, co_await ReadRangePart(client, context, shard, range, at.from, room, with_values));
    co_await RemoveOrphansIfWriter(client, context, shard, part.Owned());
    at = part.rest ? ScanPosition{at.shard_index, *part.rest} : ScanPosition{at.shard_index + 1, range.from};
    for (Record& record : part.records) {
      if (record.orphaned) continue;
      last_shard = shard;
      page.records.push_back(std::move(record));
    }
    const bool full = page.records.size() == capacity || (part.rest && !page.records.empty());
    if (!full) continue;
    if (at.shard_index < end) page.next = std::to_string(last_shard) + ":" + page.records.back().key;
    break;
  }
  co_return page;
}

Task<Status> FindOrphansOn(Client& client, OpContext context, ShardId shard, bool remove, OrphanSink found) {
  constexpr std::size_t kKeysPerQuery = 10'000;
  constexpr std::size_t kMaxKeyDepth = 32;
  KeyRange range;
  range.from = std::string(1, '/');
  range.to = "/\xf4\x8f\xbf\xbf" + std::string(kMaxKeyDepth, '/') + "z";
  for (std::optional<std::string> from = range.from; from;) {
    LS_CO_ASSIGN(RangePart part, co_await ReadRangePart(client, context, shard, range, *from, kKeysPerQuery, false));
    if (remove) LS_CO_TRY(co_await RemoveOrphans(client, context, shard, part.Owned()));
    for (const Record& record : part.records) {
      if (record.orphaned && found) found(record);
    }
    from = std::move(part.rest);
  }
  co_return OkStatus();
}

}  // namespace lakestream::oxia

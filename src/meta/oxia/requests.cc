#include "meta/oxia/requests.h"

#include <charconv>
#include <map>

#include "base/try.h"
#include "codec/utf8.h"
#include "meta/checks.h"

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
  if (shard == nullptr && !client.WasSplit(id)) return foreign;
  if (shard == nullptr && !range.partition) return Unavailable("Oxia shard was split during a scan").With("shard", id);
  const std::size_t index = shard == nullptr ? first : map.IndexOfHash(shard->min_hash);
  if (range.partition && index != first) return foreign;
  return ScanPosition{index, key + '\0'};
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

Task<Result<std::vector<ReadAnswer>>> ReadFromShard(Client& client, OpContext context, ShardId shard,
                                                    std::string request, std::size_t count) {
  Query query{kReadMethod, std::move(request)};
  LS_CO_ASSIGN(const Reply reply, co_await client.Run(context, shard, std::move(query)));
  std::vector<ReadAnswer> answers;
  answers.reserve(count);
  for (const std::string& message : reply.messages) LS_CO_TRY(DecodeRecords(message, answers));
  if (answers.size() != count) {
    co_return Corrupt("Oxia returned the wrong number of records").With("expected", count).With("got", answers.size());
  }
  co_return answers;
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
  std::vector<Task<Result<std::vector<ReadAnswer>>>> reads;
  for (const auto& [shard, places] : by_shard) {
    std::string request = EncodeShard(shard);
    for (const std::size_t place : places) AppendGet(request, requests[place].key, requests[place].comparison);
    reads.push_back(ReadFromShard(client, context, shard, std::move(request), places.size()));
  }
  std::vector<Result<std::vector<ReadAnswer>>> results = co_await RunAll(client.runtime(), std::move(reads));
  std::vector<ReadAnswer> answers(requests.size());
  auto result = results.begin();
  for (const auto& [shard, places] : by_shard) {
    LS_CO_ASSIGN(std::vector<ReadAnswer> found, std::move(*result++));
    for (std::size_t i = 0; i < places.size(); ++i) {
      if (found[i] && found[i]->key.empty()) found[i]->key = std::move(requests[places[i]].key);
      answers[places[i]] = std::move(found[i]);
    }
  }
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
    Query query{with_values ? kRangeScanMethod : kListMethod, EncodeRangeRequest(shard, at.from, range.to),
                capacity - page.records.size()};
    LS_CO_ASSIGN(const Reply reply, co_await client.Run(context, shard, std::move(query)));
    std::vector<ReadAnswer> found;
    for (const std::string& message : reply.messages) {
      LS_CO_TRY(with_values ? DecodeRecords(message, found) : DecodeKeys(message, found));
    }
    for (ReadAnswer& record : found) {
      if (!record) co_return Corrupt("Oxia returned a missing record in a scan");
      if (page.records.size() == capacity) break;
      if (reply.cut_off) at.from = record->key + '\0';
      // Oxia's key order differs from MetadataKeyLess between directories, so its range can hold other keys too.
      if (!InRange(range, record->key)) continue;
      page.records.push_back(*std::move(record));
      last_shard = shard;
    }
    if (!reply.cut_off) at = ScanPosition{at.shard_index + 1, range.from};
    const bool full = page.records.size() == capacity || (reply.cut_off && !page.records.empty());
    if (!full) continue;
    if (at.shard_index < end) page.next = std::to_string(last_shard) + ":" + page.records.back().key;
    break;
  }
  co_return page;
}

}  // namespace lakestream::oxia

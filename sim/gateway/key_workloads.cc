#include "sim/gateway/key_workloads.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/invariant.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "kafka/protocol/messages/create_topics.h"
#include "kafka/protocol/messages/delete_records.h"
#include "kafka/protocol/messages/end_txn.h"
#include "kafka/protocol/messages/fetch.h"
#include "kafka/protocol/messages/init_producer_id.h"
#include "kafka/protocol/messages/produce.h"
#include "kafka/records/batch_builder.h"
#include "kafka/records/record_cursor.h"
#include "log/upkeep/upkeep.h"
#include "runtime/gate.h"
#include "sim/gateway/table_workloads.h"
#include "sim/world.h"
#include "topic/cleaning/key_cleaner.h"

namespace lakestream::sim {
namespace keyed {
namespace {

using wire::ErrorCode;
using Fate = KeyedRecord::Fate;

constexpr std::uint64_t kKeys = 30;
constexpr std::int64_t kDeleteRetentionMs = 15'000;
constexpr CleanerOptions kTinyCleaner{.block_bytes = 150,
                                      .segment_bytes = 400,
                                      .keys_per_table = 8,
                                      .max_pass_bytes = 700,
                                      .max_offsets = 40,
                                      .step_timeout = std::chrono::seconds(20)};

Task<void> CleanByHand(Runtime& runtime, Deployment& deployment, OpContext context) {
  CleanerOptions options = kTinyCleaner;
  options.always = options.young_entries = true;
  const std::unique_ptr<LogCleaner> cleaner = MakeKeyCleaner(runtime, deployment, options);
  std::vector<NamedLog> logs;
  for (Status slept; slept.ok();) {
    if (logs.empty()) {
      LogGroups groups(deployment.catalog(), std::vector<StreamIdentifier>(), [](const Status&) {});
      const Result<std::vector<NamedLog>> found = co_await groups.Next(context);
      if (found.ok()) logs = *found;
    } else {
      const NamedLog& log = logs[runtime.random.Below(logs.size())];
      const model::CleaningRules rules =
          model::ParseCleaningRules(log.stream->properties).value_or(model::CleaningRules());
      (void)co_await cleaner->Visit(context, log.log(), rules, CleaningConsent());
    }
    slept = co_await SleepFor(runtime, context, std::chrono::milliseconds(runtime.random.Below(20'000)));
  }
  (void)co_await cleaner->Stop(OpContext().WithDeadline(runtime.Now() + std::chrono::seconds(10)));
}

Task<void> Maintain(Upkeep* upkeep, OpContext context) { (void)co_await upkeep->Run(std::move(context)); }

bool IsRetriable(ErrorCode error) {
  using enum ErrorCode;
  constexpr std::array kRetriable = {kCoordinatorLoadInProgress, kCoordinatorNotAvailable, kNotCoordinator,
                                     kConcurrentTransactions,    kNotLeaderOrFollower,     kNotEnoughReplicas,
                                     kRequestTimedOut,           kKafkaStorageError,       kUnknownTopicOrPartition};
  return std::ranges::count(kRetriable, error) > 0;
}

/// After an error that it cannot retry, it leaves the fate of its records unknown and starts anew.
class Writer {
 public:
  Writer(KafkaClient& client, int writer, std::int32_t partition)
      : client_(client), written_(client.history().keys.written), partition_(partition) {
    if (writer % 2 == 1) id_ = fmt::format("writer-{}", writer);
  }

  Task<void> Run() {
    for (bool healthy = false;;) {
      // Starting also ends the transaction of the previous instance.
      if (!healthy) co_await Start();
      if (!client_.world().TakeOperation()) break;
      pending_.clear();
      healthy = co_await Write();
      if (healthy && id_ && client_.random().Below(2) == 0) healthy = co_await Write();
      const bool commit = !id_ || client_.random().Below(3) != 0;
      Fate fate = id_ && !(healthy && commit) ? Fate::kAborted : Fate::kUnknown;
      for (const std::size_t place : pending_) written_[place].open = fate == Fate::kAborted;
      if (healthy && id_) healthy = co_await End(commit);
      if (healthy && commit) fate = Fate::kCommitted;
      for (const std::size_t place : pending_) written_[place].fate = fate;
    }
  }

 private:
  Task<std::string> Coordinator() {
    if (!id_) co_return client_.AnyHost();
    co_return co_await client_.FindCoordinator(*id_, 1);
  }

  Task<void> Start() {
    wire::InitProducerIdRequest request;
    request.transactional_id = id_;
    request.transaction_timeout_ms = 60'000;
    wire::InitProducerIdResponse response;
    while (response.producer_id < 0 || response.error_code != ErrorCode::kNone) {
      co_await client_.Pause();
      const std::string host = co_await Coordinator();
      (void)co_await client_.Call(host, request, 4, response);
    }
    identity_ = kafka::BatchProducer{response.producer_id, response.producer_epoch, 0};
  }

  Buffer NewBatch() {
    kafka::BatchBuilder builder(Compression::kNone, identity_);
    for (std::uint64_t left = 1 + client_.random().Below(4); left > 0; --left, ++identity_.base_sequence) {
      const KeyedRecord record{partition_, static_cast<int>(client_.random().Below(kKeys)),
                               client_.random().Below(5) == 0};
      const std::string text = client_.world().plan().table_widens ? WideningValue(std::ssize(written_)) : "v";
      const std::optional<std::string_view> value =
          record.tombstone ? std::nullopt : std::optional<std::string_view>(text);
      // An upsert table stops at a key that is in several partitions.
      const std::string key = client_.world().plan().table_upserts ? fmt::format("{}/{}", partition_, record.key)
                                                                   : std::to_string(record.key);
      LS_INVARIANT(builder.Append(std::ssize(written_), key, value).ok(), "it fits");
      pending_.push_back(written_.size());
      written_.emplace_back(record).open = id_.has_value();
    }
    std::string batch(builder.Finish()->text());
    if (id_) batch[kafka::kAttributesAt + 1] |= 0x10;
    std::string crc;
    AppendBigEndian(crc, Crc32c(AsBytes(batch).subspan(kafka::kAttributesAt)), 4);
    return Buffer(std::move(batch.replace(kafka::kAttributesAt - crc.size(), crc.size(), crc)));
  }

  Task<bool> Write() {
    const std::size_t first = pending_.size();
    wire::ProduceRequest request;
    request.transactional_id = id_;
    request.acks = -1;
    request.timeout_ms = 10'000;
    request.topic_data.emplace_back().name = kKafkaTopic;
    request.topic_data.front().partition_data.push_back({partition_, NewBatch()});
    for (bool repeated = false;; repeated = true) {
      for (std::size_t i = first; i < pending_.size(); ++i) written_[pending_[i]].repeated = repeated;
      co_await client_.Pause();
      const std::string leader = co_await client_.FindLeader(partition_);
      wire::ProduceResponse response;
      const bool answered = co_await client_.Call(leader, request, 12, response);
      if (!answered) continue;
      const wire::ProduceResponse::PartitionProduceResponse& result =
          response.responses.at(0).partition_responses.at(0);
      client_.Note(fmt::format("record {} has offset {} of partition {}, error {}", pending_[first], result.base_offset,
                               partition_, static_cast<int>(result.error_code)));
      if (IsRetriable(result.error_code)) continue;
      if (result.error_code != ErrorCode::kNone) co_return false;
      for (std::size_t i = first; i < pending_.size(); ++i) {
        written_[pending_[i]].offset = result.base_offset + static_cast<std::int64_t>(i - first);
      }
      co_return true;
    }
  }

  Task<bool> End(bool commit) {
    const wire::EndTxnRequest request{id_.value_or(""), identity_.id, identity_.epoch, commit};
    while (true) {
      co_await client_.Pause();
      const std::string host = co_await Coordinator();
      wire::EndTxnResponse response;
      const bool answered = co_await client_.Call(host, request, 5, response);
      if (!answered || IsRetriable(response.error_code)) continue;
      client_.Note(fmt::format("{}: error {}", commit ? "commits" : "aborts", static_cast<int>(response.error_code)));
      identity_ = kafka::BatchProducer{response.producer_id, response.producer_epoch, 0};
      co_return response.error_code == ErrorCode::kNone;
    }
  }

  KafkaClient& client_;
  std::vector<KeyedRecord>& written_;
  const std::int32_t partition_;
  std::optional<std::string> id_;
  kafka::BatchProducer identity_;
  std::vector<std::size_t> pending_;
};

/// Adds the records at or after `next`, and advances it.
void TakeFetched(ByteSpan bytes, std::int64_t& next, KeyReplay& replay) {
  const kafka::BatchSource source{.allow_gaps = true};
  while (!bytes.empty()) {
    Result<kafka::BatchHeader> header = kafka::DecodeBatchHeader(bytes, source);
    LS_INVARIANT(header.ok() && header->record_count > 0, "a gateway returns whole batches with records");
    const std::int64_t base = std::exchange(header->base_offset, kafka::kBatchWithGaps);
    Result<kafka::RecordCursor> cursor = kafka::RecordCursor::Open(bytes, *header, base, source);
    for (kafka::Record record; !header->control && cursor->remaining() > 0;) {
      LS_INVARIANT(cursor->Next(&record).ok(), "a gateway returns valid records");
      if (record.offset >= next) replay.records.push_back({record.offset, record.timestamp_ms});
    }
    next = std::max(next, base + header->last_offset_delta + 1);
    bytes = bytes.subspan(header->size_bytes);
  }
}

/// Each fetch goes to any gateway. If its position has been deleted, it begins again where the deletions end.
Task<void> ReplayOnce(KafkaClient& client, std::int32_t partition, bool at_rest) {
  KeyHistory& history = client.history().keys;
  const Runtime& runtime = client.world().far().runtime;
  const MonotonicTime began = runtime.Now();
  KeyReplay replay;
  replay.partition = partition;
  replay.at_rest = at_rest;
  wire::FetchRequest request;
  request.isolation_level = 1;
  request.topics.emplace_back().topic = kKafkaTopic;
  wire::FetchRequest::FetchPartition& wanted = request.topics.front().partitions.emplace_back();
  wanted.partition = partition;
  for (bool done = false; !done;) {
    (void)co_await SleepFor(client.world().far().runtime, OpContext(),
                            std::chrono::milliseconds(client.random().Below(600)));
    // A fetch that may wait accepts a cached view.
    request.max_wait_ms = request.min_bytes = at_rest ? 0 : static_cast<std::int32_t>(client.random().Below(2));
    wanted.partition_max_bytes = client.random().Below(3) == 0 ? 1 : 1 << 20;
    wire::FetchResponse response;
    const bool answered = co_await client.Call(client.AnyHost(), request, 12, response);
    if (!answered || response.responses.empty()) continue;
    const wire::FetchResponse::PartitionData& data = response.responses.front().partitions.at(0);
    const std::string text = fmt::format("fetches {} of partition {}: {} bytes, range {} to {}, error {}",
                                         wanted.fetch_offset, partition, data.records.size(), data.log_start_offset,
                                         data.last_stable_offset, static_cast<int>(data.error_code));
    client.Note(text);
    if (data.records.size() == 0 && wanted.fetch_offset < data.last_stable_offset) {
      client.history().empty_fetches.push_back(text);
    }
    replay.deleted_below = history.deleted_below[partition];
    if (data.error_code == ErrorCode::kOffsetOutOfRange && wanted.fetch_offset < replay.deleted_below) {
      wanted.fetch_offset = replay.deleted_below;
      replay.records.clear();
    } else if (data.error_code == ErrorCode::kOffsetOutOfRange || data.error_code == ErrorCode::kCorruptMessage) {
      client.history().fatal_errors.push_back(text);
      co_return;
    } else if (data.error_code == ErrorCode::kNone) {
      TakeFetched(data.records.Flatten().span(), wanted.fetch_offset, replay);
      replay.end = std::max(replay.end, data.last_stable_offset);
      done = wanted.fetch_offset >= replay.end;
    }
  }
  replay.slow = runtime.Now() - began > std::chrono::milliseconds(kDeleteRetentionMs);
  history.replays.push_back(std::move(replay));
}

}  // namespace
}  // namespace keyed

Task<void> MaintainUntil(Runtime& runtime, Deployment& deployment, Event& end) {
  UpkeepOptions options;
  options.compact_every = options.retain_every = std::chrono::seconds(5);
  options.collect_every = deployment.options().times.grace;
  Upkeep upkeep(runtime, deployment, options, MakeKeyCleaner(runtime, deployment, keyed::kTinyCleaner));
  std::stop_source stop;
  Gate gate(runtime);
  gate.Spawn(keyed::Maintain(&upkeep, OpContext().WithCancel(stop.get_token())));
  gate.Spawn(keyed::CleanByHand(runtime, deployment, OpContext().WithCancel(stop.get_token())));
  co_await end.Wait();
  stop.request_stop();
  co_await gate.Close();
}

Task<void> CreateCompactedTopic(KafkaClient& client) {
  wire::CreateTopicsRequest request;
  wire::CreateTopicsRequest::CreatableTopic& topic = request.topics.emplace_back();
  topic.name = kKafkaTopic;
  topic.num_partitions = client.world().plan().logs;
  topic.replication_factor = 1;
  topic.configs = {{"cleanup.policy", "compact,delete"},
                   {"segment.ms", "1000"},
                   {"max.compaction.lag.ms", "10000"},
                   {"delete.retention.ms", std::to_string(keyed::kDeleteRetentionMs)}};
  for (bool created = false; !created;) {
    co_await client.Pause();
    wire::CreateTopicsResponse response;
    const bool answered = co_await client.Call(client.AnyHost(), request, 7, response);
    if (!answered) continue;
    const wire::ErrorCode error = response.topics.at(0).error_code;
    created = error == wire::ErrorCode::kNone || error == wire::ErrorCode::kTopicAlreadyExists;
  }
}

Task<void> RunKeyWriter(KafkaClient& client, int writer, std::int32_t partition) {
  keyed::Writer one(client, writer, partition);
  co_await one.Run();
}

Task<void> RunReplayer(KafkaClient& client, std::int32_t partition) {
  KeyHistory& history = client.history().keys;
  while (client.world().goes_on()) {
    co_await keyed::ReplayOnce(client, partition, false);
    co_await client.Pause();
    if (history.replays.empty() || client.random().Below(25) != 0) continue;
    const KeyReplay& last = history.replays.back();
    const auto offset = static_cast<std::int64_t>(client.random().Below(static_cast<std::uint64_t>(last.end) + 1));
    history.deleted_below[last.partition] = std::max(history.deleted_below[last.partition], offset);
    wire::DeleteRecordsRequest request;
    request.topics.push_back({kKafkaTopic, {{last.partition, offset}}});
    request.timeout_ms = 10'000;
    client.Note(fmt::format("deletes the records below {} of partition {}", offset, last.partition));
    wire::DeleteRecordsResponse response;
    (void)co_await client.Call(client.AnyHost(), request, 2, response);
  }
}

Task<void> ReplayAtRest(KafkaClient& client, std::int32_t partition) {
  return keyed::ReplayOnce(client, partition, true);
}

}  // namespace lakestream::sim

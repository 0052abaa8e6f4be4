#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <utility>

#include "base/invariant.h"
#include "kafka/protocol/messages/create_topics.h"
#include "kafka/protocol/messages/fetch.h"
#include "kafka/protocol/messages/init_producer_id.h"
#include "kafka/protocol/messages/produce.h"
#include "kafka/records/batch_builder.h"
#include "kafka/records/record_cursor.h"
#include "sim/gateway/workloads.h"
#include "sim/world.h"

namespace lakestream::sim {
namespace {

constexpr std::size_t kBatchesInFlight = 5;

/// The batches of one producer for one partition, from the earliest that is not acknowledged.
class BatchWindow {
 public:
  BatchWindow(KafkaClient& client, int producer, std::int32_t partition)
      : client_(client), next_{partition, 0, producer, 0} {}

  /// Takes a new producer ID for the next batches.
  Task<void> Identify();

  bool empty() const { return batches_.empty(); }
  bool full() const { return batches_.size() == kBatchesInFlight; }
  void Add(std::int32_t records);
  /// Sends every unacknowledged batch once. Returns false after a fatal error.
  Task<bool> Send();

 private:
  struct Batch {
    KafkaRecord first;
    std::int32_t records = 0;
    Buffer bytes;
    bool acknowledged = false;
  };

  KafkaClient::Exchange Produce(const Batch& batch);
  bool OnResponse(Batch& batch, const wire::ProduceResponse::PartitionProduceResponse& response);

  KafkaClient& client_;
  KafkaRecord next_;
  kafka::BatchProducer identity_;
  std::deque<Batch> batches_;
  std::string leader_;
  bool failed_ = false;      ///< a batch of this round
  bool reconnects_ = false;  ///< after every round that has failed
};

Task<void> BatchWindow::Identify() {
  wire::InitProducerIdRequest request;
  request.transactional_id.reset();
  wire::InitProducerIdResponse response;
  while (response.producer_id < 0) {
    co_await client_.Pause();
    (void)co_await client_.Call(client_.AnyHost(), request, 4, response);
  }
  identity_ = {response.producer_id, response.producer_epoch, 0};
  if (!client_.world().plan().brief_producers) co_return;
  // As if the partition had forgotten the producer.
  if (client_.random().Below(2) == 0) identity_.base_sequence = 100;
  reconnects_ = client_.random().Below(4) == 0;
}

// The key and the value identify a record, whatever happens to the header of its batch.
void BatchWindow::Add(std::int32_t records) {
  kafka::BatchBuilder builder(Compression::kNone, identity_);
  const KafkaRecord first = next_;
  for (; next_.number < first.number + records; ++next_.number) {
    const Status added = builder.Append(-1, std::to_string(next_.producer), std::to_string(next_.number));
    LS_INVARIANT(added.ok(), "a small record fits");
  }
  identity_.base_sequence += records;
  batches_.push_back({first, records, *builder.Finish()});
}

KafkaClient::Exchange BatchWindow::Produce(const Batch& batch) {
  wire::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = 10'000;
  request.topic_data.emplace_back().name = kKafkaTopic;
  request.topic_data.front().partition_data.push_back({batch.first.partition, batch.bytes});
  client_.Note(fmt::format("sends {}+{} to {}", batch.first.number, batch.records, leader_));
  return client_.Send(leader_, request, 12);
}

Task<bool> BatchWindow::Send() {
  if (leader_.empty()) leader_ = co_await client_.FindLeader(next_.partition);
  std::vector<std::pair<Batch*, KafkaClient::Exchange>> sent;
  for (Batch& batch : batches_) {
    if (batch.acknowledged) continue;
    sent.emplace_back(&batch, Produce(batch));
    // Otherwise they would share a flush.
    if (client_.random().Below(2) == 0) co_await client_.Pause();
  }
  failed_ = false;
  for (const auto& one : sent) {
    wire::ProduceResponse response;
    const bool answered = co_await client_.Receive(one.second, response);
    failed_ = failed_ || !answered;
    if (!answered) break;
    if (!OnResponse(*one.first, response.responses.at(0).partition_responses.at(0))) co_return false;
  }
  if (failed_ && reconnects_) client_.Disconnect(leader_);
  if (failed_) leader_.clear();
  // No real client changes its zone, but its retries can reach any gateway.
  if (failed_ && client_.world().plan().zones > 0 && client_.random().Below(4) == 0) client_.MoveToAnyZone();
  while (!batches_.empty() && batches_.front().acknowledged) batches_.pop_front();
  co_return true;
}

bool BatchWindow::OnResponse(Batch& batch, const wire::ProduceResponse::PartitionProduceResponse& response) {
  using enum wire::ErrorCode;
  const wire::ErrorCode error = response.error_code;
  const std::string text =
      fmt::format("{}+{} has offset {}, error {} {}", batch.first.number, batch.records, response.base_offset,
                  static_cast<int>(error), response.error_message.value_or(""));
  client_.Note(text);
  if (error == kNone) {
    batch.acknowledged = true;
    for (std::int32_t i = 0; i < batch.records; ++i) {
      client_.history().acknowledged.push_back(
          {batch.first.partition, response.base_offset + i, batch.first.producer, batch.first.number + i});
    }
    return true;
  }
  failed_ = true;
  // After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka can store the batches of its other partitions twice.
  const bool retriable = error == kNotLeaderOrFollower || error == kRequestTimedOut || error == kKafkaStorageError ||
                         error == kUnknownTopicOrPartition;
  if (!retriable) client_.history().fatal_errors.push_back(fmt::format("producer {}: {}", batch.first.producer, text));
  return retriable;
}

std::int64_t NumberIn(std::string_view text) {
  std::int64_t number = -1;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// Adds the records at or after `next`, and advances it.
void DecodeFetched(ByteSpan bytes, std::int32_t partition, std::int64_t& next, std::vector<KafkaRecord>& records) {
  while (!bytes.empty()) {
    const kafka::BatchSource source;
    const Result<kafka::BatchHeader> header = kafka::DecodeBatchHeader(bytes, source);
    LS_INVARIANT(header.ok(), "a gateway returns whole batches");
    const ByteSpan batch = bytes.first(header->size_bytes);
    bytes = bytes.subspan(batch.size());
    if (header->control) {
      next = std::max(next, header->base_offset + 1);
      continue;
    }
    Result<kafka::RecordCursor> cursor = kafka::RecordCursor::Open(batch, *header, header->base_offset, source);
    for (kafka::Record record; cursor->remaining() > 0;) {
      LS_INVARIANT(cursor->Next(&record).ok(), "a gateway returns valid records");
      if (record.offset < next) continue;
      records.push_back({partition, record.offset, static_cast<int>(NumberIn(*record.key)), NumberIn(*record.value)});
      next = record.offset + 1;
    }
  }
}

/// Any gateway serves a Fetch. Returns whether `next` has reached the high watermark.
Task<bool> FetchOnce(KafkaClient& client, std::int32_t partition, std::int64_t& next,
                     std::vector<KafkaRecord>& records) {
  wire::FetchRequest request;
  request.max_wait_ms = 1000;
  request.min_bytes = 1;
  request.isolation_level = client.world().plan().tellers > 0 ? 1 : 0;
  request.topics.emplace_back().topic = kKafkaTopic;
  wire::FetchRequest::FetchPartition& wanted = request.topics.front().partitions.emplace_back();
  wanted.partition = partition;
  wanted.fetch_offset = next;
  wanted.partition_max_bytes = client.random().Below(2) == 0 ? 300 : 1 << 20;
  wire::FetchResponse response;
  const bool answered = co_await client.Call(client.AnyHost(), request, 12, response);
  if (!answered || response.responses.empty()) co_return false;
  const wire::FetchResponse::PartitionData& data = response.responses.front().partitions.at(0);
  const std::string text =
      fmt::format("fetches {} of partition {}: {} bytes, high watermark {}, error {}", next, partition,
                  data.records.size(), data.high_watermark, static_cast<int>(data.error_code));
  client.Note(text);
  // A consumer would reset its position.
  if (data.error_code == wire::ErrorCode::kOffsetOutOfRange) client.history().fatal_errors.push_back(text);
  if (data.error_code != wire::ErrorCode::kNone) co_return false;
  if (data.records.size() == 0 && next < data.last_stable_offset) client.history().empty_fetches.push_back(text);
  DecodeFetched(data.records.Flatten().span(), partition, next, records);
  co_return next >= data.high_watermark;
}

Task<void> CreateTopicOf(KafkaClient& client, wire::CreateTopicsRequest::CreatableTopic topic) {
  wire::CreateTopicsRequest request;
  request.topics.push_back(std::move(topic));
  request.topics.front().replication_factor = 1;
  while (true) {
    co_await client.Pause();
    wire::CreateTopicsResponse response;
    const bool answered = co_await client.Call(client.AnyHost(), request, 7, response);
    if (!answered) continue;
    const wire::ErrorCode error = response.topics.at(0).error_code;
    client.Note(fmt::format("creates the topic: error {}", static_cast<int>(error)));
    if (error == wire::ErrorCode::kNone || error == wire::ErrorCode::kTopicAlreadyExists) co_return;
  }
}

}  // namespace

Task<void> CreateKafkaTopic(KafkaClient& client) {
  return CreateTopicOf(client, {.name = kKafkaTopic, .num_partitions = client.world().plan().logs});
}

Task<void> CreateDeadLetterTopic(KafkaClient& client, std::string name) {
  return CreateTopicOf(
      client,
      {.name = std::move(name), .num_partitions = 1, .configs = {{"errors.deadletterqueue.group.enable", "true"}}});
}

Task<void> RunIdempotentProducer(KafkaClient& client, int producer, std::int32_t partition) {
  client.MoveToAnyZone();
  BatchWindow window(client, producer, partition);
  co_await window.Identify();
  for (bool alive = true; alive;) {
    for (std::uint64_t more = 1 + client.random().Below(kBatchesInFlight); more > 0 && !window.full(); --more) {
      if (client.world().TakeOperation()) window.Add(1 + static_cast<std::int32_t>(client.random().Below(3)));
    }
    if (window.empty()) break;
    alive = co_await window.Send();
    co_await client.Pause();
    if (window.empty() && client.world().plan().brief_producers) co_await window.Identify();
  }
}

Task<void> RunConsumer(KafkaClient& client, std::int32_t partition) {
  std::int64_t next = 0;
  std::vector<KafkaRecord> records;
  while (client.world().goes_on()) {
    (void)co_await FetchOnce(client, partition, next, records);
    co_await client.Pause();
  }
  KafkaHistory& history = client.history();
  history.consumed.insert(history.consumed.end(), records.begin(), records.end());
  history.positions.push_back({partition, next, std::ssize(records)});
}

Task<void> ReadPartition(KafkaClient& client, std::int32_t partition, std::vector<KafkaRecord>& records) {
  for (std::int64_t next = 0;;) {
    const bool at_end = co_await FetchOnce(client, partition, next, records);
    if (at_end) co_return;
    co_await client.Pause();
  }
}

}  // namespace lakestream::sim

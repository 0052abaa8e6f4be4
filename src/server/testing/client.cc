#include "server/testing/client.h"

#include <bit>
#include <stdexcept>

#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "kafka/records/batch_header.h"
#include "kafka/records/record_cursor.h"

namespace lakestream::server::fixture {

void Require(bool condition, const std::string& what) {
  if (!condition) throw std::runtime_error("required: " + what);
}

void Require(ErrorCode error) { Require(error == kNone, "no error, but got " + std::string(ErrorName(error))); }

void StepUntil(SimScheduler& scheduler, const std::function<bool()>& done, const std::string& what) {
  const MonotonicTime limit = scheduler.Now() + 1h;
  while (!done()) Require(scheduler.Now() < limit && scheduler.Step(), what);
}

Buffer Batch(const Strings& values, kafka::BatchProducer producer, std::optional<std::string_view> key) {
  constexpr std::int64_t kStartMs = 1'767'225'600'000;
  kafka::BatchBuilder builder(Compression::kNone, producer);
  for (const std::string& value : values) Require(builder.Append(kStartMs, key, value).ok(), "the record fits");
  return builder.Finish().value();
}

Buffer Transactional(const Buffer& batch) {
  std::string bytes(batch.text());
  bytes[kafka::kAttributesAt + 1] |= 0x10;
  std::string crc;
  AppendInt32(crc, static_cast<std::int32_t>(Crc32c(AsBytes(bytes).subspan(kafka::kAttributesAt))));
  bytes.replace(kafka::kAttributesAt - crc.size(), crc.size(), crc);
  return Buffer(std::move(bytes));
}

wire::ProduceRequest ProduceTo(const std::string& topic, const Buffer& batch, std::int32_t partitions) {
  wire::ProduceRequest request{.acks = -1, .timeout_ms = 60'000};
  request.topic_data.emplace_back().name = topic;
  for (std::int32_t i = 0; i < partitions; ++i) request.topic_data[0].partition_data.push_back({i, batch});
  return request;
}

wire::FetchRequest FetchFrom(const std::string& topic, std::int64_t offset, std::int32_t max_wait_ms) {
  wire::FetchRequest request{.max_wait_ms = max_wait_ms, .min_bytes = 1};
  request.topics.emplace_back().topic = topic;
  request.topics[0].partitions.push_back({.fetch_offset = offset, .partition_max_bytes = 50 * kMiB});
  return request;
}

wire::OffsetCommitRequest CommitOf(const std::string& group, const std::string& topic, const Offsets& offsets,
                                   const std::string& metadata) {
  wire::OffsetCommitRequest request{.group_id = group};
  request.topics.emplace_back().name = topic;
  for (const auto& [partition, offset] : offsets)
    request.topics[0].partitions.push_back({partition, offset, -1, metadata});
  return request;
}

Offsets RisingOffsets(std::int32_t partitions) {
  Offsets offsets;
  for (std::int32_t i = 0; i < partitions; ++i) offsets[i] = i;
  return offsets;
}

std::vector<FetchedRecord> RecordsOf(const wire::FetchResponse& response) {
  const auto& partition = response.responses.at(0).partitions.at(0);
  Require(partition.error_code);
  const Buffer bytes = partition.records.Flatten();
  std::vector<FetchedRecord> records;
  for (ByteSpan rest = bytes.span(); !rest.empty();) {
    const kafka::BatchHeader header = kafka::DecodeBatchHeader(rest, {}).value();
    Result<kafka::RecordCursor> cursor = kafka::RecordCursor::Open(rest.first(header.size_bytes), header, 0, {});
    for (kafka::Record record; !header.control && cursor.value().remaining() > 0;) {
      Require(cursor->Next(&record).ok(), "a fetched record is valid");
      FetchedRecord& copy = records.emplace_back();
      copy.key = record.key.value_or("");
      copy.value = record.value.value_or("");
      for (const auto& [key, value] : record.headers) copy.headers[std::string(key)] = value.value_or("");
    }
    rest = rest.subspan(header.size_bytes);
  }
  return records;
}

Strings ValuesOf(const wire::FetchResponse& response) {
  Strings values;
  for (const FetchedRecord& record : RecordsOf(response)) values.push_back(record.value);
  return values;
}

wire::ProduceResponse::PartitionProduceResponse FirstOf(const wire::ProduceResponse& response) {
  return response.responses.at(0).partition_responses.at(0);
}

ErrorCode ErrorOf(const wire::OffsetCommitResponse& response) {
  for (const auto& partition : response.topics.at(0).partitions) {
    if (partition.error_code != kNone) return partition.error_code;
  }
  return kNone;
}

struct Client::Link {
  ~Link() { gateway.Disconnect(connection); }
  bool open() const { return gateway.serving() && !connection->closed_by_gateway && !closed; }

  SimScheduler& scheduler;
  sim::SimulatedGateway& gateway;
  std::shared_ptr<sim::SimulatedConnection> connection;
  std::string client_id;
  bool closed = false;
};

Client::Client(SimScheduler& scheduler, sim::SimulatedGateway& gateway, std::uint64_t id, const std::string& user,
               std::string client_id)
    : link_(new Link{scheduler, gateway, std::make_shared<sim::SimulatedConnection>(id, "User:" + user),
                     std::move(client_id)}) {
  link_->connection->session.principal = "User:" + user;
}

void Client::Close() {
  link_->closed = true;
  link_->gateway.Disconnect(link_->connection);
}

Future<Buffer> Client::SendRequest(const sim::ApiVersion& api, const void* request) {
  Require(link_->open(), "an open connection for " + std::string(ApiName(api.key)));
  Future<Buffer> frame(link_->scheduler.runtime().executor);
  link_->gateway.Deliver(link_->connection, api.EncodeRequest(link_->client_id, request), 0s, frame);
  return frame;
}

void Client::ReceiveResponse(const sim::ApiVersion& api, const Future<Buffer>& frame, void* response) {
  const std::string what = "a response to " + std::string(ApiName(api.key));
  StepUntil(link_->scheduler, [&] { return frame.IsSet() || !link_->open(); }, what);
  Require(frame.IsSet(), what + " before the connection closes");
  // What the request has left to do at this instant would otherwise race with the test's next step.
  Require(link_->scheduler.RunFor(0s).ok(), "the gateways come to rest");
  api.DecodeResponse(frame.value(), response);
}

ErrorCode Client::TryCreateTopic(const std::string& name, std::int32_t partitions, const Configs& configs) {
  wire::CreateTopicsRequest request{.topics = {{name, partitions, 1}}};
  for (const auto& [key, value] : configs) request.topics[0].configs.push_back({key, value});
  return Call(request, 7).topics.at(0).error_code;
}

void Client::CreateTopic(const std::string& name, std::int32_t partitions, const Configs& configs) {
  Require(TryCreateTopic(name, partitions, configs));
}

wire::CreatePartitionsResponse Client::GrowTopic(const std::string& name, std::int32_t partitions) {
  return Call(wire::CreatePartitionsRequest{.topics = {{name, partitions, std::nullopt}}, .timeout_ms = 60'000}, 3);
}

ErrorCode Client::DeleteTopic(const std::string& name) {
  return Call(wire::DeleteTopicsRequest{.topic_names = {name}, .timeout_ms = 60'000}, 5).responses.at(0).error_code;
}

wire::MetadataResponse::MetadataResponseTopic Client::DescribeTopic(const std::string& name, bool create) {
  wire::MetadataRequest request{.allow_auto_topic_creation = create};
  request.topics->emplace_back().name = name;
  return Call(request, 12).topics.at(0);
}

ErrorCode Client::Configure(ConfigsOf kind, const std::string& name, const Configs& configs) {
  wire::IncrementalAlterConfigsRequest request{.resources = {{static_cast<std::int8_t>(kind), name}}};
  for (const auto& [key, value] : configs) request.resources[0].configs.push_back({.name = key, .value = value});
  return Call(request, 1).responses.at(0).error_code;
}

void Client::Allow(const std::string& user, const std::string& prefix) {
  constexpr std::int8_t kTopic = 2, kGroup = 3, kLiteral = 3, kPrefixed = 4, kAll = 2, kAllow = 3;
  wire::CreateAclsRequest request;
  for (const std::int8_t type : {kTopic, kGroup}) {
    request.creations.push_back({type, prefix.empty() ? "*" : prefix, prefix.empty() ? kLiteral : kPrefixed,
                                 "User:" + user, "*", kAll, kAllow});
  }
  for (const auto& result : Call(request, 3).results) Require(result.error_code);
}

void Client::SetQuota(const std::string& type, const std::optional<std::string>& name, const std::string& key,
                      double rate) {
  wire::AlterClientQuotasRequest request;
  request.entries.emplace_back().entity.push_back({type, name});
  request.entries[0].ops.push_back({key, std::bit_cast<std::int64_t>(rate)});
  Require(Call(request, 1).entries.at(0).error_code);
}

ErrorCode Client::TryProduce(const std::string& topic, const Buffer& batch) {
  return FirstOf(Call(ProduceTo(topic, batch), 12)).error_code;
}

std::int64_t Client::Produce(const std::string& topic, const Buffer& batch, std::int32_t partitions) {
  const wire::ProduceResponse response = Call(ProduceTo(topic, batch, partitions), 12);
  for (const auto& partition : response.responses.at(0).partition_responses) Require(partition.error_code);
  return FirstOf(response).base_offset;
}

Strings Client::Fetch(const std::string& topic, std::int64_t offset, std::int32_t max_wait_ms) {
  return ValuesOf(Call(FetchFrom(topic, offset, max_wait_ms), 12));
}

ErrorCode Client::Commit(const std::string& group, const std::string& topic, const Offsets& offsets,
                         const std::string& metadata) {
  return ErrorOf(Call(CommitOf(group, topic, offsets, metadata), 8));
}

Offsets Client::Committed(const std::string& group) {
  const auto response = Call(wire::OffsetFetchRequest{.group_id = group, .topics = std::nullopt}, 7);
  Require(response.error_code);
  Require(response.topics.size() <= 1, "offsets in one topic");
  Offsets offsets;
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) offsets[partition.partition_index] = partition.committed_offset;
  }
  return offsets;
}

std::map<std::string, std::string> Client::ListGroups() {
  const wire::ListGroupsResponse response = Call(wire::ListGroupsRequest(), 5);
  Require(response.error_code);
  std::map<std::string, std::string> groups;
  for (const auto& group : response.groups) groups[group.group_id] = group.group_type + " " + group.group_state;
  return groups;
}

}  // namespace lakestream::server::fixture

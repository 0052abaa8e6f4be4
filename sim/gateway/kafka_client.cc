#include "sim/gateway/kafka_client.h"

#include <fmt/format.h>

#include "base/invariant.h"
#include "kafka/protocol/messages/find_coordinator.h"
#include "kafka/protocol/messages/metadata.h"
#include "sim/gateway/broker.h"
#include "sim/gateway/cluster.h"
#include "sim/world.h"

namespace lakestream::sim {
namespace {

Duration UpTo(Random& random, Duration most) {
  return std::chrono::milliseconds(random.Below(static_cast<std::uint64_t>(ToMillis(most)) + 1));
}

}  // namespace

// An impatient client retries elsewhere while its first request is still being handled.
KafkaClient::KafkaClient(World& world, std::string name)
    : world_(world),
      runtime_(world.far().runtime),
      name_(std::move(name)),
      client_id_(name_),
      random_(world.scheduler().Stream(name_)),
      timeout_(std::chrono::seconds(random_.Below(2) == 0 ? 2 : 15)) {}

KafkaHistory& KafkaClient::history() const { return world_.evidence().kafka; }

void KafkaClient::Note(std::string_view text) const {
  const std::int64_t now_ms = ToMillis(runtime_.Now().time_since_epoch());
  history().trace.push_back({world_.NextPlace(), fmt::format("{} at {} ms: {}", name_, now_ms, text)});
}

Task<void> KafkaClient::Pause() {
  const Duration pause = UpTo(random_, world_.plan().pause) + std::chrono::milliseconds(1);
  (void)co_await SleepFor(runtime_, OpContext(), pause);
}

wire::Encoder KafkaClient::Header(wire::ApiKey api, std::int16_t version, bool flexible) const {
  wire::Encoder frame;
  frame.Int16(static_cast<std::int16_t>(api));
  frame.Int16(version);
  frame.Int32(0);  // the correlation ID
  frame.Int16(static_cast<std::int16_t>(client_id_.size()));
  frame.Raw(AsBytes(client_id_));
  if (flexible) frame.UnsignedVarint(0);
  return frame;
}

KafkaClient::Exchange KafkaClient::SendFrame(const std::string& host, wire::Encoder& frame, std::int16_t version,
                                             bool flexible) {
  Exchange exchange{host, version, flexible, OpContext(), std::nullopt};
  Connection& connection = connections_[host];
  if (connection.remote == nullptr) {
    connection = {world_.cluster()->Find(host), std::make_shared<BrokerConnection>()};
    server::ClientSession& session = connection.remote->session;
    session.connection_id = world_.cluster()->NextConnectionId();
    session.listener = "PLAINTEXT";
    session.host = "127.0.0.1";
    session.authenticated = true;
    session.client = std::make_shared<const server::PoolClient>(server::PoolClient{name_, session.connection_id});
  }
  if (connection.broker == nullptr || !connection.broker->serving()) {
    // The rest of a pipeline must not overtake this request on a new connection.
    connection.broker = nullptr;
    return exchange;
  }
  BufferChain bytes;
  for (Buffer& part : frame.Finish()) bytes.Append(std::move(part));
  exchange.until = OpContext().WithDeadline(runtime_.Now() + timeout_).WithCancel(connection.broker->gone());
  exchange.response.emplace(runtime_.executor);
  const bool slow = random_.Below(50) == 0 || slow_network_;
  const Duration longest = slow ? std::chrono::milliseconds(4000) : std::chrono::milliseconds(5);
  connection.broker->Deliver(connection.remote, bytes.Flatten(), UpTo(random_, longest), *exchange.response);
  return exchange;
}

Task<bool> KafkaClient::ReceiveFrame(Exchange exchange, const wire::MessageLayout& layout, void* response) {
  Status received = Unavailable("the connection was refused");
  if (exchange.response) received = co_await exchange.response->Ready(exchange.until);
  if (!received.ok()) {
    Disconnect(exchange.host);
    co_return false;
  }
  const Buffer& frame = exchange.response->value();
  const std::size_t header = exchange.flexible ? 9 : 8;  // size, correlation ID, tagged fields
  const Status decoded =
      wire::internal::DecodeMessage(layout, frame.Slice(header, frame.size() - header), exchange.version, response);
  LS_INVARIANT(decoded.ok(), "a gateway's response can be decoded");
  co_return true;
}

void KafkaClient::Disconnect(const std::string& host) {
  const auto node = connections_.extract(host);
  if (!node || node.mapped().broker == nullptr) return;
  Executor& theirs = node.mapped().broker->process().node().runtime().executor;
  theirs.Post([remote = node.mapped().remote] { remote->closed.request_stop(); });
}

void KafkaClient::MoveToAnyZone() {
  const auto zones = static_cast<std::uint64_t>(world_.plan().zones);
  if (zones == 0) return;
  client_id_ = fmt::format("{},lakestream_az=z{}", name_, random_.Below(zones + 1));
  Note("is now " + client_id_);
}

std::string KafkaClient::AnyHost() const {
  return "p" + std::to_string(random_.Below(static_cast<std::uint64_t>(world_.plan().processes)));
}

Task<std::string> KafkaClient::FindLeader(std::int32_t partition) {
  wire::MetadataRequest request;
  request.topics->emplace_back().name = kKafkaTopic;
  request.allow_auto_topic_creation = false;
  while (true) {
    wire::MetadataResponse response;
    const bool answered = co_await Call(AnyHost(), request, 12, response);
    if (answered && !response.topics.empty() && partition < std::ssize(response.topics.front().partitions)) {
      const std::int32_t leader = response.topics.front().partitions[static_cast<std::size_t>(partition)].leader_id;
      for (const auto& broker : response.brokers) {
        if (broker.node_id == leader) co_return broker.host;
      }
    }
    co_await Pause();
  }
}

Task<std::string> KafkaClient::FindCoordinator(std::string key, std::int8_t key_type) {
  wire::FindCoordinatorRequest request;
  request.key = std::move(key);
  request.key_type = key_type;
  while (true) {
    wire::FindCoordinatorResponse response;
    const bool answered = co_await Call(AnyHost(), request, 3, response);
    if (answered && response.error_code == wire::ErrorCode::kNone) co_return response.host;
    co_await Pause();
  }
}

}  // namespace lakestream::sim

#include "sim/gateway/kafka_client.h"

#include <fmt/format.h>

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

KafkaClient::Exchange KafkaClient::SendRequest(const std::string& host, ApiVersion api, const void* request) {
  Exchange exchange{host, api, OpContext(), std::nullopt};
  Connection& connection = connections_[host];
  if (connection.remote == nullptr) {
    connection = {world_.cluster()->Find(host),
                  std::make_shared<SimulatedConnection>(world_.cluster()->NextConnectionId(), name_)};
  }
  if (connection.broker == nullptr || !connection.broker->serving()) {
    // The rest of a pipeline must not overtake this request on a new connection.
    connection.broker = nullptr;
    return exchange;
  }
  exchange.until = OpContext().WithDeadline(runtime_.Now() + timeout_).WithCancel(connection.broker->gone());
  exchange.response.emplace(runtime_.executor);
  const bool slow = random_.Below(static_cast<std::uint64_t>(world_.plan().slow_request_odds)) == 0 || slow_network_;
  const Duration longest = slow ? std::chrono::milliseconds(4000) : std::chrono::milliseconds(5);
  connection.broker->Deliver(connection.remote, api.EncodeRequest(client_id_, request), UpTo(random_, longest),
                             *exchange.response);
  return exchange;
}

Task<bool> KafkaClient::ReceiveFrame(Exchange exchange, void* response) {
  Status received = Unavailable("the connection was refused");
  if (exchange.response) received = co_await exchange.response->Ready(exchange.until);
  if (!received.ok()) {
    Disconnect(exchange.host);
    co_return false;
  }
  exchange.api.DecodeResponse(exchange.response->value(), response);
  co_return true;
}

void KafkaClient::Disconnect(const std::string& host) {
  const auto node = connections_.extract(host);
  if (!node || node.mapped().broker == nullptr) return;
  node.mapped().broker->Disconnect(node.mapped().remote);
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

#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kafka/protocol/api_key.h"
#include "kafka/protocol/codec.h"
#include "kafka/protocol/error_code.h"
#include "runtime/runtime.h"
#include "server/testing/simulated_connection.h"
#include "sim/gateway/kafka_history.h"

namespace lakestream::sim {

namespace wire = kafka::protocol;

class Broker;
class World;

/// The topic of every client.
inline constexpr const char* kKafkaTopic = "topic";

/// What all workloads need of a Kafka client: connections, discovery, timeouts and its own chance. It runs outside the
/// gateways' processes, and never fails itself. Gateways are addressed by their host, which is their process's name.
class KafkaClient {
 public:
  /// A request that awaits its response.
  struct Exchange {
    std::string host;
    ApiVersion api;
    OpContext until;
    std::optional<Future<Buffer>> response;  ///< nothing if the connection was refused
  };

  KafkaClient(World& world, std::string name);

  World& world() const { return world_; }
  Random& random() const { return random_; }
  KafkaHistory& history() const;
  /// Adds a line to the trace.
  void Note(std::string_view text) const;
  /// Sleeps for up to the plan's pause.
  Task<void> Pause();

  /// Requests to one host are handled in order. Only those of one API may be in flight together.
  template <class Request>
  Exchange Send(const std::string& host, const Request& request, std::int16_t version) {
    return SendRequest(host, ApiVersion::Of<Request>(version), &request);
  }
  /// Sends a request that the network holds for seconds, and ignores its response.
  template <class Request>
  void SendSlowly(const std::string& host, const Request& request, std::int16_t version) {
    slow_network_ = true;
    (void)Send(host, request, version);
    slow_network_ = false;
  }
  /// The same, and then abandons the connection without closing it.
  template <class Request>
  void SendAndGiveUp(const std::string& host, const Request& request, std::int16_t version) {
    SendSlowly(host, request, version);
    connections_.erase(host);
  }
  /// False after a timeout or a lost connection; the next request then opens a new one.
  template <class Response>
  Task<bool> Receive(Exchange exchange, Response& response) {
    return ReceiveFrame(std::move(exchange), &response);
  }
  template <class Request>
  Task<bool> Call(const std::string& host, const Request& request, std::int16_t version,
                  typename Request::Response& response) {
    return Receive(Send(host, request, version), response);
  }
  void Disconnect(const std::string& host);

  /// If the plan has zones, names one of them from now on, or one that does not exist.
  void MoveToAnyZone();

  std::string AnyHost() const;
  /// These ask until some gateway has an answer, which may be out of date.
  Task<std::string> FindLeader(std::int32_t partition);
  Task<std::string> FindCoordinator(std::string key, std::int8_t key_type);

 private:
  struct Connection {
    Broker* broker = nullptr;
    std::shared_ptr<SimulatedConnection> remote;
  };

  Exchange SendRequest(const std::string& host, ApiVersion api, const void* request);
  Task<bool> ReceiveFrame(Exchange exchange, void* response);

  World& world_;
  Runtime& runtime_;
  const std::string name_;
  std::string client_id_;
  Random& random_;
  const Duration timeout_;
  std::map<std::string, Connection> connections_;
  bool slow_network_ = false;
};

}  // namespace lakestream::sim

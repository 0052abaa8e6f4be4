#include "server/testing/simulated_gateway.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "api/engine_access.h"
#include "base/invariant.h"
#include "base/try.h"
#include "log/deployment/deployment.h"
#include "log/deployment/deployment_stores.h"
#include "server/gateway.h"
#include "server/tables/tables_service.h"

namespace lakestream::sim {
namespace {

constexpr Duration kRestartDelay = std::chrono::seconds(1);
constexpr Duration kDeploymentStopTime = std::chrono::seconds(30);
constexpr std::int32_t kKafkaPort = 9092;

/// The process keeps its store when a deployment that failed to open stops it.
class BorrowedMetadata final : public ForwardingMetadataStore {
 public:
  explicit BorrowedMetadata(MetadataStore& inner) : ForwardingMetadataStore(inner) {}
  Task<Status> Stop(OpContext /*context*/) override { co_return OkStatus(); }
};

/// Keeps GetTail a single request.
class BorrowedObjects final : public ForwardingObjectStore {
 public:
  explicit BorrowedObjects(ObjectStore& inner) : ForwardingObjectStore(inner) {}
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override {
    return inner().GetTail(std::move(context), std::move(key), length);
  }
};

}  // namespace

SimulatedGateway::SimulatedGateway(SimNode& node, Options options)
    : options_(std::move(options)),
      runtime_(node.runtime()),
      threads_(runtime_.executor),
      terminate_(runtime_.executor),
      handlers_(runtime_) {
  node.Spawn(Run());
}

SimulatedGateway::~SimulatedGateway() {
  if (catalog_) (void)catalog_->Close();
}

Task<void> SimulatedGateway::Run() {
  while (!terminate_.IsSet()) {
    Status status;
    if (!catalog_) status = co_await Open();
    if (status.ok()) status = co_await Serve();
    if (!status.ok()) (void)co_await SleepFor(runtime_, OpContext(), kRestartDelay);
  }
  if (deployment_) (void)co_await deployment_->Stop(OpContext().WithDeadline(runtime_.Now() + kDeploymentStopTime));
  stopped_ = true;
}

Task<Status> SimulatedGateway::Open() {
  DeploymentOptions options;
  options.metadata_url = options.wal_url = options.compacted_url = "memory:";
  options.create = true;
  options.writer = options_.writer;
  options.reader = options_.reader;
  options.times = options_.writer.times;
  StoreBackends stores;
  stores.metadata = std::make_unique<BorrowedMetadata>(options_.metadata);
  stores.wal = std::make_unique<BorrowedObjects>(options_.wal);
  stores.compacted = std::make_unique<BorrowedObjects>(options_.compacted);
  LS_CO_ASSIGN(deployment_, co_await OpenDeployment(runtime_, std::move(options), std::move(stores)));

  OpenOptions open;
  open.block_when_full = false;
  open.callback_executor = [this](std::function<void()> work) { runtime_.executor.Post(std::move(work)); };
  catalog_.emplace(*AttachCatalog(runtime_, *deployment_, open));
  co_return OkStatus();
}

Task<Status> SimulatedGateway::Serve() {
  server::Settings settings(options_.settings);
  std::vector<server::Endpoint> advertised(1);
  advertised.front().host = options_.host;
  advertised.front().port = kKafkaPort;
  std::vector<std::unique_ptr<server::Listener>> no_listeners;
  const server::TableBackends tables{options_.tables, threads_};
  const auto gateway =
      std::make_unique<server::Gateway>(*catalog_, settings, std::move(no_listeners), std::move(advertised), &tables);
  LS_INVARIANT(gateway->Prepare().ok(), "the settings are valid");
  const Status started = co_await gateway->Start();
  if (started.ok()) {
    gateway_ = gateway.get();
    if (options_.maintain) co_await options_.maintain(runtime_, *deployment_, terminate_);
    co_await terminate_.Wait();
    co_await gateway->Drain();
    closing_.request_stop();
    co_await handlers_.Close();
    gateway_ = nullptr;
  }
  co_await gateway->Stop();
  co_return started;
}

void SimulatedGateway::Deliver(const std::shared_ptr<SimulatedConnection>& connection, Buffer frame, Duration delay,
                               const Future<Buffer>& response) {
  const auto next_turn = std::make_shared<Event>(runtime_.executor);
  std::shared_ptr<Event> turn = std::exchange(connection->turn, next_turn);
  const MonotonicTime arrival = runtime_.Now() + delay;
  if (!turn) connection->session.accepted_at = arrival;
  handlers_.Spawn(Handle(connection, std::move(turn), next_turn, std::move(frame), arrival, response));
}

void SimulatedGateway::Disconnect(std::shared_ptr<SimulatedConnection> connection) {
  runtime_.executor.Post([connection = std::move(connection)] { connection->closed.request_stop(); });
}

// As with a socket, a request that was sent before its client disconnected is still handled.
Task<void> SimulatedGateway::Handle(std::shared_ptr<SimulatedConnection> connection, std::shared_ptr<Event> turn,
                                    std::shared_ptr<Event> next_turn, Buffer frame, MonotonicTime arrival,
                                    Future<Buffer> response) {
  (void)co_await SleepUntil(runtime_, OpContext(), arrival);
  if (turn) co_await turn->Wait();
  if (connection->closed_by_gateway) {
    next_turn->Set();
    co_return;
  }
  const std::stop_callback on_closing(closing_.get_token(), [&connection] { connection->closed.request_stop(); });
  server::Router& router = gateway_->router();
  server::RequestContext context(connection->session, router.authorizer(),
                                 OpContext().WithCancel(connection->closed.get_token()),
                                 [&next_turn] { next_turn->Set(); });
  const server::Reply reply = co_await router.Handle(context, std::move(frame));
  connection->closed_by_gateway |= reply.close;
  next_turn->Set();
  BufferChain bytes;
  for (const Buffer& part : reply.frame) bytes.Append(part);
  if (bytes.size() > 0) response.Set(bytes.Flatten());
}

}  // namespace lakestream::sim

#pragma once

#include <deque>

#include "format/mirror_marks.h"
#include "log/deployment/deployment_stores.h"
#include "meta/wrap/fault_metadata_store.h"
#include "mirror/comparison.h"
#include "mirror/promotion.h"
#include "mirror/runner.h"
#include "mirror/topics.h"
#include "scripted_kafka.h"
#include "server/testing/gateway_fixture.h"

namespace lakestream::mirror::scripted {

using namespace std::chrono_literals;
namespace fixture = server::fixture;

/// What the network does to OffsetCommit requests.
struct SlowCommits {
  Duration delay = 1ms;
  bool time_out = false;  ///< the sender gives up, but they arrive
  int sent = 0;
};

class GatewayLink final : public Channel {
 public:
  GatewayLink(Runtime& runtime, sim::SimulatedGateway& gateway, SlowCommits& commits)
      : runtime_(runtime), gateway_(gateway), commits_(commits) {}

  Task<Result<Buffer>> Exchange(OpContext context, Buffer request) override {
    const Future<Buffer> response(runtime_.executor);
    const bool commit = request.data()[1] == static_cast<int>(wire::ApiKey::kOffsetCommit);
    commits_.sent += commit ? 1 : 0;
    gateway_.Deliver(connection_, request, commit ? commits_.delay : 1ms, response);
    if (commit && commits_.time_out) co_return Unavailable("the gateway does not respond");
    LS_CO_TRY(co_await response.Ready(context));
    co_return response.value().Slice(4, response.value().size() - 4);
  }

 private:
  Runtime& runtime_;
  sim::SimulatedGateway& gateway_;
  SlowCommits& commits_;
  const std::shared_ptr<sim::SimulatedConnection> connection_ =
      std::make_shared<sim::SimulatedConnection>(runtime_.random.Next(), "admin");
};

inline bool AnyTopic(const std::string& /*name*/) { return true; }

/// One life of the command.
struct Process {
  Process(fixture::SharedWorld& shared, Broker& broker, sim::SimulatedGateway& served, bool writes_mirrors)
      : world(shared),
        source(runtime, broker.Config(runtime)),
        gateway(runtime, {.bootstrap = {"gateway0:9092"}, .dial = [this, &served](const std::string& /*address*/) {
                            return std::make_unique<GatewayLink>(runtime, served, commits);
                          }}) {
    DeploymentOptions options;
    options.metadata_url = options.wal_url = options.compacted_url = "memory:";
    options.writes_mirrors = writes_mirrors;
    auto metadata = std::make_unique<FaultMetadataStore>(runtime, view, faults);
    metadata->AllowBarriers([] { return true; });
    StoreBackends stores{std::move(metadata), std::make_unique<MemoryObjectStore>(runtime, world.wal),
                         std::make_unique<MemoryObjectStore>(runtime, world.compacted)};
    deployment = *world.scheduler.Run(OpenDeployment(runtime, options, std::move(stores)));
  }

  Destination here() { return {&runtime, deployment.get()}; }
  Task<void> Run() {
    const Status status = co_await runner->Run(OpContext().WithCancel(stop.get_token()));
    EXPECT_EQ(status.ToString(), "ok");
    ended = true;
  }
  /// To the others it is dead, but it may come back.
  void Lose() {
    node.Freeze();
    world.metadata.backend()->ExpireClient(view.client_id());
  }
  void Stop() {
    faults.Heal();
    node.Thaw();
    stop.request_stop();
    fixture::StepUntil(world.scheduler, [this] { return !runner || ended; }, "the run ends");
    (void)world.scheduler.Run(deployment->Stop(OpContext()));
  }

  fixture::SharedWorld& world;
  SimNode& node = world.scheduler.AddNode("mirror");
  Runtime& runtime = node.runtime();
  MetadataFaultPlan faults{runtime};
  MemoryMetadataStore view{runtime, world.metadata.backend()};
  std::unique_ptr<Deployment> deployment;
  SlowCommits commits;
  Client source;
  Client gateway;
  std::optional<Runner> runner;
  std::stop_source stop;
  bool ended = false;
};

/// Mirrors a scripted broker into a deployment with a real gateway.
class Mirror : public fixture::GatewayTest {
 protected:
  explicit Mirror(fixture::Configs settings = {}) : gateway_(Start(std::move(settings))) {}

  void TearDown() override {
    for (Process& process : processes_) process.Stop();
    GatewayTest::TearDown();
  }

  Process& Open(bool writes_mirrors) {
    return processes_.emplace_back(world(), kafka_, gateway_.process(), writes_mirrors);
  }
  Process& Follow(bool accept_loss = false) {
    Process& process = Open(true);
    process.runner.emplace(process.here(), RunOptions{process.source, &process.gateway, AnyTopic, accept_loss});
    process.node.Spawn(process.Run());
    Advance(15s);
    return process;
  }
  template <class T>
  auto Await(Task<T> task) {
    return world().scheduler.Run(std::move(task));
  }

  Log& log(int partition = 0) { return kafka_.logs.at(partition); }
  TopicSurvey Surveyed() { return Await(Survey(admin_.here(), nullptr, {}, AnyTopic))->at(0); }
  PartitionRange Range(int partition = 0) { return Surveyed().partitions.at(partition).here; }
  std::string Stopped() { return Surveyed().partitions.at(0).state.stop; }
  std::string Verified() {
    const TopicSurvey topic = Await(Survey(admin_.here(), &admin_.source, {}, AnyTopic))->at(0);
    const Result<Comparison> found =
        Await(Compare(admin_.here(), admin_.source, {}, *topic.stream, topic.source->partitions[0], Offset(0), 1min));
    return (found.ok() ? found->difference : found.status()).ToString();
  }
  Result<Promoted> TryPromote(bool force = false, const Properties& configs = {}) {
    return Await(
        Promote(admin_.here(), {}, {force ? nullptr : &admin_.source, &admin_.gateway, AnyTopic, false, 10s, configs}));
  }
  testing::AssertionResult Refuses(const std::string& reason) {
    const std::string text = TryPromote().status().ToString();
    return testing::AssertionResult(text.find(reason) != std::string::npos && IsMirror(Surveyed().stream->properties))
           << text;
  }

  /// What a consumer gets, which must reach the end.
  Records Consumed(int partition = 0, std::int8_t isolation = 0) {
    Records found;
    const PartitionRange range = Range(partition);
    for (std::int64_t next = range.start.value(); next < range.end.value();) {
      wire::FetchRequest request = fixture::FetchFrom(kafka_.topic, next);
      request.isolation_level = isolation;
      request.topics[0].partitions[0].partition = partition;
      const Buffer bytes = client_.Call(request, 12).responses.at(0).partitions.at(0).records.Flatten();
      fixture::Require(!bytes.empty(), "the consumer gets past " + std::to_string(next));
      for (ByteSpan rest = bytes.span(); !rest.empty();) {
        kafka::BatchHeader header = *kafka::DecodeBatchHeader(rest, {});
        EXPECT_LT(header.partition_leader_epoch, 1 << 30);
        const std::int64_t base = std::exchange(header.base_offset, kafka::kBatchWithGaps);
        kafka::RecordCursor cursor = *kafka::RecordCursor::Open(rest, header, base, {.allow_gaps = true});
        for (kafka::Record one; !header.control && cursor.remaining() > 0 && cursor.Next(&one).ok();) {
          if (one.offset >= next)
            found[one.offset] = std::string(one.key.value_or("")) + (one.value ? "=" + std::string(*one.value) : "");
        }
        next = base + header.last_offset_delta + 1;
        rest = rest.subspan(header.size_bytes);
      }
    }
    return found;
  }

  Broker kafka_;
  fixture::TestGateway& gateway_;
  fixture::Client client_ = gateway_.Connect();
  std::deque<Process> processes_;
  Process& admin_ = Open(false);
};

}  // namespace lakestream::mirror::scripted

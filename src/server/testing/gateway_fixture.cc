#include "server/testing/gateway_fixture.h"

#include <re2/re2.h>

#include <iostream>

#include "api/engine_access.h"
#include "export/export_store.h"
#include "lakestream/logging.h"
#include "log/upkeep/upkeep.h"
#include "meta/wrap/fault_metadata_store.h"
#include "objstore/wrap/fault_object_store.h"
#include "server/core/metric_sink.h"
#include "server/gateway.h"
#include "server/testing/distant_stores.h"
#include "topic/cleaning/key_cleaner.h"

namespace lakestream::server::fixture {
namespace {

/// As with LMDB, PostgreSQL and Oxia, the gateway may rely on change hints.
class CompleteHints final : public ForwardingMetadataStore {
 public:
  explicit CompleteHints(MetadataStore& inner) : ForwardingMetadataStore(inner) {}
  MetadataCapabilities capabilities() const override {
    MetadataCapabilities capabilities = ForwardingMetadataStore::capabilities();
    capabilities.complete_hints = true;
    return capabilities;
  }
  std::uint64_t ChangeHint(const Partition& partition) override {
    ++checks;
    return ForwardingMetadataStore::ChangeHint(partition);
  }

  std::int64_t checks = 0;
};

struct SeriesSink final : MetricSink {
  void Gauge(const char* name, const char* /*help*/, double value, const Labels& labels) override {
    if (name != wanted) return;
    std::string key;
    for (const auto& label : labels) key += (key.empty() ? "" : " ") + label.second;
    samples[key] = value;
  }
  void Counter(const char* name, const char* help, double value, const Labels& labels) override {
    Gauge(name, help, value, labels);
  }
  void Durations(const char* name, const char* help, const HistogramSnapshot& seen, const Labels& labels) override {
    Gauge(name, help, static_cast<double>(seen.count()), labels);
  }

  std::string wanted;
  Samples samples;
};

Task<void> StopAt(Event& end, std::stop_source& stop) {
  co_await end.Wait();
  stop.request_stop();
}

// A catalog that ran maintenance itself could be closed only by blocking the simulation's thread.
Task<void> Maintain(Runtime& runtime, Deployment& deployment, Event& end) {
  Upkeep upkeep(runtime, deployment, UpkeepOptions(), MakeKeyCleaner(runtime, deployment));
  std::stop_source stop;
  Gate gate(runtime);
  gate.Spawn(StopAt(end, stop));
  (void)co_await upkeep.Run(OpContext().WithCancel(stop.get_token()));
  co_await gate.Close();
}

}  // namespace

struct TestGateway::Life {
  struct Objects {
    Objects(Runtime& runtime, const MemoryObjectStore& shared, FaultPlan& faults, sim::CostMeter* meter)
        : view(runtime, shared),
          faulty(runtime, view, faults),
          distant(meter != nullptr ? sim::AsDistantBucket(runtime, faulty, *meter) : nullptr) {}
    ObjectStore& store() { return distant ? *distant : faulty; }

    MemoryObjectStore view;
    FaultObjectStore faulty;
    std::unique_ptr<ObjectStore> distant;
  };

  void Stop() {
    gateway->Terminate();
    StepUntil(world.scheduler, [this] { return gateway->stopped(); }, "the gateway stops");
  }

  SharedWorld& world;
  SimNode& node;
  sim::CostMeter* meter;
  MetadataFaultPlan metadata_faults{node.runtime()};
  FaultPlan object_faults{node.runtime()};
  MemoryMetadataStore view{node.runtime(), world.metadata.backend()};
  CompleteHints hinted{view};
  FaultMetadataStore metadata{node.runtime(), hinted, metadata_faults};
  std::unique_ptr<MetadataStore> distant_metadata =
      meter != nullptr ? sim::AsDistantDatabase(node.runtime(), metadata, *meter) : nullptr;
  Objects wal{node.runtime(), world.wal, object_faults, meter};
  Objects compacted{node.runtime(), world.compacted, object_faults, meter};
  Objects tables{node.runtime(), world.tables, object_faults, meter};
  std::optional<sim::SimulatedGateway> gateway{};
};

TestGateway::TestGateway(SharedWorld& world, std::string host) : world_(world), host_(std::move(host)) {
  writer.staging.enabled = true;  // as in `lakestream serve`
}

TestGateway::~TestGateway() = default;

TestGateway::Life& TestGateway::life() const {
  Require(!lives_.empty() && lives_.back()->gateway->serving(), host_ + " is serving");
  return *lives_.back();
}

TestGateway& TestGateway::UseDistantStores() {
  const DeploymentOptions defaults = sim::DistantStoreDefaults();
  writer = defaults.writer;
  writer.staging.enabled = true;
  reader = defaults.reader;
  meter_.emplace();
  return *this;
}

TestGateway& TestGateway::Start() {
  const Status valid = Gateway::Check(Settings(settings));
  Require(valid.ok(), "valid settings, but " + valid.ToString());
  Life& life = *lives_.emplace_back(new Life{world_, world_.scheduler.AddNode(host_), meter_ ? &*meter_ : nullptr});
  auto bucket = std::make_unique<ForwardingObjectStore>(life.tables.store());
  const sim::SimulatedGateway::Options options{
      .host = advertised.empty() ? host_ : advertised,
      .metadata = life.distant_metadata ? *life.distant_metadata : life.metadata,
      .wal = life.wal.store(),
      .compacted = life.compacted.store(),
      .tables = ExportStore::OfBucket(life.node.runtime(), std::move(bucket), "tables"),
      .writer = writer,
      .reader = reader,
      .settings = settings,
      .maintain = maintenance ? Maintain : nullptr};
  life.gateway.emplace(life.node, options);
  StepUntil(world_.scheduler, [&life] { return life.gateway->serving(); }, "the gateway starts");
  return *this;
}

void TestGateway::Stop() { life().Stop(); }

void TestGateway::Kill() {
  Life& killed = life();
  killed.node.Freeze();
  killed.gateway->OnKilled();
  world_.metadata.backend()->ExpireClient(killed.view.client_id());
}

void TestGateway::StopAllLives() {
  for (auto each = lives_.rbegin(); each != lives_.rend(); ++each) {
    Life& life = **each;
    life.metadata_faults.Heal();
    life.object_faults.Heal();
    life.node.Thaw();
    life.Stop();
  }
}

Client TestGateway::Connect(const std::string& user, const std::string& client_id) {
  return {world_.scheduler, *life().gateway, ++connections_, user, client_id};
}

sim::SimulatedGateway& TestGateway::process() const { return *life().gateway; }

SimNode& TestGateway::machine() const { return life().node; }

std::int32_t TestGateway::node_id() const { return life().gateway->gateway().node_id(); }

ConnectionVerdict TestGateway::AdmitConnection(std::string_view address) {
  return life().gateway->gateway().router().quotas()->AdmitConnection(address);
}

Status TestGateway::Health() const { return life().gateway->gateway().Health(); }

Status TestGateway::Ready() { return world_.scheduler.Run(life().gateway->gateway().Ready(OpContext())); }

Samples TestGateway::Series(const std::string& name) const {
  SeriesSink sink;
  sink.wanted = "lakestream_gateway_" + name;
  life().gateway->gateway().Collect(sink);
  return sink.samples;
}

double TestGateway::Metric(const std::string& name, const std::string& labels) const {
  const Samples samples = Series(name);
  Require(samples.contains(labels), "the metric " + name + " " + labels);
  return samples.at(labels);
}

DeploymentStats TestGateway::stats() const { return DeploymentOf(life().gateway->catalog()).stats(); }

std::int64_t TestGateway::hint_checks() const { return life().hinted.checks; }

sim::StoreCost TestGateway::Measure(const std::function<void()>& operation) {
  const sim::CostMeter* const meter = life().meter;
  Require(meter != nullptr, "distant stores");
  const sim::CostMeter before = *meter;
  const MonotonicTime start = world_.scheduler.Now();
  operation();
  sim::StoreCost cost = meter->Since(before);
  cost.millis = ToMillis(world_.scheduler.Now() - start);
  return cost;
}

MetadataFaultPlan& TestGateway::metadata_faults() { return life().metadata_faults; }

FaultPlan& TestGateway::object_faults() { return life().object_faults; }

GatewayTest::GatewayTest(int shards) : world_(static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed)), shards) {
  SetLogSink(LogLevel::kInfo, [log = log_](LogLevel /*level*/, std::string_view line) { log->emplace_back(line); });
}

void GatewayTest::TearDown() {
  if (HasFailure()) {
    for (const std::string& line : *log_) std::cerr << "log: " << line << '\n';
  }
  for (TestGateway& gateway : gateways_) gateway.StopAllLives();
  Advance(10min);  // changes of the catalog outlive their requests
}

TestGateway& GatewayTest::Add(Configs settings) {
  TestGateway& gateway = gateways_.emplace_back(world_, "gateway" + std::to_string(gateways_.size()));
  gateway.settings = std::move(settings);
  return gateway;
}

Configs GatewayTest::WithAcls(Configs settings) {
  settings["authorizer.enable"] = "true";
  settings["super.users"] = "User:admin";
  return settings;
}

void GatewayTest::Advance(Duration time) {
  const Status ran = world_.scheduler.RunFor(time);
  Require(ran.ok(), "time passes, but " + ran.ToString());
}

int GatewayTest::Logged(const std::string& pattern) const {
  const RE2 expression(pattern);
  Require(expression.ok(), "a valid pattern");
  int count = 0;
  for (const std::string& line : *log_) count += RE2::PartialMatch(line, expression) ? 1 : 0;
  return count;
}

bool GatewayTest::Reported(const TestGateway& gateway, const std::string& limit) const {
  return gateway.LimitHits(limit) > 0 && Logged("a limit was reached.*\\b" + limit + "\\b") > 0;
}

int GatewayTest::StoredKeys(std::string_view part) const {
  int count = 0;
  for (const MetadataRecord& record : world_.metadata.backend()->Dump()) {
    if (record.key.find(part) != std::string::npos) ++count;
  }
  return count;
}

}  // namespace lakestream::server::fixture

#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "log/deployment/deployment.h"
#include "meta/memory/memory_metadata_store.h"
#include "meta/wrap/metadata_fault_plan.h"
#include "objstore/memory/memory_object_store.h"
#include "objstore/wrap/fault_plan.h"
#include "server/testing/client.h"
#include "server/testing/cost_meter.h"

// Directed tests of real gateways in virtual time; see docs/internals/testing.md.

namespace lakestream::server::fixture {

/// The clock and the stores that the gateways of one test share.
struct SharedWorld {
  SharedWorld(std::uint64_t seed, int shards)
      : scheduler(seed, {.steps = 20'000'000}), metadata(scheduler.runtime(), MemoryMetadataOptions{shards}) {}

  SimScheduler scheduler;
  MemoryMetadataStore metadata;
  MemoryObjectStore wal{scheduler.runtime()};
  MemoryObjectStore compacted{scheduler.runtime()};
  MemoryObjectStore tables{scheduler.runtime()};
};

/// The samples of a metric, by the values of their labels, which are joined by spaces.
using Samples = std::map<std::string, double>;

/// The gateway at one address, through all its restarts.
class TestGateway {
 public:
  TestGateway(SharedWorld& world, std::string host);
  /// Requires: StopAllLives has returned.
  ~TestGateway();

  // The next Start uses these.
  std::string advertised;  ///< the host; by default, its own
  Configs settings;
  WriterOptions writer;
  ReaderOptions reader;
  bool maintenance = true;
  /// Gives the stores the delays of PostgreSQL and S3, and resets `writer` and `reader` to the defaults for those.
  TestGateway& UseDistantStores();

  /// Returns once it serves.
  TestGateway& Start();
  /// What SIGTERM does. Returns once it has ended.
  void Stop();
  /// What SIGKILL does. The store ends its sessions at once.
  void Kill();
  /// A killed life is only frozen, and must be stopped before it can be destroyed.
  void StopAllLives();

  // The rest is about the life that is serving.
  Client Connect(const std::string& user = "admin", const std::string& client_id = "test");
  /// For clients that are coroutines.
  sim::SimulatedGateway& process() const;
  std::int32_t node_id() const;
  SimNode& machine() const;
  /// What connection_creation_rate does with a connection from this address.
  ConnectionVerdict AdmitConnection(std::string_view address);
  Status Health() const;
  /// What /ready reports.
  Status Ready();
  /// `name` is without "lakestream_gateway_". The sample of a histogram is its count.
  Samples Series(const std::string& name) const;
  /// Requires that the sample exists.
  double Metric(const std::string& name, const std::string& labels = "") const;
  double LimitHits(const std::string& limit) const { return Metric("limit_reached_total", limit); }
  DeploymentStats stats() const;
  std::int64_t Calls(MetadataOp op) const { return stats().metadata.of(op).calls(); }
  /// How often it has read a change hint, as a Fetch does for each partition that it examines.
  std::int64_t hint_checks() const;
  /// Requires: UseDistantStores.
  sim::StoreCost Measure(const std::function<void()>& operation);
  MetadataFaultPlan& metadata_faults();
  /// For WAL objects, compacted objects and tables.
  FaultPlan& object_faults();

 private:
  struct Life;
  Life& life() const;

  SharedWorld& world_;
  const std::string host_;
  std::optional<sim::CostMeter> meter_;  ///< if the stores are distant
  std::vector<std::unique_ptr<Life>> lives_;
  std::uint64_t connections_ = 0;
};

/// Time passes only in Advance and while a call waits. --gtest_random_seed=N gives another order of concurrent steps.
class GatewayTest : public testing::Test {
 protected:
  /// Gateways stage only if the metadata store has one shard.
  explicit GatewayTest(int shards = MemoryMetadataOptions().shards);
  void TearDown() override;

  /// Another gateway of the test's deployment, which is not yet started.
  TestGateway& Add(Configs settings = {});
  TestGateway& Start(Configs settings = {}) { return Add(std::move(settings)).Start(); }
  /// Adds the settings that enforce ACLs on all users but "admin".
  static Configs WithAcls(Configs settings);

  void Advance(Duration time);
  std::int64_t NowMs() const { return ToMillis(world_.scheduler.Now().time_since_epoch()); }
  /// Counts the lines that match the regular expression, in the logs of all gateways.
  int Logged(const std::string& pattern) const;
  /// Whether both the metric and the log show that the limit was reached.
  bool Reported(const TestGateway& gateway, const std::string& limit) const;
  /// Counts the keys of the metadata store that contain `part`.
  int StoredKeys(std::string_view part) const;
  SharedWorld& world() { return world_; }

 private:
  const std::shared_ptr<Strings> log_ = std::make_shared<Strings>();
  SharedWorld world_;
  std::deque<TestGateway> gateways_;
};

}  // namespace lakestream::server::fixture

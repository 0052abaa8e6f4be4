#include "log/deployment/root_claim.h"

#include <gtest/gtest.h>

#include <list>
#include <set>

#include "format/collection_records.h"
#include "log/deployment/owned_object_store.h"
#include "log/deployment/sign_of_life.h"
#include "meta/memory/memory_metadata_store.h"
#include "objstore/memory/memory_object_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

/// Two roots, and processes of several deployments that want them, in a simulation.
class ClaimWorld {
 public:
  struct Process {
    SimNode* node = nullptr;
    std::unique_ptr<MetadataStore> meta;
    Roots roots;
    std::optional<Result<DeploymentRecord>> outcome;
  };

  explicit ClaimWorld(std::uint64_t seed) : sim(seed) {}
  ~ClaimWorld() {
    for (const Process& process : processes_) process.node->Kill();
  }
  ClaimWorld(const ClaimWorld&) = delete;
  ClaimWorld& operator=(const ClaimWorld&) = delete;

  Process& StartCreator(std::size_t deployment) {
    Process& process = processes_.emplace_back();
    process.node = &sim.AddNode("creator");
    Runtime& runtime = process.node->runtime();
    process.meta = std::make_unique<MemoryMetadataStore>(runtime, metas_.at(deployment).backend());
    for (std::size_t i = 0; i < objects_.size(); ++i) {
      process.roots.at(i) = std::make_unique<Root>(
          runtime, StoreUrl(), std::make_unique<MemoryObjectStore>(runtime, objects_.at(i)), RemoteOptions());
    }
    process.node->Spawn(Create(process));
    return process;
  }

  /// Expects both roots to hold this record's marker and nothing else.
  void ExpectOwnedBy(const DeploymentRecord& record) {
    EXPECT_EQ(record.root_state, RootState::kOwned);
    for (MemoryObjectStore& store : objects_) {
      const Result<ListPage> page = sim.Run(store.List(OpContext(), "", "", 10));
      ASSERT_EQ(page->objects.size(), 1U) << "seed " << sim.seed();
      EXPECT_EQ(page->objects[0].key, OwnerMarkerKey(record.owner_id)) << "seed " << sim.seed();
    }
  }

  SimScheduler sim;

 private:
  static Task<void> Create(Process& process) {
    Runtime& runtime = process.node->runtime();
    DeploymentRecord wanted;
    wanted.deployment_id = runtime.random.Uuid();
    process.outcome = co_await CreateDeployment(runtime, *process.meta, process.roots, OpContext(), wanted, "memory:");
  }

  std::array<MemoryObjectStore, 2> objects_{MemoryObjectStore(sim.runtime()), MemoryObjectStore(sim.runtime())};
  std::array<MemoryMetadataStore, 2> metas_{MemoryMetadataStore(sim.runtime(), MemoryMetadataOptions()),
                                            MemoryMetadataStore(sim.runtime(), MemoryMetadataOptions())};
  std::list<Process> processes_;
};

TEST(RootClaim, ExactlyOneOfTwoRacingDeploymentsWins) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    ClaimWorld world(seed);
    std::vector<const ClaimWorld::Process*> creators;
    for (std::size_t i = 0; i < 4; ++i) creators.push_back(&world.StartCreator(i % 2));
    ASSERT_TRUE(world.sim.RunUntilIdle().ok());
    std::set<std::string> winners;
    for (const ClaimWorld::Process* creator : creators) {
      const Result<DeploymentRecord> outcome = creator->outcome.value_or(Internal("did not finish"));
      if (!outcome.ok()) {
        EXPECT_EQ(outcome.status().code(), StatusCode::kPreconditionFailed) << outcome.status().ToString();
        continue;
      }
      winners.insert(outcome->deployment_id);
      world.ExpectOwnedBy(*outcome);
    }
    EXPECT_EQ(winners.size(), 1U) << "seed " << seed;
  }
}

TEST(RootClaim, CreationResumesAfterACrashAtAnyStep) {
  std::uint64_t steps = 1;
  for (;; ++steps) {
    ClaimWorld world(steps);
    const ClaimWorld::Process& first = world.StartCreator(0);
    first.node->AfterSteps(steps, [node = first.node] { node->Kill(); });
    ASSERT_TRUE(world.sim.RunUntilIdle().ok());
    if (first.outcome) break;
    const ClaimWorld::Process& second = world.StartCreator(0);
    ASSERT_TRUE(world.sim.RunUntilIdle().ok());
    const Result<DeploymentRecord> outcome = second.outcome.value_or(Internal("did not finish"));
    ASSERT_TRUE(outcome.ok()) << outcome.status().ToString();
    world.ExpectOwnedBy(*outcome);
  }
  EXPECT_GT(steps, 20U);
}

Task<Result<std::string>> MarkerAfter(Runtime& runtime, OpContext context, Duration delay) {
  (void)co_await SleepFor(runtime, std::move(context), delay);
  co_return OwnerMarkerKey("3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b");
}

Task<void> PutInBackground(ObjectStore& store) {
  (void)co_await store.Put(OpContext(), "background", BufferChain(Buffer::CopyOf("x")), PutMode::kCreate);
}

TEST(RootClaim, SignsOfLifeAreNotDataAndHideNone) {
  SimScheduler sim(1);
  Root root(sim.runtime(), StoreUrl(), std::make_unique<MemoryObjectStore>(sim.runtime()), RemoteOptions());
  const auto put = [&](std::int64_t second, std::string_view bytes) {
    const std::string name = WalObjectName(WallTimeFromMillis(second * 1000), sim.runtime().random.Uuid(), false);
    return sim.Run(root.unguarded().Put(OpContext(), name, BufferChain(Buffer::CopyOf(bytes)), PutMode::kCreate));
  };
  for (int i = 0; i < 1100; ++i) ASSERT_TRUE(put(i, kSignOfLifeObject).ok());
  ASSERT_TRUE(sim.Run(root.PutMarker(OpContext(), OwnerMarkerKey("other"), OwnerMarker())).ok());
  EXPECT_EQ(sim.Run(CheckRootIsFree(root, OpContext(), "")).code(), StatusCode::kPreconditionFailed);
  ASSERT_TRUE(put(2000, "an object with entries").ok());
  EXPECT_EQ(sim.Run(CheckRootIsFree(root, OpContext(), "")).code(), StatusCode::kCorrupt);
}

TEST(RootClaim, ProbesThatAStoppedProcessLeftAreNotDataAndHideNone) {
  SimScheduler sim(1);
  Root root(sim.runtime(), StoreUrl(), std::make_unique<MemoryObjectStore>(sim.runtime()), RemoteOptions());
  const auto put = [&](const std::string& key) {
    return sim.Run(root.unguarded().Put(OpContext(), key, BufferChain(Buffer::CopyOf("x")), PutMode::kCreate));
  };
  const auto check = [&] { return sim.Run(CheckRootIsFree(root, OpContext(), "")).code(); };
  ASSERT_TRUE(put(CollectionProbeName(sim.runtime().random.Uuid())).ok());
  EXPECT_EQ(check(), StatusCode::kOk);
  ASSERT_TRUE(sim.Run(root.PutMarker(OpContext(), OwnerMarkerKey("other"), OwnerMarker())).ok());
  EXPECT_EQ(check(), StatusCode::kPreconditionFailed);
  ASSERT_TRUE(put("orders/0.parquet").ok());
  EXPECT_EQ(check(), StatusCode::kCorrupt);
}

TEST(OwnerMarker, AWriteDoesNotWaitForAStuckLookup) {
  SimScheduler sim(1);
  StoreUrl url;
  url.kind = StoreUrl::Kind::kMemory;
  Root root(sim.runtime(), url, std::make_unique<MemoryObjectStore>(sim.runtime()), RemoteOptions());
  Duration delay = std::chrono::seconds(60);
  OwnedObjectStore store(sim.runtime(), root.unguarded(), root, [&](OpContext context) {
    return MarkerAfter(sim.runtime(), std::move(context), std::exchange(delay, Duration::zero()));
  });
  sim.AddNode("background").Spawn(PutInBackground(store));
  ASSERT_TRUE(sim.RunFor(std::chrono::milliseconds(100)).ok());
  ASSERT_EQ(delay, Duration::zero());
  const OpContext request = OpContext().WithDeadline(sim.Now() + std::chrono::seconds(5));
  EXPECT_EQ(sim.Run(store.Put(request, "a", BufferChain(Buffer::CopyOf("x")), PutMode::kCreate)).ToString(), "ok");
  ASSERT_TRUE(sim.RunUntilIdle().ok());
}

TEST(OwnerMarker, HasAStableEncoding) {
  const OwnerMarker marker{"3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b", "lmdb:///data/meta"};
  const std::string text = R"({"deployment_id":"3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b","metadata":"lmdb:///data/meta"})";
  EXPECT_EQ(EncodeOwnerMarker(marker), text + "\n");
  EXPECT_EQ(DecodeOwnerMarker(text).metadata_url, marker.metadata_url);
  EXPECT_EQ(DecodeOwnerMarker("").deployment_id, "");
}

class OwnedObjectStoreTest : public testing::Test {
 protected:
  OwnedObjectStoreTest() { Plant(OwnerMarkerKey("ours")); }

  static StoreUrl DirectoryUrl() { return *StoreUrl::Parse("file:///nonexistent/root"); }
  static Task<Result<std::string>> OwnMarker(OpContext /*context*/) { co_return OwnerMarkerKey("ours"); }
  void Plant(const std::string& key) { EXPECT_TRUE(sim_.Run(root_.PutMarker(OpContext(), key, OwnerMarker())).ok()); }
  void Remove(const std::string& key) { EXPECT_TRUE(sim_.Run(root_.DeleteMarker(OpContext(), key)).ok()); }
  StatusCode Put(const std::string& key) {
    return sim_.Run(store_.Put(OpContext(), key, BufferChain(Buffer::CopyOf("x")), PutMode::kCreate)).code();
  }
  StatusCode Delete(const std::string& key) { return sim_.Run(store_.Delete(OpContext(), {key})).code(); }
  std::string FirstListed() { return sim_.Run(store_.List(OpContext(), "", "", 1))->objects.at(0).key; }

  SimScheduler sim_{1};
  Root root_{sim_.runtime(), DirectoryUrl(), std::make_unique<MemoryObjectStore>(sim_.runtime()), RemoteOptions()};
  OwnedObjectStore store_{sim_.runtime(), root_.backend(), root_, OwnMarker};
};

TEST_F(OwnedObjectStoreTest, ASecondMarkerStopsDeletionsButNotWrites) {
  ASSERT_EQ(Delete("a"), StatusCode::kOk);
  Plant(OwnerMarkerKey("theirs"));
  EXPECT_EQ(Put("a"), StatusCode::kOk);
  EXPECT_EQ(Delete("a"), StatusCode::kPreconditionFailed);
  EXPECT_EQ(sim_.Run(store_.RemoveLeftovers(OpContext(), WallTime::max())).status().code(),
            StatusCode::kPreconditionFailed);
  EXPECT_EQ(FirstListed(), "a");
  Remove(OwnerMarkerKey("theirs"));
  EXPECT_EQ(Delete("a"), StatusCode::kOk);
}

TEST_F(OwnedObjectStoreTest, ALostMarkerStopsWritesWithinAMinute) {
  ASSERT_EQ(Put("a"), StatusCode::kOk);
  Remove(OwnerMarkerKey("ours"));
  ASSERT_TRUE(sim_.Run(SleepFor(sim_.runtime(), OpContext(), std::chrono::minutes(1))).ok());
  EXPECT_EQ(Put("b"), StatusCode::kPreconditionFailed);
  EXPECT_EQ(sim_.Run(store_.StartUpload(OpContext(), "b", PutMode::kCreate)).status().code(),
            StatusCode::kPreconditionFailed);
  EXPECT_EQ(Delete("a"), StatusCode::kPreconditionFailed);
}

TEST_F(OwnedObjectStoreTest, ANestedMarkerStopsDeletionsOnceListed) {
  Plant("a/" + OwnerMarkerKey("theirs"));
  ASSERT_EQ(Put("b"), StatusCode::kOk);
  EXPECT_EQ(FirstListed(), "b");
  EXPECT_EQ(Delete("b"), StatusCode::kPreconditionFailed);
  Remove("a/" + OwnerMarkerKey("theirs"));
  EXPECT_EQ(Delete("b"), StatusCode::kOk);
}

}  // namespace
}  // namespace lakestream

#include "log/deployment/epoch_guard.h"

#include <gtest/gtest.h>

#include "base/try.h"
#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

class EpochGuardTest : public testing::Test {
 protected:
  EpochGuardTest() { record_.deployment_id = "3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b"; }
  void Store(const DeploymentRecord& record) {
    const std::string key(kDeploymentKey);
    ASSERT_TRUE(sim_.Run(backend_.Put(OpContext(), Partition::OfKey(key), key,
                                      Buffer::CopyOf(*EncodeDeploymentRecord(record)), WriteGuard()))
                    .ok());
  }
  Status Open(EpochGuard& guard) {
    return sim_.Run(guard.OpenSession(OpContext(), std::chrono::seconds(10))).status();
  }

  SimScheduler sim_{1};
  MemoryMetadataStore backend_{sim_.runtime(), MemoryMetadataOptions()};
  DeploymentRecord record_;
};

TEST_F(EpochGuardTest, SessionsBeginWhileTheEpochIsTheSame) {
  Store(record_);
  EpochGuard guard(sim_.runtime(), backend_, record_);
  EXPECT_TRUE(Open(guard).ok());
  // Whatever else changes.
  DeploymentRecord other = record_;
  other.grace_ms *= 2;
  Store(other);
  EXPECT_TRUE(Open(guard).ok());
}

TEST_F(EpochGuardTest, AnotherEpochOrDeploymentIsFenced) {
  EpochGuard guard(sim_.runtime(), backend_, record_);
  EXPECT_EQ(Open(guard).code(), StatusCode::kFenced);
  DeploymentRecord other = record_;
  other.epoch = 7;
  Store(other);
  const Status refused = Open(guard);
  EXPECT_EQ(refused.code(), StatusCode::kFenced);
  EXPECT_NE(refused.message().find("epoch=7 opened_with_epoch=1"), std::string_view::npos) << refused.ToString();
  other = record_;
  other.deployment_id[0] = '0';
  Store(other);
  EXPECT_EQ(Open(guard).code(), StatusCode::kFenced);
}

TEST_F(EpochGuardTest, NoSessionIsLeftBehind) {
  DeploymentRecord other = record_;
  other.epoch = 2;
  Store(other);
  auto backend = std::make_shared<MemoryMetadataBackend>(MemoryMetadataOptions());
  MemoryMetadataStore store(sim_.runtime(), backend);
  EpochGuard guard(sim_.runtime(), store, record_);
  EXPECT_EQ(Open(guard).code(), StatusCode::kFenced);
  EXPECT_TRUE(backend->SessionIds().empty());
}

/// Reads hang until `up_at`: on every shard, or only on the deployment record's.
class RecordOutage final : public ForwardingMetadataStore {
 public:
  RecordOutage(Runtime& runtime, MetadataStore& inner) : ForwardingMetadataStore(inner), runtime_(runtime) {}
  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    if (all_shards || ShardIdOf(requests.front().partition) == ShardIdOf(Partition::OfKey(kDeploymentKey))) {
      LS_CO_TRY(co_await SleepUntil(runtime_, context, up_at));
    }
    co_return co_await inner().Read(std::move(context), std::move(requests));
  }

  bool all_shards = false;
  MonotonicTime up_at;

 private:
  Runtime& runtime_;
};

TEST_F(EpochGuardTest, AFailedShardKeepsNoSessionFromOpening) {
  Store(record_);
  RecordOutage outage(sim_.runtime(), backend_);
  outage.up_at = sim_.Now() + std::chrono::hours(1);
  EpochGuard guard(sim_.runtime(), outage, record_);
  const MonotonicTime start = sim_.Now();
  EXPECT_TRUE(Open(guard).ok());
  EXPECT_LT(sim_.Now() - start, std::chrono::milliseconds(1100));
}

TEST_F(EpochGuardTest, AStoreThatComesBackEmptyIsFenced) {
  RecordOutage outage(sim_.runtime(), backend_);
  outage.all_shards = true;
  EpochGuard guard(sim_.runtime(), outage, record_);
  for (int ms = 50; ms < 5000; ms += 100) {
    outage.up_at = sim_.Now() + std::chrono::milliseconds(ms);
    EXPECT_EQ(Open(guard).code(), StatusCode::kFenced) << ms;
  }
}

}  // namespace
}  // namespace lakestream

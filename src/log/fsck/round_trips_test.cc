#include <gtest/gtest.h>

#include "log/catalog/stream_catalog.h"
#include "log/fsck/fsck.h"
#include "log/reader/testing/compacted_world.h"

namespace lakestream {
namespace {

/// Every read takes a second of simulated time.
class DistantStore final : public ForwardingMetadataStore {
 public:
  DistantStore(Runtime& runtime, MetadataStore& inner) : ForwardingMetadataStore(inner), runtime_(runtime) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    const Status slept = co_await SleepFor(runtime_, context, std::chrono::seconds(1));
    if (!slept.ok()) co_return slept;
    co_return co_await inner().Read(std::move(context), std::move(requests));
  }

 private:
  Runtime& runtime_;
};

TEST(FsckRoundTripsTest, ManyLogsShareThem) {
  constexpr int kLogs = 300;
  CompactedWorld world(1, ReaderOptions(), 4);
  Runtime& runtime = world.sim.runtime();
  CatalogStore catalog(runtime, world.memory_meta);
  const auto made = world.sim.Run(catalog.CreateStream(OpContext(), *StreamIdentifier::Parse("wide"), kLogs, {}));
  ASSERT_TRUE(made.ok()) << made.status().ToString();
  int serial = 1000;
  for (const LogId log : made->logs) {
    for (int i = 0; i < 2; ++i) {
      const std::string name = "2026/11/30/11/" + std::to_string(serial++) + "-3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b";
      world.Append(log, name, {{1, "x"}});
    }
  }
  DistantStore meta(runtime, world.memory_meta);
  const FsckStores stores{meta, world.objects, world.compacted, world.homes};
  const FindingSink sink = [](const Finding& finding) { ADD_FAILURE() << FindingText(finding); };
  const MonotonicTime started = runtime.Now();
  const Result<FsckTotals> totals = world.sim.Run(CheckDeployment(runtime, stores, OpContext(), FsckOptions(), sink));
  ASSERT_TRUE(totals.ok()) << totals.status().ToString();
  EXPECT_EQ(totals->logs, std::uint64_t{kLogs});
  EXPECT_LT(ToMillis(runtime.Now() - started) / 1000, kLogs / 2);
}

}  // namespace
}  // namespace lakestream

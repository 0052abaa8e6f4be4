#include "server/core/background.h"

#include <gtest/gtest.h>

#include <vector>

#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"
#include "server/core/log_throttle.h"

namespace lakestream::server {
namespace {

using std::chrono::seconds;

class BackgroundPasses : public testing::Test {
 protected:
  void NotePass() { passes_.push_back(std::chrono::floor<seconds>(runtime_.Now() - began_).count()); }
  void AdvanceTo(int second) { ASSERT_TRUE(sim_.Run(SleepUntil(runtime_, {}, began_ + seconds(second))).ok()); }
  void Stop() { ASSERT_TRUE(sim_.Run(work_.Stop()).ok()); }

  SimScheduler sim_{1};
  Runtime& runtime_ = sim_.runtime();
  MemoryMetadataStore metadata_{runtime_};
  const MonotonicTime began_ = runtime_.Now();
  std::vector<std::int64_t> passes_;  ///< the second in which each began
  BackgroundWork work_{runtime_};
};

TEST_F(BackgroundPasses, TheIntervalBeginsWhenAPassEnds) {
  work_.Spawn(RepeatEvery(runtime_, work_.context(), seconds(10), [this](OpContext op) -> Task<void> {
    NotePass();
    (void)co_await SleepFor(runtime_, op, seconds(15));
  }));
  AdvanceTo(61);
  Stop();
  EXPECT_EQ(passes_, (std::vector<std::int64_t>{10, 35, 60}));
  EXPECT_EQ(runtime_.Now() - began_, seconds(61)) << "the stop cancels the pass";
}

TEST_F(BackgroundPasses, APassChoosesTheNextDelayAndNoneFollowsTheStop) {
  work_.Spawn(Repeat(runtime_, work_.context(), Duration::zero(), [this](OpContext) -> Task<Duration> {
    NotePass();
    co_return seconds(2 * std::ssize(passes_));
  }));
  AdvanceTo(13);
  Stop();
  EXPECT_EQ(passes_, (std::vector<std::int64_t>{0, 2, 6, 12}));
}

TEST_F(BackgroundPasses, AChangeDuringAPassEndsThePollButNotTheGap) {
  const std::string key = "/record";
  const auto pass = [&](OpContext op) -> Task<ChangeWait> {
    NotePass();
    if (passes_.size() == 2) {
      const Result<WriteAnswer> put =
          co_await metadata_.Put(op, Partition::OfKey(key), key, Buffer::CopyOf("1"), WriteGuard());
      EXPECT_TRUE(put.ok());
    }
    co_return ChangeWait{seconds(2), seconds(10)};
  };
  work_.Spawn(FollowChanges(runtime_, metadata_, work_.context(), Partition::OfKey(key), pass));
  AdvanceTo(30);
  Stop();
  EXPECT_EQ(passes_, (std::vector<std::int64_t>{0, 12, 14, 26}));
}

TEST(LogThrottle, AdmitsOneLinePerInterval) {
  LogThrottle throttle(seconds(10));
  std::vector<int> admitted;
  for (const int second : {3, 3, 12, 13, 22, 40}) {
    if (throttle.Admit(MonotonicTime() + seconds(second))) admitted.push_back(second);
  }
  EXPECT_EQ(admitted, (std::vector<int>{3, 13, 40}));
}

}  // namespace
}  // namespace lakestream::server

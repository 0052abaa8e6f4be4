#include "runtime/limited_pool.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "runtime/thread_pool.h"

namespace lakestream::limited_pool_test {
namespace {

struct ManualPool final : BlockingPool {
  void Submit(Work work) override { submitted.push_back(std::move(work)); }
  std::deque<Work> submitted;
};

TEST(LimitedPoolTest, TakesNoMoreThreadsThanItsLimitAndGivesThemBack) {
  ManualPool pool;
  LimitedPool limited(pool, 2);
  for (int round = 0; round < 2; ++round) {
    std::vector<int> order;
    for (int i = 0; i < 5; ++i) limited.Submit([&order, i] { order.push_back(i); });
    ASSERT_EQ(pool.submitted.size(), 2U);
    for (Work& runner : std::exchange(pool.submitted, {})) runner();
    EXPECT_EQ(order, (std::vector<int>{0, 1, 2, 3, 4}));
  }
}

TEST(LimitedPoolTest, JobsFromManyThreadsNeverOverlapAndOutliveIt) {
  std::unique_ptr<BlockingPool> pool = MakeThreadPool(8);
  std::atomic<bool> running = false;
  int done = 0;
  const auto job = [&] {
    EXPECT_FALSE(running.exchange(true));
    ++done;
    running = false;
  };
  {
    LimitedPool limited(*pool, 1);
    std::vector<std::jthread> threads(4);
    for (std::jthread& thread : threads) {
      thread = std::jthread([&] {
        for (int i = 0; i < 5000; ++i) limited.Submit(job);
      });
    }
  }
  pool.reset();
  EXPECT_EQ(done, 20'000);
}

}  // namespace
}  // namespace lakestream::limited_pool_test

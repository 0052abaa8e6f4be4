#include "server/net/loop_relief.h"

#include <gtest/gtest.h>

#include <semaphore>

namespace lakestream::server {
namespace {

TEST(LoopReliefTest, WorkRunsWhileTwoHandlersBlockALoopOfOneThread) {
  std::counting_semaphore<> unblock(0);
  std::counting_semaphore<> ran(0);
  AsioRuntime asio(1);
  Executor& executor = asio.runtime().executor;
  for (int i = 0; i < 2; ++i) executor.Post([&] { unblock.acquire(); });
  executor.Post([&] { ran.release(); });
  LoopRelief relief(asio);
  bool relieved = false;
  for (int i = 0; i < 600 && !relieved; ++i) {
    relief.Check();
    relieved = ran.try_acquire_for(LoopRelief::kCheckInterval);
  }
  unblock.release(2);
  EXPECT_TRUE(relieved);
}

}  // namespace
}  // namespace lakestream::server

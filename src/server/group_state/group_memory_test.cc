#include "server/group_state/group_memory.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "runtime/sim/sim_runtime.h"
#include "runtime/when_all.h"
#include "server/core/fair_queue.h"

namespace lakestream::server::groups {
namespace {

// 6,400 bytes, of which one user may fill 5,600.
class GroupMemoryTest : public ::testing::Test {
 protected:
  using Charge = GroupMemory::Charge;

  bool Open(const std::string& user, std::size_t bytes, bool idle = false) {
    Charge& charge = charges_.emplace_back(memory_, user, Charge::Kind::kGroup);
    charge.OnEviction([this, &charge, user] {
      evicted_.push_back(user);
      charge.Release();
    });
    const bool added = memory_.Add(charge, static_cast<std::ptrdiff_t>(bytes)) == GroupMemory::Verdict::kAdded;
    if (added) {
      memory_.Update(charge, bytes, idle);
    } else {
      charge.Release();
    }
    return added;
  }
  int OpenAll(const std::string& user, std::size_t bytes) {
    int opened = 0;
    while (Open(user, bytes)) ++opened;
    return opened;
  }

  SimScheduler sim_{1};
  Limits limits_{sim_.runtime()};
  GroupMemory memory_{limits_, 6400, 100};
  std::deque<Charge> charges_;
  std::vector<std::string> evicted_;
};

TEST_F(GroupMemoryTest, OneUserMayTakeEverythingUntilOthersNeedTheirShare) {
  EXPECT_EQ(OpenAll("a", 200), 28);
  EXPECT_EQ(OpenAll("b", 200), 14);
  EXPECT_EQ(OpenAll("a", 200), 0);
  EXPECT_EQ(OpenAll("c", 200), 9);
  EXPECT_EQ(memory_.bytes(), 5600U);
  charges_.clear();
  EXPECT_EQ(memory_.bytes() + memory_.groups(), 0U);
}

TEST_F(GroupMemoryTest, TheNumberOfGroupsIsSharedToo) {
  EXPECT_EQ(OpenAll("a", 1), 100);
  EXPECT_EQ(OpenAll("b", 1), 50);
  EXPECT_EQ(memory_.groups(), 100U);
}

TEST_F(GroupMemoryTest, ALargeUserEvictsUnclaimedAndItsOwnIdleGroupsButNotThoseOfSmallerUsers) {
  ASSERT_TRUE(Open("small", 200, true) && Open("large", 200, true) && Open("", 200));
  EXPECT_EQ(OpenAll("large", 200), 27);
  EXPECT_EQ(evicted_, (std::vector<std::string>{"", "large"}));
  EXPECT_FALSE(Open("", 200));
}

TEST_F(GroupMemoryTest, ResponsesThatCannotBeEvictedLeaveRoomForSmallUsers) {
  for (int i = 0; i < 70; ++i) memory_.Add(charges_.emplace_back(memory_, "a", Charge::Kind::kResponse), 100);
  EXPECT_EQ(memory_.bytes(), 6000U);
  EXPECT_TRUE(Open("b", 100));
}

TEST_F(GroupMemoryTest, GrowthThatWasNotForeseenEvictsTheLargestUser) {
  ASSERT_TRUE(Open("b", 500) && Open("a", 2000) && Open("a", 2000));
  memory_.Update(charges_.back(), 4000, false);
  memory_.Trim();
  EXPECT_EQ(evicted_, std::vector<std::string>{"a"});
  EXPECT_EQ(memory_.bytes(), 4500U);
}

Task<bool> TakeTurn(Runtime& runtime, FairQueue& queue, OpContext context, std::string client, std::string& order) {
  const Result<FairQueue::Turn> turn = co_await queue.Acquire(context, client);
  if (!turn.ok()) co_return false;
  order += client;
  (void)co_await SleepFor(runtime, OpContext(), std::chrono::seconds(1));
  co_return true;
}

TEST(FairQueueTest, ClientsAlternateAndOneThatGivesUpHoldsNothing) {
  SimScheduler sim(1);
  FairQueue queue(sim.runtime().executor, 1);
  std::string order;
  std::vector<Task<bool>> tasks;
  for (const char* client : {"a", "a", "a", "a", "b", "b"}) {
    tasks.push_back(TakeTurn(sim.runtime(), queue, OpContext(), client, order));
  }
  const OpContext brief = OpContext().WithDeadline(sim.runtime().Now() + std::chrono::milliseconds(1));
  tasks.push_back(TakeTurn(sim.runtime(), queue, brief, "c", order));
  const auto served = sim.RunUntilDone(WhenAll(sim.runtime(), std::move(tasks)));
  EXPECT_EQ(std::ranges::count(served.value(), true), 6);
  EXPECT_EQ(order, "aababa");
}

}  // namespace
}  // namespace lakestream::server::groups

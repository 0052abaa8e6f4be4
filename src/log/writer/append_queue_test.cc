#include "log/writer/append_queue.h"

#include <gtest/gtest.h>

#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

class AppendQueueTest : public ::testing::Test {
 protected:
  PendingAppendPtr Add(std::int64_t log, std::size_t bytes, CallerId caller = 0) {
    AppendRequest request;
    request.log = LogId(log);
    request.payload = Buffer(std::string(bytes, 'x'));
    request.caller = caller;
    auto append = std::make_shared<PendingAppend>(std::move(request));
    append->turn = ++turns_;
    queue_.Add(append);
    return append;
  }

  void AddStaged(std::int64_t first_log, std::int64_t logs, bool catches_up) {
    for (std::int64_t log = first_log; log < first_log + logs; ++log) {
      AppendRequest request{.log = LogId(log), .payload = Buffer(std::string("x"))};
      auto append = std::make_shared<PendingAppend>(std::move(request));
      append->turn = ++turns_;
      append->catches_up = catches_up;
      queue_.Add(append, std::nullopt);
    }
  }
  std::size_t TakeStagedLogs() {
    return queue_.TakeStaged(1000, [](LogId) { return true; }).size();
  }

  /// The log ids and entry counts of an object, for example "1:2 5:1".
  static std::string Shape(const std::vector<SectionPtr>& sections) {
    std::string shape;
    for (const SectionPtr& section : sections) {
      shape += (shape.empty() ? "" : " ") + section->log.ToString() + ":" + std::to_string(section->entries.size());
    }
    return shape;
  }

  SimScheduler scheduler_{1};
  AppendQueue queue_;
  std::uint64_t turns_ = 0;
};

TEST_F(AppendQueueTest, AFlushTakesAllLogsInOrderAsOneObject) {
  Add(5, 10);
  Add(1, 10);
  Add(1, 0);
  EXPECT_EQ(queue_.ready_entries(), 3);
  EXPECT_EQ(queue_.ready_bytes(), 20);
  EXPECT_EQ(queue_.ready_logs(), 2);
  EXPECT_EQ(Shape(queue_.TakeObject(1000)), "1:2 5:1");
  EXPECT_TRUE(queue_.empty());
  EXPECT_EQ(queue_.ready_entries(), 0);
  EXPECT_EQ(queue_.ready_bytes(), 0);
}

TEST_F(AppendQueueTest, AnObjectTakesTheLogsThatWaitedLongest) {
  for (int round = 0; round < 2; ++round) {
    for (std::int64_t log = 5; log >= 1; --log) Add(log, 25);
  }
  EXPECT_EQ(Shape(queue_.TakeObject(100)), "4:2 5:2");
  EXPECT_EQ(Shape(queue_.TakeObject(100)), "2:2 3:2");
  EXPECT_EQ(Shape(queue_.TakeObject(100)), "1:2");
}

TEST_F(AppendQueueTest, ManyLogsThatCatchUpWaitForOneCommitOfTheOthersAtMost) {
  AddStaged(100, 50, true);
  EXPECT_EQ(TakeStagedLogs(), 50);
  for (int round = 0; round < 2; ++round) {
    AddStaged(100, 50, true);
    AddStaged(1, 2, false);
    EXPECT_EQ(TakeStagedLogs(), 2);
    AddStaged(1, 2, false);
    EXPECT_EQ(TakeStagedLogs(), 52);
  }
  AddStaged(100, 5, true);
  AddStaged(1, 2, false);
  EXPECT_EQ(TakeStagedLogs(), 7);
}

TEST_F(AppendQueueTest, ALogIsCutAtTheTargetUnlessLittleWouldRemain) {
  for (int i = 0; i < 21; ++i) Add(1, 10);
  EXPECT_EQ(Shape(queue_.TakeObject(100)), "1:10");
  EXPECT_EQ(Shape(queue_.TakeObject(100)), "1:11");
  Add(1, 1000);
  Add(1, 10);
  EXPECT_EQ(Shape(queue_.TakeObject(100)), "1:1");
}

TEST_F(AppendQueueTest, ASectionKeepsTheOrderAndSumsOfItsLog) {
  const PendingAppendPtr first = Add(1, 3);
  const PendingAppendPtr second = Add(1, 4);
  const SectionPtr section = queue_.TakeObject(1000).at(0);
  EXPECT_EQ(section->entries, (std::vector<PendingAppendPtr>{first, second}));
  EXPECT_EQ(section->records, 2);
  EXPECT_EQ(section->bytes, 7);
}

TEST_F(AppendQueueTest, ABlockedLogIsInNoFlushAndCountsForNone) {
  Add(1, 10);
  Add(2, 10);
  queue_.Block(LogId(1));
  Add(1, 10);
  EXPECT_EQ(queue_.ready_entries(), 1);
  EXPECT_EQ(queue_.ready_bytes(), 10);
  EXPECT_EQ(Shape(queue_.TakeObject(1000)), "2:1");
  EXPECT_FALSE(queue_.empty());
  queue_.Unblock(LogId(1));
  EXPECT_EQ(queue_.ready_bytes(), 20);
  EXPECT_EQ(Shape(queue_.TakeObject(1000)), "1:2");
}

TEST_F(AppendQueueTest, ASectionThatMovesGoesBeforeWhatIsQueuedAndAlone) {
  Add(1, 10);
  const SectionPtr section = queue_.TakeObject(1000).at(0);
  Add(1, 10);
  queue_.AddSection(section, MonotonicTime());
  EXPECT_EQ(queue_.ready_entries(), 2);
  const auto objects = queue_.TakeObject(1000);
  ASSERT_EQ(Shape(objects), "1:1");
  EXPECT_EQ(objects[0], section);
  EXPECT_EQ(Shape(queue_.TakeObject(1000)), "1:1");
  EXPECT_TRUE(queue_.empty());
}

TEST_F(AppendQueueTest, AnAppendCanBeWithdrawnUntilItIsInASection) {
  const PendingAppendPtr first = Add(1, 10);
  const PendingAppendPtr second = Add(1, 20);
  EXPECT_TRUE(queue_.Remove(first));
  EXPECT_FALSE(queue_.Remove(first));
  EXPECT_EQ(queue_.ready_bytes(), 20);
  (void)queue_.TakeObject(1000);
  EXPECT_FALSE(queue_.Remove(second));
}

TEST_F(AppendQueueTest, TakesTheAppendsOfACallerOnly) {
  Add(1, 10, 7);
  const PendingAppendPtr other = Add(1, 20, 8);
  Add(2, 30, 7);
  EXPECT_EQ(queue_.TakeByCaller(LogId(1), {7}).size(), 1u);
  EXPECT_EQ(queue_.ready_bytes(), 50);
  EXPECT_EQ(Shape(queue_.TakeObject(1000)), "1:1 2:1");
}

TEST_F(AppendQueueTest, TakesAllAppendsAlsoOfBlockedLogs) {
  Add(1, 10);
  Add(2, 10);
  queue_.Block(LogId(1));
  EXPECT_EQ(queue_.TakeAllAppends().size(), 2u);
  EXPECT_EQ(queue_.ready_entries(), 0);
}

}  // namespace
}  // namespace lakestream

#include "log/writer/pending_append.h"

#include <gtest/gtest.h>

#include <vector>

#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

struct NotesItsNumber final : AppendCallback {
  NotesItsNumber(int n, std::vector<int>* w) : number(n), woken(w) {}
  void OnAppendDone(Result<LogEntryHeader> /*result*/) override { woken->push_back(number); }

  const int number;
  std::vector<int>* const woken;
};

PendingAppendPtr Answered(int number, std::vector<int>* woken) {
  auto append = std::make_shared<PendingAppend>(AppendRequest());
  append->callback = std::make_shared<NotesItsNumber>(number, woken);
  append->answer.emplace(LogEntryHeader());
  return append;
}

TEST(AnswerQueue, WakesEachOnceInOrderAndNeverInsidePush) {
  SimScheduler scheduler(1);
  AnswerQueue answers(scheduler.runtime().executor);
  constexpr int kMany = 1000;
  std::vector<int> woken;
  std::vector<int> expected;
  for (int i = 0; i < kMany; ++i) {
    answers.Push(Answered(i, &woken));
    expected.push_back(i);
  }
  EXPECT_TRUE(woken.empty());
  EXPECT_TRUE(scheduler.RunUntilIdle().ok());
  EXPECT_EQ(woken, expected);
  // After a pause, too.
  answers.Push(Answered(kMany, &woken));
  EXPECT_TRUE(scheduler.RunUntilIdle().ok());
  EXPECT_EQ(woken.back(), kMany);
}

TEST(AnswerQueue, OneTurnWakesAllThatAreWaiting) {
  SimScheduler scheduler(1);
  AnswerQueue answers(scheduler.runtime().executor);
  std::vector<int> woken;
  std::size_t woken_before_other_work = 0;
  answers.OnRelease([&](AnswerQueue::Batch /*batch*/) {
    if (woken.empty()) scheduler.runtime().executor.Post([&] { woken_before_other_work = woken.size(); });
  });
  for (int i = 0; i < 1000; ++i) answers.Push(Answered(i, &woken));
  EXPECT_TRUE(scheduler.RunUntilIdle().ok());
  EXPECT_EQ(woken_before_other_work, 1000U);
}

TEST(AnswerQueue, MayGoBeforeItsAppendsAreWoken) {
  SimScheduler scheduler(1);
  std::vector<int> woken;
  AnswerQueue(scheduler.runtime().executor).Push(Answered(1, &woken));
  EXPECT_TRUE(scheduler.RunUntilIdle().ok());
  EXPECT_EQ(woken, std::vector<int>{1});
}

}  // namespace
}  // namespace lakestream

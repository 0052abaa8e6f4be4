// Pacing with a disk's defaults, under which every object may be free. All times are virtual, so the figures are exact.

#include <algorithm>

#include "log/writer/testing/writer_fixture.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

class FreeObjectsTest : public WriterFixture {
 protected:
  static constexpr Duration kPut = DelayedObjectStore::kWriteLatency;

  /// The budget allows a tenth of the PUTs that the store can do in turn.
  void OpenWithFreeBytes(std::int64_t free_object_bytes) {
    WriterOptions options;
    options.put_budget_per_second = 1;
    options.linger_max = 1s;
    options.free_object_bytes = free_object_bytes;
    Open(options);
  }

  /// The longest latency of a caller that waits for each of 20 appends.
  Duration SlowestInTurn(const Buffer& payload) {
    Duration slowest{};
    for (int i = 0; i < 20; ++i) {
      const SubmittedPtr append = Submit(0, payload);
      Drain(0);
      EXPECT_EQ(append->code(), StatusCode::kOk);
      slowest = std::max(slowest, append->latency);
    }
    return slowest;
  }
};

TEST_F(FreeObjectsTest, AWaitingCallerNeverWaitsForTheBudget) {
  OpenWithFreeBytes(1);
  EXPECT_LT(SlowestInTurn(Bytes(200)), kPut + 1ms);
  EXPECT_LT(SlowestInTurn(Bytes(0)), kPut + 1ms);
}

TEST_F(FreeObjectsTest, WithoutThemTheBudgetBinds) {
  OpenWithFreeBytes(0);
  EXPECT_GT(SlowestInTurn(Bytes(200)), 900ms);
}

TEST_F(FreeObjectsTest, AppendsBehindAPutShareTheNextObject) {
  OpenWithFreeBytes(1);
  std::vector<SubmittedPtr> all;
  for (int i = 0; i < 2000; ++i) {
    all.push_back(Submit(i % 1000, Bytes(200)));
    RunFor(1ms);
  }
  RunFor(1s);
  for (const SubmittedPtr& append : all) {
    EXPECT_EQ(append->code(), StatusCode::kOk);
    EXPECT_LT(append->latency, 2 * kPut + 10ms);
  }
  EXPECT_LE(s3_.writes, 2s / kPut + 1);
  EXPECT_EQ(s3_.max_puts_in_flight, 1);
}

TEST_F(FreeObjectsTest, WaitingCallersShareOneObject) {
  OpenWithFreeBytes(1);
  std::vector<SubmittedPtr> latest(16);
  int appends = 0;
  // One after the other, they send again within 1.6 ms of their responses.
  for (int step = 0; step < 100'000 && appends < 160; ++step) {
    SubmittedPtr& append = latest[step % latest.size()];
    if (append == nullptr || append->result) append = Submit(appends++ % 16, Bytes(200));
    RunFor(100us);
  }
  RunFor(1s);
  ASSERT_EQ(appends, 160);
  for (const SubmittedPtr& append : latest) EXPECT_EQ(append->code(), StatusCode::kOk);
  EXPECT_LE(s3_.writes, 13) << "the first append goes alone, and later objects wait for at least 14 of the 16";
}

TEST_F(FreeObjectsTest, AFewCallersAreNotGathered) {
  OpenWithFreeBytes(1);
  for (int i = 0; i < 3; ++i) Submit(0, Bytes(200));
  Drain(0);
  EXPECT_LT(SlowestInTurn(Bytes(200)), kPut + 1ms);
}

TEST_F(FreeObjectsTest, AnAppendAfterAPauseDoesNotWaitForAnEarlierWindow) {
  OpenWithFreeBytes(1);
  for (int i = 0; i < 5; ++i) Submit(0, Bytes(64 << 10));
  RunFor(1s);
  EXPECT_LT(SlowestInTurn(Bytes(200)), kPut + 1ms);
}

}  // namespace
}  // namespace lakestream

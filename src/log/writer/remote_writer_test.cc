// The writer's cost and latency with RemoteWriterOptions. All times are virtual, so the figures are exact.

#include <algorithm>

#include "format/entry_index.h"
#include "format/index_key.h"
#include "log/writer/testing/writer_fixture.h"
#include "objstore/throttle.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMiB = std::size_t{1} << 20U;

class RemoteWriterTest : public WriterFixture {
 protected:
  /// Submits at a steady rate, round-robin, and returns the latencies in ascending order.
  std::vector<Duration> Steady(int appends, Duration gap, int logs, const Buffer& payload, int per_gap = 1) {
    std::vector<SubmittedPtr> all;
    for (int i = 0; i < appends; ++i) {
      all.push_back(Submit(i % logs, payload));
      if (i % per_gap == per_gap - 1) RunFor(gap);
    }
    RunFor(3s);
    std::vector<Duration> latencies;
    for (const SubmittedPtr& append : all) {
      EXPECT_EQ(append->code(), StatusCode::kOk);
      latencies.push_back(append->latency);
    }
    std::sort(latencies.begin(), latencies.end());
    return latencies;
  }
  static double Seconds(Duration time) { return std::chrono::duration<double>(time).count(); }
};

TEST_F(RemoteWriterTest, AnIdleAppendTakesOnePut) {
  Open(RemoteWriterOptions());
  EXPECT_LT(Steady(20, 1s, 1, Bytes(1024)).back(), DelayedObjectStore::kWriteLatency + 1ms);
  EXPECT_EQ(s3_.writes, 20) << "a steady store is never hedged";
}

TEST_F(RemoteWriterTest, TenPutsPerSecondForOneLog) {
  Open(RemoteWriterOptions());
  Steady(2000, 10ms, 1, Bytes(100));
  EXPECT_LE(s3_.writes, 20 * 10 + 1);
}

TEST_F(RemoteWriterTest, TenPutsPerSecondWhenEveryAppendHasItsOwnLog) {
  Open(RemoteWriterOptions());
  Steady(2000, 10ms, 10'000, Bytes(100));
  EXPECT_LE(s3_.writes, 20 * 10 + 1);
}

TEST_F(RemoteWriterTest, AClientsWindowOfFreeAppendsSharesOneObject) {
  WriterOptions options;
  options.put_budget_per_second = 1;
  options.linger_max = 1s;
  options.free_object_bytes = 8 << 10;
  Open(options);
  const Buffer payload = Bytes(64 << 10);
  std::vector<SubmittedPtr> all;
  for (int step = 0; step < 20'000 && all.size() < 50; ++step) {
    if (all.size() < 5 || all[all.size() - 5]->result) all.push_back(Submit(0, payload));
    RunFor(200us);
  }
  RunFor(1s);
  ASSERT_EQ(all.size(), 50U);
  for (const SubmittedPtr& append : all) EXPECT_EQ(append->code(), StatusCode::kOk);
  EXPECT_LE(s3_.writes, 11) << "the first append goes alone; without gathering, every window takes two objects";
  EXPECT_LT(all[45]->latency, DelayedObjectStore::kWriteLatency + 10ms);
}

TEST_F(RemoteWriterTest, HedgingHalvesTheTailForFewPuts) {
  Open(RemoteWriterOptions());
  s3_.slow_one_in = 100;
  const std::vector<Duration> latencies = Steady(4000, 10ms, 1, Bytes(100));
  EXPECT_LT(latencies.back(), 500ms) << "a slow PUT takes 1 s";
  const WriterStats stats = writer_->stats();
  EXPECT_GE(stats.hedge_wins, 3);
  EXPECT_LE(s3_.writes, stats.objects * 102 / 100);

  const KeyRange range{Partition::OfLog(LogId(0)), FirstIndexKey(LogId(0)), LastIndexKey(LogId(0))};
  const Result<ScanPage> page = scheduler_.Run(meta_store_.Scan(OpContext(), range, "", 10'000));
  for (const MetadataRecord& record : page->records) {
    const std::string location = DecodeEntryIndex(record.value.span(), record.key)->location;
    EXPECT_TRUE(scheduler_.Run(objects_.Head(OpContext(), location)).ok()) << "the index references the winner";
  }
}

TEST_F(RemoteWriterTest, HedgesStayWithinTheirBudgetWhenManyPutsAreSlow) {
  Open(RemoteWriterOptions());
  s3_.slow_one_in = 4;
  Steady(2000, 10ms, 1, Bytes(100));
  const WriterStats stats = writer_->stats();
  EXPECT_GT(stats.hedged_puts, 0);
  EXPECT_LE(stats.hedged_puts, 1 + stats.objects / 20);
}

TEST_F(RemoteWriterTest, AFailedHedgeDoesNotFailTheAppend) {
  Open(RemoteWriterOptions());
  Steady(5, 1s, 1, Bytes(1));
  faults_.OnNext(ObjectOp::kPut, "", Fault::Delay(1s));
  faults_.OnNext(ObjectOp::kPut, "", Fault::Fail(ResourceExhausted("no room")));
  EXPECT_GT(Steady(1, 1s, 1, Bytes(1)).back(), 1s);
  EXPECT_EQ(writer_->stats().hedged_puts, 1);
  EXPECT_EQ(writer_->stats().hedge_wins, 0);
}

TEST_F(RemoteWriterTest, AThrottlingStoreGetsTimeAndNoHedges) {
  Open(RemoteWriterOptions());
  Steady(5, 1s, 1, Bytes(1));
  faults_.OnNext(ObjectOp::kPut, "", Fault::Fail(Throttled(1s)));
  faults_.OnNext(ObjectOp::kPut, "", Fault::Delay(1s));
  EXPECT_GT(Steady(1, 1s, 1, Bytes(1)).back(), 1s + 250ms + 1s);
  EXPECT_EQ(writer_->stats().hedged_puts, 0);
}

TEST_F(RemoteWriterTest, RejectedCredentialsFailAtOnce) {
  Open(RemoteWriterOptions());
  faults_.OnNext(ObjectOp::kPut, "", Fault::Fail(PermissionDenied("wrong secret")));
  const SubmittedPtr append = Submit(1, Bytes(1));
  Drain(1);
  EXPECT_EQ(append->code(), StatusCode::kPermissionDenied);
  EXPECT_EQ(s3_.writes, 0);
}

TEST_F(RemoteWriterTest, TheAttemptTimeoutDoublesForASlowLink) {
  Open(RemoteWriterOptions());
  for (int i = 0; i < 2; ++i) faults_.OnNext(ObjectOp::kPut, "", Fault::Delay(8s));
  const SubmittedPtr append = Submit(1, Bytes(1));
  Drain(1);
  EXPECT_EQ(append->code(), StatusCode::kOk);
  EXPECT_EQ(writer_->stats().put_timeouts, 1);
  EXPECT_LT(append->latency, 5s + 8s + 200ms);
}

TEST_F(RemoteWriterTest, ABacklogIsCutAtTheTargetSizeAndWrittenAtTheRawRate) {
  Open(RemoteWriterOptions());
  s3_.discard_writes = true;
  s3_.slow_one_in = 100;
  const Buffer payload = Bytes(kMiB / 4);
  const MonotonicTime start = rt().Now();
  for (int i = 0; i < 4 * 4096; ++i) Submit(1, payload);
  Drain(1);
  const double raw_seconds =
      4096.0 / 64 * Seconds(DelayedObjectStore::kWriteLatency + DelayedObjectStore::TransferTime(8 * kMiB));
  EXPECT_GT(raw_seconds / Seconds(rt().Now() - start), 0.9);
  EXPECT_LE(s3_.largest_put, 9 * kMiB + 1024);
  EXPECT_LE(s3_.writes, 512 * 105 / 100);
}

TEST_F(RemoteWriterTest, FullObjectsKeepToTheIndexBudget) {
  WriterOptions options = RemoteWriterOptions();
  options.index_put_budget_per_second = 200.0 / meta_store_.backend()->shards();
  options.target_object_bytes = 8 * kMiB / 25;
  options.max_queued_bytes = 256 * kMiB / 25;
  Open(options);
  s3_.discard_writes = true;
  // A 25th of 5,000 logs at 100 MiB/s: objects filled in arrival order would need 1,000 index puts a second.
  const std::vector<Duration> latencies = Steady(10'000, 10ms, 200, Bytes(4096), 10);
  EXPECT_LE(writer_->stats().index_puts, 200 * (10 + 3));
  EXPECT_LT(latencies.back(), options.linger_max_busy + 500ms);
}

}  // namespace
}  // namespace lakestream

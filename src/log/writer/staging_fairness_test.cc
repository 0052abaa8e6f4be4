// Who is staged when writers compete, with the defaults for PostgreSQL and S3. All times are virtual.

#include <deque>

#include "log/writer/testing/writer_fixture.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

class StagingFairnessTest : public WriterFixture {
 protected:
  static constexpr std::int64_t kBudget = 4 << 20;
  static constexpr std::int64_t kLogsPerTopic = 1000;
  static constexpr Duration kTrip = 2ms;

  /// Sends requests at a steady rate, to its logs in turn.
  struct Producer {
    std::int64_t first_log = 0;
    std::int64_t rate = 0;  ///< bytes per second
    std::int64_t batch = 16 << 10;
    std::int64_t logs = 1;
    std::int64_t batches_per_request = 1;
    std::size_t window = SIZE_MAX;  ///< batches in flight
    Duration from{};
    Duration until = 1h;
    std::vector<SubmittedPtr> sent = {};

    bool IsDue(Duration elapsed) const {
      const bool blocked = sent.size() >= window && !sent[sent.size() - window]->result;
      return !blocked && elapsed < until && std::ssize(sent) * batch * 1000 <= rate * ToMillis(elapsed - from);
    }
    /// Batches that have waited for the bucket.
    std::int64_t slow() const {
      return std::ranges::count_if(
          sent, [](const SubmittedPtr& append) { return append->latency >= DelayedObjectStore::kWriteLatency; });
    }
  };

  StagingFairnessTest() : WriterFixture(1) {}

  void Start(std::int64_t budget = kBudget) {
    WriterOptions options = RemoteWriterOptions();
    options.staging.enabled = true;
    options.staging.bytes_per_second = budget;
    options.staging.commits_per_second = 500;
    WriterHooks hooks;
    hooks.staging_group = [](LogId log) { return log.value() / kLogsPerTopic; };
    s3_.discard_writes = true;
    meta_faults_.Always(MetadataOp::kSequencedPut, "", MetadataFault::Delay(kTrip));
    Open(options, std::move(hooks));
  }

  /// In a topic of its own, unless it names a log.
  const Producer& Add(Producer producer) {
    if (producer.first_log == 0) producer.first_log = (std::ssize(producers_) + 1) * kLogsPerTopic;
    return producers_.emplace_back(std::move(producer));
  }

  /// Also checks that every batch is stored in its order.
  void Produce(Duration time) {
    const Buffer bytes = Bytes(1 << 20);
    for (Duration elapsed{}; elapsed < time; elapsed += 1ms) {
      for (Producer& p : producers_) {
        while (p.IsDue(elapsed) || std::ssize(p.sent) % p.batches_per_request != 0) {
          p.sent.push_back(Submit(p.first_log + std::ssize(p.sent) % p.logs, bytes.Slice(0, p.batch)));
        }
      }
      RunFor(1ms);
    }
    RunFor(5s);
    for (const Producer& p : producers_) {
      for (std::int64_t i = 0; i < std::ssize(p.sent); ++i) {
        ASSERT_EQ(p.sent[i]->code(), StatusCode::kOk);
        ASSERT_EQ((*p.sent[i]->result)->offset, Offset(i / p.logs));
      }
    }
  }

  std::int64_t Unstaged(StagingLimit limit) { return writer_->stats().unstaged_bytes[static_cast<std::size_t>(limit)]; }

  std::deque<Producer> producers_;
};

class StagingFairnessProperty : public StagingFairnessTest, public testing::WithParamInterface<int> {};

TEST_P(StagingFairnessProperty, SmallWritersThatFitTheBudgetStayStagedBesideBulkLoads) {
  // A quarter of the default, which saves time.
  constexpr std::int64_t kRate = kBudget / 4;
  // --gtest_random_seed gives other mixes.
  Random& random = scheduler_.Stream(std::to_string(GetParam() + 1000 * GTEST_FLAG_GET(random_seed)));
  const auto draw = [&](std::int64_t low, std::int64_t high) {
    return low + static_cast<std::int64_t>(random.Below(static_cast<std::uint64_t>(high - low + 1)));
  };
  std::vector<const Producer*> small;
  const std::int64_t fastest = kRate * 9 / 10 / draw(1, 12);
  for (std::int64_t left = kRate * 9 / 10; left > 1000; left -= small.back()->rate) {
    const std::int64_t rate = std::min(left, draw(1000, fastest));
    small.push_back(&Add({.rate = rate,
                          .batch = rate / draw(15, 50),
                          .logs = draw(1, 3),
                          .window = static_cast<std::size_t>(draw(1, 5)),
                          .from = draw(3000, 4000) * 1ms}));
  }
  // A new load looks small until it has written more than the others, so only one starts after the small writers.
  for (std::int64_t load = draw(2, 6); load > 0; --load) {
    const std::int64_t rate = std::max(2 * fastest, kRate / 2) * draw(1, 4);
    const std::int64_t logs = draw(0, 1) == 0 ? 1 : draw(2, 300);
    Add({.rate = rate,
         .batch = std::min<std::int64_t>(rate >> draw(1, 9), 1 << 20),
         .logs = logs,
         .batches_per_request = draw(1, 4),
         .from = load == 1 ? 5s : draw(0, 1000) * 1ms,
         .until = draw(6, 12) * 1s});
  }
  Start(kRate);
  Produce(8s);
  for (const Producer* p : small) EXPECT_EQ(p->slow(), 0) << "of " << p->sent.size() << " at the rate " << p->rate;
  EXPECT_GT(Unstaged(StagingLimit::kRate) + Unstaged(StagingLimit::kSize), 0);
  EXPECT_LE(writer_->stats().staged_bytes, (8 + 2) * kRate);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StagingFairnessProperty, testing::Range(0, 10));

/// The parameter is the budget in MiB/s.
class StagingBudgetProperty : public StagingFairnessProperty {
 protected:
  /// Like Java's producer, it batches what arrives while five requests are in flight.
  struct BatchingClient {
    struct Request {
      Duration sent;
      std::int64_t bytes;
      std::vector<SubmittedPtr> batches;

      bool done() const {
        return std::ranges::all_of(batches, [](const SubmittedPtr& b) { return b->result.has_value(); });
      }
      bool slow() const {
        return std::ranges::any_of(
            batches, [](const SubmittedPtr& b) { return b->latency >= DelayedObjectStore::kWriteLatency; });
      }
    };
    std::int64_t first_log;
    std::int64_t logs;
    std::int64_t rate;
    std::int64_t unsent = 0;
    std::vector<Request> requests = {};
  };
  static constexpr Duration kLinger = 10ms;
  static constexpr std::int64_t kMaxRequestBytes = 1'000'000;

  static std::int64_t budget() { return std::int64_t{GetParam()} << 20; }
  std::int64_t Draw(std::int64_t low, std::int64_t high) {
    return low + static_cast<std::int64_t>(random_.Below(static_cast<std::uint64_t>(high - low + 1)));
  }

  void Send(BatchingClient& client) {
    std::vector<BatchingClient::Request>& sent = client.requests;
    while (client.unsent > 0 && (sent.size() < 5 || sent[sent.size() - 5].done())) {
      const std::int64_t bytes = std::min(client.unsent, kMaxRequestBytes);
      const std::int64_t width = std::min(client.logs, 1 + bytes / 16'384);
      sent.push_back({elapsed_, bytes, {}});
      for (std::int64_t i = 0, first = Draw(0, client.logs - 1); i < width; ++i) {
        const std::int64_t log = client.first_log + (first + i) % client.logs;
        sent.back().batches.push_back(Submit(log, payload_.Slice(0, bytes / width)));
      }
      client.unsent -= bytes;
    }
  }

  /// `factor` multiplies the rates.
  void Run(Duration time, std::int64_t factor = 1, bool paused = false) {
    for (const Duration until = elapsed_ + time; elapsed_ < until; elapsed_ += kLinger) {
      for (BatchingClient& client : clients_) {
        client.unsent += factor * client.rate * ToMillis(kLinger) / 1000;
        if (!paused) Send(client);
      }
      RunFor(kLinger);
    }
  }

  /// Runs for a second. Returns the bytes whose requests did not wait for the bucket, and all bytes.
  std::pair<std::int64_t, std::int64_t> Measure() {
    const Duration from = elapsed_;
    Run(1s);
    RunFor(1s);
    std::int64_t fast = 0;
    std::int64_t all = 0;
    for (const BatchingClient& client : clients_) {
      for (const BatchingClient::Request& request : client.requests) {
        EXPECT_TRUE(request.done());
        all += request.sent >= from ? request.bytes : 0;
        fast += request.sent >= from && !request.slow() ? request.bytes : 0;
      }
    }
    return {fast, all};
  }

  Random& random_ = scheduler_.Stream(std::to_string(GetParam() + 1000 * GTEST_FLAG_GET(random_seed)));
  const Buffer payload_ = Bytes(kMaxRequestBytes);
  std::vector<BatchingClient> clients_;
  Duration elapsed_{};
};

TEST_P(StagingBudgetProperty, ALoadThatFitsIsStagedAgainAfterABurstAndAPause) {
  const std::int64_t count = Draw(1, 3);
  const std::int64_t rate = budget() * Draw(50, 85) / 100 / count;
  for (std::int64_t i = 1; i <= count; ++i) clients_.push_back({i * kLogsPerTopic, Draw(0, 2) == 0 ? 1 : 100, rate});
  Start(budget());
  Run(200ms, 4);
  Run(Draw(300, 800) * 1ms, 1, true);
  Run(4s);
  const auto [fast, all] = Measure();
  EXPECT_EQ(fast, all) << count << " clients at the rate " << rate;
  EXPECT_GE(all, count * rate * 99 / 100);
}

TEST_P(StagingBudgetProperty, BytesAboveTheBudgetAreStagedOnlyIfTheirRequestGains) {
  const std::int64_t count = Draw(1, 10);
  const std::int64_t rate = budget() * Draw(140, 200) / 100 / count;
  for (std::int64_t i = 1; i <= count; ++i) clients_.push_back({i * kLogsPerTopic, 30, rate});
  Start(budget());
  Run(3s);
  const std::int64_t before = writer_->stats().staged_bytes;
  const auto [fast, all] = Measure();
  EXPECT_LE(writer_->stats().staged_bytes - before - fast, all / 10) << count << " clients at the rate " << rate;
}

INSTANTIATE_TEST_SUITE_P(Budgets, StagingBudgetProperty, testing::Values(1, 2, 4, 16, 64));

TEST_F(StagingFairnessTest, JavaKeepsItsRateWhenFourLoadsWithSmallerBatchesStart) {
  const Producer& java = Add({.rate = 3 << 19, .window = 5});
  for (int i = 0; i < 20; ++i) Add({.rate = 200, .batch = 100});
  for (const std::int64_t logs : {1, 1, 30, 300}) Add({.rate = 2 << 20, .batch = 8 << 10, .logs = logs, .from = 2s});
  Start();
  Produce(8s);
  EXPECT_EQ(java.slow(), 0);
  EXPECT_EQ(java.sent.size(), 8U * 96);
  const WriterStats stats = writer_->stats();
  EXPECT_NEAR(Unstaged(StagingLimit::kRate), stats.bytes - stats.staged_bytes, 100'000) << "apart from headers";
  std::int64_t fast_bytes = 0;
  for (const Producer& p : producers_) fast_bytes += (std::ssize(p.sent) - p.slow()) * p.batch;
  EXPECT_LT(stats.staged_bytes - fast_bytes, 1 << 20) << "staged, although they waited for the bucket";
}

TEST_F(StagingFairnessTest, JavaIsStagedBesideManyLoadsThatAreEachSlower) {
  const Producer& java = Add({.rate = 3 << 19, .window = 5, .from = 2s});
  for (int i = 0; i < 12; ++i) Add({.rate = 5 << 18, .batch = 8 << 10});
  Start();
  Produce(5s);
  EXPECT_EQ(java.slow(), 0);
}

TEST_F(StagingFairnessTest, AQuietLogIsStagedBesideBulkLoadsInItsOwnTopic) {
  const Producer& quiet = Add({.first_log = 1, .rate = 10'000, .batch = 200});
  Add({.first_log = 2, .rate = 8 << 20});
  Add({.first_log = 3, .rate = 8 << 20, .batch = 1 << 20});
  Start();
  Produce(3s);
  EXPECT_EQ(quiet.slow(), 0);
}

TEST_F(StagingFairnessTest, ALoadThatFitsTheBudgetIsStagedAgainAfterABurst) {
  Add({.first_log = 1, .rate = 32 << 20, .until = 1s});
  const Producer& steady = Add({.first_log = 2, .rate = kBudget * 9 / 10});
  Start();
  Produce(8s);
  EXPECT_GT(steady.slow(), 0);
  for (std::size_t i = steady.sent.size() / 2; i < steady.sent.size(); ++i) ASSERT_LT(steady.sent[i]->latency, 10ms);
}

TEST_F(StagingFairnessTest, AProducerThatWantsMoreGetsTheWholeBudget) {
  Add({.rate = 2 * kBudget, .window = 5});
  Start();
  Produce(6s);
  EXPECT_GT(writer_->stats().staged_bytes, 6 * kBudget);
}

TEST_F(StagingFairnessTest, WithoutABudgetLargeRequestsAreRarelyStagedAndSpareASmallWriter) {
  const Producer& small = Add({.rate = 100'000, .batch = 200});
  Add({.rate = 100 << 20, .logs = 64, .batches_per_request = 64});
  Start(0);
  Produce(1s);
  EXPECT_EQ(small.slow(), 0);
  EXPECT_GT(Unstaged(StagingLimit::kSize), 90 << 20);
  EXPECT_EQ(Unstaged(StagingLimit::kRate), 0);
}

TEST_F(StagingFairnessTest, LoadsThatWaitBehindTheirObjectsLeaveRoomInTheQueue) {
  Start(0);
  faults_.OnNext(ObjectOp::kPut, "", Fault::Delay(3s));
  Submit(1, Bytes(1 << 20));
  RunFor(200ms);
  const Buffer batch = Bytes(100 << 10);
  for (int i = 0; i < 100; ++i) {
    Submit(1, batch);
    const SubmittedPtr beside = Submit(kLogsPerTopic, Bytes(200));
    RunFor(10ms);
    ASSERT_EQ(beside->code(), StatusCode::kOk) << i;
  }
}

TEST_F(StagingFairnessTest, FirstWritesToOtherLogsDelayABusyOneByAtMostACommit) {
  const Producer& busy = Add({.rate = 10'000, .batch = 100});
  const Producer& scattered = Add({.rate = 100'000, .batch = 100, .logs = 900, .from = 200ms});
  Start();
  meta_faults_.Always(MetadataOp::kCreateEphemeral, "", MetadataFault::Delay(30ms));
  Produce(1s);
  for (std::size_t i = 15; i < busy.sent.size(); ++i) ASSERT_LE(busy.sent[i]->latency, 3 * kTrip) << "with gathering";
  EXPECT_EQ(scattered.slow(), 0);
}

TEST_F(StagingFairnessTest, ALogThatReadsItsFenceDelaysNoOther) {
  Start();
  for (const int log : {1, 2}) Submit(log, Bytes(1));
  RunFor(10ms);
  meta_faults_.Heal();
  meta_faults_.Always(MetadataOp::kRead, "", MetadataFault::Delay(1s));
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Delay(0ms, 5ms));
  const SubmittedPtr lost = Submit(1, Bytes(1));
  RunFor(4ms);
  leases_->TryAcquire(LogId(1)).Invalidate();
  const SubmittedPtr other = Submit(2, Bytes(1));
  RunFor(3s);
  EXPECT_EQ(lost->code(), StatusCode::kOk);
  EXPECT_GE(lost->latency, 1s);
  EXPECT_EQ(other->code(), StatusCode::kOk);
  EXPECT_LT(other->latency, 10ms);
}

}  // namespace
}  // namespace lakestream

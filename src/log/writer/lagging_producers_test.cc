// Models of Kafka's clients against the LagDetector and a writer, with the defaults for PostgreSQL and S3. All times
// are virtual. Neither part gets the timestamps of records, so wrong clocks and event times need no cases here.

#include <deque>

#include "log/writer/testing/producer_model.h"
#include "log/writer/testing/writer_fixture.h"
#include "meta/staged_record.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kMB = 1'000'000;
constexpr std::int64_t kLimit = 16 << 20;
constexpr Duration kPut = DelayedObjectStore::kWriteLatency;

/// A commit takes longer with more records and bytes, roughly as PostgreSQL's does.
class TimedDatabase final : public ForwardingMetadataStore {
 public:
  TimedDatabase(Runtime& runtime, MetadataStore& inner) : ForwardingMetadataStore(inner), runtime_(runtime) {}

  Task<std::vector<Result<SequencedPutAnswer>>> SequencedPut(OpContext context,
                                                             std::vector<SequencedPutRequest> requests) override {
    Duration time = round_trip + 40us * std::ssize(requests);
    const StagedRecord* counted = nullptr;
    for (const SequencedPutRequest& request : requests) {
      if (request.staged == nullptr || std::exchange(counted, request.staged.get()) == request.staged.get()) continue;
      time += 12ns * std::ssize(request.staged->value);
    }
    (void)co_await SleepFor(runtime_, context, time);
    Task<std::vector<Result<SequencedPutAnswer>>> put = ForwardingMetadataStore::SequencedPut(context, requests);
    co_return co_await put;
  }

  Duration round_trip = 4ms;

 private:
  Runtime& runtime_;
};

class LaggingProducersTest : public WriterFixture {
 protected:
  struct Sent {
    ProducerModel::Request request;
    MonotonicTime arrived;
    std::vector<SubmittedPtr> appends;
    std::vector<Offset> offsets;  ///< those that the batches must get
    bool stored = false;
  };
  struct Producer {
    ProducerModel model;
    std::deque<Sent> in_flight = {};
    // Since the measurement began.
    std::vector<Duration> latencies = {};
    std::int64_t bytes = 0;
    bool listed = false;

    Duration Percentile(std::size_t percent) {
      if (latencies.empty()) return Duration::max();
      const auto place = latencies.begin() + static_cast<std::ptrdiff_t>(latencies.size() * percent / 100);
      std::nth_element(latencies.begin(), place, latencies.end());
      return *place;
    }
  };

  LaggingProducersTest() : WriterFixture(1) {
    options_.staging.enabled = true;
    options_.staging.bytes_per_second = 1 << 20;
    options_.staging.catch_up_bytes_per_second = kLimit;
    options_.staging.commits_per_second = 500;
    options_.index_put_budget_per_second = 10'000;
    s3_.discard_writes = true;
    s3_.slow_one_in = 100;
  }

  /// In a topic of its own, unless it names one.
  Producer& Add(ProducerLoad load) {
    if (load.topic == 0) load.topic = 10 + std::ssize(producers_);
    return producers_.emplace_back(Producer{ProducerModel(load, random_)});
  }
  Producer& AddSmallTopic() { return Add({.rate = 5000, .record_bytes = 200}); }

  void Run(Duration time) {
    if (writer_ == nullptr) Start();
    for (const Duration until = elapsed_ + time; elapsed_ < until && !HasFatalFailure(); elapsed_ += 1ms) {
      for (std::size_t id = 0; id < producers_.size(); ++id) {
        Receive(id);
        for (ProducerModel::Request& request : producers_[id].model.Step(elapsed_)) Send(id, std::move(request));
      }
      RunFor(1ms);
      if (elapsed_ % 10ms == 0ms) most_unpacked_ = std::max(most_unpacked_, writer_->stats().unpacked_bytes);
    }
  }

  /// Runs, and keeps only the figures of that time.
  void Measure(Duration time) {
    for (Producer& producer : producers_) {
      producer.latencies.clear();
      producer.bytes = 0;
    }
    const WriterStats before = writer_->stats();
    Run(time);
    const WriterStats after = writer_->stats();
    const auto staged = static_cast<double>(after.catch_up_bytes - before.catch_up_bytes);
    seconds_ = std::chrono::duration<double>(time).count();
    staged_share_ = staged / static_cast<double>(after.bytes - before.bytes);
    staged_rate_ = staged / seconds_;
  }
  double RateOf(const Producer& producer) const { return static_cast<double>(producer.bytes) / seconds_; }
  /// Whether less than a second of its records is outstanding.
  bool KeepsUp(const Producer& producer) const {
    const ProducerLoad& load = producer.model.load();
    return producer.model.Backlog(elapsed_) * load.record_bytes < load.rate;
  }

  WriterOptions options_ = RemoteWriterOptions();
  TimedDatabase database_{rt(), meta_};
  std::optional<std::int64_t> excluded_topic_;
  /// --gtest_random_seed gives other loads and keys.
  Random& random_ = scheduler_.Stream(testing::UnitTest::GetInstance()->current_test_info()->name() +
                                      std::to_string(GTEST_FLAG_GET(random_seed)));
  model::LagDetector detector_;
  double staged_share_ = 0;  ///< by the limit on catching up
  double staged_rate_ = 0;
  std::int64_t most_unpacked_ = 0;

 private:
  void Start() {
    WriterHooks hooks;
    hooks.staging_group = [this](LogId log) {
      const std::int64_t topic = log.value() / ProducerModel::kLogsPerTopic;
      return topic == excluded_topic_ ? std::nullopt : std::optional(topic);
    };
    leases_ = std::make_unique<LeaseKeeper>(rt(), meta_, options_);
    leases_->Start();
    writer_ = *LogWriter::Open(rt(), database_, wal_, *leases_, options_, std::move(hooks));
    writer_->Start();
  }

  void Send(std::size_t id, ProducerModel::Request request) {
    Sent& sent = producers_[id].in_flight.emplace_back(Sent{std::move(request), rt().Now(), {}, {}});
    const bool behind = detector_.ShouldStage(id, sent.arrived);
    for (const model::StoredBatch& batch : sent.request.batches) {
      const auto submitted = sent.appends.emplace_back(std::make_shared<Submitted>());
      submitted->fixture = this;
      sent.offsets.emplace_back(ends_[batch.log]++);
      AppendRequest append{.log = LogId(batch.log), .payload = payload_.Slice(0, batch.bytes), .behind = behind};
      ASSERT_TRUE(writer_->Submit(OpContext(), std::move(append), submitted).ok());
    }
  }

  void Receive(std::size_t id) {
    Producer& producer = producers_[id];
    const auto is_done = [](const SubmittedPtr& append) { return append->result.has_value(); };
    // The gateway reports each request when it is stored, but responds in order.
    for (Sent& sent : producer.in_flight) {
      if (sent.stored || !is_done(sent.appends.back()) || !std::ranges::all_of(sent.appends, is_done)) continue;
      sent.stored = true;
      if (detector_.OnResponse(id, sent.request.batches, sent.arrived, rt().Now())) producer.listed = true;
    }
    for (; !producer.in_flight.empty() && producer.in_flight.front().stored; producer.in_flight.pop_front()) {
      const Sent& sent = producer.in_flight.front();
      for (std::size_t i = 0; i < sent.appends.size(); ++i) {
        ASSERT_EQ(sent.appends[i]->code(), StatusCode::kOk);
        ASSERT_EQ((*sent.appends[i]->result)->offset, sent.offsets[i]);
        producer.bytes += sent.request.batches[i].bytes;
      }
      for (const Duration due : sent.request.due) producer.latencies.push_back(elapsed_ - due);
      producer.model.OnResponse(sent.request, elapsed_);
    }
  }

  const Buffer payload_ = Bytes(1 << 20);
  std::deque<Producer> producers_;
  std::unordered_map<std::int64_t, std::int64_t> ends_;
  Duration elapsed_{};
  double seconds_ = 1;
};

struct NamedLoad {
  const char* name;
  ProducerLoad load;

  friend void PrintTo(const NamedLoad& named, std::ostream* out) { *out << named.name; }
};

class LoadProperty : public LaggingProducersTest, public testing::WithParamInterface<NamedLoad> {
 protected:
  /// At 90% to 110% of its rate, and from a random time.
  Producer& AddLoad() {
    ProducerLoad load = GetParam().load;
    load.rate = load.rate * static_cast<std::int64_t>(90 + random_.Below(21)) / 100;
    load.from = 1ms * random_.Below(1000);
    return Add(load);
  }
};

using LoadAboveItsWindow = LoadProperty;

TEST_P(LoadAboveItsWindow, KeepsUp) {
  Producer& producer = AddLoad();
  Producer& small = AddSmallTopic();
  Run(6s);
  Measure(14s);
  EXPECT_TRUE(KeepsUp(producer));
  EXPECT_LE(producer.Percentile(50), 5 * kPut);
  if (!GetParam().load.library.one_batch_per_request) {
    EXPECT_LE(producer.Percentile(99), 12 * kPut);
  }
  EXPECT_TRUE(producer.listed);
  EXPECT_LE(small.Percentile(99), kPut / 2);
  EXPECT_FALSE(small.listed);
}

const std::array kLoadsAboveTheirWindows = std::to_array<NamedLoad>({
    {"Java12", {.rate = 10 * kMB, .partitions = 12}},
    {"Java300Uneven", {.rate = 12 * kMB, .partitions = 300, .keys = Keys::kUneven}},
    {"Java1", {.rate = 2'500'000}},
    {"JavaBarelyBehind", {.rate = 2 * kMB, .partitions = 4}},
    {"JavaWithoutKeys", {.rate = 3 * kMB, .partitions = 4, .keys = Keys::kNone}},
    {"JavaLargeRecords", {.rate = 6 * kMB, .partitions = 2, .record_bytes = 50'000}},
    {"JavaTransactions", {.rate = 3 * kMB, .partitions = 4, .transaction = 100ms}},
    {"JavaPauses", {.rate = 3 * kMB, .partitions = 4, .pause_every = 4s}},
    {"Python12", {.library = kPython, .rate = 3 * kMB, .partitions = 12}},
    {"PythonCompressed", {.library = kPython, .rate = 4 * kMB, .partitions = 12, .compression = 3}},
    {"Librdkafka300", {.library = kIdempotentLibrdkafka, .rate = 5 * kMB, .partitions = 300}},
    {"Librdkafka300Uneven",
     {.library = kIdempotentLibrdkafka, .rate = 2 * kMB, .partitions = 300, .keys = Keys::kUneven}},
    {"LibrdkafkaTransactions",
     {.library = kIdempotentLibrdkafka, .rate = 5 * kMB, .partitions = 200, .transaction = 100ms}},
});
INSTANTIATE_TEST_SUITE_P(Loads, LoadAboveItsWindow, testing::ValuesIn(kLoadsAboveTheirWindows),
                         testing::PrintToStringParamName());

using LoadWithinItsWindow = LoadProperty;

TEST_P(LoadWithinItsWindow, StaysOnTheBucket) {
  options_.staging.bytes_per_second = 128 << 10;
  Producer& producer = AddLoad();
  Run(5s);
  Measure(25s);
  EXPECT_LE(staged_share_, 0.1);
  EXPECT_LE(producer.Percentile(50), 6 * kPut);
}

const std::array kLoadsWithinTheirWindows = std::to_array<NamedLoad>({
    {"Java12", {.rate = 3 * kMB, .partitions = 12}},
    {"Java48WithoutKeys", {.rate = 5 * kMB, .partitions = 48, .keys = Keys::kNone}},
    {"Java12WithoutKeys", {.rate = 2 * kMB, .partitions = 12, .keys = Keys::kNone}},
    {"Java300Uneven", {.rate = 3 * kMB, .partitions = 300, .keys = Keys::kUneven}},
    {"JavaCompressed", {.rate = 2 * kMB, .partitions = 12, .compression = 4}},
    {"JavaTransactions", {.rate = 2 * kMB, .partitions = 12, .transaction = 100ms}},
    {"JavaPauses", {.rate = 2 * kMB, .partitions = 12, .pause_every = 4s}},
    {"JavaTuned", {.library = {.batch_bytes = 256 << 10, .linger = 60ms}, .rate = 5 * kMB, .partitions = 4}},
    {"Python12", {.library = kPython, .rate = 900'000, .partitions = 12}},
    {"Python300", {.library = kPython, .rate = 3 * kMB, .partitions = 300}},
    {"Sarama", {.library = kSarama, .rate = 3 * kMB, .partitions = 2}},
    {"Librdkafka1", {.library = kLibrdkafka, .rate = 3 * kMB}},
    {"Librdkafka300", {.library = kLibrdkafka, .rate = 2 * kMB, .partitions = 300}},
    {"IdempotentLibrdkafka1", {.library = kIdempotentLibrdkafka, .rate = 3 * kMB}},
    {"IdempotentLibrdkafka12", {.library = kIdempotentLibrdkafka, .rate = 3 * kMB, .partitions = 12}},
});
INSTANTIATE_TEST_SUITE_P(Loads, LoadWithinItsWindow, testing::ValuesIn(kLoadsWithinTheirWindows),
                         testing::PrintToStringParamName());

TEST_F(LaggingProducersTest, ManyProducersThatKeepUpShareTheTrialsOfTheirTopic) {
  for (int i = 0; i < 20; ++i) {
    Add({.library = kSarama, .rate = 200'000, .partitions = 2, .topic = 1, .from = i * 37ms});
  }
  Run(5s);
  Measure(25s);
  EXPECT_LE(staged_share_, 0.1);
  Producer& late = Add({.rate = 2 * kMB, .partitions = 2, .topic = 1, .from = 30s});
  Run(20s);
  EXPECT_TRUE(KeepsUp(late));
}

TEST_F(LaggingProducersTest, ALoadWhoseQuietPartitionsAreStagedAlreadyKeepsUp) {
  options_.staging.bytes_per_second = 4 << 20;
  Producer& producer =
      Add({.library = kIdempotentLibrdkafka, .rate = 5 * kMB, .partitions = 300, .keys = Keys::kUneven});
  Run(10s);
  Measure(10s);
  EXPECT_LE(producer.Percentile(50), 5 * kPut);
  EXPECT_LE(producer.Percentile(90), 10 * kPut);
}

TEST_F(LaggingProducersTest, ALoadThatSlowsDownReturnsToTheBucket) {
  Add({.rate = 2 * kMB, .partitions = 2, .topic = 1, .until = 20s});
  Add({.library = kLibrdkafka, .rate = 2 * kMB, .partitions = 2, .topic = 1});
  Run(10s);
  Measure(10s);
  EXPECT_GT(staged_share_, 0.8);
  Run(1s);
  Measure(2s);
  EXPECT_EQ(staged_share_, 0);
}

TEST_F(LaggingProducersTest, UnlimitedDemandSettlesAtTheLimit) {
  Producer& producer = Add({.partitions = 12, .keys = Keys::kNone});
  Producer& small = AddSmallTopic();
  Run(5s);
  double staged = 0;
  for (int i = 0; i < 5; ++i) {
    Measure(3s);
    EXPECT_GE(RateOf(producer), 0.8 * kLimit) << i;
    EXPECT_LE(RateOf(producer), 1.7 * kLimit) << i;
    EXPECT_LE(small.Percentile(99), kPut / 2);
    staged += 3 * staged_rate_;
  }
  EXPECT_LE(staged, (15 + 1) * kLimit);
  EXPECT_LE(most_unpacked_, options_.staging.max_unpacked_bytes / 2 + (1 << 20));
}

TEST_F(LaggingProducersTest, UnlimitedDemandLeavesTheLimitToASlowerTopic) {
  options_.staging.catch_up_bytes_per_second = kLimit / 2;
  Add({.partitions = 12, .keys = Keys::kNone});
  Producer& slower = Add({.rate = 2 * kMB, .partitions = 2, .from = 2s});
  Run(8s);
  Measure(10s);
  EXPECT_TRUE(KeepsUp(slower));
}

/// The parameters are the limit in MiB/s, and the database's round trip in milliseconds.
class LimitProperty : public LaggingProducersTest, public testing::WithParamInterface<std::tuple<int, int>> {};

TEST_P(LimitProperty, NobodyGetsLessThanTheBucketAloneWouldGive) {
  const std::int64_t limit = std::int64_t{std::get<0>(GetParam())} << 20;
  options_.staging.catch_up_bytes_per_second = limit;
  database_.round_trip = std::get<1>(GetParam()) * 1ms;
  s3_.slow_one_in = 0;
  excluded_topic_ = 1;
  Producer& alone = Add({.partitions = 12, .keys = Keys::kNone, .topic = 1, .until = 1s});
  Run(2s);
  Measure(2s);
  const double on_the_bucket = RateOf(alone);
  Producer& helped = Add({.partitions = 12, .keys = Keys::kNone, .from = 10s});
  Run(8s);
  Measure(8s);
  EXPECT_GE(RateOf(helped), 0.95 * on_the_bucket);
  EXPECT_LE(staged_rate_, limit * 9 / 8);
}

INSTANTIATE_TEST_SUITE_P(Limits, LimitProperty, testing::Combine(testing::Values(0, 3, 8), testing::Values(4, 30, 90)));

TEST_F(LaggingProducersTest, ALateProducerDoesNotStageATopicAboveTheLimit) {
  options_.staging.catch_up_bytes_per_second = 2 << 20;
  Add({.library = kLibrdkafka, .rate = 12 * kMB, .partitions = 4, .topic = 1});
  Producer& late = Add({.rate = kMB, .topic = 1, .from = 1s});
  Run(1s);
  Measure(10s);
  EXPECT_EQ(staged_share_, 0);
  EXPECT_FALSE(late.listed);
}

TEST_F(LaggingProducersTest, AnExcludedTopicIsNeverStaged) {
  excluded_topic_ = 1;
  Producer& producer = Add({.rate = 2 * kMB, .topic = 1});
  Run(10s);
  EXPECT_FALSE(KeepsUp(producer));
  EXPECT_EQ(writer_->stats().staged_bytes, 0);
}

TEST_F(LaggingProducersTest, AProcessThatDoesNotStageIgnoresTheLimit) {
  options_.staging.enabled = false;
  Add({.rate = 2 * kMB});
  Run(5s);
  EXPECT_FALSE(writer_->catches_up());
  EXPECT_EQ(writer_->stats().staged_bytes, 0);
}

TEST_F(LaggingProducersTest, ItBacksOffWhileTheDatabaseIsSlow) {
  Producer& producer = Add({.rate = 3 * kMB, .partitions = 4});
  Run(6s);
  database_.round_trip = 150ms;
  Run(1s);
  Measure(4s);
  EXPECT_LT(staged_share_, 0.35);
  database_.round_trip = 4ms;
  Run(15s);
  EXPECT_TRUE(KeepsUp(producer));
}

TEST_F(LaggingProducersTest, SmallTopicsKeepHalfOfTheRoomWhilePacksFail) {
  Add({.rate = 10 * kMB, .partitions = 12});
  Producer& small = AddSmallTopic();
  for (int i = 0; i < 30 && !detector_.ShouldStage(0, rt().Now() + 5s); ++i) Run(1s);
  s3_.stalled = true;
  Measure(8s);
  EXPECT_LE(most_unpacked_, options_.staging.max_unpacked_bytes / 2 + (1 << 20));
  EXPECT_GT(most_unpacked_, options_.staging.max_unpacked_bytes / 2 - (1 << 20));
  EXPECT_GT(small.latencies.size(), 190U);
  EXPECT_LE(small.Percentile(99), kPut / 2);
  s3_.stalled = false;
  RunFor(60s);
}

TEST_F(LaggingProducersTest, OnlySmallTopicsResumeAfterTheTableWasFull) {
  Add({.rate = 3 * kMB, .partitions = 4});
  Producer& small = AddSmallTopic();
  Run(6s);
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Throttle());
  Run(12s);
  Measure(10s);
  EXPECT_EQ(staged_share_, 0);
  EXPECT_LE(small.Percentile(99), kPut / 2);
}

TEST_F(LaggingProducersTest, TenThousandUnevenPartitionsLeaveIndexRecordsForASmallTopic) {
  options_.index_put_budget_per_second = 5000;
  Add({.rate = 8 * kMB, .partitions = 10'000, .keys = Keys::kUneven});
  Producer& small = AddSmallTopic();
  Run(3s);
  Measure(4s);
  EXPECT_LE(small.Percentile(50), kPut / 2);
}

TEST_F(LaggingProducersTest, ASmallAppendWaitsForOneWideCommitButIsNotPartOfAnother) {
  Producer& wide = Add({.rate = 12 * kMB, .partitions = 300, .keys = Keys::kUneven});
  Producer& small = AddSmallTopic();
  Run(6s);
  Measure(10s);
  EXPECT_TRUE(KeepsUp(wide));
  EXPECT_LT(small.Percentile(50), wide.Percentile(50) * 4 / 5);
}

TEST_F(LaggingProducersTest, ASlowBucketStretchesTheTrial) {
  faults_.Always(ObjectOp::kPut, "", Fault::Delay(500ms));
  Producer& producer = Add({.rate = 2 * kMB, .partitions = 4});
  Run(20s);
  Measure(10s);
  EXPECT_LE(producer.Percentile(50), 5 * kPut);
}

TEST_F(LaggingProducersTest, IdleConnectionsAreForgotten) {
  Add({.rate = 8 * kMB, .partitions = 400, .keys = Keys::kNone, .until = 3s});
  Run(4s);
  EXPECT_GT(detector_.tracked(), 100U);
  EXPECT_LE(detector_.tracked(), 256U + 2);
  detector_.OnResponse(0, {}, rt().Now(), rt().Now() + 1min);
  EXPECT_EQ(detector_.tracked(), 0U);
}

}  // namespace
}  // namespace lakestream

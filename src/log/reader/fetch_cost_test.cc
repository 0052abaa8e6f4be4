// Requests, bytes and throughput of reads, in virtual time against a store with S3's delays.

#include <gtest/gtest.h>

#include <numeric>

#include "log/reader/testing/compacted_world.h"
#include "log/reader/testing/slow_store.h"
#include "objstore/throttle.h"
#include "objstore/wrap/retry_object_store.h"
#include "runtime/when_all.h"

namespace lakestream::fetch_cost_test {
namespace {

constexpr std::int64_t kKiB = 1 << 10;
constexpr std::int64_t kMiB = 1 << 20;

/// Begins with the log and the entry's position in its section.
std::string Payload(int log, int entry, std::int64_t size) {
  std::string payload = std::to_string(log) + "/" + std::to_string(entry) + ";";
  payload.resize(static_cast<std::size_t>(size), static_cast<char>('a' + (log + entry) % 26));
  return payload;
}

/// Responds to the next `throttled_gets` requests with a Retry-After of a minute, after the usual delay.
class ThrottlingStore final : public ForwardingObjectStore {
 public:
  explicit ThrottlingStore(ObjectStore& inner) : ForwardingObjectStore(inner) {}

  int throttled_gets = 0;

  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override {
    const bool throttled = throttled_gets-- > 0;
    Result<Buffer> got = co_await inner().Get(std::move(context), std::move(key), range);
    if (throttled) co_return Throttled(std::chrono::seconds(60));
    co_return got;
  }
};

class FetchCost : public testing::Test {
 protected:
  /// Objects that each hold `entries` entries of every log. They are equal, and stored once.
  void Write(int objects, int logs, int entries, std::int64_t entry_bytes) {
    std::vector<TestSection> sections;
    for (int log = 0; log < logs; ++log) {
      sections.push_back(TestSection{LogId(log), {}});
      for (int i = 0; i < entries; ++i) sections.back().entries.push_back(TestEntry{1, Payload(log, i, entry_bytes)});
    }
    const std::vector<WalSection> wal = world_.PutObject("o", sections);
    wal_.alias = [](const std::string&) { return "o"; };
    for (int i = 0; i < objects; ++i) {
      for (const WalSection& section : wal)
        world_.Publish(section.log, world_.RecordOf(section, "o" + std::to_string(i)));
    }
    entries_ = entries;
    entry_bytes_ = entry_bytes;
    log_bytes_ = entry_bytes * entries * objects;
    stored_ = log_bytes_ * logs + static_cast<std::int64_t>(EncodeWalHeader(wal)->size()) * objects;
  }

  void StartReader() {
    reader_ = std::make_unique<LogReader>(world_.sim.runtime(), world_.meta, wal_, compacted_, world_.homes, options_);
    reader_->Start();
    wal_.gets = wal_.bytes = 0;
  }

  /// Returns the payload bytes.
  std::int64_t Verify(int log, const LogRead& read) {
    for (const LogEntry& entry : read.entries) {
      const auto position = static_cast<int>(entry.header.offset.value() % entries_);
      EXPECT_TRUE(entry.payload.text() == Payload(log, position, entry_bytes_)) << log << " " << position;
    }
    return std::ssize(read.entries) * entry_bytes_;
  }

  Task<Status> ReadLog(int log, std::int64_t max_bytes = 8 * kMiB) {
    const ReadBounds bounds = {1'000'000, max_bytes};
    Offset at;
    for (std::int64_t left = log_bytes_; left > 0;) {
      LS_CO_ASSIGN(const LogRead read, co_await ReadLogOnce(*reader_, OpContext(), LogId(log), at, bounds));
      if (read.entries.empty() || read.entries.front().header.offset != at) co_return Internal("entries are missing");
      left -= Verify(log, read);
      at = read.next;
      peak_cache_ = std::max(peak_cache_, reader_->stats().cache_bytes);
    }
    co_return OkStatus();
  }

  void ReadInTurn(const std::vector<int>& logs) {
    for (const int log : logs) ASSERT_EQ(world_.sim.Run(ReadLog(log)).ToString(), "ok") << log;
  }
  static std::vector<int> AllLogs(int count) {
    std::vector<int> logs(static_cast<std::size_t>(count));
    std::iota(logs.begin(), logs.end(), 0);
    return logs;
  }
  std::vector<int> Shuffled(std::vector<int> logs) {
    for (std::size_t i = logs.size(); i > 1; --i) std::swap(logs[i - 1], logs[world_.sim.Stream("order").Below(i)]);
    return logs;
  }
  double FetchedOver(std::int64_t bytes) const { return static_cast<double>(wal_.bytes) / static_cast<double>(bytes); }

  /// Runs the task and returns MiB per second of virtual time.
  double Rate(Task<Status> task, std::int64_t bytes) {
    const MonotonicTime start = world_.sim.Now();
    EXPECT_EQ(world_.sim.Run(std::move(task)).ToString(), "ok");
    return static_cast<double>(bytes) / kMiB / std::chrono::duration<double>(world_.sim.Now() - start).count();
  }
  Task<Status> RawConnection(SlowStore* store, std::int64_t* left) {
    while (*left > 0) {
      *left -= 8 * kMiB;
      LS_CO_TRY(co_await store->Transfer(OpContext(), 8 * kMiB));
    }
    co_return OkStatus();
  }
  /// A plain client with 8 connections and 8 MiB requests.
  Task<Status> RawClient(std::int64_t bytes) {
    SlowStore store(world_.sim.runtime(), world_.memory_objects);
    std::vector<Task<Status>> connections;
    for (int i = 0; i < 8; ++i) connections.push_back(RawConnection(&store, &bytes));
    co_await WhenAll(world_.sim.runtime(), std::move(connections));
    co_return OkStatus();
  }
  void ExpectSeventyPercentOfRaw() {
    options_.read_ahead_bytes = 128 * kMiB;
    StartReader();
    const double rate = Rate(ReadLog(0, kMiB), log_bytes_);
    // Long enough that it does not matter where its slow requests fall.
    const double raw = Rate(RawClient(32'768 * kMiB), 32'768 * kMiB);
    RecordProperty("mib_per_s", std::to_string(rate) + " of " + std::to_string(raw));
    RecordProperty("gets", std::to_string(wal_.gets + compacted_.gets));
    EXPECT_GE(rate, 0.7 * raw);
    EXPECT_LE(wal_.bytes + compacted_.bytes, log_bytes_ + log_bytes_ / 50);
    EXPECT_LE(peak_cache_, options_.cache_bytes + options_.read_ahead_bytes);
  }
  void TearDown() override {
    RecordProperty("wal_gets", std::to_string(wal_.gets));
    if (stored_ > 0) RecordProperty("fetched_over_stored", std::to_string(FetchedOver(stored_)));
  }

  CompactedWorld world_;
  SlowStore wal_{world_.sim.runtime(), world_.memory_objects};
  SlowStore compacted_{world_.sim.runtime(), world_.memory_compacted};
  ReaderOptions options_;
  std::unique_ptr<LogReader> reader_;
  int entries_ = 1;
  std::int64_t entry_bytes_ = 0;
  std::int64_t log_bytes_ = 0;
  std::int64_t stored_ = 0;
  std::int64_t peak_cache_ = 0;
};

TEST_F(FetchCost, ASequentialWalReaderKeepsUpWithAPlainClient) {
  Write(128, 1, 128, 64 * kKiB);
  ExpectSeventyPercentOfRaw();
  EXPECT_LE(wal_.gets, 128 + 16);
}

TEST_F(FetchCost, ASequentialParquetReaderKeepsUpWithAPlainClient) {
  constexpr int kRows = 1024;
  entries_ = kRows;
  entry_bytes_ = 64 * kKiB;
  const LogHome home = PlainLogHomes::Of(LogId(0));
  CompactedDraft draft;
  draft.directory = home.directory;
  draft.compression = Compression::kNone;
  for (int file = 0; file < 12; ++file) {
    CompactedDraft::File& made = draft.files.emplace_back();
    made.name = "lks-" + std::to_string(file) + ".parquet";
    made.serde_type = home.entry_serde_type;
    for (int row = 0; row < kRows; ++row) {
      draft.bytes += entry_bytes_;
      made.rows.push_back(LogEntryHeader{draft.end, 1, 0, static_cast<std::int32_t>(entry_bytes_), draft.bytes});
      made.last_offset = std::exchange(draft.end, draft.end + 1);
      if (file == 0) made.payloads.emplace_back(Payload(0, row, entry_bytes_));
    }
  }
  log_bytes_ = draft.cumulative_size = draft.bytes;
  world_.Install(draft);
  compacted_.alias = [first = draft.PathOf(0)](const std::string& key) {
    return key.ends_with(".index") ? key : first;
  };
  ExpectSeventyPercentOfRaw();
}

TEST_F(FetchCost, TwoOfAThousandLogs) {
  for (const int entries : {1, 8}) {
    world_.RemoveObject("o");
    for (const int log : AllLogs(1000)) world_.RemoveIndex(LogId(log), 0, 1'000'000);
    Write(6, 1000, entries, kKiB);
    StartReader();
    ReadInTurn({300, 301});
    RecordProperty("cold_" + std::to_string(entries), std::to_string(FetchedOver(2 * log_bytes_)));
    EXPECT_LE(FetchedOver(2 * log_bytes_), 10) << entries;
    wal_.bytes = 0;
    ReadInTurn({302, 900});
    EXPECT_EQ(wal_.bytes, 2 * log_bytes_) << entries;
  }
}

TEST_F(FetchCost, LogAfterLogFetchesEachByteAboutOnceWhenTheDataExceedsTheCache) {
  Write(16, 1000, 2, kKiB);
  options_.cache_bytes = 4 * kMiB;
  for (const std::uint64_t block : {0, 64 << 10}) {
    wal_.block_bytes = block;
    StartReader();
    ReadInTurn(AllLogs(1000));
    EXPECT_LE(FetchedOver(stored_), 1.3) << block;
    EXPECT_LE(wal_.gets, 16 * 55) << block;
    EXPECT_LE(peak_cache_, options_.cache_bytes + options_.read_ahead_bytes);
  }
}

TEST_F(FetchCost, LogAfterLogWhenEvenTheDirectoriesExceedTheCache) {
  Write(16, 300, 40, 100);
  options_.cache_bytes = 2 * kMiB;  // a fifth of the decoded directories fit their share
  StartReader();
  ReadInTurn(AllLogs(300));
  EXPECT_LE(FetchedOver(stored_), 2);
}

TEST_F(FetchCost, NoOrderOfLogsRefetchesWholeObjects) {
  Write(16, 200, 2, 4 * kKiB);
  std::vector<int> reversed = AllLogs(200);
  std::ranges::reverse(reversed);
  for (const std::int64_t cache : {2 * kMiB, 128 * kMiB}) {
    options_.cache_bytes = cache;
    for (const std::vector<int>& order : {reversed, Shuffled(reversed)}) {
      StartReader();
      ReadInTurn(order);
      // A tiny cache drops most of a shared block before the other logs in it are read.
      EXPECT_LE(FetchedOver(stored_), cache > stored_ ? 1.3 : 4) << cache;
    }
  }
  EXPECT_LE(wal_.gets, 16 * 30);
}

TEST_F(FetchCost, IndependentReadersOfAllLogsShareTheirFetches) {
  Write(2, 1000, 1, kKiB);
  StartReader();
  std::vector<Task<Status>> readers;
  for (const int log : Shuffled(AllLogs(1000))) readers.push_back(ReadLog(log));
  const auto results = world_.sim.RunUntilDone(WhenAll(world_.sim.runtime(), std::move(readers)));
  ASSERT_TRUE(results && std::ranges::all_of(*results, &Status::ok));
  EXPECT_LE(wal_.gets, 2 * 20);
  EXPECT_LE(FetchedOver(stored_), 1.3);
}

TEST_F(FetchCost, ReadManyCoalescesAcrossLogs) {
  Write(4, 1000, 2, kKiB);
  for (const int stride : {1, 5}) {
    StartReader();
    std::vector<ReadTarget> targets;
    for (int log = 0; log < 1000; log += stride) targets.push_back(ReadTarget{LogId(log), Offset(0)});
    const auto results = world_.sim.Run(reader_->ReadMany(OpContext(), targets, 64 * kMiB));
    ASSERT_TRUE(results.ok());
    for (std::size_t i = 0; i < targets.size(); ++i) {
      ASSERT_EQ(Verify(static_cast<int>(targets[i].log.value()), (*results)[i].read), log_bytes_);
    }
    EXPECT_EQ(wal_.gets, 4);
    EXPECT_LE(FetchedOver(stored_), 1.02);
  }
}

TEST_F(FetchCost, AnObjectComesWholeOnlyIfTheRangeOfItsSectionsWouldCoverMostOfIt) {
  Write(1, 81, 1, 4 * kKiB);
  const auto read = [this](int first, int last, int stride) {
    StartReader();
    std::vector<ReadTarget> targets;
    for (int log = first; log <= last; log += stride) targets.push_back(ReadTarget{LogId(log), Offset(0)});
    const auto results = world_.sim.Run(reader_->ReadMany(OpContext(), targets, 64 * kMiB));
    EXPECT_EQ(Verify(last, results->back().read), log_bytes_);
    return wal_.gets;
  };
  EXPECT_EQ(read(1, 79, 3), 1);  // a zone's share
  EXPECT_EQ(read(40, 40, 1), 2);
  EXPECT_LT(wal_.bytes, 9 * kKiB);
  EXPECT_EQ(read(27, 53, 1), 2);
  EXPECT_LT(FetchedOver(stored_), 0.4);
  // Logs that are far apart may have nothing between them.
  EXPECT_EQ(read(10, 70, 60), 2);
  // A disk closes no gaps.
  wal_.block_bytes = 512;
  read(1, 79, 3);
  EXPECT_LT(FetchedOver(stored_), 0.4);
}

TEST_F(FetchCost, ReadManyOfMoreSectionsThanOneRoundHolds) {
  Write(50, 300, 1, 400);
  StartReader();
  std::vector<ReadTarget> targets;
  for (const int log : AllLogs(300)) targets.push_back(ReadTarget{LogId(log), Offset(0)});
  const auto results = world_.sim.Run(reader_->ReadMany(OpContext(), targets, 64 * kMiB));
  for (const int log : AllLogs(300)) ASSERT_EQ(Verify(log, (*results)[log].read), log_bytes_);
  EXPECT_LE(wal_.gets, 50 * 5);
  EXPECT_LE(FetchedOver(stored_), 1.02);
}

TEST_F(FetchCost, AnEntryThatSpansSeveralGetsIsWhole) {
  Write(1, 2, 3, 5 * kMiB);
  StartReader();
  ASSERT_TRUE(world_.sim.Run(ReadLog(1, 64 * kMiB)).ok());
  EXPECT_GT(wal_.gets, 3);
}

TEST_F(FetchCost, ManyCatchUpReadersStayWithinTheBudgetAndLeaveATailItsCache) {
  Write(32, 8, 16, 16 * kKiB);
  options_.cache_bytes = 8 * kMiB;
  options_.read_ahead_bytes = 8 * kMiB;
  StartReader();
  std::vector<Task<Status>> readers;
  for (const int log : {0, 2, 4, 6}) readers.push_back(ReadLog(log, 64 * kKiB));
  const auto read_tail = [&] {
    return world_.sim.Run(ReadLogOnce(*reader_, OpContext(), LogId(7), Offset(32 * 16 - 1), {}));
  };
  ASSERT_EQ(read_tail()->entries.size(), 1u);
  const auto results = world_.sim.RunUntilDone(WhenAll(world_.sim.runtime(), std::move(readers)));
  ASSERT_TRUE(results && std::ranges::all_of(*results, &Status::ok));
  EXPECT_LE(FetchedOver(4 * log_bytes_), 1.1);
  EXPECT_LE(peak_cache_, options_.cache_bytes + options_.read_ahead_bytes);
  const std::int64_t gets = wal_.gets;
  ASSERT_EQ(read_tail()->entries.size(), 1u);
  EXPECT_EQ(wal_.gets, gets);
}

TEST_F(FetchCost, AFetchOutlivesACallerWithAShortDeadline) {
  Write(1, 1, 8, kMiB);
  StartReader();
  Result<LogRead> read = Internal("not tried");
  int calls = 0;
  for (; !read.ok() && calls < 20; ++calls) {
    const OpContext context = OpContext().WithDeadline(world_.sim.Now() + std::chrono::milliseconds(50));
    read = world_.sim.Run(ReadLogOnce(*reader_, context, LogId(0), Offset(0), ReadBounds()));
  }
  ASSERT_TRUE(read.ok());
  EXPECT_EQ(calls, 3);
  EXPECT_EQ(wal_.gets, 1);
}

TEST_F(FetchCost, AShortWaitDoesNotCutOffTheFetch) {
  Write(1, 1, 8, kMiB);
  StartReader();
  const MonotonicTime soon = world_.sim.Now() + std::chrono::milliseconds(1);
  const auto read = world_.sim.Run(AwaitLogOnce(*reader_, OpContext(), LogId(0), Offset(0), ReadBounds(), soon));
  EXPECT_EQ(Verify(0, *read), 8 * kMiB);
}

TEST_F(FetchCost, StopCancelsReadAheadAndLaterReadsStillWork) {
  Write(16, 1, 8, kMiB);
  StartReader();
  const ReadBounds one = {1, 1};
  for (const int at : {0, 1})
    ASSERT_TRUE(world_.sim.Run(ReadLogOnce(*reader_, OpContext(), LogId(0), Offset(at), one)).ok());
  ASSERT_TRUE(world_.sim.RunFor(std::chrono::milliseconds(1)).ok());
  ASSERT_GT(wal_.in_flight, 0);
  const MonotonicTime before = world_.sim.Now();
  ASSERT_TRUE(world_.sim.Run(reader_->Stop()).ok());
  EXPECT_EQ(wal_.in_flight, 0);
  EXPECT_EQ(world_.sim.Now(), before);
  ReadInTurn({0});
}

TEST_F(FetchCost, PrefetchMakesTheReadFree) {
  Write(1, 4, 8, 64 * kKiB);
  StartReader();
  reader_->Prefetch(LogId(2), "o0", 2 * kMiB);
  ASSERT_TRUE(world_.sim.RunUntilIdle().ok());
  const std::int64_t gets = wal_.gets;
  ReadInTurn({2});
  EXPECT_EQ(wal_.gets, gets);
}

TEST_F(FetchCost, AReadLeavesBackgroundWorkAsSoonAsThatBacksOff) {
  using std::chrono::milliseconds;
  Write(1, 4, 8, 64 * kKiB);
  ThrottlingStore throttling(wal_);
  RetryObjectStore retrying(world_.sim.runtime(), throttling, RetryOptions());
  // The backoff is in the object's directory or in a range of it, and starts after or before the read does.
  for (int round = 0; round < 4; ++round) {
    LogReader reader(world_.sim.runtime(), world_.meta, retrying, compacted_, world_.homes, options_);
    reader.Start();
    if (round % 2 == 1) {
      EXPECT_TRUE(world_.sim.Run(ReadLogOnce(reader, OpContext(), LogId(0), Offset(0), ReadBounds())).ok());
    }
    throttling.throttled_gets = 1;
    reader.Prefetch(LogId(2), "o0", 2 * kMiB);
    EXPECT_TRUE(world_.sim.RunFor(milliseconds(round < 2 ? 10 : 100)).ok());
    EXPECT_EQ(throttling.throttled_gets, 0);
    // Enough for the rest of the throttled request and two of its own.
    const OpContext request = OpContext().WithDeadline(world_.sim.Now() + milliseconds(110));
    const auto read = world_.sim.Run(ReadLogOnce(reader, request, LogId(2), Offset(0), ReadBounds()));
    EXPECT_EQ(read.status().ToString(), "ok") << round;
    EXPECT_EQ(read.ok() ? Verify(2, *read) : 0, log_bytes_);
    ASSERT_TRUE(world_.sim.Run(reader.Stop()).ok());
  }
}

TEST_F(FetchCost, AReadWithADeadlineDoesNotWaitForBackgroundWorkThatHangs) {
  Write(1, 4, 8, 64 * kKiB);
  // First the object's directory is stuck, and then a range of it.
  for (const bool has_directory : {false, true}) {
    if (reader_ != nullptr) {
      ASSERT_TRUE(world_.sim.Run(reader_->Stop()).ok());
    }
    StartReader();
    if (has_directory) ReadInTurn({0});
    wal_.stuck_gets = 1;
    reader_->Prefetch(LogId(2), "o0", 2 * kMiB);
    ASSERT_TRUE(world_.sim.RunFor(std::chrono::milliseconds(100)).ok());
    ASSERT_EQ(wal_.in_flight, 1);
    const OpContext request = OpContext().WithDeadline(world_.sim.Now() + std::chrono::seconds(2));
    const auto read = world_.sim.Run(ReadLogOnce(*reader_, request, LogId(2), Offset(0), ReadBounds()));
    ASSERT_EQ(read.status().ToString(), "ok") << has_directory;
    EXPECT_EQ(Verify(2, *read), log_bytes_);
    ASSERT_TRUE(world_.sim.RunUntilIdle().ok());
  }
}

Task<void> ReadWithoutDeadline(LogReader& reader, LogId log) {
  const OpContext unlimited;
  const ReadBounds bounds;
  (void)co_await ReadLogOnce(reader, unlimited, log, Offset(0), bounds);
}

TEST_F(FetchCost, AReadWithADeadlineNeverSharesTheFetchOfOneWithout) {
  Write(1, 4, 8, 64 * kKiB);
  SimNode& job = world_.sim.AddNode("job");
  for (const bool has_directory : {false, true}) {
    if (reader_ != nullptr) {
      ASSERT_TRUE(world_.sim.Run(reader_->Stop()).ok());
    }
    StartReader();
    if (has_directory) ReadInTurn({0});
    wal_.stuck_gets = 1;
    job.Spawn(ReadWithoutDeadline(*reader_, LogId(2)));
    ASSERT_TRUE(world_.sim.RunFor(std::chrono::milliseconds(100)).ok());
    ASSERT_EQ(wal_.in_flight, 1);
    // Enough for two requests of its own.
    const OpContext request = OpContext().WithDeadline(world_.sim.Now() + std::chrono::milliseconds(110));
    const auto read = world_.sim.Run(ReadLogOnce(*reader_, request, LogId(2), Offset(0), ReadBounds()));
    ASSERT_EQ(read.status().ToString(), "ok") << has_directory;
    EXPECT_EQ(Verify(2, *read), log_bytes_);
    ASSERT_TRUE(world_.sim.RunUntilIdle().ok());
  }
}

TEST_F(FetchCost, ASlowLinkIsNotMistakenForABackoff) {
  Write(40, 1, 1, kKiB);
  StartReader();
  wal_.backoff = std::chrono::seconds(3);
  wal_.stuck_gets = 1000;
  for (int i = 0; i < 40; ++i) reader_->Prefetch(LogId(0), "warm" + std::to_string(i), kKiB);
  ASSERT_TRUE(world_.sim.RunUntilIdle().ok());
  const std::int64_t gets = wal_.gets;
  reader_->Prefetch(LogId(0), "o0", kKiB);
  ASSERT_TRUE(world_.sim.RunFor(std::chrono::milliseconds(100)).ok());
  const OpContext request = OpContext().WithDeadline(world_.sim.Now() + std::chrono::seconds(15));
  ASSERT_TRUE(world_.sim.Run(ReadLogOnce(*reader_, request, LogId(0), Offset(0), ReadBounds{1, 1})).ok());
  EXPECT_EQ(wal_.gets, gets + 1);
}

TEST_F(FetchCost, AReadOfAllLogsOfAnObjectCopiesNothing) {
  Write(1, 64, 1, 5000);
  StartReader();
  std::vector<ReadTarget> targets;
  targets.reserve(64);
  for (int log = 0; log < 64; ++log) targets.push_back(ReadTarget{LogId(log), Offset(0)});
  const auto first = world_.sim.Run(reader_->ReadMany(OpContext(), targets, 1 << 20));
  const auto again = world_.sim.Run(reader_->ReadMany(OpContext(), targets, 1 << 20));
  EXPECT_EQ(again->back().read.entries.at(0).payload.data(), first->back().read.entries.at(0).payload.data());
}

TEST_F(FetchCost, ASmallResultDoesNotPinTheObject) {
  Write(1, 1, 5000, 100);
  StartReader();
  const auto all = world_.sim.Run(ReadLogOnce(*reader_, OpContext(), LogId(0), Offset(0), ReadBounds()));
  const auto again = world_.sim.Run(ReadLogOnce(*reader_, OpContext(), LogId(0), Offset(0), ReadBounds()));
  const auto one = world_.sim.Run(ReadLogOnce(*reader_, OpContext(), LogId(0), Offset(0), ReadBounds{1, 1}));
  EXPECT_EQ(again->entries[0].payload.data(), all->entries[0].payload.data());
  EXPECT_NE(one->entries[0].payload.data(), all->entries[0].payload.data());
  EXPECT_EQ(one->entries[0].payload, all->entries[0].payload);
}

}  // namespace
}  // namespace lakestream::fetch_cost_test

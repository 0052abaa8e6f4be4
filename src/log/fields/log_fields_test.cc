#include "log/fields/log_fields.h"

#include <gtest/gtest.h>

#include "base/try.h"
#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

/// Records the keys of each read. A read that includes the silent log gets no response.
class ObservedReads final : public ForwardingMetadataStore {
 public:
  ObservedReads(Runtime& runtime, MetadataStore& inner) : ForwardingMetadataStore(inner), runtime_(runtime) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    calls.emplace_back();
    for (const ReadRequest& request : requests) calls.back().push_back(request.key);
    for (const ReadRequest& request : requests) {
      if (request.partition == silent) LS_CO_TRY(co_await SleepFor(runtime_, context, std::chrono::hours(1)));
    }
    co_return co_await inner().Read(context, requests);
  }
  ShardId ShardIdOf(const Partition& partition) const override { return std::stoll(partition.name()) % 2; }

  std::vector<std::vector<std::string>> calls;
  std::optional<Partition> silent;

 private:
  Runtime& runtime_;
};

class LogFieldsTest : public testing::Test {
 protected:
  static constexpr LogId kLog{7};

  void Put(LogId log, const std::string& key, const std::string& value) {
    ASSERT_TRUE(
        sim_.Run(memory_.Put(OpContext(), Partition::OfLog(log), key, Buffer::CopyOf(value), WriteGuard())).ok());
  }

  void PutIndex(LogId log, std::int64_t end) {
    EntryIndexValue index;
    index.location = "object-" + std::to_string(end);
    index.message_count = index.entry_count = 1;
    index.entry_size_bytes = index.file_size = 10;
    index.offset_in_file = -1;
    Put(log, IndexKey{log, Offset(end), 10 * end}.Encode(), EncodeEntryIndex(index));
  }

  /// Logs 9 down to 0, whose trim markers equal their IDs.
  std::vector<LogId> TenLogs() {
    std::vector<LogId> logs;
    for (std::int64_t id = 9; id >= 0; --id) {
      logs.emplace_back(id);
      Put(LogId(id), TrimMarkerKey(LogId(id)), std::to_string(id));
    }
    return logs;
  }

  LogFields Read() { return *sim_.Run(ReadLogFields(meta_, OpContext(), kLog, query_)); }

  SimScheduler sim_{1};
  MemoryMetadataStore memory_{sim_.runtime(), MemoryMetadataOptions{.shards = 1}};
  ObservedReads meta_{sim_.runtime(), memory_};
  LogQuery query_{FirstIndexKey,       LastIndexKey, TrimMarkerKey,    LogStartKey,
                  CompactionRecordKey, LedgerKey,    RestorePointsKey, WriteFenceKey};
};

TEST_F(LogFieldsTest, AnEmptyLogHasDefaultsAndNoRecordOfItsNeighbors) {
  PutIndex(LogId(6), 1);
  PutIndex(LogId(8), 1);
  const LogFields fields = Read();
  EXPECT_EQ(fields.first().status().code(), StatusCode::kNotFound);
  EXPECT_EQ(fields.last().status().code(), StatusCode::kNotFound);
  EXPECT_EQ(*fields.end(), Offset(0));
  EXPECT_EQ(*fields.trim_marker(), Offset(0));
  EXPECT_EQ(*fields.start(), LogStart());
  EXPECT_EQ(std::get<CompactionIdle>(fields.compaction()->state).next, Offset(0));
  EXPECT_TRUE(fields.ledger()->entries.empty());
  EXPECT_TRUE(fields.restore_points()->empty());
  EXPECT_FALSE(fields.version(LedgerKey));
  EXPECT_FALSE(fields.fenced());
}

TEST_F(LogFieldsTest, DecodesStoredRecords) {
  for (const int end : {1, 2, 3}) PutIndex(kLog, end);
  Put(kLog, LogStartKey(kLog), "2");
  Put(kLog, WriteFenceKey(kLog), "");
  const LogFields fields = Read();
  EXPECT_EQ(fields.first()->index.location, "object-1");
  EXPECT_EQ(fields.last()->key.cumulative_size, 30);
  EXPECT_EQ(*fields.end(), Offset(3));
  EXPECT_EQ(fields.start()->start, Offset(2));
  EXPECT_GT(fields.version(LogStartKey), fields.version(LastIndexKey));
  EXPECT_TRUE(fields.fenced());

  query_.first_after = [](LogId) { return Offset(1); };
  EXPECT_EQ(Read().first()->index.location, "object-2");
  query_.first_after = [](LogId) { return Offset(kMaxIndexKeyNumber); };
  EXPECT_FALSE(Read().stored(FirstIndexKey));
}

TEST_F(LogFieldsTest, DamageFailsOnlyItsOwnField) {
  PutIndex(kLog, 1);
  Put(kLog, IndexKey{kLog, Offset(2), 20}.Encode(), "?");
  for (const LogField field : {TrimMarkerKey, LogStartKey, CompactionRecordKey, LedgerKey, RestorePointsKey}) {
    Put(kLog, field(kLog), "?");
  }
  const LogFields fields = Read();
  EXPECT_EQ(fields.last().status().code(), StatusCode::kCorrupt);
  EXPECT_FALSE(fields.trim_marker().ok());
  EXPECT_FALSE(fields.start().ok());
  EXPECT_FALSE(fields.compaction().ok());
  EXPECT_FALSE(fields.ledger().ok());
  EXPECT_FALSE(fields.restore_points().ok());
  EXPECT_EQ(fields.first()->key.end, Offset(1));
  EXPECT_EQ(*fields.end(), Offset(2));
}

TEST_F(LogFieldsTest, ReadsTheFieldsInTheGivenOrderWithOneCall) {
  query_ = LogQuery(LedgerKey, LastIndexKey, TrimMarkerKey);
  Read();
  ASSERT_EQ(meta_.calls.size(), 1U);
  EXPECT_EQ(meta_.calls[0], (std::vector{LedgerKey(kLog), LastIndexKey(kLog), TrimMarkerKey(kLog)}));
}

TEST_F(LogFieldsTest, ManyLogsAreReadInBatchesAndFailTogether) {
  const std::vector<LogId> logs = TenLogs();
  query_.logs_per_call = 4;
  const std::vector<LogFields> read = *sim_.Run(ReadLogFields(meta_, OpContext(), logs, query_));
  std::string markers;
  for (const LogFields& fields : read) markers += std::to_string(fields.trim_marker()->value());
  EXPECT_EQ(markers, "9876543210");
  EXPECT_TRUE(sim_.Run(ReadLogFields(meta_, OpContext(), std::vector<LogId>(), query_))->empty());
  EXPECT_EQ(meta_.calls.size(), 3U);

  meta_.silent = Partition::OfLog(LogId(0));
  const OpContext brief = OpContext().WithDeadline(sim_.runtime().Now() + std::chrono::seconds(1));
  EXPECT_EQ(sim_.Run(ReadLogFields(meta_, brief, logs, query_)).status().code(), StatusCode::kDeadlineExceeded);
}

TEST_F(LogFieldsTest, ASilentShardIsTriedOnceAndDelaysNoOther) {
  const std::vector<LogId> logs = TenLogs();
  query_.logs_per_call = 2;
  meta_.silent = Partition::OfLog(LogId(4));
  const OpContext brief = OpContext().WithDeadline(sim_.runtime().Now() + std::chrono::seconds(1));
  for (const OpContext& context : {brief, OpContext()}) {
    meta_.calls.clear();
    std::string markers;
    const auto read =
        sim_.Run(ReadLogFieldsByShard(sim_.runtime(), meta_, context, logs, query_, std::chrono::seconds(5)));
    for (const Result<LogFields>& fields : *read) {
      const bool late = fields.status().code() == StatusCode::kDeadlineExceeded;
      markers += late ? "-" : std::to_string(fields->trim_marker()->value());
    }
    EXPECT_EQ(markers, "98765-3-1-");
    EXPECT_EQ(meta_.calls.size(), 5U);
  }
}

}  // namespace
}  // namespace lakestream

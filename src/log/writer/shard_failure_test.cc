// Failed shards, in-doubt index puts and owned lanes.

#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/writer/testing/writer_fixture.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

class ShardFailureTest : public WriterFixture {
 protected:
  static Partition PartitionOf(std::int64_t log) { return Partition::OfLog(LogId(log)); }
  std::int64_t LogOnAnotherShard() {
    std::int64_t log = 2;
    while (meta_.ShardIdOf(PartitionOf(log)) == meta_.ShardIdOf(PartitionOf(1))) ++log;
    return log;
  }
  std::vector<MetadataRecord> Index() {
    const KeyRange range{PartitionOf(1), FirstIndexKey(LogId(1)), LastIndexKey(LogId(1))};
    return scheduler_.Run(meta_store_.Scan(OpContext(), range, "", 1000))->records;
  }
  void AppendAsAnotherWriter() {
    const WalSection section{LogId(1), {WalEntry{0, 1, 1}}};
    const Buffer value(EncodeEntryIndex(*MakeRawEntryIndex(section, "another-object", 1, true)));
    const SequencedPutRequest request{PartitionOf(1), IndexKeyPrefix(LogId(1)), 1, 1, value, {}, {}};
    ASSERT_TRUE(scheduler_.Run(meta_store_.SequencedPut(OpContext(), {request}))->front().ok());
  }
  /// Commits an append whose response is lost, and keeps the writer from looking for its record.
  SubmittedPtr CommitInDoubt() {
    meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::LoseAnswer());
    meta_faults_.Always(MetadataOp::kScan, "", MetadataFault::FailUnavailable());
    SubmittedPtr append = Submit(1, Bytes(1));
    RunFor(1s);
    return append;
  }
  void AllowBarriers() {
    meta_.AllowBarriers([] { return true; });
  }
  std::shared_ptr<MetadataSession> NewSession() { return *scheduler_.Run(meta_store_.OpenSession(OpContext(), 6s)); }
  StatusCode Settle() { return scheduler_.Run(writer_->Settle(OpContext(), LogId(1))).code(); }
};

TEST_F(ShardFailureTest, ASlowLeaseDelaysOnlyItsOwnShard) {
  Open(WriterOptions());
  meta_faults_.OnNext(MetadataOp::kCreateEphemeral, WriteLeaseKey(LogId(1), ""), MetadataFault::Delay(8s));
  const SubmittedPtr slow = Submit(1, Bytes(1));
  const SubmittedPtr healthy = Submit(LogOnAnotherShard(), Bytes(1));
  RunFor(1s);
  const SubmittedPtr behind = Submit(1, Bytes(1));
  Drain(1);
  EXPECT_EQ(healthy->code(), StatusCode::kOk);
  EXPECT_LT(healthy->latency, 400ms);
  EXPECT_EQ((*slow->result)->offset, Offset(0));
  EXPECT_EQ((*behind->result)->offset, Offset(1));
}

TEST_F(ShardFailureTest, AHungIndexPutNeitherDelaysOtherShardsNorTakesTheirMemory) {
  WriterOptions options;
  options.max_queued_bytes = 100'000;
  Open(options);
  meta_faults_.OnNext(MetadataOp::kSequencedPut, IndexKeyPrefix(LogId(1)), MetadataFault::Delay(20s));
  std::vector<SubmittedPtr> hung;
  std::vector<SubmittedPtr> healthy;
  for (int i = 0; i < 150; ++i) {
    hung.push_back(Submit(1, Bytes(2000)));
    healthy.push_back(Submit(LogOnAnotherShard(), Bytes(2000)));
    RunFor(100ms);
  }
  Drain(1);
  for (int i = 0; i < 150; ++i) {
    EXPECT_LT(healthy[i]->latency, 200ms);
    EXPECT_EQ((*hung[i]->result)->offset, Offset(i));
  }
}

TEST_F(ShardFailureTest, ManyQuietLogsOnAFailedShardDoNotTakeAllMemory) {
  WriterOptions options;
  options.max_queued_bytes = 100'000;
  Open(options);
  std::vector<SubmittedPtr> hung;
  for (std::int64_t log = 1; hung.size() < 100; ++log) {
    if (meta_.ShardIdOf(PartitionOf(log)) != meta_.ShardIdOf(PartitionOf(1))) continue;
    if (hung.size() < 20) {
      meta_faults_.OnNext(MetadataOp::kCreateEphemeral, WriteLeaseKey(LogId(log), ""), MetadataFault::Delay(9s));
    }
    hung.push_back(Submit(log, Bytes(2000)));
    RunFor(80ms);
  }
  EXPECT_LT(writer_->stats().queued_bytes, options.max_queued_bytes / 2);
  EXPECT_FALSE(Submit(LogOnAnotherShard(), Bytes(2000))->ticket.backlogged);
  RunFor(30s);
  for (const SubmittedPtr& append : hung) EXPECT_EQ(append->code(), StatusCode::kOk);
}

TEST_F(ShardFailureTest, ALostPutIsSentAgainSoonAfterABarrierSucceeds) {
  Open(WriterOptions());
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::ApplyLate(20s));
  const SubmittedPtr append = Submit(1, Bytes(1));
  RunFor(DeploymentTimes().index_deadline + 10s);
  AppendAsAnotherWriter();
  EXPECT_FALSE(append->result.has_value());
  AllowBarriers();
  RunFor(2s);
  ASSERT_EQ(append->code(), StatusCode::kOk);
  EXPECT_EQ((*append->result)->offset, Offset(1));
  RunFor(1min);
  EXPECT_EQ(Index().size(), 2U);
}

TEST_F(ShardFailureTest, AbsenceProvesNothingWhereARecordWasRemoved) {
  Open(WriterOptions());
  AllowBarriers();
  const SubmittedPtr append = CommitInDoubt();
  AppendAsAnotherWriter();
  ASSERT_TRUE(scheduler_.Run(meta_store_.Delete(OpContext(), PartitionOf(1), Index().front().key, {})).ok());
  meta_faults_.Heal();
  RunFor(2s);
  EXPECT_EQ(append->code(), StatusCode::kIndeterminate);
  EXPECT_EQ(Index().size(), 1U);
  EXPECT_EQ(Settle(), StatusCode::kOk);
}

TEST_F(ShardFailureTest, AbsenceProvesNothingInADeletedLog) {
  Open(WriterOptions());
  AllowBarriers();
  const SubmittedPtr append = CommitInDoubt();
  const Buffer fence = Buffer::CopyOf(kWriteFenceValue);
  ASSERT_TRUE(scheduler_.Run(meta_store_.Put(OpContext(), PartitionOf(1), WriteFenceKey(LogId(1)), fence, {})).ok());
  ASSERT_TRUE(scheduler_.Run(meta_store_.Delete(OpContext(), PartitionOf(1), Index().front().key, {})).ok());
  meta_faults_.Heal();
  RunFor(2s);
  EXPECT_EQ(append->code(), StatusCode::kIndeterminate);
}

TEST_F(ShardFailureTest, AScanThatEndsEarlyIsNoProofOfAbsence) {
  Open(WriterOptions());
  AllowBarriers();
  Submit(1, Bytes(1));
  Drain(1);
  AppendAsAnotherWriter();
  const SubmittedPtr append = CommitInDoubt();
  meta_faults_.Heal();
  meta_faults_.OnNext(MetadataOp::kScan, "", MetadataFault::CutPages(1));
  Drain(1);
  EXPECT_EQ((*append->result)->offset, Offset(2));
  EXPECT_EQ(Index().size(), 3U);
}

TEST_F(ShardFailureTest, AnOwnerLostAtTheLastMomentFailsItsLane) {
  Open(WriterOptions());
  bool owns = true;
  const std::shared_ptr<MetadataSession> session = NewSession();
  const auto by_session = std::make_shared<AppendLane>(session);
  const auto by_check =
      std::make_shared<AppendLane>(nullptr, [&owns] { return owns ? OkStatus() : Fenced("deposed"); });
  for (const std::shared_ptr<AppendLane>& lane : {by_session, by_check}) {
    meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Delay(2s));
    const SubmittedPtr sent = Submit(1, Bytes(1), lane);
    RunFor(1s);
    const SubmittedPtr behind = Submit(1, Bytes(1), lane);
    ASSERT_TRUE(scheduler_.Run(session->Close(OpContext())).ok());
    owns = lane != by_check;
    EXPECT_EQ(Settle(), StatusCode::kOk);
    EXPECT_EQ(sent->code(), StatusCode::kUnavailable);
    EXPECT_EQ(behind->code(), StatusCode::kUnavailable);
    EXPECT_FALSE(lane->failure().ok());
  }
  EXPECT_TRUE(Index().empty());
}

TEST_F(ShardFailureTest, AnOwnedPutThatNeverLandsEndsSoonAndCanBeSettledLater) {
  const WriterOptions options;
  Open(options);
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::ApplyLate(1min));
  const SubmittedPtr append = Submit(1, Bytes(1), std::make_shared<AppendLane>(NewSession()));
  EXPECT_EQ(Settle(), StatusCode::kIndeterminate);
  EXPECT_EQ(append->code(), StatusCode::kIndeterminate);
  EXPECT_LT(append->latency, 2 * options.owned_put_deadline + 200ms);
  AllowBarriers();
  EXPECT_EQ(Settle(), StatusCode::kOk);
  RunFor(2min);
  EXPECT_TRUE(Index().empty());
}

}  // namespace
}  // namespace lakestream

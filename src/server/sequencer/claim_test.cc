#include "server/sequencer/claim.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace lakestream::server {
namespace {

using namespace std::chrono_literals;
using kafka::protocol::ErrorCode;
using Action = ClaimAction::Kind;

struct TestHost final : SequencerHost, Random {
  bool Leads() const override { return leads && !deleted; }
  bool Deleted() const override { return deleted; }
  bool Withdrawn() const override { return withdrawn; }
  bool SharesLog() const override { return shared; }
  bool OwnerAlive() const override { return alive; }
  bool MemoryIsFull() const override { return !has_memory; }
  bool TryChargeProducer() override { return has_memory; }
  void ChargeProducers(std::size_t total) override { charged = total; }
  std::uint64_t Next() override { return UINT64_MAX / 2; }

  bool leads = true;
  bool deleted = false;
  bool withdrawn = false;
  bool shared = false;
  bool alive = true;
  bool has_memory = true;
  std::size_t charged = 0;
};

class ClaimTest : public ::testing::Test {
 protected:
  SubmissionPtr Submit(std::int64_t producer, std::int32_t sequence, std::int16_t epoch = 0, std::int32_t records = 1) {
    auto submission = std::make_shared<Submission>();
    submission->batch = {producer, epoch, sequence, records};
    claim_.Submit(step_, submission);
    return submission;
  }
  void Store(const SubmissionPtr& submission, std::int64_t offset) {
    LogEntryHeader header;
    header.offset = Offset(offset);
    header.number_of_records = submission->batch.records;
    claim_.OnAppended(step_, *submission, header);
  }
  /// The offset of the reply, its error code negated, or kPending.
  std::int64_t Reply(const SubmissionPtr& submission) const {
    for (const auto& [to, outcome] : step_.replies) {
      if (to == submission)
        return outcome.error.code == ErrorCode::kNone ? outcome.base_offset : Error(outcome.error.code);
    }
    return kPending;
  }
  static std::int64_t Error(ErrorCode code) { return -static_cast<std::int64_t>(code); }

  Action Next(Result<ClaimResult> result = ClaimResult()) {
    action_ = claim_.Next(step_, std::move(result));
    return action_.kind;
  }
  Action Elapse() {
    step_.now = action_.until;
    return Next();
  }
  static ClaimResult Owned(std::string owner) {
    return {.record = {std::move(owner), Offset(), ProducerTable()}, .version = 7};
  }
  SequencerRecord Written() const { return *DecodeSequencerRecord(action_.value.span(), "key"); }

  /// From the start of an attempt to the action after reading a record of this owner.
  Action ReadRecordOf(const std::string& owner) {
    EXPECT_EQ(Next(), Action::kRegister);
    EXPECT_EQ(Next(Owned("me")), Action::kReadRecord);
    return Next(Owned(owner));
  }
  /// From kReadEnd to the action after the claim was written.
  Action Take() {
    EXPECT_EQ(Next(), Action::kWriteRecord);
    EXPECT_EQ(Written().owner, "me");
    EXPECT_EQ(action_.version, 7);
    return Next(ClaimResult{.version = 8});
  }
  /// Claims a released partition, and stores sequence 0 of producer 1 at offset 0.
  void Serve() {
    const SubmissionPtr first = Submit(1, 0);
    ASSERT_EQ(ReadRecordOf(""), Action::kReadEnd);
    ASSERT_EQ(Take(), Action::kWait);
    Store(first, 0);
    step_.appends.clear();
    step_.signals = {};
  }

  static constexpr std::int64_t kPending = -1000;
  const std::int64_t retry_ = Error(ErrorCode::kNotLeaderOrFollower);
  SequencerConfig config_;
  TestHost host_;
  SequencerStep step_{config_, host_, host_};
  Claim claim_;
  ClaimAction action_;
};

TEST_F(ClaimTest, AQuietClaimSkipsTheBatchesOfOtherZones) {
  host_.shared = true;
  Serve();
  ASSERT_EQ(Elapse(), Action::kReadEnd);
  ASSERT_EQ(Next(ClaimResult{.end = Offset(500)}), Action::kWriteRecord);
  EXPECT_EQ(Written().offset, Offset(500));
  EXPECT_NE(Written().table.Find(1), nullptr);
  ASSERT_EQ(Next(ClaimResult{.version = 9}), Action::kWait);
  ASSERT_EQ(Elapse(), Action::kReadEnd);
  ASSERT_EQ(Next(ClaimResult{.end = Offset(500)}), Action::kWait) << "nothing has changed";

  ASSERT_EQ(Elapse(), Action::kReadEnd);
  const SubmissionPtr own = Submit(1, 1);
  ASSERT_EQ(Next(ClaimResult{.end = Offset(600)}), Action::kWait) << "its own batch may be below that end";
  ASSERT_EQ(Elapse(), Action::kReadEnd);
  claim_.OnAppended(step_, *own, Indeterminate("no response"));
  EXPECT_EQ(Next(ClaimResult{.end = Offset(700)}), Action::kWait) << "and so may one in doubt";
}

TEST_F(ClaimTest, BatchesWaitForTheClaimAndKeepTheirOrder) {
  const std::vector<SubmissionPtr> batches = {Submit(1, 0), Submit(1, 1)};
  EXPECT_TRUE(step_.signals.start);
  ASSERT_EQ(ReadRecordOf(""), Action::kReadEnd);
  EXPECT_TRUE(step_.appends.empty());
  EXPECT_EQ(Take(), Action::kWait);
  EXPECT_TRUE(step_.signals.new_lane);
  EXPECT_EQ(step_.appends, batches);
}

TEST_F(ClaimTest, AnotherLeadersPartitionIsNotClaimed) {
  host_.leads = false;
  EXPECT_EQ(Reply(Submit(1, 0)), retry_);
  EXPECT_TRUE(claim_.idle());
}

TEST_F(ClaimTest, ALiveOwnerKeepsThePartition) {
  const SubmissionPtr batch = Submit(1, 0);
  ASSERT_EQ(ReadRecordOf("other"), Action::kCheckOwner);
  EXPECT_EQ(action_.record.owner, "other");
  while (Next(ClaimResult{.alive = true}) == Action::kWait) {
    EXPECT_EQ(Reply(batch), kPending);
    ASSERT_EQ(Elapse(), Action::kReadRecord);
    ASSERT_EQ(Next(Owned("other")), Action::kCheckOwner);
  }
  EXPECT_EQ(action_.kind, Action::kExit);
  EXPECT_EQ(Reply(batch), retry_);
}

TEST_F(ClaimTest, ASuccessorWaitsForLatePutsAndThenReplays) {
  config_.takeover_delay = 5s;
  const SubmissionPtr early = Submit(1, 3);
  ASSERT_EQ(ReadRecordOf("dead"), Action::kCheckOwner);
  ASSERT_EQ(Next(), Action::kReadEnd);
  ASSERT_EQ(Take(), Action::kWait);
  EXPECT_EQ(action_.until, step_.now + 5s);
  EXPECT_EQ(Reply(early), retry_);
  EXPECT_EQ(Reply(Submit(1, 3)), retry_);
  EXPECT_EQ(Next(), Action::kWait) << "an early wake-up must not shorten the delay";
  ASSERT_EQ(Elapse(), Action::kReplay);
  const SubmissionPtr retry = Submit(1, 3);
  ClaimResult replayed;
  replayed.record.table.Add({1, 0, 3, 1, -1, 42}, 0);
  Next(replayed);
  EXPECT_EQ(Reply(retry), 42);
  EXPECT_TRUE(step_.appends.empty());
}

TEST_F(ClaimTest, AClaimInDoubtIsPursuedUntilItIsReleased) {
  const SubmissionPtr batch = Submit(1, 0);
  ASSERT_EQ(ReadRecordOf(""), Action::kReadEnd);
  ASSERT_EQ(Next(), Action::kWriteRecord);
  ASSERT_EQ(Next(Indeterminate("lost")), Action::kWait);
  EXPECT_EQ(Reply(batch), Error(ErrorCode::kRequestTimedOut));
  host_.leads = false;
  ASSERT_EQ(ReadRecordOf("me"), Action::kReadEnd);
  ASSERT_EQ(Take(), Action::kSettle);
  ASSERT_EQ(Next(), Action::kReplay);
  ASSERT_EQ(Next(), Action::kWriteRecord);
  EXPECT_EQ(Written().owner, "");
  EXPECT_EQ(Next(), Action::kExit);
}

TEST_F(ClaimTest, AWithdrawnGatewayDoesNotClaimAgain) {
  Serve();
  host_.leads = host_.alive = false;
  host_.withdrawn = true;
  ASSERT_EQ(Next(), Action::kWait);
  EXPECT_EQ(Elapse(), Action::kExit);
}

TEST_F(ClaimTest, StoppingEndsAClaimThatCannotBeReleased) {
  Serve();
  ASSERT_EQ(Next(Cancelled("stopping")), Action::kWait);
  EXPECT_EQ(Next(Cancelled("stopping")), Action::kExit);
  EXPECT_EQ(host_.charged, 0);
}

TEST_F(ClaimTest, AReleaseWaitsForAppendsAndSavesThem) {
  Serve();
  const SubmissionPtr batch = Submit(1, 1);
  host_.leads = false;
  claim_.OnViewChanged(step_);
  EXPECT_TRUE(std::exchange(step_.signals.wake, false));
  ASSERT_EQ(Next(), Action::kWait);
  Store(batch, 1);
  EXPECT_TRUE(step_.signals.wake);
  ASSERT_EQ(Next(), Action::kWriteRecord);
  EXPECT_EQ(action_.version, 8);
  const SequencerRecord released = Written();
  EXPECT_EQ(released.owner, "");
  EXPECT_EQ(released.offset, Offset(2));
  EXPECT_EQ(released.table.Find(1)->batches.size(), 2);
  EXPECT_EQ(Next(), Action::kExit);
}

TEST_F(ClaimTest, AnIdlePartitionIsReleased) {
  Serve();
  ASSERT_EQ(Elapse(), Action::kWriteRecord);
  EXPECT_EQ(Written().owner, "");
}

TEST_F(ClaimTest, TheRecordOfADeletedLogIsDeleted) {
  Serve();
  host_.deleted = true;
  ASSERT_EQ(Next(), Action::kWriteRecord);
  ASSERT_EQ(Next(), Action::kReadEnd);
  ASSERT_EQ(Next(Fenced("deleted")), Action::kDeleteRecord);
  EXPECT_EQ(Next(), Action::kExit);
}

TEST_F(ClaimTest, SnapshotsFollowBatchesAndALostRaceEndsTheClaim) {
  Serve();
  for (std::int32_t sequence = 1; sequence < 16; ++sequence) {
    EXPECT_FALSE(step_.signals.wake);
    Store(Submit(1, sequence), sequence);
  }
  EXPECT_TRUE(step_.signals.wake);
  ASSERT_EQ(Next(), Action::kWait);
  ASSERT_EQ(Elapse(), Action::kWriteRecord);
  EXPECT_EQ(Written().owner, "me");
  EXPECT_EQ(Written().offset, Offset(16));
  Next(PreconditionFailed("another version"));
  EXPECT_EQ(Reply(Submit(1, 16)), retry_);
}

TEST_F(ClaimTest, ASnapshotWaitsForACommonTickThatLaterBatchesDoNotMove) {
  Serve();
  const MonotonicTime tick = MonotonicTime(std::chrono::ceil<std::chrono::seconds>(step_.now.time_since_epoch()) + 3s);
  step_.now = tick - 200ms;
  for (std::int32_t sequence = 1; sequence < 16; ++sequence) Store(Submit(1, sequence), sequence);
  ASSERT_EQ(Next(), Action::kWait);
  EXPECT_EQ(action_.until, tick);
  step_.now = tick + 1ms;
  Store(Submit(1, 16), 16);
  EXPECT_EQ(Next(), Action::kWriteRecord);
}

TEST_F(ClaimTest, ARevokedOwnerAppendsNothing) {
  Serve();
  host_.alive = false;
  const SubmissionPtr batch = Submit(1, 1);
  EXPECT_TRUE(step_.signals.wake);
  EXPECT_EQ(Next(), Action::kWait);
  EXPECT_EQ(Reply(batch), Error(ErrorCode::kKafkaStorageError));
  EXPECT_TRUE(step_.appends.empty());
}

TEST_F(ClaimTest, AFailedAppendIsAcceptedAgainOnANewLane) {
  Serve();
  const SubmissionPtr first = Submit(1, 1);
  const SubmissionPtr second = Submit(1, 2);
  step_.appends.clear();
  claim_.OnAppended(step_, *first, Unavailable("not stored"));
  const SubmissionPtr retry = Submit(1, 1);
  Next();
  EXPECT_TRUE(step_.appends.empty()) << "the second batch is still in flight";
  claim_.OnAppended(step_, *second, Unavailable("behind a failure"));
  Next();
  EXPECT_TRUE(step_.signals.new_lane);
  EXPECT_EQ(step_.appends, std::vector{retry});
}

TEST_F(ClaimTest, AnIndeterminateAppendIsResolvedByAReplay) {
  config_.takeover_delay = 5s;
  Serve();
  claim_.OnAppended(step_, *Submit(1, 1), Indeterminate("lost"));
  ASSERT_EQ(Next(), Action::kWait);
  ASSERT_EQ(ReadRecordOf("me"), Action::kReadEnd);
  ASSERT_EQ(Take(), Action::kSettle);
  ASSERT_EQ(Next(Indeterminate("no proof")), Action::kWait);
  EXPECT_EQ(action_.until, step_.now + 5s);
  EXPECT_EQ(Elapse(), Action::kReplay);
}

class SequencerTest : public ClaimTest {
 protected:
  struct Connection {
    std::uint64_t id;
    MonotonicTime accepted_at;
  };

  Connection Connect() {
    step_.now += 1ms;
    return {++connections_, step_.now};
  }
  SubmissionPtr SubmitOn(const Connection& connection, std::int64_t producer, std::int32_t sequence) {
    auto submission = std::make_shared<Submission>();
    submission->batch = {producer, 0, sequence, 1};
    submission->connection = connection.id;
    submission->connected_at = connection.accepted_at;
    claim_.Submit(step_, submission);
    return submission;
  }

 private:
  std::uint64_t connections_ = 0;
};

TEST_F(SequencerTest, RetriesShareTheOutcomeOfTheOriginal) {
  Serve();
  const SubmissionPtr original = Submit(1, 1);
  const SubmissionPtr in_flight = Submit(1, 1);
  EXPECT_EQ(Reply(in_flight), kPending);
  Store(original, 9);
  EXPECT_EQ(Reply(in_flight), 9);
  EXPECT_EQ(Reply(Submit(1, 1)), 9);
  EXPECT_EQ(step_.appends, std::vector{original});
  EXPECT_EQ(step_.signals.duplicates, 2);
}

TEST_F(SequencerTest, RepliesFollowTheOrderOfAppends) {
  Serve();
  const SubmissionPtr first = Submit(1, 1);
  const SubmissionPtr second = Submit(2, 0);
  claim_.OnAppended(step_, *second, ResourceExhausted("refused at once"));
  EXPECT_EQ(Reply(second), kPending);
  Store(first, 1);
  EXPECT_EQ(Reply(first), 1);
  EXPECT_EQ(Reply(second), Error(ErrorCode::kKafkaStorageError));
}

TEST_F(SequencerTest, GapsAndOldEpochsAreRefused) {
  Serve();
  for (const std::int32_t sequence : {2, 3}) EXPECT_EQ(Reply(Submit(1, sequence)), retry_);
  EXPECT_EQ(Reply(Submit(1, 2)), Error(ErrorCode::kOutOfOrderSequenceNumber));
  EXPECT_EQ(Reply(Submit(1, 1, 1)), retry_);
  EXPECT_EQ(Reply(Submit(1, 1, 1)), Error(ErrorCode::kOutOfOrderSequenceNumber));
  EXPECT_EQ(Reply(Submit(1, 0, 1)), kPending);
  EXPECT_EQ(Reply(Submit(1, 1, 0)), Error(ErrorCode::kInvalidProducerEpoch));
}

TEST_F(SequencerTest, AGapIsRetriableHoweverOftenTheEarlierBatchFails) {
  Serve();
  for (int round = 0; round < 3; ++round) {
    claim_.OnAppended(step_, *Submit(1, 1), Unavailable("not stored"));
    Next();
    EXPECT_EQ(Reply(Submit(1, 2)), retry_);
    claim_.NoteRefused(1);
    EXPECT_EQ(Reply(Submit(1, 2)), retry_);
  }
  EXPECT_EQ(Reply(SubmitOn(Connect(), 1, 2)), retry_) << "the client has abandoned the first copy's connection";
}

TEST_F(SequencerTest, SequencesWrapToZero) {
  Serve();
  EXPECT_EQ(Reply(Submit(1, 1, 0, INT32_MAX - 2)), kPending);
  EXPECT_EQ(Reply(Submit(1, INT32_MAX - 1, 0, 3)), kPending);
  EXPECT_EQ(Reply(Submit(1, 0, 0, 2)), Error(ErrorCode::kOutOfOrderSequenceNumber));
  EXPECT_EQ(Reply(Submit(1, 1)), kPending);
  EXPECT_EQ(step_.appends.size(), 3);
}

TEST_F(SequencerTest, AnUnknownProducerStartsWithItsLowestSequenceOnTheSecondAttempt) {
  Serve();
  for (const std::int32_t sequence : {6, 5, 6, 6}) EXPECT_EQ(Reply(Submit(2, sequence)), retry_);
  const SubmissionPtr earliest = Submit(2, 5);
  EXPECT_EQ(step_.appends, std::vector{earliest});
}

TEST_F(SequencerTest, ACopyFromAnAbandonedConnectionIsNoRetryOfAnUnknownProducer) {
  Serve();
  for (const std::int64_t producer : {2, 3}) {
    const Connection abandoned = Connect();
    const Connection live = Connect();
    for (const Connection& connection : {abandoned, live}) {
      claim_.OnAppended(step_, *SubmitOn(connection, producer, 0), Unavailable("not stored"));
      Next();
    }
    step_.appends.clear();
    EXPECT_EQ(Reply(SubmitOn(producer == 2 ? live : abandoned, producer, 1)), retry_);
    EXPECT_EQ(Reply(SubmitOn(producer == 2 ? abandoned : live, producer, 1)), retry_);
    const std::vector retries{SubmitOn(live, producer, 0), SubmitOn(live, producer, 1)};
    ASSERT_EQ(step_.appends, retries);
    for (const SubmissionPtr& retry : retries) Store(retry, (2 * producer) + retry->batch.first_sequence);
  }
}

TEST_F(SequencerTest, AnUnknownProducerMayReconnectBeforeItRetries) {
  Serve();
  const Connection first = Connect();
  for (const std::int32_t sequence : {5, 6}) EXPECT_EQ(Reply(SubmitOn(first, 2, sequence)), retry_);
  const SubmissionPtr earliest = SubmitOn(Connect(), 2, 5);
  EXPECT_EQ(step_.appends, std::vector{earliest});
}

TEST_F(SequencerTest, ACopyFromAnAbandonedConnectionIsNoRetryOfAnInheritedProducer) {
  // The table has sequences 0 to 9. The transaction begins at 20, and that batch is lost on both connections.
  ProducerTable table;
  table.Add({1, 0, 0, 10, -1, 0}, 0);
  Sequencer sequencer(std::move(table), Offset(30), 1);
  const auto send = [&](std::int32_t sequence, std::uint64_t connection) {
    auto submission = std::make_shared<Submission>();
    submission->batch = {1, 0, sequence, 1};
    submission->transaction = TransactionEntry{.begin = Offset(30), .incarnation = 1};
    submission->connection = connection;
    sequencer.Submit(step_, submission);
    return submission;
  };
  EXPECT_EQ(Reply(send(21, 1)), retry_);
  EXPECT_EQ(Reply(send(21, 2)), retry_);
  EXPECT_EQ(Reply(send(20, 2)), retry_);
  const SubmissionPtr earliest = send(20, 2);
  EXPECT_EQ(step_.appends, std::vector{earliest});
}

TEST_F(SequencerTest, DelayedCopiesOfABatchThatAReplayCouldNotAttributeAreAllRefused) {
  // Producer 1 is known up to sequence 9, and producer 2 not at all. Each has committed one more record.
  ProducerTable table;
  table.Add({1, 0, 0, 10, -1, 0}, 0);
  table.Add({kDoubtProducerId, 0, 0, 1, -1, 0}, 0);
  Sequencer sequencer(std::move(table), Offset(12), 1);
  const auto send = [&](std::int64_t producer, std::int32_t sequence, std::uint64_t connection) {
    auto submission = std::make_shared<Submission>();
    submission->batch = {producer, 0, sequence, 1};
    submission->transaction = TransactionEntry{.begin = Offset(12), .incarnation = 1};
    submission->connection = connection;
    sequencer.Submit(step_, submission);
    return submission;
  };
  for (const std::int64_t producer : {1, 2}) {
    const std::int32_t committed = producer == 1 ? 10 : 0;
    for (std::uint64_t abandoned = 1; abandoned <= 3; ++abandoned) {
      EXPECT_EQ(Reply(send(producer, committed, abandoned)), retry_);
    }
    EXPECT_EQ(Reply(send(producer, committed + 1, 9)), retry_);
    EXPECT_EQ(Reply(send(producer, committed + 2, 9)), retry_);
    const SubmissionPtr live = send(producer, committed + 1, 9);
    EXPECT_EQ(Reply(send(producer, committed, 4)), Error(ErrorCode::kOutOfOrderSequenceNumber));
    EXPECT_EQ(std::exchange(step_.appends, {}), std::vector{live});
  }
}

TEST_F(SequencerTest, AnExpiredProducerIsUnknown) {
  Serve();
  step_.wall_ms += ToMillis(config_.producer_expiration) + 1;
  EXPECT_EQ(Reply(Submit(1, 1)), retry_);
}

TEST_F(SequencerTest, WithoutMemoryNewProducersAreRefusedAndRecentOnesKept) {
  Serve();
  Store(Submit(2, 0), 1);
  host_.has_memory = false;
  EXPECT_EQ(Reply(Submit(3, 0)), retry_);
  EXPECT_EQ(Reply(Submit(1, 0)), 0);
  EXPECT_EQ(host_.charged, 2);
}

}  // namespace
}  // namespace lakestream::server

// The ways in which a mirror could lose, repeat or move a record (docs/adr/0067-mirrors.md).

#include "codec/hex.h"
#include "format/mirror_permit.h"
#include "kafka/records/entry_payload.h"
#include "log/trim/table_offset.h"
#include "log/writer/testing/append.h"
#include "mirror_fixture.h"

namespace lakestream::mirror::scripted {
namespace {

using fixture::Offsets;

TEST_F(Mirror, KeepsOffsetsAcrossTransactionsAndGaps) {
  log().Add({"a=0", "b=1", "", "c=3", "d=4", ""});
  log().start = 1;
  log().Add({"aborted=6"}, kTransactional, 8);
  log().Add({"e=7"}, kTransactional, 9);
  log().EndTransaction(8, false);
  log().aborted[8] = {8, 6};
  log().Add({"f=9"}, kTransactional, 8);
  log().EndTransaction(8, true);
  log().end = 3'000'000;
  log().Add({"g"});
  log().EndTransaction(9, true);
  Follow();
  const Records expected = {{1, "b=1"}, {3, "c=3"}, {4, "d=4"}, {7, "e=7"}, {9, "f=9"}, {3'000'000, "g"}};
  EXPECT_EQ(Consumed(0, 0), expected);
  EXPECT_EQ(Consumed(0, 1), expected);
  EXPECT_EQ(Range().end.value(), 3'000'002);
  EXPECT_EQ(Verified(), "ok");
  for (const auto& [time, offset] :
       std::map<std::int64_t, std::int64_t>{{1005, 7}, {1010, 3'000'000}, {4'000'000, -1}}) {
    const wire::ListOffsetsRequest request{.replica_id = -1, .topics = {{"t", {{0, -1, time}}}}};
    const auto found = client_.Call(request, 7).topics.at(0).partitions.at(0);
    EXPECT_EQ(found.error_code, wire::ErrorCode::kNone);
    EXPECT_EQ(found.offset, offset);
  }
}

TEST_F(Mirror, BeginsAtFiveBillionWithFewObjects) {
  log().start = log().end = 5'000'000'123;
  log().Add({"a=1"});
  const Process& run = Follow();
  EXPECT_EQ(Range().start.value(), 5'000'000'123);
  EXPECT_EQ(Consumed(), (Records{{5'000'000'123, "a=1"}}));
  EXPECT_EQ(run.deployment->stats().metadata.of(MetadataOp::kSequencedPut).calls(), 21);
  const LogId id = Surveyed().stream->logs[0];
  const ReadAnswer state = *Await(world().metadata.Get({}, Partition::OfLog(id), CopyState::Key(id)));
  EXPECT_EQ(state->value.text(), R"({"stop":"","reason":"","unverified":false})");
}

TEST_F(Mirror, NothingElseWritesUntilPromotion) {
  log().Add({"a=0"});
  Follow();
  const AppendRequest request{Surveyed().stream->logs[0], 1, fixture::Batch({"x"})};
  EXPECT_EQ(client_.TryProduce("t", request.payload), wire::ErrorCode::kPolicyViolation);
  EXPECT_EQ(Await(AppendEntry(admin_.deployment->writer(), {}, request)).status().code(),
            StatusCode::kPreconditionFailed);
  EXPECT_NE(client_.GrowTopic("t", 3).results.at(0).error_code, wire::ErrorCode::kNone);
  PropertyChange unset;
  unset.remove.emplace_back(kMirrorProperty);
  EXPECT_FALSE(Await(admin_.deployment->catalog().SetProperties({}, {.name = "t"}, unset)).ok());
  ASSERT_EQ(TryPromote().status().ToString(), "ok");
  EXPECT_EQ(Await(AppendEntry(admin_.deployment->writer(), {}, request))->offset.value(), 1);
  log().Add({"forgotten=1"});
  Advance(20s);
  EXPECT_EQ(client_.Produce("t", request.payload), 2);
  EXPECT_EQ(Verified(), "precondition_failed: the records differ offset=1");
}

TEST_F(Mirror, ARunThatMissedThePromotionDeletesNothing) {
  log().Add({"a=0"});
  log().Add({"b=1"});
  Follow();
  const StreamMetadata stale = *Surveyed().stream;
  ASSERT_EQ(TryPromote().status().ToString(), "ok");
  const Destination here = Open(true).here();
  EXPECT_EQ(Await(here.FollowStart({}, stale, stale.logs[0], Offset(2))).status().code(),
            StatusCode::kPreconditionFailed);
  EXPECT_EQ(Range().start.value(), 0);
}

TEST_F(Mirror, AForeignAppendStopsItEvenBelowItsOwnEntries) {
  kafka_.configs["cleanup.policy"] = "compact";
  log().Add({"a=0"});
  Follow();
  const AppendRequest request{Surveyed().stream->logs[0], 1, fixture::Batch({"x"})};
  Process& intruder = Open(true);
  ASSERT_TRUE(Await(AppendEntry(intruder.deployment->writer(), {}, request)).ok());
  log().Add({"b=1"});
  log().end = 10;
  Advance(15s);
  EXPECT_EQ(Stopped(), "diverged");
  EXPECT_TRUE(Refuses("another program has appended"));
}

TEST_F(Mirror, NeverAdoptsATopic) {
  client_.CreateTopic("t");
  log().Add({"a=0"});
  EXPECT_EQ(Follow().runner->progress()["t"].stopped, 1);
  EXPECT_EQ(client_.Fetch("t"), fixture::Strings());
}

TEST_F(Mirror, TwoRunsThatAreLostAtAnyStepCopyEachRecordOnce) {
  const std::array<Process*, 2> runs = {&Follow(), &Follow()};
  Random& random = world().scheduler.Stream("faults");
  for (Process* run : runs) run->faults.Randomize({.fail = 200, .lose_answer = 200, .delay = 500}, random);
  Records expected;
  for (std::uint64_t round = 0; round < 120; ++round) {
    Process& victim = *runs[runs[0]->runner->progress()["t"].partitions > 0 ? 0 : 1];
    victim.node.AfterSteps(1 + round, [&victim] { victim.Lose(); });
    for (int i = 0; i < 5; ++i) {
      log().end += static_cast<std::int64_t>(random.Below(20));
      const std::string record = "k=" + std::to_string(log().end);
      expected[log().end] = expected[log().end + 2] = record;
      log().Add({record, "", record});
      Advance(3s);
    }
    victim.node.Thaw();
    Advance(2s);
  }
  for (Process* run : runs) run->faults.Heal();
  Advance(2min);
  EXPECT_EQ(Stopped(), "");
  EXPECT_TRUE(Consumed() == expected);
  for (Process* run : runs) EXPECT_GT(run->deployment->stats().writer.entries, 100);
}

TEST_F(Mirror, ARunThatLostItsClaimCannotFinishAnAppend) {
  Process& first = Follow();
  first.faults.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Delay(3s));
  log().Add({"a=0"});
  Advance(500ms);
  for (const MetadataRecord& record : world().metadata.backend()->Dump()) {
    if (record.key.starts_with("/lakestream/mirror/copy/")) world().metadata.backend()->ExpireSession(record.session);
  }
  Follow();
  Advance(1min);
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
}

TEST_F(Mirror, AnAppendInFlightEndsBeforeItResumes) {
  Follow().faults.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Delay(4s));
  log().Add({"a=0"});
  Advance(500ms);
  log().ElectLeader();
  Advance(20s);
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
}

TEST_F(Mirror, ACutResponseIsNoGap) {
  log().Add({"a=0"});
  kafka_.max_fetch_bytes = 40;
  const Process& run = Follow();
  EXPECT_EQ(run.runner->progress()["t"].lag, 1);
  EXPECT_GT(run.runner->progress()["t"].age, 10s);
  EXPECT_TRUE(Refuses("the mirror is behind"));
  kafka_.max_fetch_bytes = 1000;
  Advance(5s);
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
  EXPECT_LT(run.runner->progress()["t"].age, 2s);
}

TEST_F(Mirror, ADamagedBatchStopsOnlyItsPartitionUntilTheNextRun) {
  log().Add({"a=0"});
  log().Add({"b=1"});
  log().batches[2][30] ^= 1;
  Process& run = Follow();
  log(1).Add({"c=0"});
  Advance(5s);
  EXPECT_EQ(Stopped(), "failed");
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
  EXPECT_EQ(Consumed(1), (Records{{0, "c=0"}}));
  run.Stop();
  log().batches[2][30] ^= 1;
  Follow();
  EXPECT_EQ(Consumed().size(), 2);
}

TEST_F(Mirror, RetentionThatOvertakesItStopsItUntilTheLossIsAccepted) {
  Follow().Stop();
  log().Add({"a=0", "b=1"});
  log().start = 1;
  Follow().Stop();
  EXPECT_EQ(Stopped(), "lost");
  Follow(true);
  EXPECT_EQ(Consumed(), (Records{{1, "b=1"}}));
}

TEST_F(Mirror, AShorterSourceStopsItAndTheCopyIsKept) {
  log().Add({"a=0"});
  Process& run = Follow();
  log().Truncate(0);
  Advance(5s);
  run.Stop();
  log().start = log().end = 1;
  Follow(true);
  EXPECT_EQ(Stopped(), "diverged");
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
}

TEST_F(Mirror, ASourceThatHasRegrownStopsIt) {
  log().Add({"a=0"});
  log().EndTransaction(1, true);
  Follow().Stop();
  log().Truncate(0);
  log().Add({"a=other"});
  log().EndTransaction(1, true);
  EXPECT_TRUE(Refuses("the records differ"));
  log().Add({"b=2"});
  Follow();
  EXPECT_EQ(Stopped(), "diverged");
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
}

TEST_F(Mirror, TheEpochRevealsATruncationThatCompactionHides) {
  kafka_.configs = {{"cleanup.policy", "compact"}, {"delete.retention.ms", "86400000"}};
  log().Add({"a=0"});
  Follow();
  log().Truncate(0);
  log().ElectLeader();
  log().Add({"", "b=1"});
  Advance(15s);
  EXPECT_EQ(Stopped(), "diverged");
}

TEST_F(Mirror, ATopicThatIsCreatedAgainIsCopiedOnlyAfterADrop) {
  log().Add({"a=0"});
  Follow();
  kafka_.topic_id = {{2}};
  log().Add({"b=1"});
  log().start = 1;
  Advance(30s);
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
  ASSERT_TRUE(Refuses("created the topic again"));
  fixture::Require(client_.DeleteTopic("t"));
  Advance(30s);
  EXPECT_EQ(Consumed(), (Records{{1, "b=1"}}));
}

TEST_F(Mirror, APromotedTopicIsLeftAloneWhateverBecomesOfItsSource) {
  log().Add({"a=0"});
  const Process& run = Follow();
  ASSERT_EQ(TryPromote(true).status().ToString(), "ok");
  kafka_.topic_id = {{2}};
  log().Add({"b=1"});
  Advance(30s);
  EXPECT_TRUE(run.runner->progress().empty());
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}}));
}

TEST_F(Mirror, AnotherClusterIsNoReasonToDropIt) {
  Follow().Stop();
  kafka_.cluster_id = "other";
  EXPECT_TRUE(Refuses("check the source's address"));
  EXPECT_FALSE(Refuses("drop"));
}

TEST_F(Mirror, AMissedTombstoneStopsItButOtherGapsDoNot) {
  kafka_.configs = {{"cleanup.policy", "compact"}, {"delete.retention.ms", "100"}};
  log().Add({"a=0"});
  log().Add({"b=1"});
  Follow().Stop();
  log().batches.erase(1);
  log().Add({"", "a=3"});
  Follow().Stop();
  EXPECT_EQ(Surveyed().partitions[0].state, CopyState{.begun = true});
  log().batches.erase(2);
  log().Add({"", "c=5"});
  Follow();
  EXPECT_EQ(Stopped(), "lost");
  EXPECT_TRUE(Refuses("missed tombstone offset=1"));
}

TEST_F(Mirror, ContinuesAfterItsOwnCompactionByKey) {
  kafka_.configs = {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1000"}, {"segment.ms", "1000"}};
  log().Add({"a=0", "", "a=2", ""});
  Follow().Stop();
  Advance(30min);
  log().Add({"b=4"});
  Follow();
  EXPECT_EQ(Consumed(), (Records{{2, "a=2"}, {4, "b=4"}}));
  EXPECT_EQ(Verified(), "ok");
}

TEST_F(Mirror, AFetchBeyondItsEndWaits) {
  Follow();
  const auto pending = client_.Send(fixture::FetchFrom("t", 1, 60'000), 12);
  Advance(20s);
  EXPECT_FALSE(pending.answered());
  log().Add({"a=0"});
  log().Add({"b=1"});
  EXPECT_EQ(fixture::ValuesOf(client_.Receive(pending)), fixture::Strings{"1"});
}

TEST_F(Mirror, AfterAForcedPromotionNoGroupIsBeyondTheEnd) {
  log().Add({"a=0"});
  log().open_from = 1;
  log().Add({"b=1"}, kTransactional, 1);
  kafka_.groups["g"] = {{0, 2}};
  Follow();
  EXPECT_TRUE(Refuses("open transaction"));
  kafka_.down = true;
  ASSERT_EQ(TryPromote(true).status().ToString(), "ok");
  kafka_.down = false;
  EXPECT_EQ(Verified(), "precondition_failed: an open transaction at the source hides its later records offset=1");
  log().open_from = INT64_MAX;
  Advance(30s);
  EXPECT_EQ(client_.Committed("g"), (Offsets{{0, 1}}));
  EXPECT_EQ(Range().end.value(), 1);
}

TEST_F(Mirror, OffsetsOfAnotherHistoryAdvanceNoGroup) {
  log().Add({"a=0"});
  log().Add({"b=1", "c=2"});
  log(1).Add({"d=0", "e=1"});
  kafka_.groups["g"] = {{0, 1}, {1, 1}};
  Follow();
  log().Truncate(1);
  log().ElectLeader();
  log().Add({"b=other", "c=other"});
  kafka_.groups = {{"g", {{0, 3}, {1, 2}}}, {"new", {{0, 3}}}};
  Advance(30s);
  ASSERT_EQ(Stopped(), "diverged");
  ASSERT_EQ(TryPromote(true).status().ToString(), "ok");
  EXPECT_EQ(client_.Committed("g"), (Offsets{{0, 1}, {1, 2}}));
  EXPECT_EQ(client_.Committed("new"), (Offsets{{0, 0}}));
}

TEST_F(Mirror, PromotionSetsEveryGroupButOneThatHasCommittedHere) {
  log().Add({"a=0", "b=1", "c=2"});
  for (const char* group : {"ahead", "rewound", "moved", "deleted"}) kafka_.groups[group] = {{0, 2}};
  Process& run = Follow();
  kafka_.groups["rewound"] = {{0, 1}};
  Advance(10s);
  EXPECT_EQ(client_.Committed("rewound"), (Offsets{{0, 1}}));
  run.Stop();
  EXPECT_EQ(client_.Committed("deleted"), (Offsets{{0, 2}}));
  fixture::Require(client_.Commit("moved", "t", {{0, 1}}));
  kafka_.groups = {{"ahead", {{0, 3}}}, {"rewound", {{0, 0}}}, {"moved", {{0, 3}, {1, 0}}}};
  EXPECT_EQ(TryPromote()->groups.kept, fixture::Strings{"moved"});
  EXPECT_EQ(client_.Committed("ahead"), (Offsets{{0, 3}}));
  EXPECT_EQ(client_.Committed("rewound"), (Offsets{{0, 0}}));
  EXPECT_EQ(client_.Committed("moved"), (Offsets{{0, 1}, {1, 0}}));
  EXPECT_EQ(client_.Committed("deleted"), Offsets());
}

TEST_F(Mirror, PromotionAsksForAGroupThatIsNotListed) {
  log().Add({"a=0", "b=1", "c=2"});
  kafka_.groups["g"] = {{0, 1}};
  Follow();
  kafka_.unlisted = {"g"};
  kafka_.groups["g"] = {{0, 2}};
  EXPECT_EQ(TryPromote()->groups.copied, fixture::Strings{"g"});
  EXPECT_EQ(client_.Committed("g"), (Offsets{{0, 2}}));
}

TEST_F(Mirror, AGroupThatCannotBeAskedKeepsItsOffsetsAndNeedsForce) {
  using enum wire::ErrorCode;
  log().Add({"a=0", "b=1"});
  kafka_.groups = {{"g", {{0, 1}}}, {"h", {{0, 1}}}};
  Follow().Stop();
  kafka_.unlisted = {"g", "h"};
  for (wire::ErrorCode* const error : {&kafka_.find_coordinator_error, &kafka_.offset_fetch_error}) {
    for (const auto code :
         {kCoordinatorNotAvailable, kCoordinatorLoadInProgress, kNotCoordinator, kGroupAuthorizationFailed}) {
      *error = code;
      EXPECT_TRUE(Refuses("group=g group=h"));
    }
    kafka_.find_coordinator_error = kNone;
  }
  ASSERT_EQ(TryPromote(true).status().ToString(), "ok");
  EXPECT_EQ(client_.Committed("g"), (Offsets{{0, 1}}));
}

TEST_F(Mirror, AMissingCoordinatorMayHideGroupsThatWereNeverCopied) {
  log().Add({"a=0", "b=1"});
  kafka_.groups = {{"hidden", {{0, 1}}}, {"other", {{0, 2}}}};
  kafka_.unlisted = {"hidden"};
  kafka_.offsets_leader = -1;
  const Process& run = Follow();
  Advance(1min);
  EXPECT_GT(run.runner->groups_age(), 1min);
  EXPECT_EQ(client_.Committed("other"), (Offsets{{0, 2}}));
  EXPECT_TRUE(Refuses("have no coordinator"));
}

TEST_F(Mirror, AStartOffsetWithoutAValueIsNotGone) {
  log().Add({"a=0", "b=1"});
  kafka_.start_offsets = {{0, 1}, {1, -1}};
  Follow().Stop();
  kafka_.start_offsets[0] = -1;
  EXPECT_TRUE(Refuses("no value for a start offset"));
  const Coordinators here{admin_.gateway};
  EXPECT_EQ(*Await(ReadOffsets(here, {}, {"workers", true}, false)), (GroupOffsets{{"t", {{0, {1, ""}}}}}));
  kafka_.start_offsets[0] = 2;
  EXPECT_EQ(TryPromote()->groups.copied, fixture::Strings{"workers"});
}

TEST_F(Mirror, ALateCommitOfAFrozenRunDoesNotFollowThePromotion) {
  log().Add({"a=0", "b=1", "c=2"});
  kafka_.groups["g"] = {{0, 1}};
  Process& run = Follow();
  run.commits = {.delay = 1min};
  kafka_.groups["g"] = {{0, 3}};
  Advance(10s);
  ASSERT_EQ(run.commits.sent, 1);
  run.Lose();
  kafka_.groups["g"] = {{0, 0}};
  ASSERT_EQ(TryPromote().status().ToString(), "ok");
  Advance(2min);
  EXPECT_EQ(client_.Committed("g"), (Offsets{{0, 0}}));
}

TEST_F(Mirror, ALateCommitThatTimedOutDoesNotPassForTheGroupsOwn) {
  log().Add({"a=0", "b=1", "c=2"});
  kafka_.groups["g"] = {{0, 0}};
  Process& run = Follow();
  run.commits = {.delay = 1min, .time_out = true};
  kafka_.groups["g"] = {{0, 3}};
  Advance(10s);
  ASSERT_GT(run.commits.sent, 0);
  run.commits = {};
  kafka_.groups["g"] = {{0, 1}};
  Advance(2min);
  EXPECT_EQ(TryPromote()->groups.copied, fixture::Strings{"g"});
  EXPECT_EQ(client_.Committed("g"), (Offsets{{0, 1}}));
}

TEST_F(Mirror, APermitCoversEveryChangeOfOffsetsWhileItExists) {
  log().Add({"a=0", "b=1", "c=2"});
  Follow().Stop();
  Destination here = admin_.here();
  ASSERT_TRUE(Await(here.OpenSession({})).ok());
  const Coordinators permitted{admin_.gateway, std::string(kPermitClientPrefix) + "p"};
  const Coordinators anyone{admin_.gateway};
  const GroupOffsets first = {{"t", {{0, {1, ""}}}}};
  for (const GroupName& group : {GroupName{"consumers"}, GroupName{"workers", true}}) {
    EXPECT_EQ(Await(here.WithPermit({}, permitted.permit, WriteOffsets(permitted, {}, group, first))).ToString(), "ok");
    EXPECT_FALSE(Await(WriteOffsets(permitted, {}, group, {{"t", {{0, {3, ""}}}}})).ok());
    EXPECT_FALSE(Await(DeleteOffsets(permitted, {}, group, first)).ok());
    EXPECT_EQ(Await(ReadOffsets(anyone, {}, group, false))->at("t").at(0).offset, 1);
  }
  admin_.faults.OnNext(MetadataOp::kDelete, "", MetadataFault::Fail(PermissionDenied("injected")));
  EXPECT_FALSE(Await(here.WithPermit({}, permitted.permit, SleepFor(admin_.runtime, {}, 1s))).ok());
  EXPECT_FALSE(Await(WriteOffsets(permitted, {}, {"consumers"}, first)).ok());
}

TEST_F(Mirror, ATopicWhoseClaimIsLostDuringAnOutageOfTheSourceStaysInTheMetrics) {
  Process& run = Follow();
  kafka_.down = true;
  run.Lose();
  run.node.Thaw();
  Advance(1min);
  EXPECT_EQ(run.runner->progress()["t"].stopped, 1);
  kafka_.down = false;
  Advance(1min);
  EXPECT_EQ(run.runner->progress()["t"].stopped, 0);
  EXPECT_EQ(run.runner->progress()["t"].partitions, 2);
}

class MirrorWithExpiry : public Mirror {
 protected:
  MirrorWithExpiry() : Mirror({{"offsets.retention.minutes", "70"}}) { log().Add({"a=0"}); }
};

TEST_F(MirrorWithExpiry, AnOldOffsetDoesNotExpireJustAfterThePromotion) {
  kafka_.groups["idle"] = {{0, 1}};
  Follow().Stop();
  Advance(65min);
  ASSERT_EQ(TryPromote().status().ToString(), "ok");
  Advance(30min);
  EXPECT_EQ(client_.Committed("idle"), (Offsets{{0, 1}}));
}

TEST_F(MirrorWithExpiry, ARunRenewsTheSourcesGroupsAndForgetsOthers) {
  kafka_.groups = {{"idle", {{0, 1}}}, {"gone", {{0, 1}}}};
  Process& run = Follow();
  const auto remembered = [this, range = CopiedOffsetsRange(*Surveyed().stream)] {
    return Await(world().metadata.List({}, range, "", 10))->keys.size();
  };
  kafka_.groups.erase("gone");
  kafka_.unlisted = {"idle"};
  Advance(65min);
  run.Stop();
  EXPECT_EQ(remembered(), 2);
  Advance(30min);
  EXPECT_EQ(client_.Committed("idle"), (Offsets{{0, 1}}));
  EXPECT_EQ(client_.Committed("gone"), Offsets());
  Follow();
  EXPECT_EQ(remembered(), 1);
}

Task<void> ProduceSoon(Runtime& runtime, Log& log) {
  (void)co_await SleepFor(runtime, OpContext(), 5s);
  log.Add({"late=0"});
}

TEST_F(Mirror, PromotionNoticesAPartitionAndAProducer) {
  Follow().Stop();
  kafka_.logs.emplace_back();
  EXPECT_TRUE(Refuses("partition=2"));
  Follow();
  admin_.node.Spawn(ProduceSoon(admin_.runtime, log(2)));
  EXPECT_TRUE(Refuses("still being written"));
  EXPECT_EQ(TryPromote().status().ToString(), "ok");
  EXPECT_EQ(Consumed(2), (Records{{0, "late=0"}}));
}

TEST_F(Mirror, RetentionBeginsWithThePromotion) {
  log().Add({"a=0"});
  Process& run = Follow();
  kafka_.configs["retention.ms"] = "1000";
  Advance(10s);
  run.Stop();
  Advance(30min);
  EXPECT_EQ(Range().start.value(), 0);
  ASSERT_TRUE(TryPromote(true).ok());
  Advance(30min);
  EXPECT_EQ(Range().start.value(), 1);
}

TEST_F(Mirror, PromotionRaisesASizeLimitThatTheCopyHasOutgrown) {
  kafka_.configs["retention.bytes"] = "1000";
  log().Add({"small=0"});
  log(1).Add({"a=0"});
  log(1).end = 100'000;
  log(1).Add({"b=1"});
  Follow();
  const Promoted done = *TryPromote(true);
  ASSERT_EQ(done.raised.size(), 1);
  EXPECT_EQ(done.raised[0].raised, Range(1).cumulative_size + 1000);
  Advance(30min);
  EXPECT_EQ(Surveyed().stream->properties["retention.bytes"], std::to_string(done.raised[0].raised));
  EXPECT_EQ(Consumed(1), (Records{{0, "a=0"}, {100'000, "b=1"}}));
}

TEST_F(Mirror, ARaisedLimitLeavesTheRoomThatTheSourceHadAndStillApplies) {
  kafka_.configs["retention.bytes"] = "1000";
  log().Add({"a=0"});
  log().end = 100'000;
  log().Add({"b=1"});
  Follow().Stop();
  ASSERT_EQ(TryPromote().status().ToString(), "ok");
  for (const bool kept : {true, false}) {
    client_.Produce("t", fixture::Batch({std::string(700, 'x')}));
    Advance(30min);
    EXPECT_EQ(Consumed().contains(0), kept);
    EXPECT_EQ(Verified(), "ok");
  }
}

TEST_F(Mirror, AGivenSizeLimitIsRefusedExactlyIfItWouldDelete) {
  log().start = log().end = 1'000'000;
  log().Add({"a=0"});
  log().Add({"b=1"});
  Follow().Stop();
  const std::size_t last = log().batches.rbegin()->second.size();
  for (const bool force : {false, true}) {
    EXPECT_EQ(TryPromote(force, {{"retention.bytes", std::to_string(last)}}).status().code(),
              StatusCode::kPreconditionFailed);
    ASSERT_TRUE(IsMirror(Surveyed().stream->properties));
  }
  EXPECT_TRUE(TryPromote(false, {{"retention.bytes", std::to_string(last + 1)}})->raised.empty());
  Advance(30min);
  EXPECT_EQ(Surveyed().stream->properties["retention.bytes"], std::to_string(last + 1));
  EXPECT_EQ(Consumed().size(), 2);
}

TEST_F(Mirror, PromotionCountsTheSurvivorsOfCompactionByKey) {
  kafka_.configs = {{"cleanup.policy", "compact,delete"},
                    {"max.compaction.lag.ms", "1000"},
                    {"segment.ms", "1000"},
                    {"retention.bytes", "10"},
                    {"lakestream.retention.records", "1"}};
  log().Add({"a=0", "", "b=2"});
  Follow().Stop();
  Advance(30min);
  ASSERT_EQ(Range().covered.value(), 2);
  EXPECT_EQ(TryPromote()->raised.size(), 2);
  Advance(30min);
  EXPECT_EQ(Consumed(), (Records{{0, "a=0"}, {2, "b=2"}}));
}

TEST_F(Mirror, TheStartWaitsForTheTable) {
  log().Add({"a=0", "b=1", "c=2"});
  Follow().Stop();
  const StreamMetadata stream = *Surveyed().stream;
  gateway_.Stop();
  PropertyChange table;
  table.set = {{"lakestream.table", "binary"}, {"lakestream.table.max.wait.ms", "600000"}};
  ASSERT_TRUE(Await(admin_.deployment->catalog().SetProperties({}, stream.id, table)).ok());
  const Destination here = admin_.here();
  const auto follow = [&] {
    EXPECT_TRUE(Await(here.FollowStart({}, stream, stream.logs[0], Offset(2))).ok());
    return Range().start.value();
  };
  EXPECT_EQ(follow(), 0);
  ASSERT_TRUE(Await(SetTableOffset(admin_.deployment->metadata(), {}, stream.logs[0], Offset(1))).ok());
  EXPECT_EQ(follow(), 1);
  Advance(10min);
  EXPECT_EQ(follow(), 2);
}

void ExpectDamageToBeRefusedOrHarmless(const std::string& intact, Offset from) {
  std::map<bool, int> outcomes;
  for (std::size_t bit = 64; bit < 8 * intact.size(); ++bit) {
    std::string batch = intact;
    batch[bit / 8] = static_cast<char>(batch[bit / 8] ^ (1 << (bit % 8)));
    std::string checksum;
    AppendBigEndian(checksum, Crc32c(AsBytes(batch).subspan(21)), 4);
    Fetched fetched{.high_watermark = 16};
    fetched.records.Append(Buffer::CopyOf(batch.replace(17, 4, checksum)));
    const Result<Translation> translation = Translate(fetched, from);
    ++outcomes[translation.ok()];
    if (!translation.ok()) continue;
    Offset end = from;
    for (const Piece& piece : translation->pieces) {
      EXPECT_TRUE(piece.offset >= end && kafka::CheckPayload(piece.payload.span(), {}).ok()) << bit;
      end = piece.offset + piece.records;
    }
    EXPECT_LE(end.value(), translation->next.value()) << bit;
  }
  EXPECT_GT(std::min(outcomes[true], outcomes[false]), 100);
}

TEST(MirrorBatches, ADamagedBatchWithAValidChecksumIsRefusedOrBecomesValidOnes) {
  ExpectDamageToBeRefusedOrHarmless(BatchAt(10, {"a=0", "b=1", "", "c", "d=4", ""}), Offset(11));
  ExpectDamageToBeRefusedOrHarmless(BatchAt(10, {"a=0", "b=1", "c"}), Offset(10));
}

// Written with Python's struct, zlib and gzip: the values a, b and c at the offsets 10, 11 and 14.
TEST(MirrorBatches, CompressedMessagesOfMagic0And1KeepTheirOffsets) {
  for (const char* hex : {"000000000000000e0000004e1b36f2ab0001ffffffff000000401f8b0800000000000203636000032e20e60f"
                          "bc6f65c4c0f01f08803cc644880c033748eac4b5ec0e845412548a0f24b5ff62b41c422a1900d725b9775100"
                          "0000",
                          "000000000000000e000000552f48c51401010000000000000005ffffffff0000003f1f8b0800000000000203"
                          "63608003f18bb339d732c278acff810048332642054032e21e9322c4319524410558404aeca76634622a4906"
                          "0053c7be9069000000"}) {
    Fetched fetched{.high_watermark = 15};
    fetched.records.Append(Buffer(*HexDecode(hex)));
    const Translation translation = *Translate(fetched, Offset(11));
    Records found;
    for (const Piece& piece : translation.pieces) {
      kafka::PayloadReader reader(piece.payload.span(), piece.offset.value(), 0, {});
      for (kafka::Record one; *reader.Next(&one);) found[one.offset] = *one.value;
    }
    EXPECT_EQ(found, (Records{{11, "b"}, {14, "c"}}));
    EXPECT_EQ(translation.next.value(), 15);
  }
}

}  // namespace
}  // namespace lakestream::mirror::scripted

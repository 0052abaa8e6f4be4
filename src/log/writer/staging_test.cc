// Staging, from the append to the pack and back. All times are virtual, so the figures are exact.

#include <algorithm>
#include <map>

#include "format/entry_index.h"
#include "format/index_key.h"
#include "log/reader/staged_object_store.h"
#include "log/staging/pack_store.h"
#include "log/staging/staged_keys.h"
#include "log/writer/testing/append.h"
#include "log/writer/testing/writer_fixture.h"
#include "log/writer/wal_name.h"
#include "objstore/wrap/metrics_object_store.h"
#include "objstore/wrap/testing/slow_link.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

class StagingTest : public WriterFixture {
 protected:
  StagingTest() : WriterFixture(1) {
    options_.put_hedge_fraction = 0;
    options_.staging.enabled = true;
  }

  void Append(std::int64_t log, std::string payload) {
    const SubmittedPtr append = Submit(log, Buffer(std::move(payload)));
    Drain(log);
    ASSERT_EQ(append->code(), StatusCode::kOk);
  }

  /// Of each index record of the log.
  std::vector<std::string> Locations(std::int64_t log) {
    std::vector<std::string> locations;
    for (const MetadataRecord& record : meta_store_.backend()->Dump()) {
      if (IsIndexKeyOf(record.key, LogId(log)))
        locations.push_back(DecodeEntryIndex(record.value.span(), record.key)->location);
    }
    return locations;
  }

  /// As a process without caches reads them.
  std::vector<std::string> Payloads(std::int64_t log) {
    StagedObjectStore store(rt(), meta_store_, objects_);
    std::vector<std::string> payloads;
    for (const std::string& location : Locations(log)) {
      const Result<Buffer> object = scheduler_.Run(store.Get(OpContext(), location, ByteRange()));
      if (!object.ok()) {
        payloads.emplace_back(StatusCodeName(object.status().code()));
        continue;
      }
      const Result<WalHeader> header = DecodeWalHeader(object->span(), object->size(), location);
      for (const WalEntry& entry : header->index.Find(LogId(log))->entries) {
        payloads.emplace_back(object->text().substr(header->header_size + entry.payload_offset, entry.payload_size));
      }
    }
    return payloads;
  }

  std::vector<MetadataRecord> Staged() {
    std::vector<MetadataRecord> records = meta_store_.backend()->Dump();
    std::erase_if(records, [](const MetadataRecord& record) { return !record.key.starts_with(kStagedKeyPrefix); });
    return records;
  }
  std::vector<ObjectInfo> Objects() { return scheduler_.Run(objects_.List(OpContext(), "", "", 10'000))->objects; }
  Result<int> PackWhatIsLeft() {
    return scheduler_.Run(PackLeftovers(rt(), meta_, meta_store_, objects_, OpContext()));
  }
  void EndSessions() { meta_store_.backend()->ExpireClient(meta_store_.client_id()); }
  void Overwrite(const std::string& key, std::string bytes) {
    ASSERT_TRUE(
        scheduler_.Run(objects_.Put(OpContext(), key, BufferChain(Buffer(std::move(bytes))), PutMode::kOverwrite))
            .ok());
  }

  using Texts = std::vector<std::string>;
  WriterOptions options_ = RemoteWriterOptions();
};

TEST_F(StagingTest, AnAppendWaitsForNoPutAndIsPackedLater) {
  Open(options_);
  const SubmittedPtr first = Submit(1, Buffer::CopyOf("a"));
  Drain(1);
  EXPECT_LT(first->latency, 1ms);
  Append(1, "b");
  Append(2, "c");
  EXPECT_TRUE(Objects().empty());
  EXPECT_EQ(Payloads(1), (Texts{"a", "b"}));

  RunFor(2s);
  ASSERT_EQ(Objects().size(), 1U);
  EXPECT_TRUE(IsPackName(Objects().front().key));
  EXPECT_TRUE(Staged().empty());
  EXPECT_EQ(Payloads(1), (Texts{"a", "b"}));
  EXPECT_EQ(Payloads(2), Texts{"c"});
  EXPECT_EQ(writer_->stats().staged_objects, 3);
  EXPECT_EQ(writer_->stats().unpacked_bytes, 0);
}

TEST_F(StagingTest, PacksThatMaintenanceReadsCountTowardTheReadersCache) {
  Open(options_);
  Append(1, std::string(10'000, 'x'));
  RunFor(2s);
  CacheBudget budget(96 << 20);
  StagedObjectStore store(rt(), meta_store_, objects_, &budget);
  const auto read = [&] { return scheduler_.Run(store.Get(OpContext(), Locations(1).at(0), ByteRange())).ok(); };
  ASSERT_TRUE(read());
  EXPECT_GT(budget.bytes(), 10'000);

  Overwrite(Objects().at(0).key, "shows whether a read reaches the store");
  EXPECT_TRUE(read());
  {
    const std::lock_guard lock(budget.mutex());
    budget.AddLocked(budget.limit(), [] {});
    budget.ShrinkLocked();
  }
  EXPECT_EQ(budget.bytes(), budget.limit());
  EXPECT_FALSE(read());
}

TEST_F(StagingTest, CopiesOfAnEntryAreStoredOnceAndCountEach) {
  Open(options_);
  const std::string payload(1000, 'x');
  const auto append = [&](std::int32_t records, std::int32_t copies) {
    const AppendRequest request{
        .log = LogId(1), .records = records, .payload = Buffer::CopyOf(payload), .copies = copies};
    return scheduler_.Run(AppendEntry(*writer_, OpContext(), request));
  };
  for (const std::int32_t copies : {-1, 0, 2048, 4097}) {
    EXPECT_EQ(append(copies == 2048 ? 1 << 20 : 1, copies).status().code(), StatusCode::kInvalidArgument);
  }
  EXPECT_EQ(append(3, 100)->end(), Offset(300));
  EXPECT_LT(Objects().at(0).size, 2000U);
  const LogEntryHeader next = *append(1, 1);
  EXPECT_EQ(next.offset, Offset(300));
  EXPECT_EQ(next.cumulative_size, 101'000);
  EXPECT_TRUE(Payloads(1) == Texts(101, payload));
}

TEST_F(StagingTest, ItIsOffUnlessTurnedOn) {
  Open(RemoteWriterOptions());
  Append(1, "a");
  EXPECT_TRUE(IsWalObjectName(Locations(1).at(0)));
}

TEST_F(StagingTest, LargeAndExcludedAppendsGetObjectsAndKeepTheirOrder) {
  WriterHooks hooks;
  hooks.staging_group = [](LogId log) { return log == LogId(2) ? std::nullopt : std::optional(log.value()); };
  Open(options_, std::move(hooks));
  const std::string large(600 << 10, 'x');
  Append(1, "a");
  Submit(1, Buffer::CopyOf(large));
  RunFor(1ms);
  Submit(1, Buffer::CopyOf("b"));
  Append(2, "secret");
  RunFor(1s);
  Append(1, "c");
  EXPECT_EQ(Payloads(1), (Texts{"a", large, "b", "c"}));
  EXPECT_TRUE(IsWalObjectName(Locations(1).at(1)));
  EXPECT_TRUE(PackMember::Parse(Locations(1).back()));
  EXPECT_TRUE(IsWalObjectName(Locations(2).at(0)));
  EXPECT_EQ(writer_->stats().unstaged_bytes, (BytesByStagingLimit{0, (600 << 10) + 1, 0, 6}));
}

TEST_F(StagingTest, ABusyStreamStaysWithinTheBudgetAndDoesNotSlowAQuietOne) {
  constexpr std::int64_t kBudget = 1 << 20;
  options_.staging.bytes_per_second = kBudget;
  Open(options_);
  std::vector<SubmittedPtr> quiet;
  for (int i = 0; i < 1000; ++i) {
    Submit(1, Bytes(100 << 10));
    quiet.push_back(Submit(2, Bytes(200)));
    RunFor(10ms);
  }
  Drain(1);
  EXPECT_LT(writer_->stats().staged_bytes, 13 * kBudget);
  for (const SubmittedPtr& append : quiet) ASSERT_LT(append->latency, 5ms);
}

TEST_F(StagingTest, ACallerThatWaitsGetsTheWholeBudget) {
  constexpr std::int64_t kBudget = 4 << 20;
  options_.staging.bytes_per_second = kBudget;
  Open(options_);
  for (const MonotonicTime end = rt().Now() + 5s; rt().Now() < end; RunFor(1ms)) Append(1, std::string(80 << 10, 'x'));
  EXPECT_GT(writer_->stats().staged_bytes, 5 * kBudget);
  EXPECT_LT(writer_->stats().staged_bytes, 7 * kBudget);
}

TEST_F(StagingTest, WithoutTheObjectStoreStagedBytesAreBounded) {
  options_.staging.max_unpacked_bytes = 10'000;
  Open(options_);
  faults_.Always(ObjectOp::kPut, "", Fault::FailUnavailable());
  for (int i = 0; i < 10; ++i) Append(1, std::string(1000, 'x'));
  const SubmittedPtr refused = Submit(1, Bytes(1000));
  Drain(1);
  EXPECT_NE(refused->code(), StatusCode::kOk);
  EXPECT_EQ(Staged().size(), 10U);

  faults_.Heal();
  RunFor(10s);
  EXPECT_TRUE(Staged().empty());
  EXPECT_EQ(Payloads(1).size(), 10U);
}

TEST_F(StagingTest, AFullMetadataStoreSendsTheAppendToAnObject) {
  Open(options_);
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Fail(ResourceExhausted("no room")));
  Append(1, "a");
  Append(1, "b");
  EXPECT_TRUE(std::ranges::all_of(Locations(1), IsWalObjectName));
  EXPECT_EQ(writer_->stats().unstaged_bytes, (BytesByStagingLimit{0, 0, 2, 0}));
  RunFor(11s);
  EXPECT_EQ(Objects().size(), 2U) << "a pack without a stored member is not written";
  Append(1, "c");
  EXPECT_TRUE(PackMember::Parse(Locations(1).back()));
}

TEST_F(StagingTest, APackWaitsForItsCommitsAndHoldsThoseInDoubt) {
  Open(options_);
  Append(1, "a");
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Delay(3s));
  Append(1, "b");
  RunFor(2s);
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::LoseAnswer());
  faults_.OnNext(ObjectOp::kPut, "", Fault::LoseAnswer());
  Append(1, "c");
  RunFor(5s);
  EXPECT_TRUE(Staged().empty());
  EXPECT_EQ(Objects().size(), 2U);
  EXPECT_EQ(Payloads(1), (Texts{"a", "b", "c"}));
}

TEST_F(StagingTest, MaintenancePacksOnlyWhatAnEndedSessionLeft) {
  Open(options_);
  faults_.Always(ObjectOp::kPut, "", Fault::FailUnavailable());
  Append(1, "a");
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::FailUnavailable());  // leaves a gap
  Append(1, "b");
  EXPECT_EQ(*PackWhatIsLeft(), 0);
  EndSessions();
  meta_faults_.Always(MetadataOp::kScan, "", MetadataFault::CutPages(1));
  EXPECT_EQ(*PackWhatIsLeft(), 1);
  EXPECT_TRUE(Staged().empty());
  EXPECT_EQ(Payloads(1), (Texts{"a", "b"}));
  const std::string pack = Objects().at(0).key;
  const PackContents contents = DecodePack(pack, *scheduler_.Run(objects_.Get(OpContext(), pack, ByteRange())));
  EXPECT_TRUE(contents.damage.ok());
  EXPECT_EQ(contents.members.size(), 2U);

  // The owner's own copy also has the member of the failed commit, which no longer matters.
  faults_.Heal();
  RunFor(10s);
  EXPECT_EQ(writer_->stats().unpacked_bytes, 0);
}

TEST_F(StagingTest, AWriterThatEndsItsSessionsLeavesItsPacksToMaintenanceAndGoesOn) {
  Open(options_);
  faults_.Always(ObjectOp::kPut, "", Fault::FailUnavailable());
  Append(1, "a");
  meta_faults_.OnNext(MetadataOp::kSequencedPut, "", MetadataFault::Delay(3s));
  const SubmittedPtr in_flight = Submit(1, Buffer::CopyOf("b"));
  RunFor(100ms);
  leases_->EndSessions();
  RunFor(1s);
  EXPECT_EQ(*PackWhatIsLeft(), 0) << "the pack may still gain a member";
  RunFor(10s);
  EXPECT_EQ(*PackWhatIsLeft(), 1);

  faults_.Heal();
  Append(1, "c");
  RunFor(20s);
  EXPECT_EQ(in_flight->code(), StatusCode::kOk);
  EXPECT_TRUE(Staged().empty());
  EXPECT_EQ(writer_->stats().unpacked_bytes, 0);
  EXPECT_EQ(Payloads(1), (Texts{"a", "b", "c"}));
}

TEST_F(StagingTest, RecordsStayIfTheirPackExistsWithoutThem) {
  Open(options_);
  Append(1, "a");
  Append(1, "b");
  Overwrite(PackMember::Parse(Locations(1).at(0))->pack, std::string(Staged().at(0).value.text()));
  RunFor(10s);
  EndSessions();
  EXPECT_EQ(PackWhatIsLeft().status().code(), StatusCode::kCorrupt);
  EXPECT_EQ(Staged().size(), 2U);
  EXPECT_EQ(Payloads(1), (Texts{"a", "b"}));
}

TEST_F(StagingTest, ADamagedMemberIsReportedAndSparesTheOthers) {
  Open(options_);
  for (const char* payload : {"a", "b", "c"}) Append(1, payload);
  RunFor(2s);
  const PackMember second = *PackMember::Parse(Locations(1).at(1));
  std::string bytes(scheduler_.Run(objects_.Get(OpContext(), second.pack, ByteRange()))->text());
  bytes[second.end() - 1] ^= 1;
  Overwrite(second.pack, bytes);
  EXPECT_EQ(Payloads(1), (Texts{"a", "corrupt", "c"}));
}

TEST_F(StagingTest, MembersAreReadAcrossTheBlocksOfALargePack) {
  Open(options_);
  Texts payloads;
  for (char c = 'a'; c < 'k'; ++c) Append(1, payloads.emplace_back(300 << 10, c));
  RunFor(2s);
  EXPECT_EQ(Objects().size(), 1U);
  EXPECT_TRUE(Payloads(1) == payloads);
}

TEST_F(StagingTest, AQuietLogSharesItsCommitButNotALargeMember) {
  options_.staging.commits_per_second = 1;
  options_.staging.pack_bytes = 100'000;  // so that the commit spans packs
  Open(options_);
  const auto payload = [](int log) { return std::to_string(log) + std::string(log < 4 ? 50'000 : 1000, 'x'); };
  for (int log = 0; log < 100; ++log) Append(log, "first");
  for (int log = 0; log < 100; ++log) Submit(log, Buffer(payload(log)));
  RunFor(1100ms);
  ASSERT_EQ(writer_->stats().entries, 200);
  EXPECT_EQ(Locations(0).back(), Locations(3).back());
  for (int log = 4; log < 100; ++log) EXPECT_LT(PackMember::Parse(Locations(log).back())->length, 9000U);
  for (const bool packed : {false, true}) {
    EXPECT_EQ(Staged().empty(), packed);
    for (int log = 0; log < 100; ++log) ASSERT_TRUE(Payloads(log) == (Texts{"first", payload(log)})) << log;
    RunFor(3s);
  }
}

TEST_F(StagingTest, AThousandLogsShareFewCommits) {
  Open(options_);
  for (int round = 0; round < 2; ++round) {
    for (int log = 0; log < 1000; ++log) Submit(log, Buffer(std::to_string(log)));
    RunFor(10ms);
  }
  EXPECT_EQ(writer_->stats().entries, 2000);
  EXPECT_LE(writer_->stats().staged_objects, 4);
  EXPECT_EQ(Payloads(999), (Texts{"999", "999"}));
}

TEST_F(StagingTest, AStoppingWriterLeavesNothingStaged) {
  Open(options_);
  Submit(1, Buffer::CopyOf("a"));
  ASSERT_TRUE(scheduler_.Run(writer_->Stop(OpContext())).ok());
  EXPECT_TRUE(Staged().empty());
  EXPECT_EQ(Payloads(1), Texts{"a"});
}

TEST_F(StagingTest, ABacklogDrainsAtTheSpeedOfTheLink) {
  SlowLink link(rt(), wal_);
  WriterHooks hooks;
  hooks.pack_store = &link;
  Open(options_, std::move(hooks));
  faults_.Always(ObjectOp::kPut, "", Fault::FailUnavailable());
  for (int i = 0; i < 200; ++i) {
    Append(1, std::string(100 << 10, 'x'));
    RunFor(250ms);
  }
  const std::int64_t backlog = writer_->stats().unpacked_bytes;
  EXPECT_GE(writer_->stats().unpacked_age, 49s);
  faults_.Heal();
  // So slow that a pack needs more than its first timeout.
  link.bytes_per_second = 100 << 10;
  RunFor(std::chrono::seconds(backlog / link.bytes_per_second) * 3 / 2);
  EXPECT_EQ(writer_->stats().unpacked_bytes, 0);
  EXPECT_GT(writer_->stats().put_timeouts, 0);
  EXPECT_EQ(link.most_in_flight, options_.max_puts_in_flight / 2);
  EXPECT_TRUE(Staged().empty());
}

TEST_F(StagingTest, AThrottlingStoreGetsFewerRequestsOverTime) {
  Open(options_);
  faults_.Always(ObjectOp::kPut, "", Fault::Throttle());
  std::vector<std::int64_t> puts;
  for (int half_minute = 0; half_minute < 3; ++half_minute) {
    const std::int64_t before = faults_.injected(FaultKind::kThrottle);
    for (int i = 0; i < 150; ++i) {
      Append(1, "small");
      RunFor(200ms);
    }
    puts.push_back(faults_.injected(FaultKind::kThrottle) - before);
  }
  EXPECT_LT(puts.front(), 30 * options_.put_budget_per_second / 2);
  EXPECT_LE(puts.back(), puts.front());
  faults_.Heal();
  RunFor(60s);
  EXPECT_TRUE(Staged().empty());
}

TEST_F(StagingTest, PacksStayWithinThePutBudget) {
  options_.put_budget_per_second = 2;
  options_.linger_max = 1s;
  options_.staging.pack_bytes = 1;
  Open(options_);
  for (int i = 0; i < 100; ++i) Append(1, "a");
  RunFor(10s);
  EXPECT_LE(Objects().size(), 2 * (10 + options_.put_budget_burst_seconds) + 1);
  RunFor(60s);
  EXPECT_TRUE(Staged().empty());
}

TEST_F(StagingTest, WhatEndedProcessesLeftCountsOnceAndIsShared) {
  options_.staging.max_unpacked_bytes = 10'000;
  Open(options_);
  faults_.Always(ObjectOp::kPut, "", Fault::FailUnavailable());
  for (int i = 0; i < 10; ++i) Append(1, std::string(1000, 'x'));
  const std::int64_t left = writer_->stats().unpacked_bytes;
  EndSessions();
  RunFor(11s);
  EXPECT_EQ(writer_->stats().unpacked_bytes, left) << "its own packs are not also leftovers";
  (void)scheduler_.Run(writer_->Stop(OpContext().WithDeadline(rt().Now() + 1s)));
  (void)scheduler_.Run(leases_->Stop(OpContext()));

  writer_.reset();
  Open(options_);
  const SubmittedPtr refused = Submit(1, Bytes(1000));
  Drain(1);
  EXPECT_NE(refused->code(), StatusCode::kOk);
  EXPECT_EQ(writer_->stats().unpacked_bytes, left);
  EXPECT_TRUE(writer_->stats().staging_paused);

  writer_->SetStagingProcesses(2);
  RunFor(2s);
  EXPECT_EQ(writer_->stats().unpacked_bytes, left / 2);
  Append(1, "beside another gateway");
  faults_.Heal();
  EXPECT_EQ(*PackWhatIsLeft(), 1);
  RunFor(20s);
  EXPECT_EQ(writer_->stats().unpacked_bytes, 0);
}

TEST_F(StagingTest, ARefusedAdmissionSendsTheAppendToAnObject) {
  WriterHooks hooks;
  hooks.admit_staged = [](OpContext, std::int64_t) -> Task<Status> { co_return Unavailable("no marker"); };
  Open(options_, std::move(hooks));
  Append(1, "a");
  EXPECT_TRUE(IsWalObjectName(Locations(1).at(0)));
  EXPECT_TRUE(writer_->stats().staging_paused);
}

}  // namespace
}  // namespace lakestream

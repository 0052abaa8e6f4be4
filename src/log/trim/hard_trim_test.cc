#include "log/trim/hard_trim.h"

#include <gtest/gtest.h>

#include <string>

#include "format/collection_records.h"
#include "format/entry_index.h"
#include "format/file_index.h"
#include "format/gateway_keys.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/holds/holds.h"
#include "meta/memory/memory_metadata_store.h"
#include "meta/wrap/fault_metadata_store.h"
#include "objstore/memory/memory_object_store.h"
#include "objstore/wrap/fault_object_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream::hard_trim_test {
namespace {

const LogId kLog(7);

class OneHome final : public LogHomes {
 public:
  Task<Result<LogHome>> Find(OpContext, LogId) override {
    if (!known) co_return NotFound("the log belongs to no stream");
    co_return LogHome{"shop/orders", "RAW", "Entry"};
  }
  bool known = true;
};

class HardTrimTest : public testing::Test {
 protected:
  HardTrimTest() : leases_(sim_.runtime(), store_, WriterOptions()) {}
  ~HardTrimTest() override { EXPECT_TRUE(sim_.Run(leases_.Stop(OpContext())).ok()); }

  void PutIndex(LogId log, std::int64_t end, const EntryIndexValue& index) {
    const std::string key = IndexKey{log, Offset(end), end * 10}.Encode();
    ASSERT_TRUE(sim_.Run(memory_.Put(OpContext(), Partition::OfLog(log), key, Buffer(EncodeEntryIndex(index)),
                                     WriteGuard()))
                    .ok());
  }
  void PutRaw(LogId log, std::int64_t start, std::int64_t end) {
    const auto records = static_cast<std::int32_t>(end - start);
    const WalSection section{log, {WalEntry{0, records * 10, records}}};
    PutIndex(log, end, *MakeRawEntryIndex(section, "object", records * 10, true));
  }
  /// A record with one file of this name, which is there with its companion.
  void PutParquet(std::int64_t start, std::int64_t end, const std::string& name) {
    FileIndex files;
    files.files.push_back(CompactedFile{Offset(end - 1), name + ".parquet"});
    PutIndex(kLog, end, *MakeParquetEntryIndex(files, end - start, (end - start) * 10));
    for (const char* suffix : {".parquet", ".index"}) {
      const Status put = sim_.Run(objects_.Put(OpContext(), "shop/orders/" + name + suffix,
                                               BufferChain(Buffer::CopyOf("x")), PutMode::kCreate));
      ASSERT_TRUE(put.ok());
    }
  }
  /// Two PARQUET records, a RAW one, another PARQUET one, and two RAW ones; and neighbours.
  void Fill() {
    PutRaw(LogId(6), 0, 10);
    PutRaw(LogId(8), 0, 10);
    PutParquet(0, 10, "a");
    PutParquet(10, 20, "b");
    PutRaw(kLog, 20, 30);
    PutParquet(30, 40, "c");
    PutRaw(kLog, 40, 50);
    PutRaw(kLog, 50, 60);
  }
  void SetMarker(std::int64_t b) {
    ASSERT_TRUE(sim_.Run(memory_.Put(OpContext(), Partition::OfLog(kLog), TrimMarkerKey(kLog),
                                     Buffer(std::to_string(b)), WriteGuard()))
                    .ok());
  }
  Result<HardTrimOutcome> Trim(std::int64_t through) {
    const OpContext context = OpContext().WithDeadline(sim_.runtime().Now() + std::chrono::seconds(60));
    return sim_.Run(HardTrim(sim_.runtime(), store_, faulty_, leases_, homes_, context, kLog, Offset(through)));
  }
  /// The ends of the log's records, then the files that are there.
  std::string Left() {
    std::string text;
    int neighbours = 0;
    for (const MetadataRecord& record : memory_.backend()->Dump()) {
      const Result<IndexKey> key = IndexKey::Decode(record.key);
      if (!key.ok()) continue;
      neighbours += key->log == kLog ? 0 : 1;
      if (key->log == kLog) text += std::to_string(key->end.value()) + " ";
    }
    EXPECT_EQ(neighbours, 2);
    const Result<ListPage> page = sim_.Run(objects_.List(OpContext(), "shop/orders/", "", 100));
    for (const ObjectInfo& object : page->objects) text += object.key.substr(12) + " ";
    return text;
  }
  std::size_t Leases() {
    std::size_t count = 0;
    for (const MetadataRecord& record : memory_.backend()->Dump()) count += record.key.starts_with("/stream-write-lea");
    return count;
  }

  SimScheduler sim_{1};
  MemoryMetadataStore memory_{sim_.runtime(), MemoryMetadataOptions{1}};
  MetadataFaultPlan meta_faults_{sim_.runtime()};
  FaultMetadataStore store_{sim_.runtime(), memory_, meta_faults_};
  MemoryObjectStore objects_{sim_.runtime()};
  FaultPlan object_faults_{sim_.runtime()};
  FaultObjectStore faulty_{sim_.runtime(), objects_, object_faults_};
  OneHome homes_;
  LeaseKeeper leases_;
};

TEST_F(HardTrimTest, StopsAtMarkerAndAtWhatWasAsked) {
  Fill();
  auto outcome = Trim(60);
  ASSERT_TRUE(outcome.ok()) << outcome.status().ToString();
  EXPECT_EQ(outcome->limit, Offset(0));
  EXPECT_EQ(Left(), "10 20 30 40 50 60 a.index a.parquet b.index b.parquet c.index c.parquet ");

  SetMarker(35);
  outcome = Trim(15);
  ASSERT_TRUE(outcome.ok()) << outcome.status().ToString();
  EXPECT_EQ(outcome->limit, Offset(15));
  EXPECT_EQ(outcome->records, 1);
  EXPECT_EQ(outcome->files, 1);
  EXPECT_EQ(Left(), "20 30 40 50 60 b.index b.parquet c.index c.parquet ");

  // The record that the marker lies in stays whole.
  outcome = Trim(60);
  ASSERT_TRUE(outcome.ok()) << outcome.status().ToString();
  EXPECT_EQ(outcome->limit, Offset(35));
  EXPECT_EQ(Left(), "40 50 60 c.index c.parquet ");
  EXPECT_EQ(Leases(), 1u);
}

TEST_F(HardTrimTest, TheLastRecordStays) {
  Fill();
  SetMarker(50);
  const auto outcome = Trim(1'000);
  ASSERT_TRUE(outcome.ok()) << outcome.status().ToString();
  EXPECT_EQ(outcome->limit, Offset(50));
  EXPECT_EQ(Left(), "60 ");
}

TEST_F(HardTrimTest, AnImpossibleOffsetDeletesNothing) {
  Fill();
  const std::string before = Left();
  for (const std::int64_t marker : {std::int64_t{51}, std::int64_t{60}, INT64_MAX}) {
    SetMarker(marker);
    EXPECT_EQ(Trim(40).status().code(), StatusCode::kCorrupt) << marker;
  }
  SetMarker(40);
  ASSERT_TRUE(sim_.Run(memory_.Put({}, Partition::OfLog(kLog), LogStartKey(kLog), Buffer::CopyOf("61"), {})).ok());
  EXPECT_EQ(Trim(40).status().code(), StatusCode::kCorrupt);
  EXPECT_EQ(Left(), before);
}

TEST_F(HardTrimTest, OnlyALockedFileThatTheCollectorKnowsLosesItsRecord) {
  const std::string own = "lks-3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b";
  const Status locked = PermissionDenied("locked");
  Fill();
  PutParquet(20, 30, own);
  SetMarker(50);
  const auto keeps_records = [this] { return !Trim(50).ok() && Left().starts_with("10 20 30 40 50 60 "); };
  object_faults_.OnNext(ObjectOp::kDelete, "shop/orders/a.parquet", Fault::Fail(locked));
  EXPECT_TRUE(keeps_records()) << "another program's file";
  for (const Status& error : {Unavailable("an outage"), Fenced("a restore"), PreconditionFailed("another owner")}) {
    object_faults_.OnNext(ObjectOp::kDelete, "shop/orders/" + own, Fault::Fail(error));
    EXPECT_TRUE(keeps_records()) << error.ToString();
  }
  object_faults_.Always(ObjectOp::kDelete, "shop/orders/" + own, Fault::Fail(locked));
  object_faults_.OnNext(ObjectOp::kDelete, CollectionProbeName(""), Fault::Fail(locked));
  EXPECT_TRUE(keeps_records()) << "every deletion is refused";
  EXPECT_EQ(Trim(50).status().code(), StatusCode::kIndeterminate);
  EXPECT_EQ(Left(), "60 " + own + ".index " + own + ".parquet ");
  EXPECT_TRUE(Trim(50).ok());
}

TEST_F(HardTrimTest, MoreThanAPage) {
  for (int i = 0; i < 2'500; ++i) PutRaw(kLog, i, i + 1);
  PutRaw(LogId(6), 0, 10);
  PutRaw(LogId(8), 0, 10);
  SetMarker(2'400);
  const auto outcome = Trim(2'400);
  ASSERT_TRUE(outcome.ok()) << outcome.status().ToString();
  EXPECT_EQ(outcome->records, 2'400);
  EXPECT_TRUE(Left().starts_with("2401 "));
}

TEST_F(HardTrimTest, AfterAnyFaultTheSameCallGoesOn) {
  using Op = MetadataOp;
  struct Case {
    Op op;
    MetadataFault fault;
  };
  const Case cases[] = {{Op::kRead, MetadataFault::FailUnavailable()},
                        {Op::kScan, MetadataFault::FailUnavailable()},
                        {Op::kDeleteRange, MetadataFault::FailUnavailable()},
                        {Op::kDeleteRange, MetadataFault::LoseAnswer()},
                        {Op::kDeleteRange, MetadataFault::LoseSessions()},
                        {Op::kCreateEphemeral, MetadataFault::FailUnavailable()}};
  for (const Case& c : cases) {
    SCOPED_TRACE(MetadataOpName(c.op));
    sim_.Run(store_.LoseSessions()).ok();
    SetMarker(0);
    for (const char* gone : {"a", "b"}) {
      std::vector<std::string> keys = {std::string("shop/orders/") + gone + ".parquet",
                                       std::string("shop/orders/") + gone + ".index",
                                       "shop/orders/c.parquet", "shop/orders/c.index"};
      ASSERT_TRUE(sim_.Run(objects_.Delete(OpContext(), std::move(keys))).ok());
    }
    Fill();
    SetMarker(40);
    meta_faults_.OnNext(c.op, "", c.fault);
    for (int attempt = 0; attempt < 3 && !Trim(40).ok(); ++attempt) {
    }
    EXPECT_EQ(Left(), "50 60 ");
    EXPECT_EQ(meta_faults_.rules_left(), 0);
  }
}

TEST_F(HardTrimTest, ADefiniteFailureHasRemovedNothing) {
  PutRaw(LogId(6), 0, 10);
  PutRaw(LogId(8), 0, 10);
  SetMarker(1'200);
  for (const MetadataOp op : {MetadataOp::kScan, MetadataOp::kDeleteRange}) {
    for (const int call : {1, 2}) {
      SCOPED_TRACE(std::string(MetadataOpName(op)) + " " + std::to_string(call));
      for (int i = 0; i < 1'201; ++i) PutRaw(kLog, i, i + 1);
      const std::string before = Left();
      meta_faults_.OnNth(op, IndexKeyPrefix(kLog), call, MetadataFault::Fail(ResourceExhausted("no room")));
      EXPECT_EQ(Trim(1'200).status().code(), call == 1 ? StatusCode::kResourceExhausted : StatusCode::kIndeterminate);
      EXPECT_EQ(Left() == before, call == 1);
    }
  }
}

TEST_F(HardTrimTest, RefusalsDoNotSettleALostAnswer) {
  PutRaw(kLog, 0, 10);
  PutRaw(kLog, 10, 20);
  SetMarker(10);
  meta_faults_.OnNext(MetadataOp::kDeleteRange, "", MetadataFault::LoseAnswer());
  meta_faults_.Always(MetadataOp::kDeleteRange, "", MetadataFault::FailUnavailable());
  EXPECT_EQ(Trim(10).status().code(), StatusCode::kIndeterminate);
  ASSERT_TRUE(sim_.Run(leases_.Stop(OpContext())).ok());
  EXPECT_EQ(Leases(), 1u);
}

TEST_F(HardTrimTest, RecordsStayUntilTheirFilesAreGone) {
  Fill();
  SetMarker(40);
  object_faults_.OnNext(ObjectOp::kDelete, "", Fault::FailUnavailable());
  EXPECT_EQ(Trim(40).status().code(), StatusCode::kIndeterminate) << "some files may be gone";
  EXPECT_TRUE(Left().starts_with("10 20 30 40 50 60 "));
  homes_.known = false;
  EXPECT_EQ(Trim(40).status().code(), StatusCode::kNotFound);
  EXPECT_TRUE(Left().starts_with("10 20 30 40 50 60 "));
  homes_.known = true;
  EXPECT_TRUE(Trim(40).ok());
  EXPECT_EQ(Left(), "50 60 ");
}

TEST_F(HardTrimTest, ADamagedRecordGoesByItsKey) {
  Fill();
  SetMarker(40);
  ASSERT_TRUE(sim_.Run(memory_.Put(OpContext(), Partition::OfLog(kLog), IndexKey{kLog, Offset(20), 200}.Encode(),
                                   Buffer::CopyOf("no record"), WriteGuard()))
                  .ok());
  EXPECT_TRUE(Trim(19).ok());
  EXPECT_TRUE(Left().starts_with("20 30 40 50 60 "));
  EXPECT_TRUE(Trim(40).ok());
  EXPECT_EQ(Left(), "50 60 b.index b.parquet ") << "nobody knows its files";
}

TEST_F(HardTrimTest, AHoldKeepsFilesAndTheirRecords) {
  Fill();
  SetMarker(50);
  ASSERT_TRUE(Trim(20).ok());
  ASSERT_TRUE(sim_.Run(AddHold(sim_.runtime(), memory_, OpContext(), "copy", "a copy names them")).ok());
  const auto outcome = Trim(50);
  ASSERT_TRUE(outcome.ok()) << outcome.status().ToString();
  EXPECT_LT(outcome->limit, Offset(40));
  EXPECT_EQ(outcome->records, 1);
  EXPECT_EQ(Left(), "40 50 60 c.index c.parquet ");
  ASSERT_TRUE(sim_.Run(ReleaseHold(memory_, OpContext(), "copy")).ok());
  meta_faults_.OnNext(MetadataOp::kRead, std::string(kCollectionHoldsKey), MetadataFault::FailUnavailable());
  EXPECT_EQ(Trim(50).status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(Left(), "40 50 60 c.index c.parquet ") << "nobody knows whether there is one";
  EXPECT_TRUE(Trim(50).ok());
  EXPECT_EQ(Left(), "60 ");
}

TEST_F(HardTrimTest, AFencedLogIsNotTrimmed) {
  Fill();
  SetMarker(40);
  ASSERT_TRUE(sim_.Run(memory_.CreateIfAbsent(OpContext(), Partition::OfLog(kLog), WriteFenceKey(kLog),
                                              Buffer::CopyOf(kWriteFenceValue), WriteGuard()))
                  .ok());
  EXPECT_EQ(Trim(40).status().code(), StatusCode::kFenced);
  EXPECT_TRUE(Left().starts_with("10 20 30 40 50 60 "));
  EXPECT_EQ(Trim(-1).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(HardTrimTest, ADeleteThatNeverAnswersKeepsItsLease) {
  Fill();
  SetMarker(40);
  meta_faults_.Always(MetadataOp::kDeleteRange, "", MetadataFault::LoseAnswer());
  EXPECT_EQ(Trim(40).status().code(), StatusCode::kIndeterminate);
  ASSERT_TRUE(sim_.Run(leases_.Stop(OpContext())).ok());
  EXPECT_EQ(Leases(), 1u);
}

}  // namespace
}  // namespace lakestream::hard_trim_test

#include "log/cursor/cursor_store.h"

#include <gtest/gtest.h>

#include "meta/memory/memory_metadata_store.h"
#include "meta/wrap/fault_metadata_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

using std::chrono::seconds;

const std::string kCursorPrefix = "/lakestream/cursors/";

/// Two processes on one store; faults affect only the first.
class CursorStoreTest : public testing::Test {
 protected:
  ~CursorStoreTest() override {
    EXPECT_TRUE(sim_.Run(leases_.Stop(OpContext())).ok());
    EXPECT_TRUE(sim_.Run(faulty_.Stop()).ok());
  }

  Result<ClaimedCursor> Claim(CursorStore& store) { return sim_.Run(store.Claim(OpContext(), log_, "c", Offset(-1))); }
  Status Mark(CursorStore& store, ClaimedCursor& cursor, std::int64_t mark) {
    auto state = std::make_shared<CursorState>();
    state->mark_delete = Offset(mark);
    return sim_.Run(store.Save(OpContext(), &cursor.claim, state));
  }
  std::int64_t StoredMark() { return sim_.Run(second_.List(OpContext(), log_)).value().at(0).mark_delete.value(); }
  void LetLateWritesLand() { EXPECT_TRUE(sim_.Run(SleepFor(sim_.runtime(), OpContext(), seconds(120))).ok()); }

  const LogId log_{7};
  SimScheduler sim_{1};
  MemoryMetadataStore memory_{sim_.runtime(), MemoryMetadataOptions{1}};
  MetadataFaultPlan plan_{sim_.runtime()};
  FaultMetadataStore faulty_{sim_.runtime(), memory_, plan_};
  LeaseKeeper leases_{sim_.runtime(), memory_, WriterOptions()};
  CursorStore first_{sim_.runtime(), faulty_, leases_};
  CursorStore second_{sim_.runtime(), memory_, leases_};
};

TEST_F(CursorStoreTest, ResolvesLostResponses) {
  plan_.OnNext(MetadataOp::kCreateIfAbsent, kCursorPrefix, MetadataFault::LoseAnswer());
  ClaimedCursor cursor = Claim(first_).value();
  plan_.OnNext(MetadataOp::kCompareAndSet, kCursorPrefix, MetadataFault::LoseAnswer(), 2);
  EXPECT_TRUE(Mark(first_, cursor, 5).ok());
  EXPECT_EQ(plan_.rules_left(), 0);
  EXPECT_EQ(StoredMark(), 5);
}

TEST_F(CursorStoreTest, KeepsFailedApartFromIndeterminate) {
  ClaimedCursor cursor = Claim(first_).value();
  plan_.OnNext(MetadataOp::kCompareAndSet, kCursorPrefix, MetadataFault::FailUnavailable());
  EXPECT_EQ(Mark(first_, cursor, 3).code(), StatusCode::kUnavailable);
  EXPECT_EQ(StoredMark(), -1);

  plan_.OnNext(MetadataOp::kCompareAndSet, kCursorPrefix, MetadataFault::LoseAnswer());
  plan_.OnNext(MetadataOp::kRead, kCursorPrefix, MetadataFault::FailUnavailable());
  EXPECT_EQ(Mark(first_, cursor, 4).code(), StatusCode::kIndeterminate);
  EXPECT_EQ(StoredMark(), 4);
  EXPECT_TRUE(Mark(first_, cursor, 6).ok()) << "its own lost write must not fence the holder";
  EXPECT_EQ(StoredMark(), 6);
}

TEST_F(CursorStoreTest, ALateWriteCannotUndoALaterOne) {
  ClaimedCursor cursor = Claim(first_).value();
  plan_.OnNext(MetadataOp::kCompareAndSet, kCursorPrefix, MetadataFault::ApplyLate(seconds(60)));
  EXPECT_TRUE(Mark(first_, cursor, 1).ok());
  EXPECT_TRUE(Mark(first_, cursor, 2).ok());
  LetLateWritesLand();
  EXPECT_EQ(StoredMark(), 2);
}

TEST_F(CursorStoreTest, ALateClaimCannotUndoADeletion) {
  // The first claim creates the record, and the second replaces a tombstone.
  for (const MetadataOp write : {MetadataOp::kCreateIfAbsent, MetadataOp::kCompareAndSet}) {
    plan_.OnNext(write, kCursorPrefix, MetadataFault::ApplyLate(seconds(60)));
    plan_.OnNth(MetadataOp::kRead, kCursorPrefix, 2, MetadataFault::FailUnavailable());
    EXPECT_EQ(Claim(first_).status().code(), StatusCode::kIndeterminate);
    EXPECT_TRUE(sim_.Run(first_.Delete(OpContext(), log_, "c")).ok());
    LetLateWritesLand();
    EXPECT_TRUE(sim_.Run(second_.List(OpContext(), log_)).value().empty());
  }
}

TEST_F(CursorStoreTest, ADisplacedHoldersLateWriteOrDeletionHasNoEffect) {
  for (const bool deletion : {false, true}) {
    ClaimedCursor earlier = Claim(first_).value();
    plan_.OnNext(MetadataOp::kCompareAndSet, kCursorPrefix, MetadataFault::ApplyLate(seconds(60)));
    plan_.OnNext(MetadataOp::kRead, kCursorPrefix, MetadataFault::FailUnavailable());
    const Status late =
        deletion ? sim_.Run(first_.Save(OpContext(), &earlier.claim, nullptr)) : Mark(first_, earlier, 99);
    EXPECT_EQ(late.code(), StatusCode::kIndeterminate);

    ClaimedCursor later = Claim(second_).value();
    EXPECT_TRUE(Mark(second_, later, 10).ok());
    LetLateWritesLand();
    EXPECT_EQ(StoredMark(), 10);
    EXPECT_EQ(Mark(first_, earlier, 99).code(), StatusCode::kFenced);
    EXPECT_TRUE(Mark(second_, later, 11).ok());
  }
}

}  // namespace
}  // namespace lakestream

// What a pass costs on a remote store: requests, time and metadata writes.

#include <fmt/format.h>

#include "log/gc/candidate_list.h"
#include "log/gc/object_lister.h"
#include "log/gc/testing/gc_world.h"
#include "log/writer/testing/delayed_object_store.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

Task<Result<std::vector<std::string>>> ListEverything(ObjectLister* lister) {
  std::vector<std::string> keys;
  while (true) {
    LS_CO_ASSIGN(const std::optional<std::vector<ObjectInfo>> page, co_await lister->Next());
    if (!page) co_return keys;
    for (const ObjectInfo& info : *page) keys.push_back(info.key);
  }
}

struct ListingCost {
  std::int64_t requests;
  Duration time;
};

ListingCost ListInPagesOfFive(GcWorld& w, int hours_at_once) {
  DelayedObjectStore s3(w.sim.runtime(), w.memory_objects);
  s3.list_page = 5;
  ObjectLister lister(w.sim.runtime(), s3, OpContext(), hours_at_once);
  const MonotonicTime start = w.sim.Now();
  const Result<std::vector<std::string>> keys = w.sim.Run(ListEverything(&lister));
  const ListingCost cost{s3.lists, w.sim.Now() - start};
  EXPECT_EQ(*keys, w.Keys(w.memory_objects));
  return cost;
}

void PutHour(GcWorld& w, const std::string& hour, int objects) {
  for (int i = 0; i < objects; ++i) w.PutBytes(w.memory_objects, hour + "/00/00/" + GcWorld::Uuid(i), "x");
}

TEST(ObjectLister, ListsDenseHoursConcurrently) {
  GcWorld w;
  for (int hour = 0; hour < 24; ++hour) {
    PutHour(w, fmt::format("2026/12/31/{:02}", hour), 60);
    PutHour(w, fmt::format("2027/01/01/{:02}", hour), 60);
  }
  const ListingCost serial = ListInPagesOfFive(w, 1);
  const ListingCost concurrent = ListInPagesOfFive(w, 8);
  EXPECT_LT(concurrent.time * 6, serial.time);
  EXPECT_LT(concurrent.requests, serial.requests * 115 / 100);
}

TEST(ObjectLister, ReturnsKeysOfAnyFormOnce) {
  GcWorld w;
  PutHour(w, "2026/02/28/22", 12);
  PutHour(w, "2026/02/28/23", 300);  // more than is buffered
  PutHour(w, "2026/02/31/00", 12);
  PutHour(w, "2026/03/01/01", 3);
  PutHour(w, "9999/99/99/99", 12);
  for (const char* key : {"0", "2026/02/28/23", "2026/03/01/00", "2026/03/01/00-x", "2026/03/01/06", "zzz"}) {
    w.PutBytes(w.memory_objects, key, "x");
  }
  for (const int hours : {2, 3, 8}) ListInPagesOfFive(w, hours);
}

TEST(ObjectLister, SparseHoursCostNoExtraRequests) {
  GcWorld w;
  for (int day = 1; day <= 28; ++day) PutHour(w, fmt::format("2026/02/{:02}/00", day), 2);
  EXPECT_EQ(ListInPagesOfFive(w, 8).requests, ListInPagesOfFive(w, 1).requests);
}

TEST(SharedCollection, OneProcessMakesOnePassPerInterval) {
  GcWorld w;
  w.options = ForRemoteStore(w.options);
  std::vector<Collector> collectors(3, w.MakeCollector());
  const CollectionObserver ignore = [](const CollectedObject&) {};
  w.Orphan(1);
  int passes = 0;
  for (int minute = 0; minute < 3 * 60; ++minute) {
    std::vector<Task<Result<std::optional<CollectionReport>>>> all;
    all.reserve(collectors.size());
    for (Collector& collector : collectors) all.push_back(collector.PassIfDue(OpContext(), ignore));
    const auto reports = w.sim.Run(WhenAll(w.sim.runtime(), std::move(all)));
    for (const auto& report : *reports) passes += report.value().has_value() ? 1 : 0;
    w.Age(1min);
  }
  EXPECT_EQ(passes, 3 * 4);
  EXPECT_FALSE(w.HasWal(1));
}

TEST(SharedCollection, AFailedPassIsRetriedByItsOwnerAndLaterByOthers) {
  GcWorld w;
  w.options = ForRemoteStore(w.options);
  Collector owner = w.MakeCollector();
  Collector other = w.MakeCollector();
  const CollectionObserver ignore = [](const CollectedObject&) {};
  const std::string key = w.Entry(w.a, 1);
  w.PutMeta(w.a, key, "damaged");
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(w.sim.Run(owner.PassIfDue(OpContext(), ignore)).status().code(), StatusCode::kCorrupt);
  }
  w.DeleteKey(w.a, key);
  EXPECT_FALSE(w.sim.Run(other.PassIfDue(OpContext(), ignore))->has_value());
  w.Age(GcWorld::kGrace / 4);
  EXPECT_TRUE(w.sim.Run(other.PassIfDue(OpContext(), ignore))->has_value());
}

TEST(SharedCollection, AProcessWhosePassesAllFailLeavesThemToOthers) {
  GcWorld w;
  w.options = ForRemoteStore(w.options);
  Collector broken = w.MakeCollector();
  Collector other = w.MakeCollector();
  const CollectionObserver ignore = [](const CollectedObject&) {};
  int passes = 0;
  for (int round = 0; round < 10; ++round) {
    const std::string key = w.Entry(w.a, round + 1);
    w.PutMeta(w.a, key, "damaged");
    EXPECT_EQ(w.sim.Run(broken.PassIfDue(OpContext(), ignore)).status().code(), StatusCode::kCorrupt);
    w.DeleteKey(w.a, key);
    passes += w.sim.Run(other.PassIfDue(OpContext(), ignore))->has_value() ? 1 : 0;
    if (passes > 0) break;
    w.Age(GcWorld::kGrace / 16);
  }
  EXPECT_EQ(passes, 1);
}

/// Reports times in whole seconds, as S3 does.
class WholeSecondsStore final : public ForwardingObjectStore {
 public:
  using ForwardingObjectStore::ForwardingObjectStore;
  Task<Result<ObjectInfo>> Head(OpContext context, std::string key) override {
    LS_CO_ASSIGN(ObjectInfo info, co_await inner().Head(std::move(context), std::move(key)));
    RoundDown(info);
    co_return info;
  }
  Task<Result<ListPage>> List(OpContext context, std::string prefix, std::string start_after, int limit) override {
    LS_CO_ASSIGN(ListPage page, co_await inner().List(context, std::move(prefix), std::move(start_after), limit));
    for (ObjectInfo& info : page.objects) RoundDown(info);
    co_return page;
  }
  ObjectStoreCapabilities capabilities() const override {
    ObjectStoreCapabilities capabilities = ForwardingObjectStore::capabilities();
    capabilities.time_resolution = 1s;
    return capabilities;
  }

 private:
  static void RoundDown(ObjectInfo& info) { info.modified -= info.modified.time_since_epoch() % 1s; }
};

TEST(CoarseStoreTimes, NeitherLookLikeAWrongClockNorAgeAnObject) {
  GcWorld w;
  w.options.grace = 1500ms;
  WholeSecondsStore wal(w.memory_objects);
  w.Age(1900ms - w.sim.runtime().clock.Wall().time_since_epoch() % 1s);
  w.Orphan(1);
  w.Age(1400ms);
  EXPECT_EQ(GcWorld::Text(w.PassOn(wal)), "waiting 0, garbage 0, deleted 0") << "1.4 s old, though its times say 2 s";
  w.Age(1500ms);
  EXPECT_EQ(GcWorld::Text(w.PassOn(wal)), "waiting 1, garbage 0, deleted 0");
}

class CandidateReuse : public ::testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 1600; ++i) w_.Orphan(2 * i);
    w_.Age(GcWorld::kGrace + GcWorld::kTick);
    ASSERT_EQ(w_.PassText(), "waiting 1600, garbage 0, deleted 0");
  }
  std::int64_t WrittenByLastPass() {
    return w_.sim.Run(ReadCandidateBase(w_.memory_meta, OpContext()))->result->candidates;
  }
  GcWorld w_;
};

TEST_F(CandidateReuse, UnchangedRecordsAreNotRewrittenAndKeepTheirTime) {
  for (int quarter = 0; quarter < 4; ++quarter) {
    w_.Age(GcWorld::kGrace / 4);
    EXPECT_EQ(w_.PassText(), "waiting 1600, garbage 0, deleted 0");
    EXPECT_EQ(WrittenByLastPass(), 100) << "only the short last record";
    EXPECT_EQ(w_.GcRecords().size(), 2U + 4);
  }
  Collector collector = w_.MakeCollector();
  const Result<ObjectOutlook> outlook = w_.sim.Run(collector.Explain(OpContext(), "wal/" + GcWorld::Wal(0)));
  EXPECT_EQ(outlook->since, w_.sim.runtime().clock.Wall() - GcWorld::kGrace);
  w_.Age(GcWorld::kTick);
  EXPECT_EQ(w_.PassText(), "waiting 0, garbage 1600, deleted 1600");
  EXPECT_EQ(w_.PassText(), "waiting 0, garbage 0, deleted 0");
  EXPECT_EQ(w_.GcRecords().size(), 2U);
}

TEST_F(CandidateReuse, ARecordIsNotReusedOnceOneOfItsObjectsIsReferenced) {
  // The first, a middle and the last object of three records.
  const std::vector<int> referenced = {0, 2 * 700, 2 * 1499};
  for (const int number : referenced) {
    w_.Age(GcWorld::kGrace / 4);
    const WalSection section{w_.a, {WalEntry{0, 3, 1}}};
    w_.Publish(w_.a, *MakeRawEntryIndex(section, GcWorld::Wal(number), 3, false));
    ASSERT_TRUE(w_.Pass().ok());
    EXPECT_LT(WrittenByLastPass(), 700);
  }
  w_.Age(GcWorld::kGrace / 2);
  EXPECT_EQ(w_.PassText(), "waiting 0, garbage 1597, deleted 1597");
  for (const int number : referenced) EXPECT_TRUE(w_.HasWal(number));
}

TEST_F(CandidateReuse, ANewCandidateAmongOldOnesWaitsItsOwnGrace) {
  w_.Orphan(2 * 700 + 1);
  w_.Age(GcWorld::kGrace / 2);
  ASSERT_TRUE(w_.Pass().ok());
  w_.Age(GcWorld::kGrace / 2 + GcWorld::kTick);
  EXPECT_EQ(w_.PassText(), "waiting 1, garbage 1600, deleted 1600");
  EXPECT_TRUE(w_.HasWal(2 * 700 + 1));
}

}  // namespace
}  // namespace lakestream

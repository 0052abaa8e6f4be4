#include "log/catalog/dropped_topics.h"

#include <gtest/gtest.h>

#include "format/cleaning_record.h"
#include "format/deployment_record.h"
#include "format/ledger.h"
#include "log/catalog/binding.h"
#include "log/catalog/log_deletion.h"
#include "log/catalog/testing/catalog_world.h"

namespace lakestream {
namespace {

using SavedRecords = std::map<std::string, std::string>;

/// A deployment with the topic "orders", whose logs have every kind of record that a drop saves.
class DropWorld : public CatalogWorld {
 public:
  explicit DropWorld(const std::string& roots = "s3://bucket/", bool mirrors = true) {
    DeploymentRecord record;
    record.deployment_id = record.owner_id = sim.runtime().random.Uuid();
    record.root_state = RootState::kOwned;
    record.wal_root = roots + "wal";
    record.compacted_root = roots + "compacted";
    record.mirrors = mirrors;
    Put(std::string(kDeploymentKey), *EncodeDeploymentRecord(record));
    topic = *Create("orders", 2, {{std::string(kBindingProperty), "kafka"}, {"retention.ms", "5"}});
    for (const LogId log : topic.logs) {
      for (const std::int64_t end : {1, 2}) originals[log][PutIndexRecord(log, end)] = "entries";
      for (const std::string& key : {TrimMarkerKey(log), LogStartKey(log), CleaningKey(log), LedgerKey(log),
                                     HiddenPageKey(log, 0), HiddenPageKey(log, 700)}) {
        Put(key, originals[log][key] = "value of " + key, log.ToString());
      }
      Put(GatewayLogKey(log, "sequencer"), "not saved", log.ToString());
    }
  }

  Status Drop(MetadataStore& store) {
    CatalogStore through(sim.runtime(), store);
    return sim.Run(through.DropStream(OpContext(), topic.id)).status();
  }
  Result<SavedRecords> Saved(LogId log) {
    SavedRecords records;
    const SavedRecordVisitor add = [&](std::string_view key, std::string_view value) { records.emplace(key, value); };
    LS_TRY(sim.Run(LoadDroppedLog(meta, OpContext(), log, add)));
    return records;
  }
  void ExpectAllSaved() {
    for (const LogId log : topic.logs) {
      const Result<SavedRecords> saved = Saved(log);
      ASSERT_TRUE(saved.ok()) << saved.status().ToString();
      EXPECT_EQ(*saved, originals[log]);
    }
  }
  std::int64_t CountKeys(std::string_view part) {
    return std::ranges::count_if(Records(), [&](const auto& one) { return one.first.find(part) != std::string::npos; });
  }
  std::size_t Remove(bool all) {
    const std::function<bool(const DroppedTopic&)> chosen = [all](const DroppedTopic&) { return all; };
    return sim.Run(RemoveDroppedTopics(CatalogAccess(sim.runtime(), meta), OpContext(), chosen))->size();
  }

  StreamMetadata topic;
  std::map<LogId, SavedRecords> originals;
};

/// Runs `meanwhile` before the n-th scan.
class InterruptedScans final : public ForwardingMetadataStore {
 public:
  InterruptedScans(MetadataStore& inner, int n, std::function<Task<Status>()> meanwhile)
      : ForwardingMetadataStore(inner), left_(n), meanwhile_(std::move(meanwhile)) {}
  bool interrupted() const { return left_ < 0; }

  Task<Result<ScanPage>> Scan(OpContext context, KeyRange range, std::string cursor, int limit) override {
    const bool now = left_-- == 0;
    if (now) LS_CO_TRY(co_await meanwhile_());
    co_return co_await inner().Scan(context, range, cursor, limit);
  }

 private:
  int left_;
  const std::function<Task<Status>()> meanwhile_;
};

class NoRoomForSavedRecords final : public ForwardingMetadataStore {
 public:
  NoRoomForSavedRecords(MetadataStore& inner, std::string refused)
      : ForwardingMetadataStore(inner), refused_(std::move(refused)) {}

  Task<Result<WriteAnswer>> Put(OpContext context, Partition partition, std::string key, Buffer value,
                                WriteGuard guard) override {
    if (key.find(refused_) != std::string::npos) co_return ResourceExhausted("full");
    co_return co_await inner().Put(context, partition, key, value, guard);
  }
  Task<Result<WriteAnswer>> CreateIfAbsent(OpContext context, Partition partition, std::string key, Buffer value,
                                           WriteGuard guard) override {
    if (key.find(refused_) != std::string::npos) co_return ResourceExhausted("full");
    co_return co_await inner().CreateIfAbsent(context, partition, key, value, guard);
  }

 private:
  const std::string refused_;
};

TEST(DroppedTopics, ACrashAtAnyCallOfTheDropLosesNothing) {
  for (const bool apply_last : {false, true}) {
    for (int calls = 0;; ++calls) {
      SCOPED_TRACE(testing::Message() << "crash at call " << calls << ", applied: " << apply_last);
      DropWorld world;
      CrashStore crash(world.meta, calls, apply_last);
      const Status first = world.Drop(crash);
      ASSERT_EQ(first.ok(), !crash.crashed());
      const bool live = world.CountKeys("_tombstones") == 0;
      const std::vector<DroppedTopic> before = *world.sim.Run(ListDroppedTopics(world.meta, OpContext()));
      EXPECT_EQ(std::ranges::count(before, true, &DroppedTopic::dropped), live ? 0 : 1);
      ASSERT_TRUE(live ? world.Drop(world.meta).ok() : world.sim.Run(world.catalog.Sweep(OpContext())).ok());
      world.ExpectAllSaved();
      const std::vector<DroppedTopic> listed = *world.sim.Run(ListDroppedTopics(world.meta, OpContext()));
      ASSERT_EQ(listed.size(), 1U);
      EXPECT_EQ(listed[0].stream.logs, world.topic.logs);
      EXPECT_EQ(listed[0].stream.properties, world.topic.properties);
      EXPECT_EQ(world.CountKeys("/gateway/logs/"), 0);
      if (first.ok() || testing::Test::HasFailure()) break;
    }
  }
}

TEST(DroppedTopics, AnotherPurgeNeverLeavesAnIndexWithoutItsLedger) {
  for (const bool marked_again : {false, true}) {
    int refused = 0;
    for (int scans = 0;; ++scans) {
      SCOPED_TRACE(testing::Message() << "before scan " << scans << ", marked again: " << marked_again);
      DropWorld world;
      const LogId log = world.topic.logs[0];
      const Partition partition = Partition::OfLog(log);
      // The first step of a purge that saves nothing, and perhaps a late marker of a third drop.
      const std::function<Task<Status>()> purge = [&]() -> Task<Status> {
        const KeyBounds keys = GatewayLogKeys(log);
        const WriteGuard none;
        LS_CO_TRY(co_await world.meta.DeleteRange(OpContext(), partition, keys.first, keys.end, none));
        if (!marked_again) co_return OkStatus();
        const std::string marker = GatewayLogKey(log, "dropping");
        co_return (co_await world.meta.Put(OpContext(), partition, marker, Buffer(), none)).status();
      };
      InterruptedScans store(world.meta, scans, purge);
      ASSERT_TRUE(world.Drop(store).ok());
      const Result<SavedRecords> saved = world.Saved(log);
      if (saved.ok()) {
        EXPECT_EQ(*saved, world.originals[log]);
      }
      refused += saved.status().code() == StatusCode::kNotFound ? 1 : 0;
      if (!store.interrupted()) break;
    }
    EXPECT_GE(refused, 6);
  }
}

TEST(DroppedTopics, ADropSucceedsWhateverCannotBeSaved) {
  for (const char* refused : {"/dropped/topic-", "/dropping", "/dropped/log-"}) {
    DropWorld world;
    NoRoomForSavedRecords store(world.meta, refused);
    EXPECT_TRUE(world.Drop(store).ok()) << refused;
    EXPECT_EQ(world.Saved(world.topic.logs[0]).status().code(), StatusCode::kNotFound);
    EXPECT_EQ(world.CountKeys(IndexKeyPrefix(world.topic.logs[0])), 0);
  }
}

TEST(DroppedTopics, AnIndexOfManyPagesIsSavedUnlessItIsTooLarge) {
  DropWorld world;
  const LogId small = world.topic.logs[0];
  const LogId large = world.topic.logs[1];
  for (std::int64_t end = 3; end < 2500; ++end) world.originals[small][world.PutIndexRecord(small, end)] = "entries";
  for (std::int64_t end = 3; end < 7; ++end) {
    std::string noise(std::size_t{1} << 20U, '\0');
    for (char& c : noise) c = static_cast<char>(world.sim.runtime().random.Below(256));
    world.Put(IndexKey{large, Offset(end), end}.Encode(), noise, large.ToString());
  }
  ASSERT_TRUE(world.Drop(world.meta).ok());
  EXPECT_EQ(*world.Saved(small), world.originals[small]);
  EXPECT_EQ(world.Saved(large).status().code(), StatusCode::kNotFound);
}

TEST(DroppedTopics, NothingIsSavedWhereNothingCanBeRecovered) {
  for (const auto& [roots, mirrors] : {std::pair("", true), std::pair("s3://bucket/", false)}) {
    DropWorld world(roots, mirrors);
    ASSERT_TRUE(world.Drop(world.meta).ok());
    EXPECT_EQ(world.CountKeys("/gateway/dropp"), 0);
  }
}

TEST(DroppedTopics, ReadsTheExampleOfTheManual) {
  CatalogWorld world;
  const std::string name = "orders-topic-id-AAAAAAAAAAAAAAAAAAAAAQ";
  world.Put("/lakestream/gateway/dropped/topic-6",
            R"({"namespace":"default","name":"orders-topic-id-AAAAAAAAAAAAAAAAAAAAAQ","logs":[6,7],)"
            R"("properties":{"retention.ms":"5"}})",
            "/lakestream/gateway/dropped/");
  world.PutTombstone("default", name);
  const std::vector<DroppedTopic> listed = *world.sim.Run(ListDroppedTopics(world.meta, OpContext()));
  ASSERT_EQ(listed.size(), 1U);
  EXPECT_TRUE(listed[0].dropped);
  EXPECT_EQ(listed[0].stream.id.name, name);
  EXPECT_EQ(listed[0].stream.logs, std::vector<LogId>({LogId(6), LogId(7)}));
  EXPECT_EQ(listed[0].stream.properties.at("retention.ms"), "5");
}

TEST(DroppedTopics, DamageIsDetectedAndLeftoversAreRemoved) {
  DropWorld world;
  ASSERT_TRUE(world.Drop(world.meta).ok());
  const std::string home = "/lakestream/gateway/dropped/";
  const std::string key = home + "log-" + world.topic.logs[0].ToString();
  std::string value = world.Records()[key];
  value[value.size() / 2] ^= 1;
  world.Put(key, value, home);
  EXPECT_EQ(world.Saved(world.topic.logs[0]).status().code(), StatusCode::kCorrupt);

  world.Put(home + "log-999", "of no topic", home);
  world.Put(home + "topic-998", "damaged", home);
  EXPECT_EQ(world.Remove(false), 0U);
  EXPECT_EQ(world.CountKeys("/dropped/log-"), 2);
  EXPECT_EQ(world.Remove(true), 2U);
  EXPECT_EQ(world.CountKeys(home), 0);
}

}  // namespace
}  // namespace lakestream

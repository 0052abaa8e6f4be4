#include "log/catalog/dropped_topics.h"

#include <gtest/gtest.h>

#include "base/testing/bytes.h"
#include "format/cleaning_record.h"
#include "format/deployment_record.h"
#include "format/ledger.h"
#include "format/restore_points.h"
#include "format/share_record.h"
#include "log/catalog/binding.h"
#include "log/catalog/log_deletion.h"
#include "log/catalog/saved_log.h"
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
      for (const std::string& key :
           {TrimMarkerKey(log), LogStartKey(log), CleaningKey(log), LedgerKey(log), HiddenPageKey(log, 0),
            HiddenPageKey(log, 700), RestorePointsKey(log), ShareKey(log, "0a"), ShareKey(log, "ff")}) {
        Put(key, originals[log][key] = "value of " + key, log.ToString());
      }
      originals[log][DropMarkerKey(log)] = "";
      Put(GatewayLogKey(log, "sequencer"), "not saved", log.ToString());
    }
  }

  /// Gives the last log an index of about 7 MiB that does not compress, and so has two parts.
  void Enlarge() {
    const LogId log = topic.logs.back();
    for (std::int64_t end = 3; end < 10; ++end) {
      std::string noise(1'000'000, '\0');
      for (char& c : noise) c = static_cast<char>(sim.runtime().random.Below(256));
      const std::string key = IndexKey{log, Offset(end), end}.Encode();
      Put(key, originals[log][key] = noise, log.ToString());
    }
  }
  UnsavedPartitions Unsaved() {
    const std::vector<DroppedTopic> listed = *sim.Run(ListDroppedTopics(meta, OpContext()));
    return sim.Run(FindUnsavedPartitions(meta, OpContext(), listed))->at(0);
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
      EXPECT_TRUE(*saved == originals[log]);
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
      if (!live) {
        EXPECT_TRUE(world.Unsaved().lost.empty());
        EXPECT_EQ(std::ssize(world.Unsaved().pending), 2 - world.CountKeys("/dropped/log-"));
      }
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

TEST(DroppedTopics, AnIndexOfAnySizeIsSaved) {
  DropWorld world;
  const LogId small = world.topic.logs[0];
  for (std::int64_t end = 3; end < 2500; ++end) world.originals[small][world.PutIndexRecord(small, end)] = "entries";
  world.Enlarge();
  ASSERT_TRUE(world.Drop(world.meta).ok());
  world.ExpectAllSaved();
  EXPECT_EQ(world.CountKeys("/dropped/part-"), 2);
  // Release 0.6.0 reads only version 1, and deletes any other key that starts like these.
  EXPECT_EQ(world.CountKeys("/dropped/log-"), 2);
  EXPECT_EQ(world.Records()[SavedLogKey(small)][3], 1);
  EXPECT_EQ(world.Records()[SavedLogKey(world.topic.logs[1])][3], 2);
  EXPECT_EQ(world.Remove(false), 0U);
  world.ExpectAllSaved();
  EXPECT_EQ(world.Remove(true), 1U);
  EXPECT_EQ(world.CountKeys(kDroppedPartition), 0);
}

// Made from the format's description with Python's zstandard and crc32c.
TEST(DroppedTopics, ReadsALogInPartsOfRelease070) {
  DropWorld world;
  const std::string home(kDroppedPartition);
  world.Put(home + "part-60-0-1214213163", Hex("28b52ffd20042100000161013128b52ffd200421000001620132"), home);
  world.Put(home + "part-60-1-389958513", Hex("28b52ffd200421000001630133"), home);
  world.Put(home + "log-60", Hex("000000023017b5fa00000002485f6c2b173e4b7128b52ffd200421000001640134"), home);
  const Result<SavedRecords> saved = world.Saved(LogId(60));
  ASSERT_TRUE(saved.ok()) << saved.status().ToString();
  EXPECT_EQ(*saved, SavedRecords({{"a", "1"}, {"b", "2"}, {"c", "3"}, {"d", "4"}}));
}

TEST(DroppedTopics, ALogWithoutOneOfItsPartsIsNotTakenForTheWhole) {
  for (const bool missing : {false, true}) {
    DropWorld world;
    world.Enlarge();
    ASSERT_TRUE(world.Drop(world.meta).ok());
    const std::string key = world.Records().lower_bound(std::string(kDroppedPartition) + "part-")->first;
    const Partition home = Partition::Named(kDroppedPartition);
    world.Put(key, "", std::string(kDroppedPartition));
    if (missing) {
      ASSERT_TRUE(world.sim.Run(world.meta.Delete(OpContext(), home, key, WriteGuard())).ok());
    }
    EXPECT_EQ(world.Saved(world.topic.logs[1]).status().code(), StatusCode::kCorrupt);
  }
}

TEST(DroppedTopics, TheListNamesWhatWasNotSaved) {
  DropWorld world;
  world.Enlarge();
  NoRoomForSavedRecords store(world.meta, "/dropped/part-" + world.topic.logs[1].ToString() + "-1-");
  ASSERT_TRUE(world.Drop(store).ok());
  EXPECT_EQ(world.Saved(world.topic.logs[1]).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(world.Unsaved().lost, std::vector<std::int32_t>({1}));
  EXPECT_TRUE(world.Unsaved().pending.empty());
  EXPECT_EQ(world.Remove(true), 1U);
  EXPECT_EQ(world.CountKeys(kDroppedPartition), 0);
}

TEST(DroppedTopics, ABriefFaultOfTheStoreRepeatsTheSaving) {
  for (int scans = 0;; ++scans) {
    SCOPED_TRACE(testing::Message() << "scan " << scans << " fails");
    DropWorld world;
    if (scans % 8 == 4) world.Enlarge();
    const std::function<Task<Status>()> fail = []() -> Task<Status> { co_return Unavailable("not now"); };
    InterruptedScans store(world.meta, scans, fail);
    if (!world.Drop(store).ok()) {
      ASSERT_TRUE(world.Drop(world.meta).ok());
    }
    world.ExpectAllSaved();
    EXPECT_LE(world.CountKeys("/dropped/part-"), 2);
    if (!store.interrupted() || testing::Test::HasFailure()) break;
  }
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

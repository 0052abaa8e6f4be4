// Catalogs that Ursa shares: both forms of a log's name, and namespaces without a record.

#include <gtest/gtest.h>

#include "log/catalog/catalog_homes.h"
#include "log/catalog/testing/catalog_world.h"
#include "runtime/when_all.h"

namespace lakestream::log_names_test {
namespace {

CatalogOptions WithUrsaNames(bool ursa = true) {
  CatalogOptions options;
  options.ursa_log_names = ursa;
  return options;
}

StreamIdentifier Id(const std::string& name) { return *StreamIdentifier::Parse(name); }

int CountRecords(CatalogWorld& world, std::string_view key_prefix, std::string_view value_part = "") {
  return static_cast<int>(std::ranges::count_if(world.Records(), [&](const auto& record) {
    return record.first.starts_with(key_prefix) && record.second.contains(value_part);
  }));
}

void ExpectDroppedWhole(CatalogWorld& world) {
  ASSERT_TRUE(world.sim.Run(world.catalog.DropStream(OpContext(), Id("s"))).ok());
  EXPECT_EQ(CountRecords(world, "/stream-id/"), 0);
  EXPECT_EQ(CountRecords(world, "/stream-id-generator/", "ACTIVE"), 0);
}

TEST(LogNames, AGrowthThatWasCutShortGoesOnUnderItsFirstName) {
  for (const bool ursa_first : {false, true}) {
    for (int calls = 0;; ++calls) {
      CatalogWorld world;
      ASSERT_TRUE(world.Create("s", 1).ok());
      CrashStore crash(world.meta, calls, true);
      CatalogStore first(world.sim.runtime(), crash, WithUrsaNames(ursa_first));
      (void)world.sim.Run(first.GrowStream(OpContext(), Id("s"), 3));
      CatalogStore second(world.sim.runtime(), world.meta, WithUrsaNames(!ursa_first));
      ASSERT_TRUE(world.sim.Run(second.GrowStream(OpContext(), Id("s"), 3)).ok()) << calls;
      EXPECT_EQ(world.CheckIds().size(), 3U) << calls;
      ExpectDroppedWhole(world);
      if (!crash.crashed()) break;
    }
  }
}

TEST(LogNames, TwoProcessesWithDifferentFormsAgreeOnTheLogs) {
  int doubled = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CatalogWorld world(seed);
    ASSERT_TRUE(world.Create("s", 1).ok());
    CatalogStore ursa(world.sim.runtime(), world.meta, WithUrsaNames());
    std::vector<Task<Result<int>>> growths;
    growths.push_back(world.catalog.GrowStream(OpContext(), Id("s"), 3));
    growths.push_back(ursa.GrowStream(OpContext(), Id("s"), 3));
    const auto results = world.sim.RunUntilDone(WhenAll(world.sim.runtime(), std::move(growths)));
    ASSERT_TRUE(results);
    for (const Result<int>& grown : *results) ASSERT_TRUE(grown.ok()) << seed << grown.status().ToString();
    EXPECT_EQ(world.Load("s")->logs.size(), 3U);
    doubled += world.CheckIds().size() > 3 ? 1 : 0;
    ExpectDroppedWhole(world);
  }
  EXPECT_GT(doubled, 0);
}

TEST(LogNames, ASweepFindsALateLogUnderUrsasName) {
  CatalogWorld world;
  ASSERT_TRUE(world.Create("s-partition-7", 1).ok());
  world.PutTombstone("default", "s");
  world.Put("/stream-id-generator/default/s-partition-7", "77", "/stream-id-generator");
  world.Put("/stream-id/77", R"({"key":"default/s-partition-7"})");
  const std::string index = world.PutIndexRecord(LogId(77), 1);
  EXPECT_EQ(world.sim.Run(world.catalog.Sweep(OpContext()))->partitions, 1);
  EXPECT_FALSE(world.Records().contains(index));
  EXPECT_TRUE(world.Load("s-partition-7").ok());
}

TEST(LogNames, UrsasFilesAreWhereItsReadingOfTheNamePutsThem) {
  CatalogWorld world;
  ASSERT_TRUE(world.Create("a%41", 1).ok());
  CatalogStore ursa(world.sim.runtime(), world.meta, WithUrsaNames());
  ASSERT_TRUE(world.sim.Run(ursa.GrowStream(OpContext(), Id("a%41"), 2)).ok());
  const std::vector<LogId> logs = world.Load("a%41")->logs;
  CatalogHomes homes(world.meta);
  const auto path = [&](LogId log, const std::string& name) {
    return world.sim.Run(homes.Find(OpContext(), log))->PathOf(name);
  };
  EXPECT_EQ(path(logs[0], "ursa-1.index"), "lakestream-native/default/a%41/partition-0/ursa-1.index");
  EXPECT_EQ(path(logs[1], "ursa-1.index"), "default/aA/ursa-1.index");
  for (const LogId log : logs) EXPECT_EQ(path(log, "lks-1.index"), "default/a%41/lks-1.index");

  for (const std::string name : {"100%", "a%4", "a%zz", "a%2Fb", "%2E%2E"}) {
    world.Put(LogRegistrationKey(LogId(900)), R"({"key":"default/)" + name + R"(-partition-0"})");
    world.Put(StreamConfigKey("default", name), R"({"partitions":1,"_creationKind":"NATIVE_CREATE"})");
    CatalogHomes fresh(world.meta);
    EXPECT_EQ(world.sim.Run(fresh.Find(OpContext(), LogId(900)))->directory, "default/" + name);
  }
  for (const std::string name : {".tmp/s", "a b", "a#b", "b%41"}) {
    EXPECT_EQ(world.sim.Run(ursa.CreateStream(OpContext(), Id(name), 1, {})).status().code(),
              StatusCode::kInvalidArgument);
  }
}

TEST(LogNames, ANamespaceWithoutARecordExistsWhileItHasAStream) {
  CatalogWorld world;
  const std::vector<std::string> names = {" ", "_", "_tomb", "_tombstones2", "a", "a-b"};
  for (const std::string& ns : names) {
    world.Put(StreamConfigKey(ns, "s"), R"({"partitions":0,"_creationKind":"NATIVE_CREATE"})");
  }
  world.PutTombstone("gone", "s");
  world.Put("/admin/streams/_tablecatalogs/c", "{}");
  EXPECT_EQ(*world.sim.Run(world.catalog.ListNamespaces(OpContext())), names);
  EXPECT_EQ(world.List()->size(), names.size());
  EXPECT_TRUE(world.sim.Run(world.catalog.LoadNamespace(OpContext(), "_"))->empty());
  EXPECT_EQ(world.sim.Run(world.catalog.DropNamespace(OpContext(), "a")).status().code(),
            StatusCode::kPreconditionFailed);
  EXPECT_EQ(world.sim.Run(world.catalog.Sweep(OpContext()))->dropped_streams, 1);
}

}  // namespace
}  // namespace lakestream::log_names_test

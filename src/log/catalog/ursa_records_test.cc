// Records as Ursa's source writes and requires them. tests/ursa has deployments that it wrote.

#include <gtest/gtest.h>

#include "format/catalog_records.h"
#include "log/catalog/testing/catalog_world.h"

namespace lakestream::ursa_records_test {
namespace {

constexpr char kMappingKey[] = "/stream-id-generator/lakestream-native/default/s/partition-0";

Status Drop(CatalogWorld& world, const std::string& name) {
  return world.sim.Run(world.catalog.DropStream(OpContext(), *StreamIdentifier::Parse(name))).status();
}

void PutMapping(CatalogWorld& world, const std::string& value) {
  const Partition partition = Partition::Named(kLogIdGeneratorKey);
  ASSERT_TRUE(world.sim.Run(world.meta.Put(OpContext(), partition, kMappingKey, Buffer::CopyOf(value), {})).ok());
}

TEST(UrsaRecords, AFenceOfAnAbsentMappingIsSwept) {
  CatalogWorld world;
  ASSERT_TRUE(Drop(world, "s").ok());
  const std::string fence =
      R"({"version":1,"state":"TOMBSTONE","streamId":-1,"incarnationId":"i","ownerToken":"o","ownerGeneration":2})";
  PutMapping(world, fence);
  world.Put(PartitionKeyOf("default", "s", 0),
            R"({"streamId":-1,"retiredStreamMappings":[{"streamId":-1,"mappingKey":"k"}],"deleted":true})");
  const Result<SweepReport> swept = world.sim.Run(world.catalog.Sweep(OpContext(), std::nullopt));
  ASSERT_TRUE(swept.ok()) << swept.status().ToString();
  EXPECT_EQ(world.Records()[kMappingKey], fence);
  EXPECT_FALSE(DecodeLogMapping(R"({"version":1,"state":"ACTIVE","streamId":-1})", "k").ok());
}

TEST(UrsaRecords, ThePartitioningConfigMayBeEmpty) {
  CatalogWorld world;
  ASSERT_TRUE(world.Create("s", 1).ok());
  world.Put(StreamConfigKey("default", "s"),
            R"({"partitions":1,"partitioning":{"strategy":"INDEXED","config":{}},"_creationKind":"NATIVE_CREATE"})");
  EXPECT_EQ(world.List()->at(0).partitions, 1);
  EXPECT_EQ(world.Load("s")->logs.size(), 1U);
}

TEST(UrsaRecords, ADroppedDecimalMappingGetsTheLegacyOwner) {
  CatalogWorld world;
  const std::string log = world.Create("s", 1)->logs.at(0).ToString();
  PutMapping(world, log);
  ASSERT_TRUE(Drop(world, "s").ok());
  EXPECT_EQ(world.Records()[kMappingKey],
            R"({"version":1,"state":"TOMBSTONE","streamId":)" + log +
                R"(,"incarnationId":"__legacy__","ownerToken":"__legacy__","ownerGeneration":0})");
}

TEST(UrsaRecords, ADropInProgressIsAborting) {
  int aborting = 0;
  for (int calls = 0;; ++calls) {
    CatalogWorld world;
    ASSERT_TRUE(world.Create("s", 1).ok());
    CrashStore crash(world.meta, calls, false);
    CatalogStore catalog(world.sim.runtime(), crash);
    if (world.sim.Run(catalog.DropStream(OpContext(), *StreamIdentifier::Parse("s"))).ok()) break;
    const std::string config = world.Records()[StreamConfigKey("default", "s")];
    EXPECT_EQ(config.find("DROPPED"), std::string::npos) << config;
    if (config.find(R"("_provisioningState":"ABORTING")") != std::string::npos) ++aborting;
  }
  EXPECT_GT(aborting, 0);
}

/// The stream's config in the middle of a drop that started from `before`.
StreamConfigRecord ConfigDuringDrop(const std::string& before) {
  for (int calls = 0;; ++calls) {
    CatalogWorld world;
    EXPECT_TRUE(world.Create("s", 1).ok());
    world.Put(StreamConfigKey("default", "s"), before);
    CrashStore crash(world.meta, calls, false);
    CatalogStore catalog(world.sim.runtime(), crash);
    const bool done = world.sim.Run(catalog.DropStream(OpContext(), *StreamIdentifier::Parse("s"))).ok();
    if (done) return StreamConfigRecord();
    const std::string config = world.Records()[StreamConfigKey("default", "s")];
    if (config != before) return *DecodeStreamConfig(config, "config");
  }
}

TEST(UrsaRecords, DroppingAnOwnerlessStreamWritesACompleteOwner) {
  const StreamConfigRecord config = ConfigDuringDrop(R"({"partitions":1,"_creationKind":"NATIVE_CREATE"})");
  EXPECT_TRUE(config.incarnation_id && config.owner_token && config.owner_generation);
}

TEST(UrsaRecords, TakingOverADropKeepsThePartitionsOwner) {
  const StreamConfigRecord config = ConfigDuringDrop(
      R"({"partitions":1,"_incarnationId":"i","_ownerToken":"dropper","_ownerGeneration":2,)"
      R"("_metadataSourceOwnerToken":"creator","_metadataSourceGeneration":1,"_creationKind":"NATIVE_CREATE",)"
      R"("_provisioning":true,"_provisioningState":"ABORTING"})");
  EXPECT_EQ(config.owner_generation, 3);
  EXPECT_EQ(config.metadata_source_owner_token, "creator");
  EXPECT_EQ(config.metadata_source_generation, 1);
}

TEST(UrsaRecords, TheMetadataSourceMayBeOfTheLegacyGeneration) {
  const std::string config = R"({"partitions":1,"_metadataSourceGeneration":-1,"_creationKind":"NATIVE_CREATE"})";
  EXPECT_EQ(DecodeStreamConfig(config, "config")->metadata_source_generation, -1);
}

TEST(UrsaRecords, ANamespaceMayBeAFlatMapOfProperties) {
  const StringMap expected = {{"env", "staging"}, {"team", "data"}};
  EXPECT_EQ(DecodeNamespace(R"({"env":"staging","team":"data"})", "namespace")->properties, expected);
}

TEST(UrsaRecords, ATopicCreatedAfterOurDropIsFound) {
  CatalogWorld world;
  const std::map<std::string, std::string> kafka = {{"lakestream.binding", "kafka"}};
  ASSERT_TRUE(world.Create("orders", 1, kafka).ok());
  ASSERT_TRUE(Drop(world, "orders").ok());
  const std::string theirs = "orders-topic-id-DoZSD7MWQRGZSg7TTy1u7w";
  ASSERT_TRUE(world.Create(theirs, 1).ok());
  world.Put(StreamConfigKey("default", theirs),
            R"({"partitions":1,"properties":{"lakestream.kafka.topic.name":"orders",)"
            R"("lakestream.kafka.topic.id":"DoZSD7MWQRGZSg7TTy1u7w"},"_creationKind":"NATIVE_CREATE"})");
  EXPECT_EQ(world.Load("orders")->id.name, theirs);
  EXPECT_EQ(world.Create("orders", 1, kafka).status().code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(world.List()->size(), 1U);
}

}  // namespace
}  // namespace lakestream::ursa_records_test

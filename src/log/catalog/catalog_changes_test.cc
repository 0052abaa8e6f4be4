#include "log/catalog/catalog_changes.h"

#include <gtest/gtest.h>

#include "format/gateway_keys.h"
#include "log/catalog/testing/catalog_world.h"

namespace lakestream {
namespace {

using TopicNames = std::vector<std::string>;

TEST(CatalogChanges, Golden) {
  const CatalogChanges changes = CatalogChanges::Decode("2 e 7 orders a.b");
  EXPECT_EQ(changes.Encode(), "2 e 7 orders a.b");
  EXPECT_EQ(changes.Since(CatalogChanges::Decode("2 e 6 x")), TopicNames{"a.b"});
  EXPECT_EQ(changes.Since(CatalogChanges::Decode("2 e 5")), (TopicNames{"orders", "a.b"}));
  for (const char* earlier : {"2 e 4", "2 e 7", "2 e 8", "2 f 6", "1", ""}) {
    EXPECT_EQ(changes.Since(CatalogChanges::Decode(earlier)), std::nullopt) << earlier;
  }
  for (const char* later : {"1", "3 e 8 t", "2 e x t", "2 e 8 a/b", "2 e 8  t"}) {
    EXPECT_EQ(CatalogChanges::Decode(later).Since(changes), std::nullopt) << later;
  }
}

TEST(CatalogChanges, ListsOnlyTheLatestTopics) {
  CatalogWorld world;
  const auto announce = [&world](const std::string& name) {
    const StreamIdentifier id = *StreamIdentifier::Parse(name);
    EXPECT_TRUE(world.sim.Run(AnnounceStreamChange(world.sim.runtime(), world.meta, OpContext(), id)).ok());
    return CatalogChanges::Decode(world.Records().at(std::string(kCatalogChangeKey)));
  };
  const CatalogChanges first = announce("first");
  announce("other/ignored");
  CatalogChanges last = announce("t-topic-id-AAAAAAAAAAAAAAAAAAAAAA");
  EXPECT_EQ(last.Since(first), TopicNames{"t"});
  for (int i = 0; i < 16; ++i) last = announce("u");
  EXPECT_EQ(last.topics, TopicNames(16, "u"));
  EXPECT_EQ(last.Since(first), std::nullopt);
}

}  // namespace
}  // namespace lakestream

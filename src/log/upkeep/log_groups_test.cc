#include "log/upkeep/log_groups.h"

#include <gtest/gtest.h>

#include "log/catalog/testing/catalog_world.h"

namespace lakestream {
namespace {

TEST(LogGroups, ADamagedStreamHidesNoOther) {
  for (const std::string& key : {StreamConfigKey("default", "b"), PartitionKeyOf("default", "b", 0)}) {
    SCOPED_TRACE(key);
    CatalogWorld world(1, /*shards=*/1);
    for (const char* name : {"a", "b", "c"}) ASSERT_TRUE(world.Create(name, 1).ok());
    world.Put(key, "{");
    std::vector<std::string> told;
    LogGroups groups(world.catalog, {}, [&told](const Status& why) { told.push_back(why.ToString()); });
    const Result<std::vector<NamedLog>> group = world.sim.Run(groups.Next(OpContext()));
    ASSERT_TRUE(group.ok()) << group.status().ToString();
    std::string names;
    for (const NamedLog& log : *group) names += log.stream->id.name;
    EXPECT_EQ(names, "ac");
    ASSERT_EQ(told.size(), 1u);
    EXPECT_NE(told[0].find(key), std::string::npos) << told[0];
  }
}

}  // namespace
}  // namespace lakestream

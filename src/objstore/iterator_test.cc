#include "objstore/iterator.h"

#include <gtest/gtest.h>

#include "objstore/memory/memory_object_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

TEST(IterateObjects, ListsAPrefixAfterAKeyInPages) {
  SimScheduler sim(1);
  MemoryObjectStore store(sim.runtime());
  for (const char* key : {"a/1", "b/1", "b/2", "b/3", "b/4", "c/1"}) {
    ASSERT_TRUE(sim.Run(store.Put(OpContext(), key, BufferChain(), PutMode::kCreate)).ok());
  }
  std::string listed;
  for (auto objects = IterateObjects(store, OpContext(), "b/", "b/1", 2); !objects.done(); listed += "|") {
    const std::vector<ObjectInfo> page = *sim.Run(objects.NextPage());
    for (const ObjectInfo& object : page) listed += object.key + " ";
  }
  EXPECT_EQ(listed, "b/2 b/3 |b/4 |");
}

}  // namespace
}  // namespace lakestream

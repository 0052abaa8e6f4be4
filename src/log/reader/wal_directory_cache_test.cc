#include "log/reader/wal_directory_cache.h"

#include <gtest/gtest.h>

#include "log/reader/testing/reader_world.h"

namespace lakestream::wal_directory_cache_test {
namespace {

TEST(WalDirectoryCache, ObjectsThatAScanHasLeftBehindDoNotCrowdOutCurrentOnes) {
  constexpr int kPasses = 100;
  constexpr int kObjectsPerPass = 6;
  const auto directory = std::make_shared<FetchedObject>();
  for (std::uint32_t log = 0; log < 100; ++log) {
    directory->header.index.sections.push_back(WalSection{LogId(log), {WalEntry{0, 1, 1}}});
    directory->header.index.by_log.push_back(log);
  }
  ReaderWorld world;
  WalDirectoryCache cache(world.sim.runtime(), 70'000);  // ten directories
  int fetches = 0;
  for (int pass = 0; pass < kPasses; ++pass) {
    for (int log = 0; log < 50; ++log) {
      for (int object = pass * kObjectsPerPass; object < (pass + 1) * kObjectsPerPass; ++object) {
        if (cache.Find(std::to_string(object), LogId(log)) != nullptr) continue;
        cache.Insert(std::to_string(object), directory, LogId(log));
        ++fetches;
      }
    }
  }
  EXPECT_LT(fetches, 3 * kPasses * kObjectsPerPass) << "keeping their remains costs dozens of fetches per object";
  EXPECT_LE(cache.bytes(), 70'000);
}

}  // namespace
}  // namespace lakestream::wal_directory_cache_test

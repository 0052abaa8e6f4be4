#include <fstream>

#include "meta/lmdb/lmdb_map.h"
#include "meta/lmdb/testing/lmdb_test_util.h"

namespace lakestream::mapped_pages_test {
namespace {

std::int64_t ResidentFileMiB() {
  std::ifstream status("/proc/self/status");
  std::string word;
  while (status >> word && word != "RssFile:") continue;
  std::int64_t kib = -1;
  status >> kib;
  return kib >> 10;
}

TEST(MappedPages, AreReleasedDuringALongTransaction) {
  constexpr int kRecords = 40'000;  // of a page each: 156 MiB
  TempDirectory directory;
  const std::unique_ptr<LmdbMap> map = LmdbMap::Open(directory.path(), std::uint64_t{1} << 30).value();
  MDB_txn* txn = nullptr;
  ASSERT_EQ(map->BeginWrite(&txn), 0);
  for (int i = 0; i < kRecords; ++i) ASSERT_EQ(LmdbTxn(txn).Put(std::to_string(i), std::string(4000, 'v')), 0);
  ASSERT_EQ(mdb_txn_commit(txn), 0);

  const std::int64_t before = ResidentFileMiB();
  ASSERT_GT(before, 0);
  const LmdbMap::ReadScope scope(*map);
  std::string_view first;
  ASSERT_EQ(scope.txn().Get("0", &first), 0);
  for (int i = 0; i < kRecords; ++i) {
    std::string_view value;
    ASSERT_EQ(scope.txn().Get(std::to_string(i), &value), 0);
    ASSERT_EQ(value.back(), 'v');
  }
  EXPECT_LT(ResidentFileMiB() - before, 100);
  EXPECT_EQ(first, std::string(4000, 'v')) << "a value stays valid after its page was released";
}

}  // namespace
}  // namespace lakestream::mapped_pages_test

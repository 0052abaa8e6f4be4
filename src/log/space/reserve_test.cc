#include "log/space/reserve.h"

#include <gtest/gtest.h>

namespace lakestream {
namespace {

constexpr std::int64_t kMiB = 1 << 20;

Volume VolumeOf(Volume::Store store, std::int64_t mib, std::int64_t inodes) {
  return Volume{store, "/data", 4096, mib * kMiB, mib * kMiB / 2, inodes, inodes / 2};
}

TEST(Reserve, DoesNotGrowWithALargeVolume) {
  const Room large = ReserveOf(VolumeOf(Volume::Store::kCompacted, 4'000'000, 100'000'000), Backlog());
  EXPECT_EQ(large.bytes, 64 * kMiB);
  EXPECT_EQ(large.inodes, 256);
  const Room small = ReserveOf(VolumeOf(Volume::Store::kCompacted, 16, 160), Backlog());
  EXPECT_EQ(small.bytes, 2 * kMiB);
  EXPECT_EQ(small.inodes, 20);
}

TEST(Reserve, EachStoreKeepsWhatTheBacklogNeedsOfIt) {
  const Backlog backlog{1000 * kMiB, 4096, 10};
  EXPECT_EQ(ReserveOf(VolumeOf(Volume::Store::kWal, 100'000, 100'000), backlog).bytes, 64 * kMiB);
  EXPECT_EQ(ReserveOf(VolumeOf(Volume::Store::kMetadata, 100'000, 100'000), backlog).bytes, 65 * kMiB);
  const Room compacted = ReserveOf(VolumeOf(Volume::Store::kCompacted, 100'000, 100'000), backlog);
  EXPECT_EQ(compacted.bytes, (65 + 1000 + 872) * kMiB + kMiB / 4);
  EXPECT_EQ(compacted.inodes, 256 + 64);
}

TEST(Reserve, ADiskIsTightIfCompactionWouldGiveBackMoreThanIsLeft) {
  const Volume volume = VolumeOf(Volume::Store::kCompacted, 1000, 10'000);
  EXPECT_FALSE(IsTight(volume, Backlog{150 * kMiB, 100, 1}));
  EXPECT_TRUE(IsTight(volume, Backlog{200 * kMiB, 100, 1}));
  EXPECT_FALSE(IsTight(volume, Backlog{kMiB, 4000, 1}));
  EXPECT_TRUE(IsTight(volume, Backlog{kMiB, 5000, 1}));
  Volume full = volume;
  full.free_bytes = full.free_inodes = 0;
  EXPECT_FALSE(IsTight(full, Backlog{kMiB, 5, 1}));
}

TEST(Reserve, HasRoomForTwoStepsOfCompactionByKey) {
  const Backlog keyed{.compacts_by_key = true};
  for (const std::int64_t mib : {16, 512, 2048, 8192, 4'000'000}) {
    const Volume volume = VolumeOf(Volume::Store::kCompacted, mib, 0);
    EXPECT_EQ(ReserveOf(volume, keyed).bytes - FloorOf(volume).bytes, std::min(mib * kMiB / 16, 512 * kMiB)) << mib;
    EXPECT_EQ(StepBytesOf(volume), std::min(mib * kMiB / 32, 256 * kMiB)) << mib;
  }
  EXPECT_EQ(ReserveOf(VolumeOf(Volume::Store::kWal, 100'000, 0), keyed).bytes, 64 * kMiB);
}

TEST(Reserve, IsBounded) {
  const Backlog huge{std::int64_t{1} << 50, std::int64_t{1} << 40, 1 << 30};
  const Room reserve = ReserveOf(VolumeOf(Volume::Store::kCompacted, 4'000'000, 100'000'000), huge);
  EXPECT_LT(reserve.bytes, 8700 * kMiB);
  EXPECT_EQ(reserve.inodes, 61'256);
}

TEST(Reserve, AFileSystemWithoutAnInodeLimitNeverLacksThem) {
  const Volume volume = VolumeOf(Volume::Store::kCompacted, 100'000, 0);
  EXPECT_GT(RoomBeyond(volume, ReserveOf(volume, kMaxBacklog)).inodes, 1'000'000);
}

}  // namespace
}  // namespace lakestream

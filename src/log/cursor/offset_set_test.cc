#include "log/cursor/offset_set.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <vector>

#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

OffsetSet Reloaded(const OffsetSet& set) {
  const std::string bytes = set.Encode();
  ByteReader reader(AsBytes(bytes), "set");
  OffsetSet decoded = OffsetSet::Decode(reader).value();
  EXPECT_TRUE(reader.done());
  return decoded;
}

TEST(OffsetSet, AgreesWithAPlainBitVectorAcrossA32BitBoundary) {
  constexpr std::int64_t kSpan = 150'000;
  const Offset base((std::int64_t{1} << 32) - kSpan / 2);
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SimScheduler sim(seed);
    Random& random = sim.runtime().random;
    const auto below = [&](std::int64_t bound) { return static_cast<std::int64_t>(random.Below(bound)); };
    // The seeds cover Roaring's array, bitmap and run containers, and the conversions between them.
    const std::int64_t longest = seed % 3 == 0 ? 1 : seed % 3 == 1 ? 6 : 3000;
    std::vector<char> model(kSpan + 1);
    OffsetSet set;
    for (int round = 0; round < 40; ++round) {
      for (int i = 0; i < (longest > 100 ? 3 : 700); ++i) {
        const std::int64_t from = below(kSpan);
        const std::int64_t to = std::min(kSpan, from + 1 + below(longest));
        set.Add(base + from, base + to);
        std::fill(model.begin() + from, model.begin() + to, 1);
      }
      if (below(4) == 0) {
        const std::int64_t limit = below(kSpan * 3 / 4);
        set.RemoveBelow(base + limit);
        std::fill(model.begin(), model.begin() + limit, 0);
      }
      if (below(2) == 0) set.Compact();
      if (below(2) == 0) set = Reloaded(set);
      ASSERT_EQ(set.Count(), std::count(model.begin(), model.end(), 1)) << "seed " << seed;
      for (int i = 0; i < 30; ++i) {
        const auto from = model.begin() + below(kSpan);
        const auto to = from + below(std::min<std::int64_t>(model.end() - from, i == 0 ? kSpan : 2000));
        const Offset offset = base + (from - model.begin());
        ASSERT_EQ(set.Contains(offset), *from == 1) << "seed " << seed;
        ASSERT_EQ(set.Count(offset, offset + (to - from)), std::count(from, to, 1)) << "seed " << seed;
        ASSERT_EQ(set.NextMissing(offset) - base, std::find(from, model.end(), 0) - model.begin()) << "seed " << seed;
      }
    }
  }
}

TEST(OffsetSet, RejectsValuesOutOfOrder) {
  OffsetSet set;
  set.Add(Offset(6), Offset(7));
  set.Add(Offset(9), Offset(10));
  std::string bytes = set.Encode();
  bytes[bytes.size() - 2] = 5;
  ByteReader reader(AsBytes(bytes), "cursor");
  EXPECT_EQ(OffsetSet::Decode(reader).status().code(), StatusCode::kCorrupt);
}

TEST(OffsetSet, HoldsTheHighestOffsets) {
  const Offset max(std::numeric_limits<std::int64_t>::max());
  OffsetSet set;
  set.Add(max - 10, max);
  EXPECT_EQ(Reloaded(set).Count(Offset(0), max), 10);
  EXPECT_EQ(set.NextMissing(max - 10), max);
  set.RemoveBelow(max);
  EXPECT_TRUE(set.empty());
}

}  // namespace
}  // namespace lakestream

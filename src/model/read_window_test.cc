#include "model/read_window.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lakestream::model::read_window_test {
namespace {

using Taken = std::vector<std::size_t>;
using Then = WindowLog::Then;
constexpr WindowLimits kLimits = {.bytes = 16 << 20};

/// One part in each of `count` objects. Object n was written in second n + 1.
WindowLog Log(std::uint32_t first, std::uint32_t count, Then then = Then::kUnknown, std::int64_t bytes = 1000) {
  WindowLog log = {.parts = {}, .then = then, .follows = true};
  for (std::uint32_t n = first; n < first + count; ++n) log.parts.push_back({n, 1000 * (std::int64_t{n} + 1), bytes});
  return log;
}

Taken Plan(const std::vector<WindowLog>& logs, const WindowLimits& limits = kLimits) {
  return PlanWindow(logs, limits).taken;
}

TEST(ReadWindow, TakesTheOldestObjectsAndOnePartOfTheFirstLog) {
  std::vector<WindowLog> logs = {Log(500, 99), Log(10, 99), Log(0, 99), Log(200, 99)};
  for (WindowLog& log : logs) log.follows = false;
  EXPECT_EQ(Plan(logs), (Taken{1, 54, 64, 0}));
}

TEST(ReadWindow, EndsAtEachLimit) {
  std::vector<WindowLog> logs(2, Log(0, 99));
  EXPECT_EQ(Plan(logs, {.bytes = 1}), (Taken{1, 0}));
  EXPECT_EQ(Plan(logs, {.bytes = 20'000}), (Taken{10, 10}));
  EXPECT_EQ(Plan(logs, {.bytes = 1 << 30, .parts = 6}), (Taken{3, 3}));
  for (WindowPart& part : logs[1].parts) part.pack_bytes = 4 << 20;
  EXPECT_EQ(Plan(logs), (Taken{8, 8}));
}

TEST(ReadWindow, OnlyAFullLogWithSmallSectionsHoldsTheOthersBack) {
  EXPECT_EQ(Plan({Log(0, 5, Then::kLimit), Log(0, 30)}), (Taken{5, 5}));
  EXPECT_EQ(Plan({Log(0, 5, Then::kEnd), Log(0, 30)}), (Taken{5, 30}));
  EXPECT_EQ(Plan({Log(0, 5, Then::kLimit, 256 << 10), Log(0, 30)}), (Taken{5, 30}));
  EXPECT_EQ(Plan({Log(0, 5, Then::kLimit), Log(50, 5, Then::kLimit)}), (Taken{5, 5})) << "it shares nothing";
}

TEST(ReadWindow, FollowersBeyondTheOldestWindowGetAllThatTheyHaveAndTheirAgesTakeTurns) {
  std::vector<WindowLog> logs = {Log(0, 99), Log(998, 2, Then::kEnd), Log(500, 99), Log(300, 99)};
  const WindowLimits limits = {.bytes = 20'000};
  EXPECT_EQ(Plan(logs, limits), (Taken{11, 2, 7, 0}));
  logs[2].waited_ms = 10;
  logs[3].waited_ms = 20;
  EXPECT_EQ(Plan(logs, limits), (Taken{11, 2, 0, 7}));
  for (WindowLog& log : logs) log.follows = false;
  EXPECT_EQ(Plan(logs, limits), (Taken{20, 0, 0, 0}));
}

TEST(ReadWindow, ABacklogWithAHeadStartOfAFewWindowsWaitsForTheOthers) {
  EXPECT_EQ(Plan({Log(0, 20, Then::kLimit), Log(64, 99)}), (Taken{20, 0}));
  EXPECT_EQ(Plan({Log(0, 20, Then::kLimit), Log(64, 8, Then::kEnd)}), (Taken{20, 8}));
  EXPECT_EQ(Plan({Log(0, 20, Then::kLimit), Log(128, 30)}), (Taken{20, 30}));
}

TEST(ReadWindow, ALogStaysLevelOnlyWhileTheWindowsOutrunItsProducer) {
  std::vector<WindowLog> logs = {Log(0, 5, Then::kLimit), Log(0, 30)};
  logs[1].waited_ms = 3000;
  EXPECT_EQ(Plan(logs), (Taken{5, 5}));
  logs[1].waited_ms = 5000;
  EXPECT_EQ(Plan(logs), (Taken{5, 30}));
}

/// A producer that has written one section to each second's object since `from_s`, and a reader's place in its log.
struct Stream {
  std::int64_t from_s = 0;
  std::int64_t until_s = 0;
  std::int64_t bytes = 0;  ///< in each second
  std::int64_t read_s = from_s;
  std::optional<std::int64_t> left_s = std::nullopt;

  /// What Kafka returns, since the response has room for every partition's megabyte.
  std::int64_t SecondsFromKafka(std::int64_t now_s) const {
    return std::min(std::min(until_s, now_s) - read_s, (1 << 20) / bytes);
  }
};

TEST(ReadWindow, SlowReadersKeepUpWithEveryQuietLogAsTheyDoOnKafka) {
  for (unsigned seed = 0; seed < 10; ++seed) {
    auto below = [state = std::uint64_t{seed}](std::int64_t bound) mutable {
      state = state * 6364136223846793005U + 1442695040888963407U;
      return static_cast<std::int64_t>(state >> 33) % bound;
    };
    std::int64_t now_s = 4000;
    std::vector<Stream> ours = {{1, 3900, 100'000}, {1 + below(300), 3900, 100'000}};
    for (std::int64_t i = 0, count = 1 + below(4); i < count; ++i)
      ours.push_back({1 + below(2) * below(3999), 1'000'000, 2000});
    std::vector<Stream> kafka = ours;
    for (int response = 0; response < 330; ++response) {
      std::vector<WindowLog> logs;
      for (const Stream& stream : ours) {
        const std::int64_t seconds = stream.SecondsFromKafka(now_s);
        const bool ends = stream.read_s + seconds == std::min(stream.until_s, now_s);
        logs.push_back(Log(static_cast<std::uint32_t>(stream.read_s), static_cast<std::uint32_t>(seconds),
                           ends ? Then::kEnd : Then::kLimit, stream.bytes));
        if (stream.left_s) logs.back().waited_ms = 1000 * (now_s - *stream.left_s);
      }
      const Taken taken = Plan(logs, {.bytes = 50 << 20});
      for (std::size_t i = 0; i < ours.size(); ++i) {
        kafka[i].read_s += kafka[i].SecondsFromKafka(now_s);
        ours[i].read_s += static_cast<std::int64_t>(taken[i]);
        if (taken[i] > 0 || !ours[i].left_s) ours[i].left_s = now_s;
        if (ours[i].read_s == std::min(ours[i].until_s, now_s)) ours[i].left_s.reset();
      }
      now_s += below(10) == 0 ? 30 : 3;
    }
    EXPECT_LT(ours[0].read_s, ours[0].until_s) << "the backlog is still being read";
    for (std::size_t i = 0; i < ours.size(); ++i) {
      const std::int64_t tenths = i < 2 ? 5 : 9;  // the two backlogs take turns with the quiet logs
      EXPECT_GE(10 * (ours[i].read_s - ours[i].from_s), tenths * (kafka[i].read_s - kafka[i].from_s))
          << seed << " " << i;
    }
  }
}

TEST(ReadWindow, CurrentLogsLeaveHalfToTheBacklog) {
  EXPECT_EQ(Plan({Log(998, 99), Log(0, 99)}, {.bytes = 20'000}), (Taken{10, 10}));
}

TEST(ReadWindow, AShortBacklogIsServedInTheOrderOfTheLogs) {
  EXPECT_EQ(Plan({Log(4, 4, Then::kEnd), Log(0, 4, Then::kEnd)}, {.bytes = 5000}), (Taken{4, 1}));
}

}  // namespace
}  // namespace lakestream::model::read_window_test

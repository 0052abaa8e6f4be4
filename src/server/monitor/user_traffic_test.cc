#include "server/monitor/user_traffic.h"

#include <gtest/gtest.h>

#include "runtime/sim/sim_runtime.h"
#include "server/core/metric_sink.h"

namespace lakestream::server::user_traffic_test {
namespace {

using Series = std::map<std::string, double>;

class SentBytes final : public MetricSink {
 public:
  void Counter(const char* name, const char* /*help*/, double value, const Labels& labels) override {
    if (std::string_view(name).ends_with("_in_total")) series[labels.front().second] = value;
  }
  void Gauge(const char*, const char*, double, const Labels&) override {}
  void Durations(const char*, const char*, const HistogramSnapshot&, const Labels&) override {}

  Series series;
};

class UserTrafficTest : public ::testing::Test {
 protected:
  Series Sent() const {
    SentBytes sink;
    traffic.Collect(sink);
    return sink.series;
  }
  void Wait(int windows) { ASSERT_TRUE(sim.RunFor(windows * UserTraffic::kWindow).ok()); }

  SimScheduler sim{1};
  UserTraffic traffic{sim.runtime(), 2};
};

TEST_F(UserTrafficTest, ALateFlooderTakesTheSeriesOfTheLeastBusy) {
  traffic.Add("User:a", {.in = 10});
  traffic.Add("User:b", {.in = 1, .out = 50});
  traffic.Add("User:flood", {.in = 1000});
  EXPECT_EQ(Sent(), (Series{{"(other)", 1000}, {"User:a", 10}, {"User:b", 1}}));
  Wait(1);
  traffic.Add("User:flood", {.in = 2000});
  traffic.Add("User:a", {.in = 5});
  EXPECT_EQ(Sent(), (Series{{"(other)", 1005}, {"User:b", 1}, {"User:flood", 2000}}));
  Wait(1);
  EXPECT_EQ(Sent(), (Series{{"(other)", 1005}, {"User:a", 0}, {"User:flood", 2000}}));
  Wait(10);
  EXPECT_EQ(Sent(), (Series{{"(other)", 1005}, {"User:a", 0}, {"User:flood", 2000}}));
}

TEST_F(UserTrafficTest, RatesCoverOnlyRecentTraffic) {
  traffic.Add("User:a", {.in = 300});
  traffic.Add("User:b", {.in = 30});
  traffic.Add("User:c\n", {.out = 3000});
  Wait(1);
  const std::vector<UserTraffic::Rate> rates = traffic.Busiest(2);
  ASSERT_EQ(rates.size(), 2U);
  EXPECT_EQ(rates[0].principal, "User:c\\x0a");
  EXPECT_EQ(rates[0].per_second.out, 100);
  EXPECT_EQ(rates[1].per_second.in, 10);
  traffic.Add("User:a", {.in = 300});
  Wait(2);
  EXPECT_TRUE(traffic.Busiest(2).empty());
}

TEST_F(UserTrafficTest, ManyUsersAreBoundedAndNoByteIsLost) {
  for (int i = 0; i < 30'000; ++i) traffic.Add("User:" + std::to_string(i), {.in = 1});
  EXPECT_EQ(Sent(), (Series{{"(other)", 29'998}, {"User:0", 1}, {"User:1", 1}}));
  EXPECT_EQ(traffic.Busiest(30'000).size(), UserTraffic::kMaxCandidates + 2);
}

}  // namespace
}  // namespace lakestream::server::user_traffic_test

#include "server/shares/share_demand.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <numeric>

#include "runtime/sim/sim_runtime.h"

namespace lakestream::server::shares {
namespace {

using namespace std::chrono_literals;
using RecordCounts = std::vector<std::int64_t>;

RecordCounts Divided(const std::vector<ShareBacklog>& backlogs, std::int64_t demand) {
  return DivideDemand(backlogs, demand);
}

TEST(ShareDemand, BacklogsThatFitAreTakenWhole) {
  EXPECT_EQ(Divided({{100, 1h}, {300, 1ms}, {1}}, 500), (RecordCounts{100, 300, 1}));
  EXPECT_EQ(Divided({{7, -3min}}, 500), RecordCounts{7});
  EXPECT_EQ(Divided({}, 500), RecordCounts{});
}

TEST(ShareDemand, EqualBacklogsGetEqualTurnsThatAreNotTiny) {
  EXPECT_EQ(Divided({{9000}, {9000}}, 501), (RecordCounts{251, 250}));
  EXPECT_EQ(Divided({{9000}, {9000}, {9000}}, 70), (RecordCounts{32, 32}));
  EXPECT_EQ(Divided({{9000}, {9000}}, 10), RecordCounts{10});
  EXPECT_EQ(Divided({{9000}, {9000}}, 1), RecordCounts{1});
  EXPECT_EQ(Divided({{9000, 1h, 1s}}, 500), RecordCounts{500});
}

TEST(ShareDemand, WhatALivePartitionLeavesGoesToTheBacklog) {
  EXPECT_EQ(Divided({{10'000, 3h}, {50, 1s}}, 500), (RecordCounts{450, 50}));
}

/// A session whose partitions get records at steady rates.
class SteadySession {
 public:
  void Add(double rate, double seconds_behind) { partitions_.push_back({rate, -seconds_behind}); }

  /// Returns the number of records.
  std::int64_t Fetch(std::int64_t demand, double records_per_second) {
    std::vector<Partition*> ready;
    std::vector<ShareBacklog> backlogs;
    for (std::size_t i = 0; i < partitions_.size(); ++i) {
      Partition& partition = partitions_[(next_ + i) % partitions_.size()];
      const auto records = static_cast<std::int64_t>((now_ - partition.position) * partition.rate);
      if (records < 1) continue;
      ready.push_back(&partition);
      backlogs.push_back({records});
      if (partition.read_from) backlogs.back() = {records, Since(*partition.read_from), Since(partition.read_at)};
    }
    const RecordCounts shares = DivideDemand(backlogs, demand);
    for (std::size_t i = 0; i < shares.size(); ++i) {
      ready[i]->read_from = ready[i]->position;
      ready[i]->read_at = now_;
      ready[i]->position += static_cast<double>(shares[i]) / ready[i]->rate;
      next_ = static_cast<std::size_t>(ready[i] - partitions_.data()) + 1;
    }
    const std::int64_t records = std::accumulate(shares.begin(), shares.end(), std::int64_t{0});
    now_ += static_cast<double>(std::max<std::int64_t>(records, 1)) / records_per_second;
    return records;
  }

  double Lag(std::size_t i) const { return now_ - partitions_[i].position; }
  std::pair<double, double> LeastAndGreatestLag() const {
    const auto [oldest, newest] = std::ranges::minmax(partitions_, {}, &Partition::position);
    return {now_ - newest.position, now_ - oldest.position};
  }

 private:
  struct Partition {
    double rate;
    double position;  ///< all times are seconds
    std::optional<double> read_from = std::nullopt;
    double read_at = 0;
  };

  Duration Since(double then) const {
    return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(now_ - then));
  }

  std::vector<Partition> partitions_;
  std::size_t next_ = 0;
  double now_ = 0;
};

class ShareDemandProperty : public testing::TestWithParam<unsigned> {
 protected:
  double Below(std::uint64_t bound) { return static_cast<double>(sim_.runtime().random.Below(bound)); }

  SimScheduler sim_{GetParam()};
};

TEST_P(ShareDemandProperty, UnevenlyBusyPartitionsStayLevel) {
  SteadySession session;
  for (int i = 0; i < 150; ++i) session.Add(0.5 + 70.0 / (1 + Below(150)), 600);
  std::int64_t records = 0;
  std::int64_t requests = 0;
  for (; session.LeastAndGreatestLag().second > 30; ++requests) {
    ASSERT_LT(requests, 10'000);
    records += session.Fetch(500, 20'000);
    const auto [least, greatest] = session.LeastAndGreatestLag();
    ASSERT_LT(greatest - least, 20) << "request " << requests;
  }
  EXPECT_GT(records, 350 * requests);
}

TEST_P(ShareDemandProperty, ASlowConsumerKeepsUpWithAQuietPartitionBesideABacklog) {
  SteadySession session;
  session.Add(0.2 + Below(100) / 100, 0);
  for (int i = 0; i < 12; ++i) session.Add(10 + Below(1000), 86'400);
  for (int request = 0; request < 500; ++request) {
    session.Fetch(500, 35);
    ASSERT_LT(session.Lag(0), 90) << "request " << request;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, ShareDemandProperty, testing::Range(1U, 9U));

}  // namespace
}  // namespace lakestream::server::shares

#include "server/shares/share_demand.h"

#include <algorithm>
#include <chrono>
#include <cmath>

namespace lakestream::server::shares {
namespace {

/// Each partition in a response costs a stored acknowledgement, so the average turn is no smaller.
constexpr double kMeanTurnRecords = 32;
/// The fraction by which a turn may be longer or shorter, to bring a partition back to the median age.
constexpr double kMaxCorrection = 0.25;
/// A younger backlog says little about its producer's rate.
constexpr Duration kMinBacklogAge = std::chrono::seconds(5);

double SecondsOf(Duration time) { return std::chrono::duration<double>(time).count(); }

/// A backlog, as if its records had arrived evenly.
struct Inflow {
  double seconds;
  double rate;
};

/// The span of time in which the inflows have so many records together, or the longest of them. They are sorted.
double SpanWith(const std::vector<Inflow>& inflows, double records) {
  double rate = 0;
  for (const Inflow& inflow : inflows) rate += inflow.rate;
  for (const Inflow& inflow : inflows) {
    if (records < rate * inflow.seconds) return records / rate;
    records -= inflow.rate * inflow.seconds;
    rate -= inflow.rate;
  }
  return inflows.back().seconds;
}

}  // namespace

std::vector<std::int64_t> DivideDemand(std::span<const ShareBacklog> backlogs, std::int64_t demand) {
  if (backlogs.empty()) return {};
  Duration oldest = kMinBacklogAge;
  for (const ShareBacklog& backlog : backlogs) oldest = std::max(oldest, backlog.age.value_or(oldest));
  std::vector<Inflow> inflows;
  inflows.reserve(backlogs.size());
  for (const ShareBacklog& backlog : backlogs) {
    const double seconds = SecondsOf(std::max(backlog.age.value_or(oldest), kMinBacklogAge));
    inflows.push_back({seconds, static_cast<double>(backlog.records) / seconds});
  }
  const auto count = static_cast<double>(backlogs.size());
  const auto wanted = static_cast<double>(demand);
  const double even = std::max(wanted / count, std::min(wanted, kMeanTurnRecords));
  std::vector<Inflow> by_age = inflows;
  std::ranges::sort(by_age, {}, &Inflow::seconds);
  double span = SpanWith(by_age, even * count);
  if (even > wanted / count) {
    // A round takes several requests. The busiest partition's turn must fit one, also when it has ground to make up.
    const double most = std::max(even, wanted / (1 + kMaxCorrection));
    for (std::size_t i = 0; i < backlogs.size(); ++i) {
      if (backlogs[i].records > demand) span = std::min(span, most / inflows[i].rate);
    }
  }

  std::vector<std::int64_t> shares;
  for (std::size_t i = 0; i < backlogs.size() && demand > 0; ++i) {
    // Rounding and uneven arrivals would otherwise add up.
    const double behind = inflows[i].seconds - by_age[by_age.size() / 2].seconds;
    const double advance = span + std::clamp(behind / 4, -kMaxCorrection * span, kMaxCorrection * span);
    // With a slow consumer, staying level with a backlog would lose ground to the producer.
    const double gaining = std::min(even, 2 * inflows[i].rate * SecondsOf(backlogs[i].waited));
    const double share = std::clamp(std::round(std::max(advance * inflows[i].rate, gaining)), 1.0, wanted);
    const std::int64_t records = std::min(static_cast<std::int64_t>(share), backlogs[i].records);
    // The same partition would be cut short in every round, so it is the first of the next request instead.
    if (records - demand > records / 64) break;
    shares.push_back(std::min(records, demand));
    demand -= shares.back();
  }
  return shares;
}

}  // namespace lakestream::server::shares

#include "server/monitor/user_traffic.h"

#include <algorithm>
#include <utility>

#include "codec/utf8.h"
#include "server/core/metric_sink.h"

namespace lakestream::server {
namespace {

/// Principals that agree in this many bytes are counted as one.
constexpr std::size_t kMaxPrincipalLabel = 256;
/// Every principal has a colon, so none has this name.
constexpr std::string_view kOtherUsers = "(other)";

void AddUserBytes(UserTraffic::Bytes& total, UserTraffic::Bytes more) {
  total.in += more.in;
  total.out += more.out;
}

}  // namespace

void UserTraffic::Add(std::string_view principal, Bytes bytes) {
  if (bytes.in == 0 && bytes.out == 0) return;
  principal = principal.substr(0, kMaxPrincipalLabel);
  const MutexLock lock(mutex_);
  RankIfDue();
  auto found = entries_.find(principal);
  if (found == entries_.end()) {
    if (entries_.size() >= max_series_ + kMaxCandidates) return AddUserBytes(other_, bytes);
    found = entries_.try_emplace(std::string(principal)).first;
    found->second.has_series = series_ < max_series_;
    series_ += found->second.has_series ? 1 : 0;
  }
  Entry& entry = found->second;
  AddUserBytes(entry.current, bytes);
  AddUserBytes(entry.has_series ? entry.total : other_, bytes);
}

void UserTraffic::RankIfDue() const {
  const MonotonicTime now = runtime_.Now();
  if (now - current_since_ < kWindow) return;
  // Each Add ranks first, so all of `current` came within one window of its start.
  const bool outdated = now - current_since_ >= 2 * kWindow;
  previous_since_ = outdated ? now - kWindow : current_since_;
  current_since_ = now;
  std::vector<Entry*> ranked;
  ranked.reserve(entries_.size());
  for (auto& [principal, entry] : entries_) ranked.push_back(&entry);
  // An idle user keeps its series until a busier one needs it.
  const auto rank = [](const Entry* one) { return std::pair(one->current.in + one->current.out, one->has_series); };
  if (ranked.size() > max_series_) std::ranges::sort(ranked, std::greater<>(), rank);
  series_ = std::min(ranked.size(), max_series_);
  for (std::size_t i = 0; i < ranked.size(); ++i) {
    Entry& entry = *ranked[i];
    entry.has_series = i < series_;
    if (!entry.has_series) entry.total = Bytes();
    entry.previous = outdated ? Bytes() : entry.current;
    entry.current = Bytes();
  }
  std::erase_if(entries_, [](const auto& item) {
    return !item.second.has_series && item.second.previous.in + item.second.previous.out == 0;
  });
}

std::vector<UserTraffic::Rate> UserTraffic::Busiest(std::size_t limit) const {
  std::vector<Rate> rates;
  std::int64_t millis = 0;
  {
    const MutexLock lock(mutex_);
    RankIfDue();
    millis = std::max<std::int64_t>(ToMillis(runtime_.Now() - previous_since_), 1000);
    for (const auto& [principal, entry] : entries_) {
      Bytes recent = entry.previous;
      AddUserBytes(recent, entry.current);
      if (recent.in + recent.out > 0) rates.push_back({principal, recent});
    }
  }
  const auto both = [](const Rate& rate) { return rate.per_second.in + rate.per_second.out; };
  std::ranges::stable_sort(rates, std::greater<>(), both);
  rates.resize(std::min(rates.size(), limit));
  // Rounded up, so that no active user seems idle.
  const auto per_second = [millis](std::int64_t bytes) { return (bytes * 1000 + millis - 1) / millis; };
  for (Rate& rate : rates) {
    rate = {Printable(rate.principal), {per_second(rate.per_second.in), per_second(rate.per_second.out)}};
  }
  return rates;
}

void UserTraffic::Collect(MetricSink& sink) const {
  std::vector<std::pair<std::string, Bytes>> rows;
  {
    const MutexLock lock(mutex_);
    RankIfDue();
    rows.emplace_back(kOtherUsers, other_);
    for (const auto& [principal, entry] : entries_) {
      if (entry.has_series) rows.emplace_back(principal, entry.total);
    }
  }
  const auto family = [&](const char* name, const char* help, std::int64_t Bytes::* count) {
    for (const auto& [principal, bytes] : rows) {
      sink.Counter(name, help, static_cast<double>(bytes.*count), {{"principal", Printable(principal)}});
    }
  };
  family("lakestream_gateway_user_bytes_in_total", "Bytes of record batches accepted from a user.", &Bytes::in);
  family("lakestream_gateway_user_bytes_out_total", "Bytes of record batches sent to a user.", &Bytes::out);
}

}  // namespace lakestream::server

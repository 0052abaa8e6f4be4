#include "export/header_changes.h"

#include <iterator>
#include <limits>

namespace lakestream {
namespace {

constexpr std::size_t kMaxHeaderPositions = 200'000;

std::int64_t PositionAfter(std::int64_t position) {
  return position == std::numeric_limits<std::int64_t>::max() ? position : position + 1;
}

}  // namespace

HeaderChanges HeaderChanges::FromBounds(const std::vector<std::int64_t>& bounds) {
  HeaderChanges changes;
  for (std::size_t i = 0; i < bounds.size(); ++i) changes.changed_from_[bounds[i]] = i % 2 == 0;
  return changes;
}

std::vector<std::int64_t> HeaderChanges::Bounds() const {
  std::vector<std::int64_t> bounds;
  for (const auto& [position, changed] : changed_from_) {
    if (changed == (bounds.size() % 2 == 0)) bounds.push_back(position);
  }
  return bounds;
}

void HeaderChanges::AddOtherHeader(std::int64_t position) {
  // An end just after it may come from an own header line with the same timestamp.
  const auto next = changed_from_.find(PositionAfter(position));
  if (next != changed_from_.end() && !next->second) changed_from_.erase(next);
  changed_from_[position] = true;
  LimitSize();
}

void HeaderChanges::AddOwnHeader(std::int64_t position, bool shared) {
  const auto same = changed_from_.find(position);
  if (same != changed_from_.end() && same->second) return;
  changed_from_.try_emplace(shared ? PositionAfter(position) : position, false);
  LimitSize();
}

void HeaderChanges::LimitSize() {
  if (changed_from_.size() <= kMaxHeaderPositions) return;
  changed_from_.erase(std::prev(changed_from_.end()));
  changed_from_.rbegin()->second = true;
}

void HeaderChanges::KeepLast(std::size_t parts) {
  std::vector<std::int64_t> bounds = Bounds();
  const std::size_t present = (bounds.size() + 1) / 2;
  if (present > parts)
    bounds.erase(bounds.begin(), bounds.begin() + static_cast<std::ptrdiff_t>(2 * (present - parts)));
  *this = FromBounds(bounds);
}

bool HeaderChanges::Covers(std::int64_t position) const {
  const auto after = changed_from_.upper_bound(position);
  return after != changed_from_.begin() && std::prev(after)->second;
}

}  // namespace lakestream

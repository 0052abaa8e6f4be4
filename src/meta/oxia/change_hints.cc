#include "meta/oxia/change_hints.h"

#include <algorithm>

#include "meta/oxia/shard_map.h"

namespace lakestream::oxia {
namespace {

constexpr std::string_view kDigits = "0123456789";

/// The name of the partition of the log whose zero-padded ID is the first number in the key; empty if there is none.
std::string_view PaddedLogId(std::string_view key) {
  constexpr std::size_t kWidth = 20;
  const std::string_view id = key.substr(std::min(key.find_first_of(kDigits), key.size()), kWidth);
  if (id.size() < kWidth || id.find_first_not_of(kDigits) != id.npos) return {};
  return id.substr(std::min(id.find_first_not_of('0'), kWidth - 1));
}

}  // namespace

std::uint32_t ChangeHints::SlotOf(std::string_view partition) { return RoutingHash(partition) % kSlots; }

std::uint64_t ChangeHints::OfPartition(const Partition& partition) {
  if (!wanted()) wanted_ = true;
  return epoch_ + counters_[SlotOf(partition.name())];
}

std::uint64_t ChangeHints::OfPrefix(std::string_view prefix) {
  if (!wanted()) wanted_ = true;
  const MutexLock lock(mutex_);
  auto found = prefixes_.find(prefix);
  if (found == prefixes_.end()) found = prefixes_.emplace(prefix, 0).first;
  return epoch_ + found->second;
}

Task<Status> ChangeHints::Await(OpContext context, Partition partition, std::uint64_t seen) {
  Signal::Ticket changed;
  {
    const MutexLock lock(mutex_);
    if (OfPartition(partition) == seen) {
      changed = waits_.try_emplace(SlotOf(partition.name()), executor_).first->second.Next();
    }
  }
  if (changed) (void)co_await changed.WaitFor(context);
  co_return context.cancel.stop_requested() ? Cancelled("the operation was cancelled") : OkStatus();
}

void ChangeHints::Written(const Partition& partition, std::string_view key) {
  const MutexLock lock(mutex_);
  Bump(partition.name());
  BumpPrefixes(key);
}

void ChangeHints::Notified(std::span<const std::string_view> keys) {
  const MutexLock lock(mutex_);
  for (const std::string_view key : keys) {
    BumpPrefixes(key);
    // The collector writes its mark to every shard in every pass, and it belongs to no log.
    if (key.starts_with("lakestream-")) continue;
    if (key.find('/') == key.npos) {
      const std::string_view log = PaddedLogId(key);
      log.empty() ? BumpAll() : Bump(log);
      continue;
    }
    Bump(key);
    for (std::size_t begin = 0, end = 0; begin < key.size(); begin = end + 1) {
      end = std::min(key.find('/', begin), key.size());
      const std::string_view segment = key.substr(begin, end - begin);
      if (!segment.empty() && segment.find_first_not_of(kDigits) == segment.npos) {
        Bump(segment.substr(std::min(segment.find_first_not_of('0'), segment.size() - 1)));
      }
    }
  }
}

void ChangeHints::Invalidate() {
  const MutexLock lock(mutex_);
  BumpAll();
}

void ChangeHints::Bump(std::string_view partition) {
  const std::uint32_t slot = SlotOf(partition);
  ++counters_[slot];
  if (const auto wait = waits_.extract(slot)) wait.mapped().Set();
}

void ChangeHints::BumpPrefixes(std::string_view key) {
  for (auto& [prefix, counter] : prefixes_) counter += key.starts_with(prefix) ? 1 : 0;
}

void ChangeHints::BumpAll() {
  ++epoch_;
  for (auto& [slot, wait] : std::exchange(waits_, {})) wait.Set();
}

}  // namespace lakestream::oxia

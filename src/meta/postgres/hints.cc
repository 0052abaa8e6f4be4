#include "meta/postgres/hints.h"

#include <utility>

#include "meta/shard.h"

namespace lakestream::postgres {
namespace {

/// "/a/" and "/a/b/" of "/a/b/c/d".
std::vector<std::string_view> FirstDirectories(std::string_view key) {
  std::vector<std::string_view> directories;
  for (std::size_t end = key.find('/', 1); end != std::string_view::npos && directories.size() < 2;
       end = key.find('/', end + 1)) {
    directories.push_back(key.substr(0, end + 1));
  }
  return directories;
}

}  // namespace

std::uint32_t Hints::SlotOf(std::string_view name) {
  return static_cast<std::uint32_t>(ShardOf(Partition::Named(name), kSlots));
}

std::string Hints::SlotsOf(const Partition& partition, std::string_view key) {
  std::string slots;
  const auto add = [&slots](std::string_view name) {
    const std::uint32_t slot = SlotOf(name);
    for (const int shift : {12, 6, 0}) slots += static_cast<char>('0' + (slot >> shift & 63));
  };
  add(partition.name());
  for (const std::string_view directory : FirstDirectories(key)) add(directory);
  return slots;
}

std::uint64_t Hints::OfPartition(const Partition& partition) const {
  return epoch_ + counters_[SlotOf(partition.name())];
}

std::uint64_t Hints::OfPrefix(std::string_view prefix) const {
  const std::vector<std::string_view> directories = FirstDirectories(prefix);
  return epoch_ + (directories.empty() ? changes_.load() : counters_[SlotOf(directories.back())].load());
}

Task<Status> Hints::Await(OpContext context, Partition partition, std::uint64_t seen) {
  if (context.cancel.stop_requested()) co_return Cancelled("the operation was cancelled");
  Signal::Ticket changed;
  {
    const MutexLock lock(mutex_);
    if (OfPartition(partition) != seen) co_return OkStatus();
    changed = waits_.try_emplace(SlotOf(partition.name()), executor_).first->second.Next();
  }
  const Status waited = co_await changed.WaitFor(std::move(context));
  co_return waited.code() == StatusCode::kCancelled ? waited : OkStatus();
}

void Hints::Change(std::string_view slots) {
  const MutexLock lock(mutex_);
  ++changes_;
  for (; slots.size() >= 3; slots.remove_prefix(3)) {
    std::uint32_t slot = 0;
    for (const char digit : slots.substr(0, 3)) slot = slot << 6 | (static_cast<std::uint32_t>(digit - '0') & 63);
    ++counters_[slot];
    if (const auto wait = waits_.extract(slot)) wait.mapped().Set();
  }
}

void Hints::ChangeAll() {
  const MutexLock lock(mutex_);
  ++epoch_;
  for (auto& [slot, wait] : waits_) wait.Set();
  waits_.clear();
}

}  // namespace lakestream::postgres

#include "log/lease/fence_watcher.h"

#include <algorithm>
#include <map>
#include <utility>

#include "format/log_records.h"

namespace lakestream {
namespace {

constexpr std::size_t kMaxFenceReadsPerShard = 2000;
/// A hint is lost if the process that fences the log dies right after its commit.
constexpr Duration kFenceBackstop = std::chrono::seconds(10);

std::string FencePrefix() {
  const std::string key = WriteFenceKey(LogId(0));
  return key.substr(0, key.rfind('/') + 1);
}

}  // namespace

FenceWatcher::FenceWatcher(Runtime& runtime, MetadataStore& meta, Gate& gate,
                           std::function<void(const HeldLeasePtr&)> on_fenced)
    : runtime_(runtime), meta_(meta), gate_(gate), on_fenced_(std::move(on_fenced)), prefix_(FencePrefix()) {}

FenceCheck FenceWatcher::Sample(LogId log) {
  return FenceCheck{meta_.PrefixHint(prefix_), meta_.ChangeHint(Partition::OfLog(log)), runtime_.Now()};
}

void FenceWatcher::Poll(const OpContext& context, const std::vector<HeldLeasePtr>& leases) {
  if (leases.empty()) return;
  const std::uint64_t fences_hint = meta_.PrefixHint(prefix_);
  const bool may_lose_hints = !meta_.capabilities().complete_hints;
  const MonotonicTime now = runtime_.Now();
  std::map<ShardId, std::vector<HeldLeasePtr>> due;
  const MutexLock lock(mutex_);
  for (const HeldLeasePtr& lease : leases) {
    const FenceCheck& checked = lease->checked;
    const bool stale = may_lose_hints && lease->last_used() > checked.at && now - checked.at >= kFenceBackstop;
    if (!stale && checked.fences_hint == fences_hint) continue;
    const Partition partition = Partition::OfLog(lease->log);
    if (stale || checked.log_hint != meta_.ChangeHint(partition)) due[meta_.ShardIdOf(partition)].push_back(lease);
  }
  for (auto& [shard, of_shard] : due) {
    if (!reading_.insert(shard).second) continue;
    if (of_shard.size() > kMaxFenceReadsPerShard) {
      std::ranges::stable_sort(of_shard, {}, [](const HeldLeasePtr& lease) { return lease->checked.at; });
      of_shard.resize(kMaxFenceReadsPerShard);
    }
    reads_ += static_cast<std::int64_t>(of_shard.size());
    gate_.Spawn(ReadFences(context, shard, std::move(of_shard)));
  }
}

Task<void> FenceWatcher::ReadFences(OpContext context, ShardId shard, std::vector<HeldLeasePtr> leases) {
  std::vector<FenceCheck> checks;
  std::vector<ReadRequest> requests;
  for (const HeldLeasePtr& lease : leases) {
    checks.push_back(Sample(lease->log));
    requests.push_back(ReadRequest{Partition::OfLog(lease->log), WriteFenceKey(lease->log), KeyComparison::kEqual});
  }
  const Result<std::vector<ReadAnswer>> answers = co_await meta_.Read(std::move(context), std::move(requests));
  {
    const MutexLock lock(mutex_);
    reading_.erase(shard);
    if (!answers.ok()) co_return;
    for (std::size_t i = 0; i < leases.size(); ++i) leases[i]->checked = checks[i];
  }
  for (std::size_t i = 0; i < leases.size(); ++i) {
    if ((*answers)[i].has_value()) on_fenced_(leases[i]);
  }
}

std::int64_t FenceWatcher::reads() const {
  const MutexLock lock(mutex_);
  return reads_;
}

}  // namespace lakestream

#include "server/group_state/lag_ages.h"

#include <algorithm>
#include <unordered_map>

#include "kafka/records/entry_payload.h"

namespace lakestream::server::groups {
namespace {

constexpr std::size_t kPositionsPerCall = 500;
constexpr Duration kAgeIndexTimeout = std::chrono::seconds(2);
constexpr std::size_t kMaxRememberedPositions = 100'000;
constexpr Duration kPositionMemoryTime = std::chrono::minutes(15);
/// A younger entry counts as a record without proof, so that a group that keeps up costs no read.
constexpr Duration kUnprovenAge = std::chrono::minutes(1);
constexpr std::int64_t kProofBytes = std::int64_t{256} << 10;
/// Sizes count even if no payload is read.
constexpr std::int64_t kAnyEntryBytes = std::int64_t{1} << 30;

/// Compaction by key may have removed the rest of a batch that the group has begun.
bool HasRecordFrom(const LogEntry& entry, Offset from) {
  const kafka::BatchSource source{.max_uncompressed_bytes = 16 * kProofBytes, .allow_gaps = true};
  kafka::Record record;
  kafka::PayloadReader reader(entry.payload.span(), entry.header.offset.value(), from.value(), source);
  const Result<bool> found = reader.Next(&record);
  return !found.ok() || *found;
}

}  // namespace

bool LagAges::InDoubt(const Wanted& one) const {
  const AppendTimes::First& first = one.first;
  return one.has_gaps() && !first.exists && first.from < one.range.stable &&
         (!first.exact || first.ms < now_ms_ - ToMillis(kUnprovenAge));
}

bool LagAges::NeedsRead(const Wanted& one) const {
  return one.first.ms && !one.tried && one.first.from < one.range.stable && (!one.first.exact || InDoubt(one));
}

void LagAges::Want(const std::string& group, LogId log, bool fillers, const GroupProgress& progress,
                   const std::optional<PartitionRange>& range, LagAge* age) {
  const std::optional<std::int64_t> lag = LagOf(progress, range).known();
  if (!lag || !range) return;
  if (*lag == 0) return age->Add({0});
  const Offset position = std::max(Offset(progress.OffsetIn(range).value_or(0)), range->start);
  Wanted one{log, position, *range, std::hash<std::string>()(group), age, {position}};
  one.range.hides = range->hides || fillers;
  {
    const MutexLock lock(memory_.mutex_);
    if (const AppendTimes::First* const known = memory_.firsts_.Find({log, position})) one.first = *known;
  }
  const bool compacted = std::exchange(one.first.covered, range->covered) != range->covered;
  if (compacted && one.first.from < range->covered) one.first.exact = one.first.exists = false;
  if (one.first.ms && !NeedsRead(one)) return Finish(one);
  wanted_.push_back(one);
}

void LagAges::Finish(Wanted& one) {
  const AppendTimes::First& first = one.first;
  if (first.from > one.position && first.from >= one.range.stable) {
    one.age->Add({0});
  } else if (!first.ms || InDoubt(one)) {
    one.age->exact = false;
  } else {
    one.age->Add({std::max<std::int64_t>(now_ms_ - *first.ms, 0), first.exact});
  }
  const MutexLock lock(memory_.mutex_);
  memory_.firsts_.Touch({one.log, one.position}, runtime_.Now()) = first;
  memory_.firsts_.Expire(runtime_.Now(), kPositionMemoryTime);
  if (memory_.firsts_.size() > kMaxRememberedPositions) memory_.firsts_.PopOldest();
}

Task<void> LagAges::ReadIndex(OpContext context, std::span<Wanted* const> some) {
  std::vector<ReadTarget> targets;
  for (const Wanted* one : some) targets.push_back({one->log, one->position});
  const Result<std::vector<IndexRecordPtr>> records =
      co_await reader_.log_reader().NextIndexRecords(context, std::move(targets));
  for (std::size_t i = 0; records.ok() && i < some.size(); ++i) {
    Wanted& one = *some[i];
    const IndexRecordPtr& record = (*records)[i];
    one.first.ms = record != nullptr ? record->created_ms : now_ms_;
    // The index has only the time of a Parquet range's last entry.
    one.first.exact = record != nullptr && one.position >= one.range.covered &&
                      (record->index.file_type == FileType::kRaw || one.position + 1 == record->span.end);
  }
}

Task<void> LagAges::ReadEntries(OpContext context, std::span<Wanted* const> some) {
  std::vector<ReadTarget> targets;
  for (const Wanted* one : some) {
    const ReadBounds header{.max_entries = 1, .headers_only = true};
    targets.push_back({one->log, one->first.from, one->has_gaps() ? ReadBounds{.max_bytes = kProofBytes} : header});
  }
  const Result<std::vector<TargetRead>> reads =
      co_await reader_.ReadMany(context, std::move(targets), kAnyEntryBytes, std::nullopt);
  for (std::size_t i = 0; i < some.size(); ++i) {
    Wanted& one = *some[i];
    AppendTimes::First& first = one.first;
    one.tried = true;
    if (!reads.ok()) continue;
    const TargetRead& result = (*reads)[i];
    const auto entry = std::ranges::find_if(result.read.entries, [&one](const LogEntry& found) {
      const Offset from = one.first.from;
      return found.header.offset >= from || from >= one.range.covered || HasRecordFrom(found, from);
    });
    if (entry != result.read.entries.end()) {
      first = {std::max(first.from, entry->header.offset), entry->header.timestamp_ms, true, true, first.covered};
    } else if (result.status.ok() && result.read.next > first.from) {
      first.from = result.read.next;
      first.exact = first.exists = one.tried = false;
    } else if (result.status.code() == StatusCode::kCorrupt) {
      first.exists = true;  // consumers cannot get past it either
    }
  }
}

std::vector<LagAges::Wanted*> LagAges::NextReads() {
  std::vector<std::pair<std::int64_t, Wanted*>> order;
  for (Wanted& one : wanted_) {
    if (NeedsRead(one)) order.emplace_back(one.first.ms.value_or(0), &one);
  }
  std::ranges::sort(order);
  std::unordered_map<std::size_t, std::int64_t> turns;
  for (auto& [rank, one] : order) rank = turns[one->group]++;
  std::ranges::sort(order);
  std::vector<Wanted*> next;
  for (std::size_t i = 0; i < std::min({order.size(), reads_, kReads}); ++i) next.push_back(order[i].second);
  reads_ -= next.size();
  return next;
}

Task<void> LagAges::Measure(OpContext context) {
  // Groups at the same position share its lookups.
  const auto place = [](const Wanted& one) { return std::pair(one.log, one.position); };
  const auto repeats = [&](std::size_t i) { return i > 0 && place(wanted_[i]) == place(wanted_[i - 1]); };
  std::ranges::stable_sort(wanted_, {}, place);
  std::vector<Wanted*> unknown;
  for (std::size_t i = 0; i < wanted_.size(); ++i) {
    Wanted& one = wanted_[i];
    one.tried = repeats(i);
    if (!one.first.ms && !one.tried) unknown.push_back(&one);
    if (unknown.size() < kPositionsPerCall && (unknown.empty() || i + 1 < wanted_.size())) continue;
    co_await ReadIndex(context.WithDeadline(runtime_.Now() + kAgeIndexTimeout), unknown);
    unknown.clear();
  }
  const MonotonicTime deadline = runtime_.Now() + time_;
  const std::size_t max_reads = reads_;
  while (reads_ > 0 && runtime_.Now() < deadline) {
    const std::vector<Wanted*> next = NextReads();
    if (next.empty()) break;
    co_await ReadEntries(context.WithDeadline(deadline), next);
  }
  time_ = deadline - runtime_.Now();
  reads_ = max_reads;  // or one large group would starve those of later calls
  for (std::size_t i = 0; i < wanted_.size(); ++i) {
    if (repeats(i)) wanted_[i].first = wanted_[i - 1].first;
    Finish(wanted_[i]);
    if ((i + 1) % kPositionsPerCall == 0) co_await Yield(runtime_);
  }
  wanted_.clear();
}

}  // namespace lakestream::server::groups

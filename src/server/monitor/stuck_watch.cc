#include "server/monitor/stuck_watch.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "format/mirror_marks.h"
#include "meta/record_update.h"
#include "server/cluster/membership.h"

namespace lakestream::server {
namespace {

constexpr std::int64_t kWatchMinuteMs = 60'000;
/// Twice the default of max.poll.interval.ms.
constexpr std::int64_t kMinStuckWaitMs = 10 * kWatchMinuteMs;
/// Until a group has advanced, it may be one that commits once an hour.
constexpr std::int64_t kStuckWaitAtUnknownPaceMs = 120 * kWatchMinuteMs;
/// Kubernetes starts a consumer that keeps crashing again after at most 5 minutes.
constexpr std::int64_t kRejoinMs = 6 * kWatchMinuteMs;
constexpr int kStuckPaceFactor = 3;
/// Records of a quiet partition are far apart, which says little about its consumer. But one short wait may be luck.
constexpr int kPacePerWait = 10;

constexpr std::size_t kMaxWatchedPartitions = 200'000;
constexpr std::size_t kMaxStuckPerGroup = 16;
constexpr std::size_t kMaxStuckPartitions = 500;
constexpr Duration kStuckCallTimeout = std::chrono::seconds(5);

constexpr const char* kPacesKey = "/lakestream/gateway/commit-paces";
constexpr std::size_t kPaceDigestDigits = 16;
constexpr std::size_t kMaxPacesBytes = std::size_t{96} << 10U;
constexpr Duration kPacesInterval = std::chrono::minutes(5);

}  // namespace

void StuckWatch::Begin(const groups::LagAges& ages, std::int64_t now_ms) {
  ages_.emplace(ages);
  now_ms_ = now_ms;
  for (auto& [digest, group] : groups_) group.suspects.clear();
}

StuckWatch::Topics StuckWatch::Follow(const GroupOffsets& group, const std::string& label) {
  const bool recent = now_ms_ - group.changed_ms <= kRejoinMs;
  if (group.members == 0 && !recent) return {};
  WatchedGroup& watched = groups_[group.digest];
  watched.label = label;
  watched.has_members = group.members > 0;
  if (watched.has_members) watched.topics = group.subscribed;
  // A member that crashes at once may never be there during a survey.
  if (!watched.has_members && watched.topics.empty()) {
    for (const GroupOffsets::Committed& committed : group.offsets) watched.topics.insert(committed.topic);
  }
  if (group.changed_ms - watched.changed_ms > kRejoinMs) watched.unsettled_ms = group.changed_ms;
  watched.rebalanced = group.changed_ms != watched.changed_ms || now_ms_ - group.changed_ms < kWatchMinuteMs;
  watched.changed_ms = group.changed_ms;
  watched.restarts = recent && group.changed_ms - watched.unsettled_ms >= kMinStuckWaitMs;
  return watched.topics;
}

void StuckWatch::Observe(const GroupOffsets& group, const SurveyedPosition& position,
                         const std::optional<PartitionRange>& range) {
  WatchedGroup& watched = groups_.at(group.digest);
  const std::int64_t offset = position.progress.record ? position.progress.record->start : -1;
  const std::int64_t commit_ms = position.commit_ms.value_or(now_ms_);
  if (!watched.partitions.contains(position.log)) {
    // Groups that never commit must leave room for the others.
    if (!range || watched_ >= kMaxWatchedPartitions / (offset < 0 ? 2 : 1)) return;
    ++watched_;
    const std::int64_t waiting_ms = std::min(std::max(commit_ms, group.changed_ms), now_ms_);
    watched.partitions[position.log] = {offset, commit_ms, waiting_ms, range->end};
  }
  WatchedPartition& partition = watched.partitions.at(position.log);
  partition.seen = true;
  if (!range) return;
  if (offset != partition.offset) {
    // A first commit may only note where the consumer starts.
    if (partition.offset >= 0 && offset >= 0) {
      const std::int64_t wait_ms = now_ms_ - partition.waiting_ms;
      const std::int64_t pace_ms = std::min(commit_ms - partition.moved_ms, kPacePerWait * wait_ms);
      partition.usual_ms = std::max(pace_ms, partition.usual_ms.value_or(0) / 2);
    }
    partition = {offset, commit_ms, now_ms_, range->end, partition.usual_ms};
    watched.unsettled_ms = now_ms_;
    watched.restarts = false;
  }
  groups::GroupProgress progress = position.progress;
  if (!progress.known()) {
    // A new owner may start at the end.
    if (watched.rebalanced) partition.due = range->end;
    const bool never_ran = watched.restarts && !watched.usual_ms;
    progress = groups::GroupProgress::Committed((never_ran ? range->start : partition.due).value());
  }
  const groups::GroupLag lag = groups::LagOf(progress, range);
  // Dead letters that wait are a problem of their own.
  if (lag.records == 0 || lag.behind_transaction > 0 || progress.OffsetIn(range) >= range->stable.value() ||
      lag.waiting_dead_letters > 0) {
    partition.waiting_ms = now_ms_;
  } else if (partition.only_gaps || now_ms_ - partition.waiting_ms >= kMinStuckWaitMs) {
    Suspect& suspect = watched.suspects.emplace_back(Suspect{position.topic, position.partition, position.log});
    const bool fillers = MayHaveFillers(position.topic->stream.properties);
    ages_->Want(group.digest, position.log, fillers, progress, range, &suspect.age);
  }
}

void StuckWatch::Judge(const std::string& digest, WatchedGroup& group, groups::StuckPartitions& stuck) const {
  std::size_t reported = 0;
  std::optional<std::pair<LogId, groups::StuckPartition>> possible;
  for (const Suspect& suspect : group.suspects) {
    if (!suspect.age.ms) continue;
    WatchedPartition& partition = group.partitions.at(suspect.log);
    partition.only_gaps = suspect.age.ms == 0;
    const std::int64_t waited_ms = std::min(now_ms_ - partition.waiting_ms, *suspect.age.ms);
    if (suspect.age.exact) partition.waiting_ms = now_ms_ - waited_ms;
    if (waited_ms < kMinStuckWaitMs || !(group.has_members || group.restarts)) continue;
    const std::optional<std::int64_t> usual_ms = partition.usual_ms ? partition.usual_ms : group.usual_ms;
    const bool certain = usual_ms ? waited_ms >= kStuckPaceFactor * *usual_ms
                                  : partition.offset >= 0 && (group.restarts || waited_ms >= kStuckWaitAtUnknownPaceMs);
    const groups::StuckPartition one{group.label,      suspect.topic->name, suspect.partition,
                                     partition.offset, now_ms_ - waited_ms, certain};
    if (!certain && !usual_ms && !possible) possible.emplace(suspect.log, one);
    if (certain && reported++ < kMaxStuckPerGroup && stuck.size() < kMaxStuckPartitions) {
      stuck[{digest, suspect.log}] = one;
    }
  }
  if (possible && reported == 0 && stuck.size() < kMaxStuckPartitions / 2) {
    stuck[{digest, possible->first}] = possible->second;
  }
}

std::string StuckWatch::ExchangePaces(std::string_view stored) {
  std::string others;
  std::set<std::string_view> lines;
  for (std::string_view left = stored; left.find('\n') != std::string_view::npos;) {
    const std::string_view line = left.substr(0, left.find('\n') + 1);
    left.remove_prefix(line.size());
    if (line.size() < kPaceDigestDigits + 3) continue;
    lines.insert(line);
    const std::string digest(line.substr(0, kPaceDigestDigits));
    const auto own = groups_.lower_bound(digest);
    const auto minutes = LeadingNumber<std::int32_t>(line.substr(digest.size() + 1));
    if (own == groups_.end() || !own->first.starts_with(digest)) {
      others += line;
    } else if (!own->second.usual_ms && minutes > 0) {
      own->second.usual_ms = minutes * kWatchMinuteMs;
    }
  }
  std::string paces;
  bool changed = false;
  for (auto& [digest, group] : groups_) {
    group.recalled = true;
    if (!group.usual_ms) continue;
    // Shorter paces all have the same effect.
    const std::int64_t minutes = std::max(*group.usual_ms, kMinStuckWaitMs / kStuckPaceFactor) / kWatchMinuteMs;
    const std::string line = digest.substr(0, kPaceDigestDigits) + " " + std::to_string(minutes) + "\n";
    changed = changed || !lines.contains(line);
    paces += line;
  }
  paces += others;
  return changed ? paces.substr(0, paces.rfind('\n', kMaxPacesBytes) + 1) : std::string(stored);
}

Task<Status> StuckWatch::Publish(OpContext op, const groups::StuckPartitions& stuck) {
  if (session_ != nullptr && session_->ProvablyAlive() && stuck == published_) co_return OkStatus();
  const Partition partition = groups::StuckReportPartition();
  session_ = nullptr;
  if (!report_key_.empty()) LS_CO_TRY(co_await gateway_.metadata.Delete(op, partition, report_key_));
  report_key_.clear();
  const std::int32_t id = gateway_.membership.view()->self_id;
  if (stuck.empty() || id < 0) co_return OkStatus();
  LS_CO_ASSIGN(const auto session, co_await gateway_.membership.Session(op, partition));
  report_key_ = groups::StuckReportKey(id);
  const Buffer value = groups::EncodeStuckReport(stuck);
  LS_CO_TRY((co_await gateway_.metadata.CreateEphemeral(op, partition, report_key_, value, session)).status());
  session_ = session;
  published_ = stuck;
  co_return OkStatus();
}

Task<groups::StuckPartitions> StuckWatch::Finish(OpContext op) {
  Runtime& runtime = gateway_.runtime;
  co_await ages_->Measure(op);
  bool exchange = false;
  for (auto& [digest, group] : groups_) {
    watched_ -= std::erase_if(group.partitions, [](const auto& entry) { return !entry.second.seen; });
    std::optional<std::int64_t> slowest_ms;
    for (auto& [log, partition] : group.partitions) {
      partition.seen = false;
      slowest_ms = std::max(slowest_ms, partition.usual_ms);
    }
    if (slowest_ms) group.usual_ms = slowest_ms;
    exchange =
        exchange || (group.usual_ms ? runtime.Now() >= next_exchange_ : !group.recalled && !group.suspects.empty());
  }
  std::erase_if(groups_, [](const auto& entry) { return entry.second.partitions.empty(); });
  // If one of the store's calls fails, a later survey repeats it.
  if (exchange) {
    next_exchange_ = runtime.Now() + kPacesInterval;
    const RecordEdit edit = std::bind_front(&StuckWatch::ExchangePaces, this);
    const OpContext call = op.WithDeadline(runtime.Now() + kStuckCallTimeout);
    (void)co_await UpdateRecord(runtime, gateway_.metadata, call, kPacesKey, edit);
  }
  groups::StuckPartitions stuck;
  for (auto& [digest, group] : groups_) Judge(digest, group, stuck);
  (void)co_await Publish(op.WithDeadline(runtime.Now() + kStuckCallTimeout), stuck);
  co_return stuck;
}

}  // namespace lakestream::server

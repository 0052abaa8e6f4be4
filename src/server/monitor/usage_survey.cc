#include "server/monitor/usage_survey.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "api/engine_access.h"
#include "base/logging.h"
#include "base/try.h"
#include "codec/utf8.h"
#include "format/mirror_marks.h"
#include "log/deployment/deployment.h"
#include "log/reader/segment_reader.h"
#include "runtime/background.h"
#include "server/cluster/membership.h"
#include "server/core/metric_sink.h"
#include "server/group_state/group_lag.h"
#include "server/group_state/lag_ages.h"
#include "server/groups/coordinator.h"
#include "server/groups/groups_service.h"
#include "server/monitor/stuck_watch.h"
#include "server/monitor/topic_traffic.h"
#include "server/partition/partition_set.h"

namespace lakestream::server {
namespace {

/// Longer than any usual scrape interval.
constexpr Duration kSurveyLinger = std::chrono::minutes(10);
constexpr Duration kSurveyPoll = std::chrono::seconds(1);
constexpr Duration kRangesTimeout = std::chrono::seconds(5);
constexpr std::size_t kRangesPerCall = 500;
/// A gateway spends at most this part of its time in surveys.
constexpr int kSurveyPauseFactor = 10;

/// Even with complete hints, a log's size is measured again after this long.
constexpr Duration kMaxSurveyedAge = std::chrono::hours(2);
/// The progress of further share groups is read again by each survey.
constexpr std::size_t kMaxSurveyedShareBytes = std::size_t{16} << 20U;
constexpr std::size_t kSurveyedShareBytes = 256;
/// How many partitions a survey handles before it lets requests run.
constexpr std::size_t kSurveyStep = 256;
constexpr Duration kLiveCommitAge = std::chrono::minutes(10);
constexpr Duration kAbandonedGroupAge = std::chrono::hours(24);
constexpr std::size_t kAgesPerMeasurement = 10'000;
constexpr Duration kUnwantedSurveyInterval = std::chrono::minutes(1);

}  // namespace

/// What a survey has found out, so that the next need not read it again.
struct UsageSurvey::Measured {
  struct Log {
    std::uint64_t hint = 0;  ///< taken before the lookup
    MonotonicTime at;
    std::optional<PartitionRange> range;
    std::optional<std::int64_t> survivor_bytes;  ///< of compaction by key
    bool unchanged = false;  ///< since the last survey; writing a share group's record changes the hint too
  };
  /// A share group's records in one topic. Those that are absent take no memory.
  struct Shares {
    std::size_t partitions = 0;
    std::map<std::size_t, groups::StoredShare> stored = {};
  };

  std::unordered_map<LogId, Log> logs;
  std::map<std::pair<std::string, kafka::protocol::Uuid>, Shares> shares;  ///< by group digest and topic
  std::size_t share_bytes = 0;
};

namespace {

/// Reads the range of each log once, unless the log has not changed since the last survey.
class SurveyedRanges {
 public:
  SurveyedRanges(GatewayContext& gateway, Partitions& partitions, const UsageSurvey::Measured& earlier)
      : runtime_(gateway.runtime), metadata_(gateway.metadata), partitions_(partitions), earlier_(earlier) {}

  /// Returns whether the log is unchanged.
  bool Want(const TopicPtr& topic, LogId log) {
    const auto [entry, added] = measured_.logs.try_emplace(log);
    if (!added) return entry->second.unchanged;
    entry->second = {metadata_.ChangeHint(Partition::OfLog(log)), runtime_.Now(), std::nullopt, std::nullopt};
    const auto known = earlier_.logs.find(log);
    if (known != earlier_.logs.end() && known->second.range && known->second.hint == entry->second.hint &&
        entry->second.at - known->second.at < kMaxSurveyedAge) {
      entry->second = known->second;
      entry->second.unchanged = true;
    } else {
      wanted_.emplace_back(topic, log);
    }
    return entry->second.unchanged;
  }
  void WantAgain(const TopicPtr& topic, LogId log) { wanted_.emplace_back(topic, log); }

  Task<Status> Read(OpContext op) {
    while (!wanted_.empty()) {
      LS_CO_TRY(op.Check(runtime_.Now()));
      const std::size_t count = std::min(wanted_.size(), kRangesPerCall);
      PartitionSet set(partitions_, count);
      for (std::size_t i = 0; i < count; ++i, wanted_.pop_back()) set.Add(wanted_.back().first, wanted_.back().second);
      co_await set.LookUp(op.WithDeadline(runtime_.Now() + kRangesTimeout), true);
      for (const KafkaPartition& partition : set.all()) {
        if (partition.status().ok()) measured_.logs[partition.log()].range = partition.range();
      }
      co_await Yield(runtime_);
    }
    co_return OkStatus();
  }
  /// Nothing if it was not wanted or could not be read.
  std::optional<PartitionRange> Of(LogId log) const {
    const auto found = measured_.logs.find(log);
    return found != measured_.logs.end() ? found->second.range : std::nullopt;
  }

  const UsageSurvey::Measured& earlier() const { return earlier_; }
  UsageSurvey::Measured& measured() { return measured_; }

 private:
  Runtime& runtime_;
  MetadataStore& metadata_;
  Partitions& partitions_;
  const UsageSurvey::Measured& earlier_;
  UsageSurvey::Measured measured_;
  std::vector<std::pair<TopicPtr, LogId>> wanted_;
};

std::string GroupLabel(const std::string& id, const std::string& digest) {
  constexpr std::size_t kMaxBytes = 200;
  constexpr std::size_t kDigestDigits = 16;
  std::string label = Printable(std::string_view(id).substr(0, kMaxBytes));
  if (label != id || id.empty()) label.append("#").append(digest, 0, kDigestDigits);
  return label;
}

/// Adds the item to a heap of those with the greatest keys. Returns the one that exceeds the limit, if any.
template <class Item, class Key>
std::optional<Item> KeepGreatest(std::vector<Item>& heap, std::size_t limit, Item item, Key key) {
  if (heap.size() == limit && key(item) <= key(heap.front())) return item;
  heap.push_back(std::move(item));
  std::ranges::push_heap(heap, std::greater<>(), key);
  if (heap.size() <= limit) return std::nullopt;
  std::ranges::pop_heap(heap, std::greater<>(), key);
  std::optional<Item> least = std::move(heap.back());
  heap.pop_back();
  return least;
}

std::int64_t TopicRank(const UsageSnapshot::TopicSize& size) { return size.bytes; }
auto LagRank(const UsageSnapshot::GroupLag& lag) { return std::pair(lag.activity, lag.records); }

// Consumers that assign partitions themselves commit without being members. A queue may be scaled to no worker.
UsageSnapshot::Activity ActivityOf(const GroupOffsets& group, std::int64_t now_ms) {
  const auto used_within = [&](Duration age) { return group.used_ms > now_ms - ToMillis(age); };
  if (group.members > 0 || (!group.offsets.empty() && used_within(kLiveCommitAge)))
    return UsageSnapshot::Activity::kLive;
  return used_within(kAbandonedGroupAge) ? UsageSnapshot::Activity::kRecent : UsageSnapshot::Activity::kAbandoned;
}

/// Requires: `limit` is positive, and no range has been wanted yet.
Task<Status> SurveySizes(GatewayContext& gateway, OpContext op, std::vector<TopicPtr> topics, std::size_t limit,
                         SurveyedRanges& ranges, UsageSnapshot& usage) {
  const std::shared_ptr<const ClusterView> view = gateway.membership.view();
  std::size_t steps = 0;
  for (const TopicPtr& topic : topics) {
    const std::shared_ptr<const Leaders> leaders = topic->placement->In(view);
    for (const LogId log : topic->stream.logs) {
      if (++steps % kSurveyStep == 0) co_await Yield(gateway.runtime);
      if (view->IsSelf(leaders->Of(log))) ranges.Want(topic, log);
    }
  }
  LS_CO_TRY(co_await ranges.Read(op));
  for (const TopicPtr& topic : topics) {
    UsageSnapshot::TopicSize size{topic->name};
    bool led = false;
    for (const LogId log : topic->stream.logs) {
      if (++steps % kSurveyStep == 0) co_await Yield(gateway.runtime);
      const std::optional<PartitionRange> range = ranges.Of(log);
      if (!range) continue;
      led = true;
      size.bytes += range->stored_size;
      std::optional<std::int64_t>& survivors = ranges.measured().logs[log].survivor_bytes;
      if (range->start < range->covered && !survivors) {
        SegmentReader& segments = DeploymentOf(gateway.catalog).reader().segments();
        const Result<std::int64_t> bytes = co_await segments.PayloadBytes(op, log, range->start, range->covered);
        if (bytes.ok()) survivors = *bytes;
        co_await Yield(gateway.runtime);
      }
      size.bytes += survivors.value_or(0);
      size.records += range->end - range->start;
    }
    if (!led) continue;
    if (const auto other = KeepGreatest(usage.topics, limit, std::move(size), TopicRank)) {
      usage.other_topics.bytes += other->bytes;
      usage.other_topics.records += other->records;
    }
  }
  co_return OkStatus();
}

struct LagSurvey {
  using Position = SurveyedPosition;
  using Lags = std::map<std::string, groups::GroupLag>;  // by topic
  using Shares = UsageSurvey::Measured::Shares;

  GatewayContext& gateway;
  const TopicCache& topics;
  groups::GroupConfigs& configs;
  SurveyedRanges& ranges;
  UsageSnapshot& usage;
  std::size_t limit;
  OpContext op;
  groups::LagAges* ages;  ///< null if nobody wants the snapshot
  StuckWatch& stuck;
  /// The ages that `ages` has yet to fill in. The last is that of the group being added.
  std::vector<std::shared_ptr<groups::LagAge>> open_ages = {};
  StuckWatch::Topics watched = {};  ///< of the group being added

  OpContext Call() const { return op.WithDeadline(gateway.runtime.Now() + kRangesTimeout); }

  /// One step: measures the positions, and clears them.
  Task<Status> Measure(const GroupOffsets& group, std::vector<Position>& positions, Lags& lags) {
    LS_CO_TRY(op.Check(gateway.runtime.Now()));
    for (const Position& position : positions) {
      ranges.Want(position.topic, position.log);
      const std::optional<PartitionRange> range = ranges.Of(position.log);
      if (range && position.progress.IsBeyond(*range)) ranges.WantAgain(position.topic, position.log);
    }
    LS_CO_TRY(co_await ranges.Read(op));
    for (const Position& position : positions) {
      const std::optional<PartitionRange> range = ranges.Of(position.log);
      lags[position.topic->name] += groups::LagOf(position.progress, range);
      if (watched.contains(position.topic->id)) stuck.Observe(group, position, range);
      const bool fillers = MayHaveFillers(position.topic->stream.properties);
      if (ages != nullptr)
        ages->Want(group.digest, position.log, fillers, position.progress, range, open_ages.back().get());
    }
    positions.clear();
    co_await Yield(gateway.runtime);
    co_return OkStatus();
  }

  /// The group's records in one step's partitions, from `first` on.
  Task<Result<std::vector<groups::StoredShare>>> ReadShares(const GroupOffsets& group, TopicPtr topic,
                                                            std::size_t first) {
    const auto found = ranges.earlier().shares.find({group.digest, topic->id});
    const Shares* const known = found != ranges.earlier().shares.end() ? &found->second : nullptr;
    std::vector<groups::StoredShare> shares(std::min(kSurveyStep, topic->stream.logs.size() - first));
    std::vector<std::size_t> unread;
    std::vector<LogId> logs;
    for (std::size_t i = 0; i < shares.size(); ++i) {
      const LogId log = topic->stream.logs[first + i];
      if (!ranges.Want(topic, log) || known == nullptr || first + i >= known->partitions) {
        unread.push_back(i);
        logs.push_back(log);
      } else if (const auto stored = known->stored.find(first + i); stored != known->stored.end()) {
        shares[i] = stored->second;
      }
    }
    const groups::ShareStore store(gateway.runtime, gateway.metadata, group.digest);
    LS_CO_ASSIGN(std::vector<groups::StoredShare> read, co_await store.Read(Call(), std::move(logs)));
    for (std::size_t i = 0; i < unread.size(); ++i) shares[unread[i]] = std::move(read[i]);
    co_return shares;
  }

  /// Keeps the records of the topic's next partitions for the next survey, until the memory for that is used up.
  void Remember(const GroupOffsets& group, const Topic& topic, std::span<groups::StoredShare> shares) {
    std::size_t& bytes = ranges.measured().share_bytes;
    if (bytes >= kMaxSurveyedShareBytes) return;
    Shares& kept = ranges.measured().shares[{group.digest, topic.id}];
    if (kept.partitions == 0) bytes += kSurveyedShareBytes;
    for (groups::StoredShare& share : shares) {
      if (bytes >= kMaxSurveyedShareBytes) return;
      const std::size_t partition = kept.partitions++;
      if (!share.version) continue;
      bytes += kSurveyedShareBytes;
      if (share.record.ok()) bytes += (*share.record)->ranges.capacity() * sizeof(ShareRecord::Range);
      kept.stored.emplace(partition, std::move(share));
    }
  }

  Task<Status> MeasureShared(const GroupOffsets& group, const GroupOffsets::Shared& shared, Lags& lags) {
    const TopicPtr topic = topics.Find(shared.topic);
    if (topic == nullptr) co_return OkStatus();
    LS_CO_ASSIGN(const groups::GroupRulesPtr rules, co_await groups::RulesForLag(configs, Call(), group.id));
    std::vector<Position> positions;
    for (std::size_t first = 0; first < topic->stream.logs.size(); first += kSurveyStep) {
      LS_CO_ASSIGN(std::vector<groups::StoredShare> shares, co_await ReadShares(group, topic, first));
      for (std::size_t i = 0; i < shares.size(); ++i) {
        const auto partition = static_cast<std::int32_t>(first + i);
        positions.push_back(
            {topic, partition, topic->stream.logs[first + i],
             groups::GroupProgress::Shared(shares[i], partition, shared.incarnation, shared.first_partitions, *rules)});
      }
      Remember(group, *topic, shares);
      LS_CO_TRY(co_await Measure(group, positions, lags));
    }
    co_return OkStatus();
  }

  Task<Status> Add(const GroupOffsets& group) {
    const std::string label = GroupLabel(group.id, group.digest);
    watched = stuck.Follow(group, label);
    if (ages == nullptr && watched.empty()) co_return OkStatus();
    // Many groups share each call of the store.
    if (ages != nullptr && std::max(ages->wanted(), open_ages.size()) >= kAgesPerMeasurement) {
      co_await ages->Measure(op);
      open_ages.clear();
    }
    open_ages.push_back(std::make_shared<groups::LagAge>());
    Lags lags;
    for (const GroupOffsets::Shared& shared : group.shared) LS_CO_TRY(co_await MeasureShared(group, shared, lags));
    std::vector<Position> positions;
    std::unordered_set<LogId> committed_logs;
    for (const GroupOffsets::Committed& committed : group.offsets) {
      const TopicPtr topic = topics.Find(committed.topic);
      const std::optional<LogId> log = topic != nullptr ? topic->LogOf(committed.partition) : std::nullopt;
      if (!log) continue;
      committed_logs.insert(*log);
      positions.push_back(
          {topic, committed.partition, *log, groups::GroupProgress::Committed(committed.offset), committed.commit_ms});
      if (positions.size() == kSurveyStep) LS_CO_TRY(co_await Measure(group, positions, lags));
    }
    for (const kafka::protocol::Uuid& id : watched) {
      const TopicPtr topic = group.shared.empty() ? topics.Find(id) : nullptr;
      for (std::int32_t partition = 0; topic != nullptr && partition < topic->partitions(); ++partition) {
        const std::optional<LogId> log = topic->LogOf(partition);
        if (log && !committed_logs.contains(*log)) positions.push_back({topic, partition, *log});
        if (positions.size() == kSurveyStep) LS_CO_TRY(co_await Measure(group, positions, lags));
      }
    }
    if (!positions.empty()) LS_CO_TRY(co_await Measure(group, positions, lags));
    std::size_t steps = 0;
    const UsageSnapshot::Activity activity = ActivityOf(group, ToMillis(gateway.runtime.clock.Wall()));
    const auto members = group.shared.empty() ? std::nullopt : std::optional(static_cast<std::int64_t>(group.members));
    for (const auto& [topic, lag] : lags) {
      if (++steps % kSurveyStep == 0) co_await Yield(gateway.runtime);
      if (lag.measured == 0 && !members) continue;
      UsageSnapshot::GroupLag one{label,    topic,   lag.records,      lag.deleted,     lag.out_of_range,
                                  activity, members, lag.dead_letters, open_ages.back()};
      if (KeepGreatest(usage.lags, limit, std::move(one), LagRank)) ++usage.omitted_lags;
    }
    co_return OkStatus();
  }
};

}  // namespace

UsageSurvey::UsageSurvey(GatewayContext& gateway, const TopicCache& topics, Partitions& partitions,
                         GroupsService& groups, Options options)
    : gateway_(gateway),
      topics_(topics),
      partitions_(partitions),
      groups_(groups),
      options_(options),
      stuck_(std::make_unique<StuckWatch>(gateway)),
      next_unwanted_(gateway.runtime.Now() + kUnwantedSurveyInterval) {}

UsageSurvey::~UsageSurvey() = default;

Task<Result<UsageSnapshot>> UsageSurvey::Measure(OpContext op, bool wanted) {
  UsageSnapshot usage;
  usage.measured = gateway_.runtime.Now();
  usage.other_topics.topic = kOtherTopics;
  std::shared_ptr<const Measured> earlier;
  {
    const MutexLock lock(mutex_);
    earlier = measured_ != nullptr ? measured_ : std::make_shared<const Measured>();
  }
  SurveyedRanges ranges(gateway_, partitions_, *earlier);
  if (wanted && options_.max_topics > 0) {
    LS_CO_TRY(co_await SurveySizes(gateway_, op, topics_.List(), options_.max_topics, ranges, usage));
  }
  const std::int64_t now_ms = gateway_.membership.clock().NowMs();
  const TopicReader reader(DeploymentOf(gateway_.catalog).reader());
  groups::LagAges ages(gateway_.runtime, reader, groups_.append_times(), now_ms, kRangesTimeout);
  stuck_->Begin(ages, now_ms);
  groups::GroupConfigs& configs = groups_.coordinator().configs();
  LagSurvey survey{gateway_, topics_, configs, ranges, usage, options_.max_lags, op, wanted ? &ages : nullptr, *stuck_};
  const GroupsService::OffsetsVisitor visit = std::bind_front(&LagSurvey::Add, &survey);
  if (options_.max_lags > 0) LS_CO_TRY(co_await groups_.VisitOffsets(op, visit));
  co_await ages.Measure(op);
  const groups::StuckPartitions stuck = co_await stuck_->Finish(op);
  for (const auto& [key, one] : stuck) {
    if (!one.certain) continue;
    UsageSnapshot::Stuck& longest = usage.stuck[{one.group, one.topic}];
    if (now_ms - one.since_ms > longest.waited_ms) longest = {one.partition, now_ms - one.since_ms};
  }
  if (gateway_.metadata.capabilities().complete_hints) {
    const MutexLock lock(mutex_);
    measured_ = std::make_shared<const Measured>(std::move(ranges.measured()));
  }
  // Sorting and freeing cannot be done in steps.
  Task<Status> finishing = RunBlocking(gateway_.runtime, [&] {
    std::ranges::sort_heap(usage.topics, std::greater<>(), TopicRank);
    std::ranges::sort_heap(usage.lags, std::greater<>(), LagRank);
    ranges.measured() = Measured();
    earlier = nullptr;
    return OkStatus();
  });
  LS_CO_TRY(co_await finishing);
  co_return usage;
}

std::shared_ptr<const UsageSnapshot> UsageSurvey::Latest() const {
  const MutexLock lock(mutex_);
  wanted_until_ = gateway_.runtime.Now() + kSurveyLinger;
  return latest_;
}

Task<void> UsageSurvey::Run(OpContext op) {
  return Repeat(gateway_.runtime, std::move(op), std::min(kSurveyPoll, options_.interval),
                std::bind_front(&UsageSurvey::MeasureIfWanted, this));
}

Task<Duration> UsageSurvey::MeasureIfWanted(OpContext op) {
  Runtime& runtime = gateway_.runtime;
  const MonotonicTime started = runtime.Now();
  const Duration poll = std::min(kSurveyPoll, options_.interval);
  const bool has_consumers = groups_.coordinator().shared().memory.groups() > 0 || !stuck_->idle();
  bool wanted = false;
  {
    const MutexLock lock(mutex_);
    wanted = started < wanted_until_;
    if (!wanted) latest_ = nullptr;
    if (!wanted && !has_consumers) measured_ = nullptr;
  }
  if (!wanted && (!has_consumers || started < next_unwanted_)) co_return poll;
  Result<UsageSnapshot> usage = co_await Measure(op, wanted);
  const Duration delay = std::max(options_.interval, kSurveyPauseFactor * (runtime.Now() - started));
  next_unwanted_ = runtime.Now() + std::max(delay, kUnwantedSurveyInterval);
  if (usage.ok()) {
    const MutexLock lock(mutex_);
    if (wanted) latest_ = std::make_shared<const UsageSnapshot>(*std::move(usage));
  } else if (!op.cancel.stop_requested()) {
    LogMessage(LogLevel::kWarning, "cannot measure the lag of consumer groups", usage.status());
  }
  co_return wanted ? delay : poll;
}

void UsageSurvey::Collect(MetricSink& sink) const {
  const std::shared_ptr<const UsageSnapshot> usage = Latest();
  if (usage == nullptr) return;
  using TopicSize = UsageSnapshot::TopicSize;
  const auto sizes = [&](const char* name, const char* help, std::int64_t TopicSize::* value) {
    const auto add = [&](const TopicSize& size) {
      sink.Gauge(name, help, static_cast<double>(size.*value), {{"topic", size.topic}});
    };
    add(usage->other_topics);
    std::ranges::for_each(usage->topics, add);
  };
  sizes("lakestream_gateway_topic_size_bytes", "Bytes of the record batches in the partitions that this gateway leads.",
        &TopicSize::bytes);
  sizes("lakestream_gateway_topic_size_records", "Offsets from start to end of the partitions that this gateway leads.",
        &TopicSize::records);
  for (const UsageSnapshot::GroupLag& lag : usage->lags) {
    sink.Gauge("lakestream_gateway_group_lag_records", "Records after a consumer group's committed offsets.",
               static_cast<double>(lag.records), {{"group", lag.group}, {"topic", lag.topic}});
  }
  std::set<std::string_view> aged;
  std::vector<const std::string*> lower_bounds;
  for (const UsageSnapshot::GroupLag& lag : usage->lags) {
    const groups::LagAge& age = *lag.age;
    if ((!age.ms && age.exact) || !aged.insert(lag.group).second) continue;
    sink.Gauge("lakestream_gateway_group_lag_seconds", "Age of a group's oldest unread record, by append time.",
               static_cast<double>(age.ms.value_or(0)) / 1000, {{"group", lag.group}});
    if (!age.exact) lower_bounds.push_back(&lag.group);
  }
  for (const std::string* group : lower_bounds) {
    sink.Gauge("lakestream_gateway_group_lag_is_lower_bound", "1 while a group's lag in seconds may be too low.", 1,
               {{"group", *group}});
  }
  for (const auto& [names, stuck] : usage->stuck) {
    sink.Gauge("lakestream_gateway_group_stuck_seconds", "Time without progress in a partition that is stuck.",
               static_cast<double>(stuck.waited_ms) / 1000,
               {{"group", names.first}, {"topic", names.second}, {"partition", std::to_string(stuck.partition)}});
  }
  const auto faults = [&](const char* name, const char* help, std::int64_t UsageSnapshot::GroupLag::* value) {
    for (const UsageSnapshot::GroupLag& lag : usage->lags) {
      if (lag.*value > 0)
        sink.Gauge(name, help, static_cast<double>(lag.*value), {{"group", lag.group}, {"topic", lag.topic}});
    }
  };
  faults("lakestream_gateway_group_deleted_unread_records", "Records that were deleted ahead of a group's offsets.",
         &UsageSnapshot::GroupLag::deleted);
  faults("lakestream_gateway_group_offsets_out_of_range", "Partitions that end before a group's offset.",
         &UsageSnapshot::GroupLag::out_of_range);
  for (const UsageSnapshot::GroupLag& lag : usage->lags) {
    if (!lag.members) continue;
    sink.Gauge("lakestream_gateway_share_group_dead_letters", "Dead letters that a share group has written so far.",
               static_cast<double>(lag.dead_letters), {{"group", lag.group}, {"topic", lag.topic}});
  }
  std::set<std::string_view> counted;
  for (const UsageSnapshot::GroupLag& lag : usage->lags) {
    if (!lag.members || !counted.insert(lag.group).second) continue;
    sink.Gauge("lakestream_gateway_share_group_members", "Members of a share group.", static_cast<double>(*lag.members),
               {{"group", lag.group}});
  }
  sink.Gauge("lakestream_gateway_group_lags_omitted", "Pairs of group and topic left out for metrics.max.group.lags.",
             static_cast<double>(usage->omitted_lags));
  sink.Gauge("lakestream_gateway_usage_age_seconds", "Time since topic sizes and group lag were measured.",
             std::chrono::duration<double>(gateway_.runtime.Now() - usage->measured).count());
}

}  // namespace lakestream::server

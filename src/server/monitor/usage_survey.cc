#include "server/monitor/usage_survey.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

#include "api/engine_access.h"
#include "base/logging.h"
#include "base/try.h"
#include "codec/utf8.h"
#include "log/deployment/deployment.h"
#include "log/reader/segment_reader.h"
#include "runtime/background.h"
#include "server/cluster/membership.h"
#include "server/core/metric_sink.h"
#include "server/group_state/share_store.h"
#include "server/groups/groups_service.h"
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

}  // namespace

/// What a survey has found out about each log.
struct UsageSurvey::Measured {
  struct Log {
    std::uint64_t hint = 0;  ///< taken before the lookup
    MonotonicTime at;
    std::optional<PartitionRange> range;
    std::optional<std::int64_t> survivor_bytes;              ///< of compaction by key
    std::map<std::string, groups::StoredShare> shares = {};  ///< by group digest; writing one changes the hint
  };

  std::unordered_map<LogId, Log> logs;
};

namespace {

/// Reads the range of each log once, unless the log has not changed since the last survey.
class SurveyedRanges {
 public:
  SurveyedRanges(GatewayContext& gateway, Partitions& partitions, std::shared_ptr<const UsageSurvey::Measured> earlier)
      : runtime_(gateway.runtime), metadata_(gateway.metadata), partitions_(partitions), earlier_(std::move(earlier)) {}

  void Want(const TopicPtr& topic, LogId log) {
    const auto [entry, added] = measured_.logs.try_emplace(log);
    if (!added) return;
    entry->second = {metadata_.ChangeHint(Partition::OfLog(log)), runtime_.Now(), std::nullopt, std::nullopt};
    const auto known = earlier_->logs.find(log);
    if (known != earlier_->logs.end() && known->second.range && known->second.hint == entry->second.hint &&
        entry->second.at - known->second.at < kMaxSurveyedAge) {
      entry->second = known->second;
    } else {
      wanted_.emplace_back(topic, log);
    }
  }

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

  UsageSurvey::Measured& measured() { return measured_; }

 private:
  Runtime& runtime_;
  MetadataStore& metadata_;
  Partitions& partitions_;
  const std::shared_ptr<const UsageSurvey::Measured> earlier_;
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

void KeepLargestLags(UsageSnapshot& usage, std::size_t limit) {
  std::ranges::stable_sort(usage.lags, std::greater<>(), &UsageSnapshot::GroupLag::records);
  for (; usage.lags.size() > limit; usage.lags.pop_back()) ++usage.omitted_lags;
}

struct LagSurvey {
  GatewayContext& gateway;
  const TopicCache& topics;
  SurveyedRanges& ranges;
  UsageSnapshot& usage;
  std::size_t limit;
  OpContext op;

  Task<Status> AddShared(const GroupOffsets& group, const GroupOffsets::Shared& shared) {
    const TopicPtr topic = topics.Find(shared.topic);
    if (topic == nullptr) co_return OkStatus();
    auto& measured = ranges.measured().logs;
    std::vector<LogId> unread;
    for (const LogId log : topic->stream.logs) {
      ranges.Want(topic, log);
      if (!measured[log].shares.contains(group.digest)) unread.push_back(log);
    }
    const groups::ShareStore store(gateway.runtime, gateway.metadata, group.digest);
    const OpContext call = op.WithDeadline(gateway.runtime.Now() + kRangesTimeout);
    LS_CO_ASSIGN(std::vector<groups::StoredShare> read, co_await store.Read(call, unread));
    for (std::size_t i = 0; i < unread.size(); ++i) measured[unread[i]].shares[group.digest] = std::move(read[i]);
    LS_CO_TRY(co_await ranges.Read(op));
    UsageSnapshot::GroupLag lag{GroupLabel(group.id, group.digest), topic->name, 0, group.members};
    for (const LogId log : topic->stream.logs) {
      const ShareRecord* const record = measured[log].shares[group.digest].Of(shared.incarnation);
      if (record == nullptr) continue;
      lag.dead_letters += record->dead_letters;
      if (const auto range = ranges.Of(log)) lag.records += record->Lag(range->start.value(), range->end.value());
    }
    usage.lags.push_back(std::move(lag));
    co_return OkStatus();
  }

  Task<Status> Add(const GroupOffsets& group) {
    for (const GroupOffsets::Shared& shared : group.shared) LS_CO_TRY(co_await AddShared(group, shared));
    struct Position {
      TopicPtr topic;
      LogId log;
      Offset offset;
    };
    std::vector<Position> positions;
    for (const GroupOffsets::Committed& committed : group.offsets) {
      const TopicPtr topic = topics.Find(committed.topic);
      const std::optional<LogId> log = topic != nullptr ? topic->LogOf(committed.partition) : std::nullopt;
      if (!log || committed.offset < 0) continue;
      positions.push_back({topic, *log, Offset(committed.offset)});
      ranges.Want(topic, *log);
    }
    LS_CO_TRY(co_await ranges.Read(op));
    std::map<std::string, std::int64_t> lags;
    for (const Position& position : positions) {
      const std::optional<PartitionRange> range = ranges.Of(position.log);
      if (range) lags[position.topic->name] += range->end - std::clamp(position.offset, range->start, range->end);
    }
    for (const auto& [topic, lag] : lags) usage.lags.push_back({GroupLabel(group.id, group.digest), topic, lag});
    if (usage.lags.size() > 2 * limit) KeepLargestLags(usage, limit);
    co_return OkStatus();
  }
};

}  // namespace

Task<Result<UsageSnapshot>> UsageSurvey::Measure(OpContext op) const {
  UsageSnapshot usage;
  usage.measured = gateway_.runtime.Now();
  std::shared_ptr<const Measured> earlier;
  {
    const MutexLock lock(mutex_);
    earlier = measured_ != nullptr ? measured_ : std::make_shared<const Measured>();
  }
  SurveyedRanges ranges(gateway_, partitions_, std::move(earlier));
  const std::shared_ptr<const ClusterView> view = gateway_.membership.view();
  std::vector<TopicPtr> topics;
  if (options_.max_topics > 0) topics = topics_.List();
  for (const TopicPtr& topic : topics) {
    const std::shared_ptr<const Leaders> leaders = topic->placement->In(view);
    for (const LogId log : topic->stream.logs) {
      if (view->IsSelf(leaders->Of(log))) ranges.Want(topic, log);
    }
  }
  LS_CO_TRY(co_await ranges.Read(op));
  for (const TopicPtr& topic : topics) {
    UsageSnapshot::TopicSize size{topic->name};
    bool led = false;
    for (const LogId log : topic->stream.logs) {
      const std::optional<PartitionRange> range = ranges.Of(log);
      if (!range) continue;
      led = true;
      size.bytes += range->stored_size;
      std::optional<std::int64_t>& survivors = ranges.measured().logs[log].survivor_bytes;
      if (range->start < range->covered && !survivors) {
        SegmentReader& segments = DeploymentOf(gateway_.catalog).reader().segments();
        const Result<std::int64_t> bytes = co_await segments.PayloadBytes(op, log, range->start, range->covered);
        if (bytes.ok()) survivors = *bytes;
      }
      size.bytes += survivors.value_or(0);
      size.records += range->end - range->start;
    }
    if (led) usage.topics.push_back(std::move(size));
  }
  std::ranges::stable_sort(usage.topics, std::greater<>(), &UsageSnapshot::TopicSize::bytes);
  usage.other_topics.topic = kOtherTopics;
  for (; usage.topics.size() > options_.max_topics; usage.topics.pop_back()) {
    usage.other_topics.bytes += usage.topics.back().bytes;
    usage.other_topics.records += usage.topics.back().records;
  }
  usage.topics.shrink_to_fit();

  LagSurvey survey{gateway_, topics_, ranges, usage, options_.max_lags, op};
  const GroupsService::OffsetsVisitor visit = std::bind_front(&LagSurvey::Add, &survey);
  if (options_.max_lags > 0) LS_CO_TRY(co_await groups_.VisitOffsets(op, visit));
  KeepLargestLags(usage, options_.max_lags);
  if (gateway_.metadata.capabilities().complete_hints) {
    const MutexLock lock(mutex_);
    measured_ = std::make_shared<const Measured>(std::move(ranges.measured()));
  }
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
  {
    const MutexLock lock(mutex_);
    if (started >= wanted_until_) {
      if (std::exchange(latest_, nullptr) != nullptr) measured_ = nullptr;
      co_return std::min(kSurveyPoll, options_.interval);
    }
  }
  Result<UsageSnapshot> usage = co_await Measure(op);
  const Duration delay = std::max(options_.interval, kSurveyPauseFactor * (runtime.Now() - started));
  if (usage.ok()) {
    const MutexLock lock(mutex_);
    latest_ = std::make_shared<const UsageSnapshot>(*std::move(usage));
  } else if (!op.cancel.stop_requested()) {
    LogMessage(LogLevel::kWarning, "cannot measure the lag of consumer groups", usage.status());
  }
  co_return delay;
}

void UsageSurvey::Collect(MetricSink& sink) const {
  const std::shared_ptr<const UsageSnapshot> usage = Latest();
  if (usage == nullptr) return;
  using TopicSize = UsageSnapshot::TopicSize;
  const auto sizes = [&](const char* name, const char* help, std::int64_t TopicSize::*value) {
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

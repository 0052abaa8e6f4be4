#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "server/core/service.h"

namespace lakestream::server {

class GroupsService;
class Partitions;
class StuckWatch;
class TopicCache;
namespace groups {
struct LagAge;
}

/// The sizes of the partitions that this gateway leads, and the lag of the groups that it coordinates. The values of
/// all gateways add up to those of the cluster.
struct UsageSnapshot {
  struct TopicSize {
    std::string topic;
    std::int64_t bytes = 0;
    std::int64_t records = 0;
  };
  /// Abandoned groups have the most lag, so this decides first which groups are reported.
  enum class Activity : std::uint8_t { kAbandoned, kRecent, kLive };
  struct GroupLag {
    std::string group;  ///< a long or unprintable ID is shortened or escaped, and followed by a hash
    std::string topic;
    std::int64_t records = 0;  ///< after the committed offsets, and not yet deleted
    std::int64_t deleted = 0;
    std::int64_t out_of_range = 0;  ///< partitions
    Activity activity = Activity::kLive;
    // Only a share group has these.
    std::optional<std::int64_t> members = std::nullopt;
    std::int64_t dead_letters = 0;
    /// Of the whole group's oldest unread record. It is measured after the row has been made.
    std::shared_ptr<groups::LagAge> age = nullptr;
  };
  struct Stuck {
    std::int32_t partition = 0;
    std::int64_t waited_ms = 0;
  };

  /// The largest topics, and the most active groups with the largest lags, in descending order.
  std::vector<TopicSize> topics;
  std::vector<GroupLag> lags;
  /// The partition that has been stuck longest, by group and topic.
  std::map<std::pair<std::string, std::string>, Stuck> stuck;
  TopicSize other_topics;
  std::int64_t omitted_lags = 0;
  MonotonicTime measured{};
};

/// Measures a UsageSnapshot in the background, but only while somebody asks for it: a survey reads the metadata store
/// for every partition and group that has changed. Otherwise it only looks for stuck consumers, once a minute.
/// Thread safety: any thread.
class UsageSurvey {
 public:
  struct Options {
    std::size_t max_topics = 0;
    std::size_t max_lags = 0;
    Duration interval{};
  };

  struct Measured;

  UsageSurvey(GatewayContext& gateway, const TopicCache& topics, Partitions& partitions, GroupsService& groups,
              Options options);
  ~UsageSurvey();

  /// Null until a survey has followed the first call, and again after a long time without calls.
  std::shared_ptr<const UsageSnapshot> Latest() const;
  /// Ends when `op` is cancelled.
  Task<void> Run(OpContext op);
  void Collect(MetricSink& sink) const;

 private:
  /// Partitions that cannot be read are left out. Errors: cancelled, and the store's for groups.
  Task<Result<UsageSnapshot>> Measure(OpContext op, bool wanted);
  /// Returns the delay before the next call.
  Task<Duration> MeasureIfWanted(OpContext op);

  GatewayContext& gateway_;
  const TopicCache& topics_;
  Partitions& partitions_;
  GroupsService& groups_;
  const Options options_;
  // Only Run uses these two.
  const std::unique_ptr<StuckWatch> stuck_;
  MonotonicTime next_unwanted_;
  mutable Mutex mutex_;
  std::shared_ptr<const UsageSnapshot> latest_ LS_GUARDED_BY(mutex_);
  mutable std::shared_ptr<const Measured> measured_ LS_GUARDED_BY(mutex_);
  mutable MonotonicTime wanted_until_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
};

}  // namespace lakestream::server

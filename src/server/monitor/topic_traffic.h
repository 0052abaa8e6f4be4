#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server {

class MetricSink;
class Router;
class UserTraffic;

/// The label of the sum over the topics that have no series of their own. No topic can have this name.
inline constexpr std::string_view kOtherTopics = "(other)";

/// Counts each topic's traffic through this gateway since its start, or since the topic's creation.
/// Thread safety: any thread.
class TopicTraffic {
 public:
  struct Counts {
    std::int64_t bytes_in = 0;
    std::int64_t records_in = 0;
    std::int64_t bytes_out = 0;
  };

  /// The first `max_series` topics with traffic get metrics of their own, so that no series moves between topics.
  TopicTraffic(TopicCache& topics, std::size_t max_series);

  /// Counts in the responses of Produce, Fetch and ShareFetch, whose handlers must have been added. `users` gets the
  /// same bytes.
  void Register(Router& router, UserTraffic& users);
  /// Finds the topic by its ID unless that is zero. One that does not exist is not counted.
  void Add(std::string_view name, const kafka::protocol::Uuid& id, const Counts& counts);
  /// For any topic, whether or not it has a series.
  Counts Of(std::string_view topic) const;
  void Collect(MetricSink& sink) const;

 private:
  const TopicCache& topics_;
  const std::size_t max_series_;
  mutable Mutex mutex_;
  std::map<std::string, Counts, std::less<>> entries_ LS_GUARDED_BY(mutex_);
  std::map<std::string_view, const Counts*> series_ LS_GUARDED_BY(mutex_);  ///< refers to entries_
  Counts other_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server

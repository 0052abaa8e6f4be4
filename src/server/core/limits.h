#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/runtime.h"
#include "server/core/log_throttle.h"
#include "server/core/shared_pool.h"

namespace lakestream::server {

class MetricSink;

/// Tells the operator that one of the gateway's limits is being reached. Thread safety: any thread.
class Limit {
 public:
  /// Both are literals. `name` is a metric label, and `setting` is what raises the limit, or null.
  Limit(Runtime& runtime, const char* name, const char* setting) : runtime_(runtime), name_(name), setting_(setting) {}

  /// Counts the event, and logs at most one per minute.
  void Reached(std::string_view user);

  const char* name() const { return name_; }
  std::int64_t count() const { return count_; }

 private:
  Runtime& runtime_;
  const char* const name_;
  const char* const setting_;
  std::atomic<std::int64_t> count_ = 0;
  LogThrottle reports_{std::chrono::minutes(1)};
};

/// The limits and pools of one gateway, for its metrics. Thread safety: add them before the gateway starts.
class Limits {
 public:
  explicit Limits(Runtime& runtime) : runtime_(runtime) {}

  Limit& Add(const char* name, const char* setting) { return limits_.emplace_back(runtime_, name, setting); }
  std::shared_ptr<SharedPool> AddPool(const char* name, const char* setting, SharedPool::Options options);
  void Collect(MetricSink& sink) const;

 private:
  Runtime& runtime_;
  std::deque<Limit> limits_;
  std::vector<std::pair<const char*, std::shared_ptr<SharedPool>>> pools_;
};

}  // namespace lakestream::server

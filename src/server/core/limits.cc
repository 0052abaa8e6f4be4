#include "server/core/limits.h"

#include "base/logging.h"
#include "server/core/metric_sink.h"

namespace lakestream::server {

void Limit::Reached(std::string_view user) {
  const std::int64_t count = ++count_;
  if (!reports_.Admit(runtime_.Now())) return;
  Status details = ResourceExhausted(name_).With("user", user).With("times", count);
  if (setting_ != nullptr) details = details.With("setting", setting_);
  LogMessage(LogLevel::kWarning, "a limit was reached", details);
}

std::shared_ptr<SharedPool> Limits::AddPool(const char* name, const char* setting, SharedPool::Options options) {
  return pools_.emplace_back(name, std::make_shared<SharedPool>(runtime_, Add(name, setting), options)).second;
}

void Limits::Collect(MetricSink& sink) const {
  for (const Limit& limit : limits_) {
    sink.Counter("lakestream_gateway_limit_reached_total", "Times that a client met a full pool or another limit.",
                 static_cast<double>(limit.count()), {{"limit", limit.name()}});
  }
  for (const auto& [name, pool] : pools_) {
    sink.Gauge("lakestream_gateway_pool_usage_ratio", "What is in use of a shared pool, as a fraction of its limit.",
               static_cast<double>(pool->used()) / static_cast<double>(pool->limit()), {{"pool", name}});
  }
}

}  // namespace lakestream::server

#include "server/produce/produce_context.h"

#include "base/logging.h"
#include "log/space/volumes.h"
#include "server/core/settings.h"

namespace lakestream::server {
namespace {

constexpr std::int64_t kConcurrentReplayReads = 16;
// A snapshot of this many fits into one metadata record.
constexpr std::int64_t kMaxProducersLimit = 20'000;

std::shared_ptr<SharedPool> AddProducerMemory(GatewayContext& gateway) {
  const char* const setting = "producer.state.memory.bytes";
  const std::int64_t bytes = gateway.settings.Int(setting, 256 << 20, 1024, std::int64_t{1} << 40);
  return gateway.limits.AddPool("producers", setting, {.limit = bytes, .reserve = bytes / 4, .overshoot = true});
}

}  // namespace

ProduceContext::ProduceContext(GatewayContext& gateway_context, TopicsService& topics_service)
    : gateway(gateway_context),
      runtime(gateway.runtime),
      topics(topics_service),
      producer_expiration(gateway.settings.Millis("producer.id.expiration.ms", 86'400'000, 1)),
      sequencer_idle(gateway.settings.Millis("sequencer.idle.ms", 300'000, 100)),
      max_producers(
          static_cast<std::size_t>(gateway.settings.Int("max.producers.per.partition", 10'000, 1, kMaxProducersLimit))),
      producer_retry_window(gateway.settings.Millis("producer.id.retry.window.ms", 300'000, 0)),
      producer_memory(AddProducerMemory(gateway)),
      partition_producers(gateway.limits.Add("partition_producers", "producer.id.retry.window.ms")),
      owners(gateway),
      claim_reads(*this),
      replay_reads(runtime, kConcurrentReplayReads),
      gate(runtime) {}

void ProduceContext::ReportFailure(const Status& failure) {
  if (failure.code() == StatusCode::kFenced || failure.code() == StatusCode::kCancelled) return;
  const std::int64_t second = ToMillis(runtime.Now().time_since_epoch()) / 1000;
  if (IsReserveRefusal(failure)) {
    const std::int64_t last = last_disk_full_second.exchange(second);
    if (last < 0 || second - last > 600) LogMessage(LogLevel::kWarning, "producing is paused", failure);
    return;
  }
  if (last_report_second.exchange(second) != second) LogMessage(LogLevel::kWarning, "produce failed", failure);
}

}  // namespace lakestream::server

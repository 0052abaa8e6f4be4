#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "log/obstacles/obstacles.h"
#include "runtime/background.h"
#include "server/core/service.h"

namespace lakestream {
class Deployment;
}  // namespace lakestream

namespace lakestream::server {

/// Backs the metadata up into the bucket (docs/adr/0057-automatic-backups.md). There is no leader: a gateway claims a
/// backup when the newest pin shows that one is due.
class BackupService final : public Service {
 public:
  explicit BackupService(GatewayContext& gateway);

  Task<Status> Start(OpContext context) override;
  Task<void> Stop(OpContext /*context*/) override { return work_.Stop(); }
  void Collect(MetricSink& sink) const override;

 private:
  Task<Duration> Pass(OpContext context);
  Task<Result<bool>> IsDue(OpContext context);
  Task<void> ReleasePins(OpContext context);
  Task<void> ReportObstacles() { (void)co_await obstacles_.Run(work_.context()); }
  std::int64_t NowMs() const { return ToMillis(runtime_.clock.Wall()); }

  Runtime& runtime_;
  Deployment& deployment_;
  const Duration interval_;
  bool enabled_ = false;
  std::optional<std::int64_t> log_ids_version_;
  std::optional<std::int64_t> begun_ms_;  ///< of the newest backup, as of the last poll
  /// When this gateway last noticed a new log. At first its start, which may follow a restore or a move.
  std::int64_t changed_ms_;
  std::atomic<std::int64_t> newest_ms_;  ///< of the newest backup; without one, when this gateway started
  std::atomic<bool> failed_{false};      ///< this gateway's attempt, and no other has succeeded since
  std::int64_t failed_ms_ = 0;
  Obstacles obstacles_;
  BackgroundWork work_;
};

}  // namespace lakestream::server

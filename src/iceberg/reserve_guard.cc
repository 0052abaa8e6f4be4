#include "iceberg/reserve_guard.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>

#include "log/deployment/store_directories.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr Duration kBacklogTimeout = std::chrono::seconds(2);
constexpr Duration kBacklogLifetime = std::chrono::seconds(1);

bool ShareVolume(const std::string& first, const std::string& second) {
  struct stat a {};
  struct stat b {};
  return ::stat(first.c_str(), &a) == 0 && ::stat(second.c_str(), &b) == 0 && a.st_dev == b.st_dev;
}

}  // namespace

ReserveGuard::ReserveGuard(Runtime& runtime, MetadataStore& meta, const DeploymentOptions& deployment)
    : runtime_(runtime), meta_(meta) {
  const Result<DeploymentUrls> urls =
      DeploymentUrls::Parse(deployment.metadata_url, deployment.wal_url, deployment.compacted_url);
  if (urls.ok()) directories_ = DirectoriesOf(*urls);
}

Status ReserveGuard::Admit(const OpContext& context, const std::string& folder, std::int64_t bytes) {
  for (const Volume& volume : ReadVolumes(directories_)) {
    const auto fits = [&volume, bytes](const Backlog& backlog) {
      const Room room = RoomBeyond(volume, ReserveOf(volume, backlog));
      return room.bytes >= bytes && room.inodes > 0;
    };
    if (fits(kMaxBacklog) || !ShareVolume(folder, volume.directory) || fits(RecentBacklog(context))) continue;
    return ReserveRefusal().With("directory", folder).With("free_bytes", volume.free_bytes);
  }
  return OkStatus();
}

Backlog ReserveGuard::RecentBacklog(const OpContext& context) {
  const MutexLock lock(mutex_);
  const MonotonicTime started = runtime_.Now();
  if (started < measure_at_) return backlog_;
  backlog_ = Wait(MeasureBacklog(meta_, context.WithDeadline(started + kBacklogTimeout)));
  const MonotonicTime now = runtime_.Now();
  // Scanning takes a tenth of the time at most.
  measure_at_ = now + std::max<Duration>(kBacklogLifetime, 10 * (now - started));
  return backlog_;
}

}  // namespace lakestream::iceberg

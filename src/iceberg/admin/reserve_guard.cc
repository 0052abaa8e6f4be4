#include "iceberg/admin/reserve_guard.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "base/try.h"
#include "log/deployment/store_directories.h"

namespace lakestream::iceberg {
namespace {

constexpr Duration kBacklogTimeout = std::chrono::seconds(2);
constexpr Duration kBacklogLifetime = std::chrono::seconds(1);

bool ShareVolume(const std::string& first, const std::string& second) {
  struct stat a{};
  struct stat b{};
  return ::stat(first.c_str(), &a) == 0 && ::stat(second.c_str(), &b) == 0 && a.st_dev == b.st_dev;
}

}  // namespace

ReserveGuard::ReserveGuard(Runtime& runtime, MetadataStore& meta, const DeploymentOptions& deployment)
    : runtime_(runtime), meta_(meta) {
  const Result<DeploymentUrls> urls =
      DeploymentUrls::Parse(deployment.metadata_url, deployment.wal_url, deployment.compacted_url);
  if (urls.ok()) directories_ = DirectoriesOf(*urls);
}

Task<Status> ReserveGuard::Admit(OpContext context, std::string folder, std::int64_t bytes) {
  const auto fits = [bytes](const Volume& volume, const Backlog& backlog) {
    const Room room = RoomBeyond(volume, ReserveOf(volume, backlog));
    return room.bytes >= bytes && room.inodes > 0;
  };
  const auto find_tight = [&] {
    std::vector<Volume> volumes = ReadVolumes(directories_);
    std::erase_if(volumes,
                  [&](const Volume& each) { return fits(each, kMaxBacklog) || !ShareVolume(folder, each.directory); });
    return volumes;
  };
  const std::vector<Volume> tight = co_await RunBlocking(runtime_, find_tight);
  for (const Volume& volume : tight) {
    LS_CO_ASSIGN(const Backlog backlog, co_await RecentBacklog(context));
    if (fits(volume, backlog)) continue;
    co_return ReserveRefusal().With("directory", folder).With("free_bytes", volume.free_bytes);
  }
  co_return OkStatus();
}

Task<Result<Backlog>> ReserveGuard::RecentBacklog(OpContext context) {
  const Result<AsyncMutex::Lock> lock = co_await measuring_.Acquire(context);
  LS_CO_TRY(lock.status());
  const MonotonicTime started = runtime_.Now();
  if (started < measure_at_) co_return backlog_;
  backlog_ = co_await MeasureBacklog(meta_, context.WithDeadline(started + kBacklogTimeout));
  const MonotonicTime now = runtime_.Now();
  // Scanning takes a tenth of the time at most.
  measure_at_ = now + std::max<Duration>(kBacklogLifetime, 10 * (now - started));
  co_return backlog_;
}

}  // namespace lakestream::iceberg

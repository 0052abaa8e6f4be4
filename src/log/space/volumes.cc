#include "log/space/volumes.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <array>

namespace lakestream {
namespace {

/// Some file systems report the largest number to mean "unlimited".
std::int64_t Bounded(std::uint64_t count, std::uint64_t unit = 1) {
  return static_cast<std::int64_t>(std::min(count, (std::uint64_t{1} << 60) / unit) * unit);
}

}  // namespace

const char* Volume::name() const {
  constexpr std::array<const char*, 3> kNames = {"wal", "compacted", "metadata"};
  return kNames.at(static_cast<std::size_t>(store));
}

std::vector<Volume> ReadVolumes(const StoreDirectories& directories) {
  std::vector<Volume> volumes;
  const auto add = [&volumes](Volume::Store store, const std::string& directory) {
    struct statvfs info{};
    if (directory.empty() || ::statvfs(directory.c_str(), &info) != 0) return;
    if (info.f_blocks == 0 || info.f_frsize == 0) return;
    volumes.push_back(Volume{.store = store,
                             .directory = directory,
                             .block_bytes = Bounded(info.f_frsize),
                             .bytes = Bounded(info.f_blocks, info.f_frsize),
                             .free_bytes = Bounded(info.f_bavail, info.f_frsize),
                             .inodes = Bounded(info.f_files),
                             .free_inodes = Bounded(info.f_favail)});
  };
  add(Volume::Store::kWal, directories.wal);
  add(Volume::Store::kCompacted, directories.compacted);
  add(Volume::Store::kMetadata, directories.metadata);
  return volumes;
}

Status ReserveRefusal() {
  return ResourceExhausted(
             "the disk is full except for its reserve; add space, or delete topics or records; \"lakestream cost\" "
             "shows "
             "what retention and compaction can still free")
      .Because(StatusReason::kDiskFull);
}

}  // namespace lakestream

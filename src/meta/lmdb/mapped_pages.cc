#include "meta/lmdb/mapped_pages.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <string>

namespace lakestream {
namespace {

constexpr std::uint32_t kAccessesPerResidencyCheck = 512;
constexpr std::int64_t kMaxMappedGrowth = std::int64_t{32} << 20;

/// The process's resident pages that belong to files, in bytes; 0 without /proc.
std::int64_t ResidentFileBytes() {
  const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  std::array<char, 128> text{};
  const ssize_t length = read(fd, text.data(), text.size() - 1);
  close(fd);
  std::int64_t pages = 0;
  if (length <= 0 || std::sscanf(text.data(), "%*s %*s %" SCNd64, &pages) != 1) return 0;
  return pages * sysconf(_SC_PAGESIZE);
}

/// LMDB does not expose the address of its map. The device number in /proc differs from fstat's on overlay file systems
/// and btrfs, so the mapping is identified by its inode and its path.
void ReleasePagesOf(int fd) {
  struct stat file{};
  std::array<char, 4096> path{};
  const std::string link = "/proc/self/fd/" + std::to_string(fd);
  if (fstat(fd, &file) != 0 || readlink(link.c_str(), path.data(), path.size() - 1) <= 0) return;
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    char* begin = nullptr;
    char* end = nullptr;
    std::uint64_t inode = 0;
    int path_at = 0;
    const int fields = std::sscanf(line.c_str(), "%p-%p r--s %*s %*s %" SCNu64 " %n", reinterpret_cast<void**>(&begin),
                                   reinterpret_cast<void**>(&end), &inode, &path_at);
    if (fields != 3 || inode != file.st_ino || line.substr(static_cast<std::size_t>(path_at)) != path.data()) continue;
    madvise(begin, static_cast<std::size_t>(end - begin), MADV_DONTNEED);
  }
}

}  // namespace

bool MappedPageLimiter::Count(Access access) {
  const auto weight = static_cast<std::uint32_t>(access);
  const std::uint32_t before = accesses_.fetch_add(weight, std::memory_order_relaxed);
  return before % kAccessesPerResidencyCheck + weight >= kAccessesPerResidencyCheck;
}

void MappedPageLimiter::Limit(int data_file) {
  if (ResidentFileBytes() - baseline_bytes_.load() < kMaxMappedGrowth) return;
  ReleasePagesOf(data_file);
  baseline_bytes_.store(ResidentFileBytes());
}

}  // namespace lakestream

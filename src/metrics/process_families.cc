#include "metrics/process_families.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>

namespace lakestream {
namespace {

std::optional<double> OpenDescriptors() {
  // Since Linux 6.2 the size is the count, which saves listing 50,000 connections.
  struct stat about{};
  if (stat("/proc/self/fd", &about) == 0 && about.st_size > 0) return static_cast<double>(about.st_size);
  DIR* const listing = opendir("/proc/self/fd");
  if (listing == nullptr) return std::nullopt;
  double count = -3;  // ".", ".." and the listing itself
  while (readdir(listing) != nullptr) ++count;
  closedir(listing);
  return count;
}

double BootTimeSeconds() {
  std::ifstream file("/proc/stat");
  std::string word;
  while (file >> word && word != "btime") {
  }
  double seconds = 0;
  file >> seconds;
  return seconds;
}

}  // namespace

void AddProcess(FamilyList* families) {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  families->Gauge("process_max_fds", "Limit on open file descriptors", static_cast<double>(files.rlim_cur));
  if (const std::optional<double> open = OpenDescriptors()) {
    families->Gauge("process_open_fds", "Open file descriptors", *open);
  }
  std::string line;
  if (!std::getline(std::ifstream("/proc/self/stat"), line)) return;
  // Numbered as in proc(5). The second field is the program's name, which can hold spaces.
  std::array<double, 25> field{};
  std::istringstream words(line.substr(line.rfind(')') + 1));
  std::string word;
  for (std::size_t i = 3; i < field.size() && words >> word; ++i) field[i] = std::strtod(word.c_str(), nullptr);
  const auto ticks = static_cast<double>(sysconf(_SC_CLK_TCK));
  // Read once, because it moves when the clock is set, which would look like a restart.
  static const double kBootTime = BootTimeSeconds();
  families->Counter("process_cpu_seconds_total", "User and system CPU time", (field[14] + field[15]) / ticks);
  families->Gauge("process_threads", "Operating system threads", field[20]);
  families->Gauge("process_start_time_seconds", "Start time since the Unix epoch", kBootTime + (field[22] / ticks));
  families->Gauge("process_virtual_memory_bytes", "Virtual memory size", field[23]);
  families->Gauge("process_resident_memory_bytes", "Resident memory size",
                  field[24] * static_cast<double>(sysconf(_SC_PAGESIZE)));
}

}  // namespace lakestream

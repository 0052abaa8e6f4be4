#include "objstore/local/empty_directories.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <memory>
#include <string>
#include <string_view>

#include "runtime/posix/posix.h"

namespace lakestream {
namespace {

/// Which directories may be removed. The root's children have level 1.
struct DirectoryPattern {
  int min_level;
  int max_level;
  bool (*matches)(std::string_view name, int level);
};

bool IsDatePart(std::string_view name, int level) {
  return name.size() == (level == 1 ? 4 : 2) && name.find_first_not_of("0123456789") == std::string_view::npos;
}

bool IsStreamPart(std::string_view name, int level) {
  return name != "." && name != ".." && (level > 1 || (!name.starts_with('.') && name != "lost+found"));
}

void RemoveEmptyBelow(int parent, const std::string& name, int level, DirectoryPattern pattern, WallTime before) {
  UniqueFd fd = OpenAt(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
  if (!fd.valid()) return;
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(fd.get()), ::closedir);
  if (!stream) return;
  const int directory = fd.Release();
  while (const dirent* entry = ::readdir(stream.get())) {
    const std::string child = entry->d_name;
    if (!pattern.matches(child, level)) continue;
    if (level < pattern.max_level) RemoveEmptyBelow(directory, child, level + 1, pattern, before);
    if (level < pattern.min_level) continue;
    struct stat about{};
    if (::fstatat(directory, child.c_str(), &about, AT_SYMLINK_NOFOLLOW) == 0 && ModifiedTime(about) < before) {
      ::unlinkat(directory, child.c_str(), AT_REMOVEDIR);
    }
  }
}

}  // namespace

void RemoveEmptyDatedDirectories(int root, WallTime before) {
  RemoveEmptyBelow(root, ".", 1, {1, 4, IsDatePart}, before);
}

void RemoveEmptyStreamDirectories(int root, WallTime before) {
  RemoveEmptyBelow(root, ".", 1, {2, 2, IsStreamPart}, before);
}

}  // namespace lakestream

#include "objstore/local/dated_directories.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <memory>
#include <string>

#include "runtime/posix/posix.h"

namespace lakestream {
namespace {

constexpr int kDatedLevels = 4;

void RemoveEmptyBelow(int parent, const std::string& name, int level, WallTime before) {
  UniqueFd fd = OpenAt(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
  if (!fd.valid()) return;
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(fd.get()), ::closedir);
  if (!stream) return;
  const int directory = fd.Release();
  while (const dirent* entry = ::readdir(stream.get())) {
    const std::string child = entry->d_name;
    if (child.size() != (level == 1 ? 4 : 2) || child.find_first_not_of("0123456789") != std::string::npos) continue;
    if (level < kDatedLevels) RemoveEmptyBelow(directory, child, level + 1, before);
    struct stat about {};
    if (::fstatat(directory, child.c_str(), &about, AT_SYMLINK_NOFOLLOW) == 0 && ModifiedTime(about) < before) {
      ::unlinkat(directory, child.c_str(), AT_REMOVEDIR);
    }
  }
}

}  // namespace

void RemoveEmptyDatedDirectories(int root, WallTime before) { RemoveEmptyBelow(root, ".", 1, before); }

}  // namespace lakestream

#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <optional>
#include <string>

#include "runtime/posix/posix.h"

namespace lakestream {

/// Keeps a file or directory usable by those who use `directory`: what root creates goes to the directory's owner, and
/// an entry of a group-writable directory gets that group and, if the group may read it, write access. Best effort.
/// Call it only for an entry that this process has just created, or root could be tricked into giving a file away.
inline void InheritAccess(int fd, int directory) {
  struct stat parent{};
  struct stat entry{};
  if (::fstat(directory, &parent) != 0 || (parent.st_mode & S_ISVTX) != 0) return;
  const bool give_away = parent.st_uid != 0 && ::geteuid() == 0;
  const bool shared = (parent.st_mode & S_IWGRP) != 0;
  if ((!give_away && !shared) || ::fstat(fd, &entry) != 0) return;
  const uid_t owner = give_away ? parent.st_uid : entry.st_uid;
  if ((owner != entry.st_uid || parent.st_gid != entry.st_gid) && ::fchown(fd, owner, parent.st_gid) != 0) return;
  if (shared && (entry.st_mode & (S_IRGRP | S_IWGRP)) == S_IRGRP) ::fchmod(fd, (entry.st_mode & 07777) | S_IWGRP);
}

/// Creates an empty file with InheritAccess unless the name exists. Failures show when the caller opens it.
/// In a tree, pass its `root`: another thread may have created `directory`, and not yet have changed its owner.
inline void CreateSharedFile(int directory, const std::string& name, int mode, std::optional<int> root = {}) {
  const UniqueFd file = OpenAt(directory, name, O_WRONLY | O_CREAT | O_EXCL, mode);
  if (file.valid()) InheritAccess(file.get(), root.value_or(directory));
}

/// mkdirat with InheritAccess. Returns 0 if the directory exists afterwards, else the error number.
inline int CreateSharedDirectory(int directory, const std::string& name, mode_t mode, std::optional<int> root = {}) {
  if (::mkdirat(directory, name.c_str(), mode) != 0) return errno == EEXIST ? 0 : errno;
  const UniqueFd made = OpenAt(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
  if (made.valid()) InheritAccess(made.get(), root.value_or(directory));
  return 0;
}

/// A descriptor for the calls above; invalid if the directory cannot be reached.
inline UniqueFd OpenParent(const std::string& directory) { return OpenAt(AT_FDCWD, directory, O_PATH | O_DIRECTORY); }

}  // namespace lakestream

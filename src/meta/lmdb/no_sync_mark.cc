#include "meta/lmdb/no_sync_mark.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <thread>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "meta/lmdb/lmdb_map.h"
#include "meta/lmdb/session_locks.h"
#include "runtime/posix/directories.h"
#include "runtime/posix/shared_access.h"

namespace lakestream {
namespace {

constexpr std::string_view kSyncedState = "synced";
constexpr std::size_t kMarkBytes = 64;
constexpr int kStoreFileMode = 0660;

std::string MarkPath(const std::string& directory) { return directory + "/" + std::string(kNoSyncFile); }

/// All states have one size, so that a change is one write within one sector.
std::string MarkText(std::string_view state) {
  std::string text(state);
  text.resize(kMarkBytes - 1, ' ');
  return text + "\n";
}

Status WriteMark(int file, const std::string& path, std::string_view state) {
  const std::string text = MarkText(state);
  errno = ENOSPC;  // for a short write
  if (std::cmp_equal(::pwrite(file, text.data(), text.size(), 0), text.size()) && ::fdatasync(file) == 0) {
    return OkStatus();
  }
  return ErrnoStatus(errno, "the no-sync mark cannot be written", path);
}

/// Polls, because the holder may be suspended.
Status AwaitFileLock(int file, int kind, const std::string& path) {
  constexpr int kPollMs = 5;
  constexpr int kMaxPolls = 60'000 / kPollMs;
  for (int i = 0; i < kMaxPolls; ++i) {
    if (::flock(file, kind | LOCK_NB) == 0) return OkStatus();
    if (errno != EWOULDBLOCK) return ErrnoStatus(errno, "the metadata store cannot be locked", path);
    std::this_thread::sleep_for(std::chrono::milliseconds(kPollMs));
  }
  return Unavailable("another process is still creating or syncing the metadata store; try again").With("path", path);
}

Status CreateStoreLocked(int parent, const std::string& directory, bool no_sync) {
  if (::faccessat(parent, "data.mdb", F_OK, 0) == 0) return OkStatus();
  const std::string path = MarkPath(directory);
  // A mark without a data file is left from an interrupted creation.
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return ErrnoStatus(errno, "an old mark cannot be removed", path);
  if (no_sync) {
    const UniqueFd file = OpenAt(AT_FDCWD, path, O_WRONLY | O_CREAT | O_EXCL, kStoreFileMode);
    if (!file.valid()) return ErrnoStatus(errno, "the no-sync mark cannot be created", path);
    InheritAccess(file.get(), parent);
    LS_TRY(WriteMark(file.get(), path, kSyncedState));
    LS_TRY(SyncDirectory(directory));
  }
  LmdbMap::CreateDataFile(directory);
  return OkStatus();
}

}  // namespace

Status NoSyncMark::CreateStore(const std::string& directory, bool no_sync) {
  if (::access((directory + "/data.mdb").c_str(), F_OK) == 0) return OkStatus();
  const UniqueFd parent = OpenAt(AT_FDCWD, directory, O_RDONLY | O_DIRECTORY);
  if (!parent.valid()) return ErrnoStatus(errno, "the metadata directory cannot be opened", directory);
  // Otherwise a mark could appear beside the data file of a process that has just created a durable store.
  LS_TRY(AwaitFileLock(parent.get(), LOCK_EX, directory));
  Status created = CreateStoreLocked(parent.get(), directory, no_sync);
  ::flock(parent.get(), LOCK_UN);  // a forked child may share the descriptor
  return created;
}

Result<std::unique_ptr<NoSyncMark>> NoSyncMark::Acquire(const std::string& directory) {
  const std::string path = MarkPath(directory);
  UniqueFd file = OpenAt(AT_FDCWD, path, O_RDWR | O_NOFOLLOW);
  if (!file.valid() && errno == ENOENT) return std::unique_ptr<NoSyncMark>();
  if (!file.valid()) return ErrnoStatus(errno, "the no-sync mark cannot be opened", path);
  const std::string boot = BootId();
  if (boot.empty()) return PreconditionFailed("a --no-sync deployment needs /proc/sys/kernel/random/boot_id");
  LS_TRY(AwaitFileLock(file.get(), LOCK_SH, path));
  std::string found(kMarkBytes, '\0');
  if (::pread(file.get(), found.data(), found.size(), 0) < 0) {
    return ErrnoStatus(errno, "the no-sync mark cannot be read", path);
  }
  if (found != MarkText(kSyncedState) && found != MarkText(boot)) {
    return PreconditionFailed(
               "the machine went down before this --no-sync deployment was synced, so its data cannot be trusted; "
               "delete the deployment with all its records, and create it again")
        .With("metadata", directory);
  }
  // Also if it names this boot: the process that wrote that may not have synced it yet.
  LS_TRY(WriteMark(file.get(), path, boot));
  LogMessage(LogLevel::kWarning,
             "this is a --no-sync deployment, for development and tests: a power cut or kernel crash destroys it");
  return std::unique_ptr<NoSyncMark>(new NoSyncMark(std::move(file), path));
}

NoSyncMark::NoSyncMark(UniqueFd file, std::string path)
    : file_(std::move(file)), path_(std::move(path)), fork_generation_(ForkGeneration()) {}

NoSyncMark::~NoSyncMark() {
  if (fork_generation_ != ForkGeneration()) return;  // the lock is the parent's
  ::flock(file_.get(), LOCK_UN);
  if (::flock(file_.get(), LOCK_EX | LOCK_NB) != 0) return;
  Status synced = SyncFileSystem();
  if (synced.ok()) synced = WriteMark(file_.get(), path_, kSyncedState);
  if (!synced.ok()) LogMessage(LogLevel::kWarning, "the --no-sync deployment will not survive a reboot", synced);
  ::flock(file_.get(), LOCK_UN);
}

Status NoSyncMark::SyncFileSystem() const {
  return ::syncfs(file_.get()) == 0 ? OkStatus() : ErrnoStatus(errno, "the file system cannot be synced", path_);
}

std::uint64_t NoSyncDevice(const std::string& directory) {
  struct stat about{};
  // On overlayfs, files and directories can report different devices.
  const bool marked = !directory.empty() && ::access(MarkPath(directory).c_str(), F_OK) == 0;
  return marked && ::stat(directory.c_str(), &about) == 0 ? about.st_dev : 0;
}

}  // namespace lakestream

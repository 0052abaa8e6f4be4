#include "meta/journal/copy_folder.h"

#include <fcntl.h>
#include <sys/file.h>

#include <filesystem>
#include <utility>

#include "base/try.h"

namespace lakestream {
namespace {

constexpr int kPrivateDirectory = 0700;
constexpr int kPrivateFile = 0600;

/// At the start of the pending file, in the machine's byte order.
struct PendingHeader {
  std::int64_t number = -1;
  std::uint64_t size = 0;
};

/// The base may be shared with other users, and the copies hold password hashes.
Status MakePrivateDirectory(const std::string& path) {
  if (mkdir(path.c_str(), kPrivateDirectory) != 0 && errno != EEXIST) {
    return ErrnoStatus(errno, "cannot create a directory for the metadata's working copy; set scratch or TMPDIR", path);
  }
  struct stat about{};
  if (lstat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode) && about.st_uid == geteuid() &&
      (about.st_mode & (S_IWGRP | S_IRWXO)) == 0) {
    return OkStatus();
  }
  return PermissionDenied("the directory for the metadata's working copy is not private; set scratch or TMPDIR")
      .With("path", path);
}

void RemoveIfUnused(const std::string& path) {
  const Result<std::unique_ptr<FileLock>> lock = FileLock::TryAcquire(path, FileLock::Mode::kExclusive);
  std::error_code ignored;
  if (lock.ok() && *lock) std::filesystem::remove_all(path, ignored);
}

/// Null if the folder is being removed.
Result<std::unique_ptr<CopyFolder>> JoinFolder(const std::string& path) {
  LS_ASSIGN(std::unique_ptr<FileLock> use, FileLock::TryAcquire(path, FileLock::Mode::kShared));
  if (!use) return std::unique_ptr<CopyFolder>();
  UniqueFd pending = OpenAt(AT_FDCWD, path + "/pending", O_RDWR);
  if (!pending.valid() && errno == ENOENT) return std::unique_ptr<CopyFolder>();
  if (!pending.valid()) return ErrnoStatus(errno, "cannot open the metadata's working copy", path);
  return std::make_unique<CopyFolder>(path, std::move(use), std::move(pending));
}

bool WriteAllAt(int file, std::string_view bytes, off_t offset) {
  while (!bytes.empty()) {
    const ssize_t written = Uninterrupted([&] { return pwrite(file, bytes.data(), bytes.size(), offset); });
    if (written < 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(written));
    offset += written;
  }
  return true;
}

}  // namespace

Result<std::unique_ptr<FileLock>> FileLock::TryAcquire(const std::string& path, Mode mode) {
  UniqueFd file = OpenAt(AT_FDCWD, path, O_RDONLY);
  if (!file.valid() && errno == ENOENT) return NotFound("a lock file is missing").With("path", path);
  if (!file.valid()) return ErrnoStatus(errno, "cannot open a lock file", path);
  const int operation = (mode == Mode::kShared ? LOCK_SH : LOCK_EX) | LOCK_NB;
  if (flock(file.get(), operation) == 0) return std::make_unique<FileLock>(std::move(file));
  if (errno == EWOULDBLOCK) return std::unique_ptr<FileLock>();
  return ErrnoStatus(errno, "cannot lock a file", path);
}

// A forked child shares the lock: it must neither prolong it nor end it.
FileLock::~FileLock() {
  if (getpid() == owner_) flock(file_.get(), LOCK_UN);
}

Result<std::string> MakeCopiesDirectory(const std::string& base, const std::string& name) {
  std::error_code ignored;
  const std::string own =
      std::filesystem::absolute(base, ignored).string() + "/lakestream-" + std::to_string(geteuid());
  LS_TRY(MakePrivateDirectory(own));
  LS_TRY(MakePrivateDirectory(own + "/" + name));
  return own + "/" + name;
}

// Not inside it, where every name is taken for a copy.
Result<std::string> IdOfCopiesDirectory(const std::string& directory, const std::string& fresh) {
  const std::string path = directory + ".id";
  const UniqueFd file = OpenAt(AT_FDCWD, path, O_RDWR | O_CREAT, kPrivateFile);
  std::string id(fresh.size(), '\0');
  if (file.valid() && std::cmp_equal(pread(file.get(), id.data(), id.size(), 0), id.size())) return id;
  if (file.valid() && WriteAllAt(file.get(), fresh, 0)) return fresh;
  return ErrnoStatus(errno, "cannot create the metadata's working copy", path);
}

Result<std::unique_ptr<CopyFolder>> CopyFolder::Create(const std::string& directory, const std::string& id) {
  const std::string path = directory + "/" + id;
  LS_TRY(MakePrivateDirectory(path));
  for (const char* name : {"/writers", "/pending"}) {
    if (!OpenAt(AT_FDCWD, path + name, O_WRONLY | O_CREAT | O_EXCL, kPrivateFile).valid()) {
      return ErrnoStatus(errno, "cannot create the metadata's working copy", path + name);
    }
  }
  LS_ASSIGN(std::unique_ptr<CopyFolder> folder, JoinFolder(path));
  if (!folder) return Unavailable("a new working copy of the metadata was removed").With("path", path);
  return folder;
}

Result<std::vector<std::unique_ptr<CopyFolder>>> CopyFolder::JoinWritten(const std::string& directory) {
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    paths.push_back(entry->path().string());
  }
  if (error) return ErrnoStatus(error.value(), "cannot list the metadata's working copies", directory);
  std::vector<std::unique_ptr<CopyFolder>> written;
  for (const std::string& path : paths) {
    RemoveIfUnused(path);
    Result<std::unique_ptr<CopyFolder>> folder = JoinFolder(path);
    if (folder.status().code() == StatusCode::kNotFound) continue;
    LS_TRY(folder.status());
    if (!*folder) continue;
    LS_ASSIGN(const bool has_writers, (*folder)->HasWriters());
    if (has_writers) written.push_back(*std::move(folder));
  }
  return written;
}

CopyFolder::~CopyFolder() {
  writing_.reset();
  use_.reset();
  if (getpid() == owner_) RemoveIfUnused(path_);
}

Result<bool> CopyFolder::HasWriters() const {
  LS_ASSIGN(const std::unique_ptr<FileLock> alone,
            FileLock::TryAcquire(path_ + "/writers", FileLock::Mode::kExclusive));
  return alone == nullptr;
}

Status CopyFolder::BeginWriting() {
  LS_ASSIGN(writing_, FileLock::TryAcquire(path_ + "/writers", FileLock::Mode::kShared));
  return writing_ ? OkStatus() : Unavailable("the metadata's working copy is locked").With("path", path_);
}

bool CopyFolder::IsDeleted() const { return access((path_ + "/meta/data.mdb").c_str(), F_OK) != 0 && errno == ENOENT; }

void CopyFolder::ReportDamage() const { (void)OpenAt(AT_FDCWD, path_ + "/damaged", O_WRONLY | O_CREAT, kPrivateFile); }

bool CopyFolder::TakeDamageReport() const { return unlink((path_ + "/damaged").c_str()) == 0; }

// The header is written last, in one small write, so a process that dies before it has saved nothing.
Status CopyFolder::Save(std::int64_t number, const Buffer& bytes) {
  const PendingHeader header{number, bytes.size()};
  const std::string_view header_bytes(reinterpret_cast<const char*>(&header), sizeof header);
  if (WriteAllAt(pending_.get(), bytes.text(), sizeof header) && WriteAllAt(pending_.get(), header_bytes, 0)) {
    return OkStatus();
  }
  return ErrnoStatus(errno, "cannot write to the metadata's working copy; nothing was written", path_);
}

Result<std::optional<Buffer>> CopyFolder::Load(std::int64_t number) {
  PendingHeader header;
  const ssize_t read = Uninterrupted([&] { return pread(pending_.get(), &header, sizeof header, 0); });
  if (read < 0) return ErrnoStatus(errno, "cannot read the pending journal entry", path_);
  // Entry 0 is never pending, and a file without a header may begin with zeros.
  if (read != sizeof header || header.number != number || number == 0) return std::optional<Buffer>();
  struct stat about{};
  if (fstat(pending_.get(), &about) != 0 || header.size > static_cast<std::uint64_t>(about.st_size)) {
    return Corrupt("the pending journal entry is incomplete").With("path", path_);
  }
  std::string bytes(header.size, '\0');
  if (Uninterrupted([&] { return pread(pending_.get(), bytes.data(), bytes.size(), sizeof header); }) < 0) {
    return ErrnoStatus(errno, "cannot read the pending journal entry", path_);
  }
  return std::optional(Buffer(std::move(bytes)));
}

}  // namespace lakestream

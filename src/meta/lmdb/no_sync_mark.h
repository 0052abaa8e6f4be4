#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "lakestream/status.h"
#include "runtime/posix/posix.h"

namespace lakestream {

inline constexpr std::string_view kNoSyncFile = "no-sync";

/// The file that marks a store whose commits are not synced (docs/adr/0055). It holds the boot ID of the kernel whose
/// page cache may have writes that the disk lacks. Each process that has the store open holds one of these; the last
/// to close syncs the file system and records that. All calls block.
class NoSyncMark {
 public:
  /// Creates the data file of a new store, with or without a mark. Does nothing if there is a data file.
  static Status CreateStore(const std::string& directory, bool no_sync);

  /// Returns null for a durable store. Errors: precondition_failed if the machine went down with unsynced writes.
  /// Requires: the data file exists.
  static Result<std::unique_ptr<NoSyncMark>> Acquire(const std::string& directory);

  /// Requires: this process no longer writes to the store.
  ~NoSyncMark();
  NoSyncMark(const NoSyncMark&) = delete;
  NoSyncMark& operator=(const NoSyncMark&) = delete;

  /// Makes all that has been written to the store's file system durable.
  Status SyncFileSystem() const;

 private:
  NoSyncMark(UniqueFd file, std::string path);

  const UniqueFd file_;
  const std::string path_;
  const std::uint64_t fork_generation_;
};

/// The device of the store in `directory` if it has a mark, else 0. The mark covers every file on that device.
std::uint64_t NoSyncDevice(const std::string& directory);

}  // namespace lakestream

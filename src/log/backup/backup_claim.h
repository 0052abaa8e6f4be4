#pragma once

#include <cstdint>
#include <memory>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// A large store takes minutes to compare and to copy, and a second backup would slow the first down. But the first
/// may hang, so the next waits for at most this many intervals.
inline constexpr std::int64_t kMaxBackupWaitIntervals = 3;

/// Selects the process that makes the next automatic backup (docs/adr/0079-one-backup-at-a-time.md). It only avoids
/// duplicate work, since two backups at once are safe. Thread safety: one caller at a time.
class BackupClaim {
 public:
  /// The arguments outlive this. `sessions`: where its session is opened.
  BackupClaim(Runtime& runtime, MetadataStore& meta, MetadataStore& sessions)
      : runtime_(runtime), meta_(meta), sessions_(sessions) {}

  /// Returns false if another process has the claim. Call it once, and then Release, whatever the result.
  /// Errors: the store's.
  Task<Result<bool>> Acquire(OpContext context, Duration interval);
  /// If this fails, the claim ends with its session, or is taken over.
  Task<void> Release();

 private:
  Runtime& runtime_;
  MetadataStore& meta_;
  MetadataStore& sessions_;
  std::shared_ptr<MetadataSession> session_;
};

}  // namespace lakestream

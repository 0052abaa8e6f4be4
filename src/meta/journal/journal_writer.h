#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "meta/journal/journal.h"
#include "meta/journal/working_copy.h"

namespace lakestream {

/// The last entry that any process of a working copy has offered. It must outlive that process, but not the copy.
class PendingEntry {
 public:
  virtual ~PendingEntry() = default;
  virtual Status Save(std::int64_t number, const Buffer& bytes) = 0;
  /// Empty unless the last entry saved has this number.
  virtual Result<std::optional<Buffer>> Load(std::int64_t number) = 0;
};

/// Appends a working copy's entries, so that its machine offers only one byte string per slot.
/// Thread safety: any thread. Recover and Append require the copy's write lock, and Recover comes first.
class JournalWriter {
 public:
  /// `id` is the working copy's. A budget of 0 is unlimited.
  JournalWriter(Journal& journal, PendingEntry& pending, std::string id, double entries_per_second);

  const std::string& id() const { return id_; }

  /// Resolves the slot after `head` if it is in doubt, and returns its entry: the copy's own, or a successor's fence.
  /// Errors: unavailable (it is still in doubt).
  Task<Result<JournalUpdate>> Recover(OpContext context, JournalHead head);

  /// Makes the entry that follows `head` durable. Errors: fenced (the copy does not hold the journal), indeterminate.
  Task<Result<JournalUpdate>> Append(OpContext context, JournalHead head, JournalEntry entry);

  /// Whether a transaction that leaves the version counter at `next_version` needs an entry even without changes.
  static bool NeedsVersions(const JournalHead& head, std::int64_t next_version) {
    return next_version > head.next_version + kUnjournaledVersions;
  }

  /// When to begin the next entry: within the budget, and a moment after the last one.
  MonotonicTime NextTurn() const;

 private:
  Journal& journal_;
  PendingEntry& pending_;
  const std::string id_;
  const Duration interval_;

  mutable Mutex mutex_;
  MonotonicTime spent_until_ LS_GUARDED_BY(mutex_);
  MonotonicTime gathered_at_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
};

/// The error for a working copy that has lost the journal to the holder of `head`.
Status DeposedError(const JournalHead& head);

}  // namespace lakestream

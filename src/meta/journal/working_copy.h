#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "lakestream/task.h"
#include "meta/journal/journal_entry.h"
#include "runtime/op_context.h"

namespace lakestream {

/// Changes to apply, and the head that they lead to. Null: nothing.
using JournalUpdate = std::shared_ptr<const JournalEntry>;

/// The persistent records of a working copy at one moment.
class RecordCursor {
 public:
  virtual ~RecordCursor() = default;
  virtual const JournalHead& head() const = 0;
  /// About 1 MiB of records, as puts. Empty at the end.
  virtual Task<Result<std::vector<RecordEffect>>> Next() = 0;
};

/// The records that the journal leads to, as the processes of one machine share them. Thread safety: any thread.
class WorkingCopy {
 public:
  using Step = std::function<Task<Result<JournalUpdate>>(JournalHead)>;

  virtual ~WorkingCopy() = default;

  virtual Task<Result<JournalHead>> Head(OpContext context) = 0;
  /// With the write lock, applies the result of JournalWriter::Recover and then that of `step`, each atomically.
  /// `step` may be called more than once, but not after this has returned.
  virtual Task<Status> Advance(OpContext context, Step step) = 0;
  virtual Task<Result<std::unique_ptr<RecordCursor>>> OpenCursor(OpContext context) = 0;
  /// Grows before a write of this process returns indeterminate.
  virtual std::uint64_t indeterminate_writes() const = 0;

  /// Advance, whatever the head.
  Task<Status> Apply(OpContext context, JournalUpdate update) {
    return Advance(std::move(context), [update](const JournalHead& /*head*/) { return Return(update); });
  }

 private:
  static Task<Result<JournalUpdate>> Return(JournalUpdate update) { co_return update; }
};

}  // namespace lakestream

#pragma once

#include <memory>
#include <string>

#include "meta/journal/copy_folder.h"
#include "meta/journal/journal_writer.h"
#include "meta/journal/working_copy.h"
#include "meta/lmdb/lmdb_metadata_store.h"

namespace lakestream {

/// An unsynced LMDB store that journals each commit first. Its writing thread, which is one of the blocking pool, waits
/// for the bucket with the write lock held. Thread safety: any thread.
class LmdbWorkingCopy final : public WorkingCopy {
 public:
  static Task<Result<std::unique_ptr<LmdbWorkingCopy>>> Open(std::shared_ptr<Journal> journal,
                                                             std::unique_ptr<CopyFolder> folder, bool create,
                                                             double entries_per_second);
  class Replication;
  LmdbWorkingCopy(std::shared_ptr<Replication> replication, std::unique_ptr<LmdbMetadataStore> store)
      : replication_(std::move(replication)), store_(std::move(store)) {}

  LmdbMetadataStore& store() { return *store_; }
  CopyFolder& folder();
  JournalWriter& writer();

  Task<Result<JournalHead>> Head(OpContext context) override;
  Task<Status> Advance(OpContext context, Step step) override;
  Task<Result<std::unique_ptr<RecordCursor>>> OpenCursor(OpContext context) override;
  std::uint64_t indeterminate_writes() const override { return store_->indeterminate_writes(); }

 private:
  const std::shared_ptr<Replication> replication_;
  const std::unique_ptr<LmdbMetadataStore> store_;
};

/// The records of a file that MetadataAdmin::CopyTo wrote. The head has only the counters.
Task<Result<std::unique_ptr<RecordCursor>>> OpenFileCursor(Runtime& runtime, std::string file);

}  // namespace lakestream

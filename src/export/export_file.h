#pragma once

#include <cstdint>
#include <future>
#include <memory>

#include "export/checkpoint.h"
#include "export/table/table_writer.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// One file of an export while it is written. Nothing is visible before Commit. A block is encoded on the runtime's
/// blocking pool while the caller prepares the next. Blocks; not thread-safe; not for threads of the runtime.
class ExportFile {
 public:
  /// The file is full at about `target_bytes`.
  ExportFile(Runtime& runtime, ObjectStore& store, std::int64_t number, std::int64_t target_bytes);
  /// Abandons the file unless it was committed.
  ~ExportFile();
  ExportFile(const ExportFile&) = delete;
  ExportFile& operator=(const ExportFile&) = delete;

  Status Append(RowBlock block);
  bool full() const { return full_; }
  /// False if such a block belongs in a new file: the first block decides a file's encodings (see TableFileWriter).
  bool Accepts(bool oversized) const;
  const RowCounts& counts() const { return counts_; }

  /// Publishes the file with the checkpoint after its rows, and returns its size. Errors: as CommitExportFile.
  /// Requires: Append was called.
  Result<std::int64_t> Commit(const ExportCheckpoint& checkpoint);

 private:
  Status AwaitEncoder();
  Status Upload(BufferChain bytes);

  Runtime& runtime_;
  ObjectStore& store_;
  const std::int64_t number_;
  const std::int64_t target_bytes_;
  TableFileWriter writer_;  // belongs to the pool while encoding_ is valid
  std::future<Status> encoding_;
  std::unique_ptr<ObjectUpload> upload_;
  RowCounts counts_;
  bool full_ = false;
  bool started_oversized_ = false;
  int ordinary_blocks_ = 0;  // since the last oversized one
};

}  // namespace lakestream

#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "codec/compression/compression.h"
#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/compactor/file_uploads.h"
#include "log/log_entry.h"
#include "log/log_homes.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Writes one compacted file and its companion (specification, "Compacted objects"): in one PUT each, or the file in
/// parts where it is larger than one. Uploads run in the background. Memory: a part, and the rows of the companion.
/// One caller at a time.
class CompactedFileWriter {
 public:
  struct Options {
    std::int64_t part_bytes = std::int64_t{8} << 20;
    Compression compression = Compression::kZstd;
    int zstd_level = 1;
    double min_compression_saving = 0;  ///< see CompactorOptions
  };

  /// `name`: of the file, below `home`. `uploads` outlives the writer. Errors: invalid_argument (a home that no file
  /// can be written for).
  static Result<std::unique_ptr<CompactedFileWriter>> Open(Runtime& runtime, FileUploads& uploads,
                                                           const Options& options, const LogHome& home,
                                                           std::string name);
  ~CompactedFileWriter();

  /// Adds entries, each at the end of the one before. Errors: of the store, resource_exhausted, invalid_argument (not
  /// such entries); the file is lost then.
  Task<Status> Add(OpContext context, std::vector<LogEntry> entries);
  /// Encodes the rest. The future is ok once both objects are durable, and may outlive the writer. Requires: at least
  /// one entry. Errors: as those of Add.
  Task<Result<Future<Status>>> Finish(OpContext context);
  /// Removes what was uploaded of a file that is not finished, as far as that can be done now.
  Task<void> Abandon(OpContext context);

  const std::string& name() const { return name_; }
  std::int64_t bytes() const { return bytes_; }  ///< encoded, of both

 private:
  struct Rows;
  CompactedFileWriter(Runtime& runtime, FileUploads& uploads, const Options& options, const LogHome& home,
                      std::string name, std::shared_ptr<Rows> rows);

  Runtime& runtime_;
  FileUploads& uploads_;
  const Options options_;
  const std::string name_;
  const FileUploads::FilePtr file_;
  std::shared_ptr<Rows> rows_;  ///< shared with what runs on the blocking pool, which may outlive this
  std::int64_t bytes_ = 0;
};

}  // namespace lakestream

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "format/companion.h"
#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/reader/extent_cache.h"
#include "log/reader/value_cache.h"
#include "objstore/object_store.h"
#include "parquet/parquet_file.h"
#include "runtime/runtime.h"

namespace lakestream {

using CompanionPtr = std::shared_ptr<const Companion>;

/// The end of a compacted file, decoded. Never changes.
struct CompactedTail {
  ParquetFile file;
  /// The file itself, if all of it came along. The cache keeps it only up to kParquetFirstTail bytes.
  Buffer whole;
};
using CompactedTailPtr = std::shared_ptr<const CompactedTail>;

/// Fetches companions and Parquet files from the compacted root, and keeps what it decoded as long as the budget allows:
/// each companion, each footer and each run of pages goes on its own. Concurrent readers of one thing share one GET. One
/// row, with nothing kept, costs the companion (one GET where it has at most kCompanionPiece bytes), the file's end (one
/// suffix read of kParquetFirstTail) and one GET of its page. Thread safety: any thread.
class CompactedFileCache {
 public:
  static constexpr std::uint64_t kCompanionPiece = std::uint64_t{4} << 20;
  /// Pages that follow each other come in one GET up to so many bytes.
  static constexpr std::uint64_t kMostAtOnce = std::uint64_t{8} << 20;
  /// A file with up to this much payload is worth fetching whole.
  static constexpr std::int64_t kSmallFileBytes = std::int64_t{1} << 20;

  /// `background` may be null. All outlive this.
  CompactedFileCache(Runtime& runtime, ObjectStore& store, CacheBudget& budget, BackgroundTasks* background = nullptr);

  /// The rows of the file `path`, from the companion beside it. `max_rows`: as many as the file can have.
  /// Errors: not_found, corrupt, unavailable.
  Task<Result<CompanionPtr>> Rows(OpContext context, std::string path, std::size_t max_rows);

  /// If `payload_bytes` is not 0, the request to a bucket is long enough for a whole file with that much payload.
  /// Errors: not_found; those of ParquetFile::Open; unavailable.
  Task<Result<CompactedTailPtr>> Tail(OpContext context, std::string path, std::uint64_t payload_bytes = 0);

  /// The payloads of rows [first, first + count), each of the size that its row tells. Takes no more memory than they
  /// and one page. Requires: `rows` and `tail` are those of the path, with as many rows as each other, and have these.
  /// With `ahead`, only fills the cache and returns no payloads.
  /// Errors: not_found, unavailable; those of ParquetFile::DecodeRows; corrupt where a payload has another size.
  Task<Result<std::vector<Buffer>>> Payloads(OpContext context, std::string path, CompanionPtr rows,
                                             CompactedTailPtr tail, std::int64_t first, std::int64_t count,
                                             bool ahead = false);

  /// Whether the file's companion and footer outlast the cached pages (CacheBudget::ProtectLocked).
  void Protect(const std::string& path, bool protect);
  /// Drops all that is kept of the file and its companion.
  void Forget(const std::string& path);

 private:
  Task<Result<CompanionPtr>> FetchRows(OpContext context, std::string path, std::size_t max_rows);
  Task<Result<CompactedTailPtr>> FetchTail(OpContext context, std::string path, std::uint64_t first_bytes);
  Task<Result<std::vector<Buffer>>> FetchPages(OpContext context, std::string path, CompanionPtr rows,
                                               CompactedTailPtr tail, ExtentCache::Range range);
  Task<Result<Buffer>> FetchRange(OpContext context, std::string path, CompactedTailPtr tail, ParquetRange range);

  Runtime& runtime_;
  ObjectStore& store_;
  ValueCache<Companion> rows_;
  ValueCache<CompactedTail> tails_;
  ExtentCache pages_;  ///< by row; one buffer per row
};

}  // namespace lakestream

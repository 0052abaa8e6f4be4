#include "iceberg/data_writer.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "export/table/iceberg_rows.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

/// A row group of ExportFile.
constexpr std::int64_t kMaxUnwrittenBytes = std::int64_t{16} << 20;

}  // namespace

Status DataWriter::Write(const TablePartition& partition, RowBlock block) {
  const bool nan = HasNan(block);
  if (file_ != nullptr &&
      (partition != partition_ || file_->full() || !file_->Accepts(block.oversized) || (nan && !takes_nan_))) {
    LS_TRY(Close());
  }
  const TableFiles& files = table_.files();
  unwritten_bytes_ = (file_ == nullptr ? 0 : std::min(unwritten_bytes_, kMaxUnwrittenBytes)) + BlockBytes(block);
  // Committing before the room runs out lets retention free some.
  cramped_ = !Wait(files.CheckRoom(3 * unwritten_bytes_)).ok();
  if (cramped_) LS_TRY(Wait(files.CheckRoom(unwritten_bytes_)));
  if (file_ == nullptr) {
    name_ = NewFileName(table_.runtime().random, "data", commit_, suffix_);
    partition_ = partition;
    takes_nan_ = nan;
    file_ = std::make_unique<ExportFile>(table_.runtime(), files.context, files.store->objects(), files.KeyOf(name_),
                                         file_bytes_, /*for_iceberg=*/true);
  }
  return file_->Append(std::move(block));
}

Status DataWriter::Close() {
  if (file_ == nullptr) return OkStatus();
  const auto publish = [this](ObjectUpload& upload) { return upload.Complete(table_.files().context); };
  Result<FileStats> stats = std::exchange(file_, nullptr)->Commit(kCommitProperty, std::to_string(commit_), publish);
  // A file that no snapshot refers to is not part of the table, whether it exists or not.
  if (stats.status().code() == StatusCode::kIndeterminate) return stats.status().As(StatusCode::kUnavailable);
  LS_TRY(stats.status());
  closed_bytes_ += stats->bytes;
  ManifestEntry& entry = files_.emplace_back();
  entry.path = table_.files().UriOf(name_);
  entry.spec_id = partition_.spec_id;
  entry.partition = partition_.key;
  entry.stats = *std::move(stats);
  return OkStatus();
}

}  // namespace lakestream::iceberg

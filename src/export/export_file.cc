#include "export/export_file.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "export/export_folder.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

constexpr std::int64_t kRowGroupBytes = std::int64_t{16} << 20;
// Bounds the footer, and the work that a crash loses, where data compresses very well.
constexpr int kMaxRowGroupsPerFile = 64;
// Ordinary records get their statistics back soon, without a new file for every change of size.
constexpr int kMaxOrdinaryBlocksAfterOversized = 16;

}  // namespace

ExportFile::ExportFile(Runtime& runtime, ObjectStore& store, std::int64_t number, std::int64_t target_bytes)
    : runtime_(runtime),
      store_(store),
      number_(number),
      target_bytes_(target_bytes),
      writer_(std::min(kRowGroupBytes, target_bytes)) {}

ExportFile::~ExportFile() {
  (void)AwaitEncoder();
  // What a failed abort leaves is invisible, and a later run removes it.
  if (upload_ != nullptr) (void)Wait(upload_->Abort(OpContext()));
}

Status ExportFile::AwaitEncoder() { return encoding_.valid() ? encoding_.get() : OkStatus(); }

Status ExportFile::Upload(BufferChain bytes) {
  if (bytes.size() == 0) return OkStatus();
  if (upload_ == nullptr) {
    LS_ASSIGN(upload_, Wait(store_.StartUpload(OpContext(), ExportFileName(number_), PutMode::kCreate)));
  }
  return Wait(upload_->Append(OpContext(), std::move(bytes)));
}

bool ExportFile::Accepts(bool oversized) const {
  if (counts_.rows == 0) return true;
  if (!started_oversized_) return !oversized;
  return oversized || ordinary_blocks_ < kMaxOrdinaryBlocksAfterOversized;
}

Status ExportFile::Append(RowBlock block) {
  LS_TRY(AwaitEncoder());
  if (counts_.rows == 0) started_oversized_ = block.oversized;
  ordinary_blocks_ = block.oversized ? 0 : ordinary_blocks_ + 1;
  counts_ += block.counts;
  const bool in_background = !block.oversized;
  // Overlapping an oversized block with the next one would hold both in memory.
  if (!in_background) LS_TRY(writer_.Write(std::exchange(block, RowBlock())));
  BufferChain encoded = writer_.TakeOutput();
  full_ = writer_.file_bytes() >= target_bytes_ || writer_.finished_row_groups() >= kMaxRowGroupsPerFile;
  if (in_background) {
    const auto done = std::make_shared<std::promise<Status>>();
    encoding_ = done->get_future();
    runtime_.blocking.Submit([this, done, rows = std::move(block)] { done->set_value(writer_.Write(rows)); });
  }
  return Upload(std::move(encoded));
}

Result<std::int64_t> ExportFile::Commit(const ExportCheckpoint& checkpoint) {
  LS_TRY(AwaitEncoder());
  LS_TRY(writer_.Finish(kExportCheckpointKey, EncodeExportCheckpoint(checkpoint)));
  LS_TRY(Upload(writer_.TakeOutput()));
  LS_TRY(Wait(CommitExportFile(OpContext(), store_, *upload_, number_)));
  upload_.reset();
  return writer_.file_bytes();
}

}  // namespace lakestream

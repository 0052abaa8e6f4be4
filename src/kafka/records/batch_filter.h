#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kafka/records/batch_header.h"
#include "lakestream/buffer.h"
#include "lakestream/status.h"

namespace lakestream::kafka {

/// Makes a batch of some of the records of another, which keep their bytes and offset deltas. The result has the same
/// codec, names no producer, and ends at its last record. If offsets are missing, its base offset is kBatchWithGaps.
class BatchFilter {
 public:
  /// Requires: magic 2. `batch` outlives this.
  BatchFilter(ByteSpan batch, const BatchHeader& header) : batch_(batch.first(header.size_bytes)), header_(header) {}

  /// In order. `encoded`, from RecordCursor::encoded, must live until Finish.
  void Keep(ByteSpan encoded, std::int32_t offset_delta, std::int64_t timestamp_ms);

  std::int32_t record_count() const { return count_; }
  std::int32_t offsets() const { return last_delta_ + 1; }
  std::int64_t max_timestamp() const { return max_timestamp_; }
  /// Requires: record_count() > 0. Errors: resource_exhausted.
  Result<std::string> Finish() const;

 private:
  const ByteSpan batch_;
  const BatchHeader header_;
  std::vector<ByteSpan> runs_;
  std::int32_t count_ = 0;
  std::int32_t last_delta_ = -1;
  std::int64_t max_timestamp_ = -1;
};

/// The records of a message of magic 0 or 1 as a batch of magic 2. Requires: CheckBatch took it.
/// Errors: corrupt, resource_exhausted.
Result<Buffer> ConvertToBatch(ByteSpan message, const BatchHeader& header, const BatchSource& source);

}  // namespace lakestream::kafka

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "lakestream/buffer.h"
#include "lakestream/compression.h"
#include "lakestream/entry.h"
#include "lakestream/record.h"
#include "lakestream/status.h"
#include "lakestream/types.h"

namespace lakestream::api {
struct Access;
}  // namespace lakestream::api

namespace lakestream::kafka {

/// A valid entry payload for Binding::kKafka: one or more record batches. Immutable and cheap to copy.
class RecordBatch {
 public:
  /// Validates batches from a Kafka producer, down to each record. Errors: invalid_argument, resource_exhausted (too
  /// large when decompressed), unimplemented.
  static Result<RecordBatch> Parse(Buffer payload);

  /// The encoded bytes.
  const Buffer& payload() const { return payload_; }
  /// At least 1.
  std::int32_t number_of_records() const { return records_; }

 private:
  friend class RecordBatchBuilder;
  friend struct api::Access;
  RecordBatch(Buffer payload, std::int32_t records) : payload_(std::move(payload)), records_(records) {}
  Buffer payload_;
  std::int32_t records_;
};

/// Builds record batches (magic 2). Not thread-safe.
class RecordBatchBuilder {
 public:
  /// Batches are compressed with `compression`.
  explicit RecordBatchBuilder(Compression compression = Compression::kNone);
  RecordBatchBuilder(RecordBatchBuilder&&) noexcept;
  RecordBatchBuilder& operator=(RecordBatchBuilder&&) noexcept;
  ~RecordBatchBuilder();

  /// Copies a record into the batch. `timestamp_ms` counts from the Unix epoch, or is -1 for none; std::nullopt is a
  /// null key or value. Errors, which leave the batch unchanged: invalid_argument, resource_exhausted (it is full).
  Status Add(std::int64_t timestamp_ms, std::optional<std::string_view> key, std::optional<std::string_view> value,
             std::span<const RecordHeader> headers = std::span<const RecordHeader>());

  /// Records added since the last Finish.
  std::int32_t number_of_records() const;
  /// The size of the batch before compression.
  std::size_t size_bytes() const;

  /// Returns the batch and starts a new one. Errors: invalid_argument (no records), resource_exhausted.
  Result<RecordBatch> Finish();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

/// Iterates over the records of an entry of Binding::kKafka, verifying checksums and decompressing. Not thread-safe.
class RecordIterator {
 public:
  /// Skips the records below `from`. Keeps the entry's payload alive.
  explicit RecordIterator(const LogEntry& entry, Offset from = Offset(0));
  RecordIterator(RecordIterator&&) noexcept;
  RecordIterator& operator=(RecordIterator&&) noexcept;
  ~RecordIterator();

  /// Advances to the next record; false after the last. Errors, which repeat on later calls: corrupt,
  /// resource_exhausted, unimplemented.
  Result<bool> Next();
  /// The current record, valid until the next call to Next. Requires: Next returned true.
  const Record& record() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::kafka

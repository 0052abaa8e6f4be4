#include "lakestream/record_batch.h"

#include <utility>

#include "api/engine_access.h"
#include "api/handle.h"
#include "base/try.h"
#include "bindings/entry_binding.h"
#include "kafka/records/batch_builder.h"
#include "kafka/records/entry_payload.h"

namespace lakestream {

kafka::RecordBatch AssumeValidBatch(Buffer payload, std::int32_t number_of_records) {
  return api::Access::Construct<kafka::RecordBatch>(std::move(payload), number_of_records);
}

}  // namespace lakestream

namespace lakestream::kafka {

Result<RecordBatch> RecordBatch::Parse(Buffer payload) {
  LS_ASSIGN(const std::int32_t records, EntryBindingFor(Binding::kKafka).CountRecords(payload.span()));
  return RecordBatch(std::move(payload), records);
}

struct RecordBatchBuilder::Impl {
  explicit Impl(Compression codec) : compression(codec), builder(codec) {}
  const Compression compression;
  BatchBuilder builder;
};

RecordBatchBuilder::RecordBatchBuilder(Compression compression) : impl_(std::make_unique<Impl>(compression)) {}
RecordBatchBuilder::RecordBatchBuilder(RecordBatchBuilder&&) noexcept = default;
RecordBatchBuilder& RecordBatchBuilder::operator=(RecordBatchBuilder&&) noexcept = default;
RecordBatchBuilder::~RecordBatchBuilder() = default;

Status RecordBatchBuilder::Add(std::int64_t timestamp_ms, std::optional<std::string_view> key,
                               std::optional<std::string_view> value, std::span<const RecordHeader> headers) {
  // Appends do not validate a built batch, so one that readers would refuse to decompress must not be built.
  constexpr std::size_t kMaxFraming = 48;  // the varints of a record or a header
  std::size_t bytes = size_bytes() + kMaxFraming + key.value_or("").size() + value.value_or("").size();
  for (const RecordHeader& header : headers)
    bytes += kMaxFraming + header.key.size() + header.value.value_or("").size();
  if (const std::uint64_t limit = BatchSource().max_uncompressed_bytes; bytes > limit) {
    return ResourceExhausted("record batch is full").With("bytes", bytes).With("limit", limit);
  }
  return impl_->builder.Append(timestamp_ms, key, value, headers);
}

std::int32_t RecordBatchBuilder::number_of_records() const { return impl_->builder.record_count(); }

std::size_t RecordBatchBuilder::size_bytes() const { return impl_->builder.size_bytes(); }

Result<RecordBatch> RecordBatchBuilder::Finish() {
  const std::int32_t records = number_of_records();
  if (records == 0) return InvalidArgument("record batch is empty");
  if (const int codec = static_cast<int>(impl_->compression); codec >= kCompressions) {
    return InvalidArgument("unknown compression").With("compression", codec);
  }
  LS_ASSIGN(Buffer payload, impl_->builder.Finish());
  return RecordBatch(std::move(payload), records);
}

struct RecordIterator::Impl {
  Impl(const LogEntry& source, Offset from)
      : entry(source), reader(entry.payload.span(), entry.header.offset.value(), from.value(), BatchSource()) {}

  Result<bool> Advance() {
    LS_ASSIGN(const bool more, reader.Next(&record));
    const std::int64_t end = entry.header.end().value();
    if (more ? record.offset < end : reader.next_offset() == end) return more;
    return Corrupt("entry's record count does not match its record batches")
        .With("number_of_records", entry.header.number_of_records);
  }

  const LogEntry entry;
  PayloadReader reader;
  Record record;
  Status failure;
};

RecordIterator::RecordIterator(const LogEntry& entry, Offset from) : impl_(std::make_unique<Impl>(entry, from)) {}
RecordIterator::RecordIterator(RecordIterator&&) noexcept = default;
RecordIterator& RecordIterator::operator=(RecordIterator&&) noexcept = default;
RecordIterator::~RecordIterator() = default;

Result<bool> RecordIterator::Next() {
  LS_TRY(impl_->failure);
  Result<bool> more = impl_->Advance();
  if (more.ok()) return more;
  impl_->failure = more.status().With("entry_offset", impl_->entry.header.offset.value());
  return impl_->failure;
}

const Record& RecordIterator::record() const { return impl_->record; }

}  // namespace lakestream::kafka

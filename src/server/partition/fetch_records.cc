#include "server/partition/fetch_records.h"

#include <string>
#include <utility>

#include "base/try.h"
#include "codec/byte_writer.h"
#include "format/ledger.h"
#include "kafka/records/entry_payload.h"
#include "kafka/records/stamp.h"
#include "server/topics/partition_epochs.h"

namespace lakestream::server {
namespace {

/// Base offset, length and leader epoch. The batch's checksum covers none of them.
constexpr std::size_t kPatchedBytes = 16;
/// A smaller batch is copied: that is cheaper than two more I/O vectors, and does not pin its WAL object.
constexpr std::size_t kMinSharedBytes = 4096;

/// Collects new bytes in one buffer, between slices of the entries.
class RecordsBuilder {
 public:
  RecordsBuilder(const PartitionEpochs& epochs, const std::vector<LogEntry>& entries) : epochs_(epochs) {
    std::size_t bytes = 0;
    for (const LogEntry& entry : entries) {
      bytes += entry.payload.size() < kMinSharedBytes ? entry.payload.size() : kPatchedBytes;
    }
    own_.reserve(bytes);
  }

  std::int64_t size() const { return static_cast<std::int64_t>(own_.size() + shared_bytes_); }

  Status Add(const Buffer& payload, std::size_t at, const kafka::BatchHeader& header, Offset offset) {
    const std::size_t bytes = header.size_bytes;
    if (header.magic < 2) {
      LS_ASSIGN(const BufferChain message,
                kafka::AssignOffsets(payload.Slice(at, bytes), offset.value(), kafka::BatchSource()));
      for (const Buffer& part : message.parts()) own_.append(part.text());
      return OkStatus();
    }
    AppendInt64(own_, offset.value());
    AppendInt32(own_, static_cast<std::int32_t>(bytes - kafka::kLengthEnd));
    // By its last offset, because clients pair the epoch with their position after the batch.
    AppendInt32(own_, epochs_.At(offset + header.last_offset_delta));
    if (bytes < kMinSharedBytes) {
      own_.append(payload.text().substr(at + kPatchedBytes, bytes - kPatchedBytes));
    } else {
      shared_.emplace_back(own_.size(), payload.Slice(at + kPatchedBytes, bytes - kPatchedBytes));
      shared_bytes_ += bytes - kPatchedBytes;
    }
    return OkStatus();
  }

  void AddWhole(const Buffer& batch) { own_.append(batch.text()); }

  BufferChain Finish() {
    const Buffer own(std::move(own_));
    BufferChain chain;
    std::size_t at = 0;
    for (auto& [position, slice] : shared_) {
      chain.Append(own.Slice(at, position - at));
      chain.Append(std::move(slice));
      at = position;
    }
    chain.Append(own.Slice(at, own.size() - at));
    return chain;
  }

 private:
  const PartitionEpochs& epochs_;
  std::string own_;
  std::vector<std::pair<std::size_t, Buffer>> shared_;  ///< each with its position in own_
  std::size_t shared_bytes_ = 0;
};

/// False if the limit was reached.
Result<bool> AddEntry(RecordsBuilder& builder, const LogEntry& entry, Offset from, std::int64_t max_bytes,
                      bool at_least_one, BatchIndex* index) {
  Offset offset = entry.header.offset;
  for (std::size_t at = 0; at < entry.payload.size() || offset < entry.header.end();) {
    LS_ASSIGN(const kafka::BatchHeader header,
              kafka::DecodeBatchHeader(entry.payload.span().subspan(at), kafka::BatchSource()));
    const std::int64_t offsets = std::int64_t{header.last_offset_delta} + 1;
    if (header.record_count < 1 || offsets > entry.header.end() - offset || header.record_count > offsets ||
        (header.record_count < offsets && header.base_offset != kafka::kBatchWithGaps)) {
      return Corrupt("record batch does not match the offsets of its entry");
    }
    if (offset + offsets > from) {
      const bool fits = builder.size() + static_cast<std::int64_t>(header.size_bytes) <= max_bytes;
      if (!fits && !(at_least_one && builder.size() == 0)) return false;
      const std::int64_t before = builder.size();
      LS_TRY(builder.Add(entry.payload, at, header, offset));
      if (index != nullptr) {
        index->end = offset.value() + offsets;
        index->batches.push_back({offset.value(), index->end, builder.size() - before, header.record_count < offsets});
      }
    }
    at += header.size_bytes;
    offset = offset + offsets;
  }
  return true;
}

}  // namespace

Result<BufferChain> AssembleRecords(const std::vector<LogEntry>& entries, const PartitionEpochs& epochs, Offset from,
                                    Offset next, std::int64_t max_bytes, bool at_least_one, BatchIndex* index) {
  RecordsBuilder builder(epochs, entries);
  for (const LogEntry& entry : entries) {
    const Result<bool> more = AddEntry(builder, entry, from, max_bytes, at_least_one, index);
    if (!more.ok() && builder.size() == 0) return more.status().With("entry", entry.header.offset.value());
    if (!more.ok() || !*more) return builder.Finish();
  }
  if (next > (entries.empty() ? from : entries.back().header.end())) {
    if (index != nullptr) index->end = next.value();
    const std::int64_t timestamp = entries.empty() ? -1 : entries.back().header.timestamp_ms;
    const Buffer marker =
        kafka::CommitMarker(next.value() - 1, epochs.At(next - 1), kFirstStamp + kMaxSerials - 1, timestamp);
    const bool fits = builder.size() + static_cast<std::int64_t>(marker.size()) <= max_bytes;
    if (fits || (at_least_one && builder.size() == 0)) builder.AddWhole(marker);
  }
  return builder.Finish();
}

}  // namespace lakestream::server

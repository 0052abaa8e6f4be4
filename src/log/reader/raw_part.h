#pragma once

#include <memory>
#include <span>
#include <vector>

#include "log/reader/index_record.h"
#include "log/reader/read_part.h"
#include "log/reader/wal_object_cache.h"

namespace lakestream {

/// The entries of a RAW record from `wanted` on: a section of a WAL object.
class RawPart final : public ReadPart {
 public:
  /// The cache outlives this.
  RawPart(WalObjectCache& objects, LogId log, IndexRecordPtr record, Offset wanted, PartPurpose purpose);

  Offset end() const override { return record_->span.end; }
  std::int64_t records() const override { return records_; }
  std::int64_t bytes() const override { return ProRataBytes(record_->span, records_); }
  std::int64_t entries() const override { return record_->index.entry_count; }
  RawPart* AsRaw() override { return this; }
  const std::string& object() const { return record_->index.location; }

  Task<Status> Open(OpContext context, std::int64_t wanted_bytes) override;
  Status Plan(Offset wanted, model::ReadAllowance& allowance) override;
  Task<Status> Fetch(OpContext context) override;
  Status AppendTo(LogRead* read) override;
  void Forget() override { objects_.Forget(object()); }

  /// Fetch for several planned parts of one object, with coalesced ranges.
  static Task<Status> FetchTogether(OpContext context, std::span<RawPart* const> parts);

 private:
  /// Bytes of the object from `begin` on.
  struct Piece {
    std::uint64_t begin = 0;
    Buffer bytes;
  };

  /// `wanted`: the bytes that the whole read takes from the object.
  void TakePieces(const WalObjectCache::Extents& extents, std::uint64_t wanted);
  Buffer PayloadOf(const model::PlannedEntry& entry) const;

  WalObjectCache& objects_;
  const LogId log_;
  const IndexRecordPtr record_;
  const PartPurpose purpose_;
  const std::int64_t records_;
  std::shared_ptr<const WalSection> section_;
  model::PayloadRange region_;  ///< the payload region, as offsets in the object
  std::vector<model::PlannedEntry> entries_;
  std::vector<model::PayloadRange> ranges_;  ///< of the entries, as offsets in the object
  std::vector<Piece> pieces_;                ///< ascending; they cover the ranges
};

}  // namespace lakestream

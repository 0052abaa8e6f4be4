#pragma once

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "log/reader/index_record.h"
#include "log/reader/part_source.h"

namespace lakestream {

/// The entries of a RAW record from `wanted` on: a section of a WAL object.
class RawPart final : public ReadPart {
 public:
  /// The caches outlive this.
  RawPart(const ReadCaches& caches, LogId log, IndexRecordPtr record, Offset wanted, PartPurpose purpose);

  Offset end() const override { return record_->span.end; }
  std::int64_t records() const override { return records_; }
  std::int64_t bytes() const override { return ProRataBytes(record_->span, records_); }
  std::int64_t entries() const override { return record_->index.entry_count; }
  RawPart* AsRaw() override { return this; }
  const std::string& object() const { return record_->index.location; }
  const IndexRecord& record() const { return *record_; }
  const std::optional<PackMember>& member() const { return member_; }
  /// The key in the WAL root.
  const std::string& stored_object() const { return member_ ? member_->pack : object(); }
  bool WorthReadingAhead(bool many_logs) const override;

  Task<Status> Open(OpContext context, std::int64_t wanted_bytes) override;
  Status Plan(Offset wanted, model::ReadAllowance& allowance) override;
  Task<Status> Fetch(OpContext context) override;
  Status AppendTo(LogRead* read) override;
  void Forget() override { caches_.objects.Forget(object()); }

  // Open and Fetch for several parts of one stored object. They set each part's `status`, and return the first.

  static Task<Status> OpenTogether(OpContext context, std::span<RawPart*> parts, std::int64_t wanted_bytes, bool lagging);
  static Task<Status> FetchTogether(OpContext context, std::span<RawPart* const> parts, bool lagging);

 private:
  static Task<Status> OpenMembers(OpContext context, std::span<RawPart*> parts, bool lagging);
  static Task<Status> OpenSections(OpContext context, std::span<RawPart*> parts, std::int64_t wanted_bytes, bool lagging);
  static std::uint64_t EstimateGaps(std::span<RawPart* const> parts, std::uint64_t wanted_bytes);
  Status TakeSection(const Result<FetchedObjectPtr>& opened);
  model::PayloadRange RangeOf(const model::PlannedEntry& entry) const;

  const ReadCaches& caches_;
  const LogId log_;
  const IndexRecordPtr record_;
  const std::optional<PackMember> member_;
  const PartPurpose purpose_;
  const std::int64_t records_;
  std::shared_ptr<const WalSection> section_;
  model::PayloadRange region_;  ///< the payload region, as offsets in the object
  std::vector<model::PlannedEntry> entries_;
  Buffer member_bytes_;           ///< a member is read whole when it is opened
  std::vector<Buffer> payloads_;  ///< of the entries, in an ordinary object
};

}  // namespace lakestream

#include "log/reader/raw_part.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "log/reader/missing_object.h"

namespace lakestream {

RawPart::RawPart(const ReadCaches& caches, LogId log, IndexRecordPtr record, Offset wanted, PartPurpose purpose)
    : caches_(caches),
      log_(log),
      record_(std::move(record)),
      member_(PackMember::Parse(object())),
      purpose_(purpose),
      records_(record_->span.end - std::max(wanted, record_->span.start)) {}

bool RawPart::WorthReadingAhead(bool many_logs) const {
  constexpr std::int64_t kSmallSection = 256 << 10;
  return !member_ && (!many_logs || record_->span.bytes >= kSmallSection);
}

Status RawPart::TakeSection(const Result<FetchedObjectPtr>& opened) {
  if (opened.status().code() == StatusCode::kNotFound) return MissingObject(object());
  LS_TRY(opened.status());
  const WalHeader& header = (*opened)->header;
  WalSection legacy;
  const Result<const WalSection*> section = model::SectionOfRecord(record_->index, header, log_, &legacy);
  if (!section.ok()) return section.status().With("offset", record_->span.start.value());
  region_ = model::PayloadRange{header.header_size, header.header_size + header.payload_size};
  // A read holds many parts at once, and must not keep the sections of many other logs alive outside the cache.
  constexpr std::size_t kMaxSharedSections = 8;
  if (*section != &legacy && header.index.sections.size() <= kMaxSharedSections) {
    section_ = std::shared_ptr<const WalSection>(*opened, *section);
  } else {
    section_ = std::make_shared<const WalSection>(**section);
  }
  return OkStatus();
}

/// Sections lie in the order of their logs, so the logs between the wanted ones are taken to have sections of the same
/// size. Many of them may have none, so a gap counts for only a few. That bounds the cost of a wrong guess.
std::uint64_t RawPart::EstimateGaps(std::span<RawPart* const> parts, std::uint64_t wanted_bytes) {
  constexpr std::int64_t kMaxLogsInGap = 8;
  constexpr std::uint64_t kMaxClosedGap = 1 << 20;  // as in model::PlanFetch
  std::vector<std::int64_t> logs;
  for (const RawPart* part : parts) logs.push_back(part->log_.value());
  std::ranges::sort(logs);
  const std::uint64_t section = std::min(wanted_bytes / parts.size(), kMaxClosedGap + 1);
  std::uint64_t bytes = 0;
  for (std::size_t i = 1; i < logs.size(); ++i) {
    const std::uint64_t gap = section * std::clamp<std::int64_t>(logs[i] - logs[i - 1] - 1, 0, kMaxLogsInGap);
    if (gap <= kMaxClosedGap) bytes += gap;
  }
  return bytes;
}

Task<Status> RawPart::OpenSections(OpContext context, std::span<RawPart*> parts, std::int64_t wanted_bytes,
                                   bool lagging) {
  Result<FetchedObjectPtr> opened = FetchedObjectPtr();
  std::optional<std::int64_t> opened_size;
  const std::uint64_t gap_bytes = parts.size() > 1 ? EstimateGaps(parts, static_cast<std::uint64_t>(wanted_bytes)) : 0;
  for (RawPart* part : parts) {
    const EntryIndexValue& index = part->record_->index;
    if (std::exchange(opened_size, index.file_size) != index.file_size || (opened.ok() && !(*opened)->Covers(part->log_))) {
      WalOpenRequest request;
      request.name = index.location;
      request.region_bytes = static_cast<std::uint64_t>(index.file_size);
      request.log = part->log_;
      request.header_estimate = model::EstimateWalHeader(index);
      request.purpose = lagging ? PartPurpose::kBacklog : part->purpose_;
      if (part->purpose_ != PartPurpose::kHeaders) {
        request.section_bytes = static_cast<std::uint64_t>(std::max(wanted_bytes, index.entry_size_bytes));
        request.wanted_bytes = static_cast<std::uint64_t>(wanted_bytes);
        request.gap_bytes = gap_bytes;
      }
      Task<Result<FetchedObjectPtr>> opening = part->caches_.objects.Open(context, std::move(request));
      opened = co_await opening;
    }
    part->status = part->TakeSection(opened);
  }
  co_return parts.front()->status;
}

Task<Status> RawPart::OpenMembers(OpContext context, std::span<RawPart*> parts, bool lagging) {
  std::ranges::sort(parts, {}, [](const RawPart* part) { return part->member_->offset; });
  std::vector<PackReader::Wanted> members;
  for (const RawPart* part : parts) {
    if (members.empty() || *members.back().location != part->object()) members.push_back({&*part->member_, &part->object()});
  }
  const bool ahead = parts.front()->purpose_ == PartPurpose::kReadAhead;
  const PartPurpose purpose = ahead ? PartPurpose::kReadAhead : lagging ? PartPurpose::kBacklog : PartPurpose::kEntries;
  co_await parts.front()->caches_.packs.Read(std::move(context), members, purpose);
  if (ahead) co_return OkStatus();
  const auto decode = [](const PackReader::Wanted& member) -> Result<FetchedObjectPtr> {
    LS_TRY(member.bytes.status());
    auto directory = std::make_shared<FetchedObject>();
    LS_ASSIGN(directory->header, DecodeWalHeader(member.bytes->span(), member.bytes->size(), *member.location));
    return FetchedObjectPtr(std::move(directory));
  };
  auto part = parts.begin();
  for (const PackReader::Wanted& member : members) {
    const Result<FetchedObjectPtr> directory = decode(member);
    for (; part != parts.end() && (*part)->object() == *member.location; ++part) {
      (*part)->status = (*part)->TakeSection(directory);
      if (directory.ok()) (*part)->member_bytes_ = *member.bytes;
    }
  }
  co_return parts.front()->status;
}

Task<Status> RawPart::OpenTogether(OpContext context, std::span<RawPart*> parts, std::int64_t wanted_bytes, bool lagging) {
  // Only a damaged location names a whole pack.
  const auto others = std::ranges::partition(parts, [](const RawPart* part) { return part->member_.has_value(); });
  if (others.size() == parts.size()) return OpenSections(std::move(context), parts, wanted_bytes, lagging);
  for (RawPart* part : others) part->status = Corrupt("an index record names a pack without a member").With("object", part->object());
  return OpenMembers(std::move(context), parts.first(parts.size() - others.size()), lagging);
}

Task<Status> RawPart::Open(OpContext context, std::int64_t wanted_bytes) {
  RawPart* self = this;
  co_return co_await OpenTogether(std::move(context), std::span(&self, 1), wanted_bytes, false);
}

Status RawPart::Plan(Offset wanted, model::ReadAllowance& allowance) {
  entries_ = model::PlanEntries(record_->span, *section_, wanted, allowance);
  return OkStatus();
}

model::PayloadRange RawPart::RangeOf(const model::PlannedEntry& entry) const {
  const std::uint64_t begin = region_.begin + static_cast<std::uint64_t>(entry.payload_offset);
  return {begin, begin + static_cast<std::uint64_t>(purpose_ == PartPurpose::kHeaders ? 0 : entry.payload_size)};
}

Task<Status> RawPart::Fetch(OpContext context) {
  RawPart* const self = this;
  co_return co_await FetchTogether(std::move(context), std::span(&self, 1), false);
}

Task<Status> RawPart::FetchTogether(OpContext context, std::span<RawPart* const> parts, bool lagging) {
  const RawPart& first = *parts.front();
  std::uint64_t object_bytes = 0;
  std::vector<model::PayloadRange> ranges;
  for (const RawPart* part : parts) {
    if (part->member_ || part->purpose_ == PartPurpose::kHeaders) continue;
    for (const model::PayloadRange& range : model::PlanRanges(part->entries_, 0)) {
      ranges.push_back({part->region_.begin + range.begin, part->region_.begin + range.end});
    }
    // The parts may have seen different copies of a damaged header.
    object_bytes = std::max(object_bytes, part->region_.end);
  }
  if (ranges.empty()) co_return OkStatus();
  if (parts.size() > 1) ranges = model::MergeRanges(std::move(ranges), 0);
  const std::uint64_t max_pinned = 16 * model::BytesOfRanges(ranges);
  Task<Result<WalObjectCache::Extents>> fetch = first.caches_.objects.Payloads(
      std::move(context), first.object(), object_bytes, std::move(ranges), lagging ? PartPurpose::kBacklog : first.purpose_);
  const Result<WalObjectCache::Extents> extents = co_await fetch;
  for (RawPart* part : parts) {
    part->status = extents.status().code() == StatusCode::kNotFound ? MissingObject(first.object()) : extents.status();
    if (!extents.ok() || part->purpose_ == PartPurpose::kReadAhead) continue;
    part->payloads_.reserve(part->entries_.size());
    for (const model::PlannedEntry& entry : part->entries_) {
      part->payloads_.push_back(BytesOfExtents(*extents, part->RangeOf(entry), max_pinned));
    }
  }
  co_return first.status;
}

Status RawPart::AppendTo(LogRead* read) {
  if (entries_.empty()) return OkStatus();
  read->places.push_back(EntryPlace{entries_.front().offset, {record_, &object()}, FileType::kRaw});
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    const model::PlannedEntry& entry = entries_[i];
    LogEntryHeader header;
    header.offset = entry.offset;
    header.number_of_records = entry.records;
    header.timestamp_ms = record_->created_ms;
    header.entry_size = entry.payload_size;
    header.cumulative_size = entry.cumulative_size;
    read->next = header.end();
    Buffer payload;
    if (const model::PayloadRange range = RangeOf(entry); range.begin < range.end) {
      payload = member_ ? member_bytes_.Slice(range.begin, range.end - range.begin) : std::move(payloads_[i]);
      // A small section must not keep its member in memory.
      if (std::ssize(member_bytes_) > 8 * record_->span.bytes) payload = Buffer::CopyOf(payload.span());
    }
    read->entries.push_back(LogEntry{header, std::move(payload)});
  }
  return OkStatus();
}

}  // namespace lakestream

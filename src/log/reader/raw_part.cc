#include "log/reader/raw_part.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "log/reader/missing_object.h"

namespace lakestream {
namespace {

/// A read that takes less than this fraction of a buffer gets copies, so that a small result does not pin a large one.
constexpr std::uint64_t kMaxPinFactor = 16;

}  // namespace

RawPart::RawPart(WalObjectCache& objects, LogId log, IndexRecordPtr record, Offset wanted, PartPurpose purpose)
    : objects_(objects),
      log_(log),
      record_(std::move(record)),
      purpose_(purpose),
      records_(record_->span.end - std::max(wanted, record_->span.start)) {}

Task<Status> RawPart::Open(OpContext context, std::int64_t wanted_bytes) {
  const EntryIndexValue& index = record_->index;
  WalOpenRequest request;
  request.name = index.location;
  request.region_bytes = static_cast<std::uint64_t>(index.file_size);
  request.log = log_;
  request.header_estimate = model::EstimateWalHeader(index);
  request.ahead = purpose_ == PartPurpose::kReadAhead;
  if (purpose_ != PartPurpose::kHeaders) {
    request.section_bytes = static_cast<std::uint64_t>(std::max(wanted_bytes, index.entry_size_bytes));
    request.wanted_bytes = static_cast<std::uint64_t>(wanted_bytes);
  }
  Task<Result<FetchedObjectPtr>> opening = objects_.Open(std::move(context), std::move(request));
  Result<FetchedObjectPtr> opened = co_await opening;
  if (opened.status().code() == StatusCode::kNotFound) co_return MissingObject(index.location);
  LS_CO_ASSIGN(const FetchedObjectPtr directory, std::move(opened));
  const WalHeader& header = directory->header;
  WalSection legacy;
  const Result<const WalSection*> section = model::SectionOfRecord(index, header, log_, &legacy);
  if (!section.ok()) co_return section.status().With("offset", record_->span.start.value());
  region_ = model::PayloadRange{header.header_size, header.header_size + header.payload_size};
  // A read holds many parts at once, and must not keep the sections of other logs alive outside the cache.
  if (header.index.sections.size() == 1) {
    section_ = std::shared_ptr<const WalSection>(directory, *section);
  } else {
    section_ = std::make_shared<const WalSection>(**section);
  }
  co_return OkStatus();
}

Status RawPart::Plan(Offset wanted, model::ReadAllowance& allowance) {
  entries_ = model::PlanEntries(record_->span, *section_, wanted, allowance);
  if (purpose_ != PartPurpose::kHeaders) ranges_ = model::PlanRanges(entries_, 0);
  for (model::PayloadRange& range : ranges_) {
    range.begin += region_.begin;
    range.end += region_.begin;
  }
  return OkStatus();
}

Task<Status> RawPart::Fetch(OpContext context) {
  RawPart* const self = this;
  co_return co_await FetchTogether(std::move(context), std::span(&self, 1));
}

Task<Status> RawPart::FetchTogether(OpContext context, std::span<RawPart* const> parts) {
  const RawPart& first = *parts.front();
  model::PayloadRange region = first.region_;
  std::vector<model::PayloadRange> ranges;
  for (const RawPart* part : parts) {
    ranges.insert(ranges.end(), part->ranges_.begin(), part->ranges_.end());
    // The parts may have seen different copies of a damaged header.
    region.begin = std::min(region.begin, part->region_.begin);
    region.end = std::max(region.end, part->region_.end);
  }
  if (ranges.empty()) co_return OkStatus();
  const bool ahead = first.purpose_ == PartPurpose::kReadAhead;
  if (parts.size() > 1) ranges = model::MergeRanges(std::move(ranges), 0);
  const std::uint64_t wanted = model::BytesOfRanges(ranges);
  Task<Result<WalObjectCache::Extents>> fetch =
      first.objects_.Payloads(std::move(context), first.object(), region, first.log_, std::move(ranges), ahead);
  const Result<WalObjectCache::Extents> extents = co_await fetch;
  if (extents.status().code() == StatusCode::kNotFound) co_return MissingObject(first.object());
  if (!extents.ok() || ahead) co_return extents.status();
  for (RawPart* part : parts) part->TakePieces(*extents, wanted);
  co_return OkStatus();
}

void RawPart::TakePieces(const WalObjectCache::Extents& extents, std::uint64_t wanted) {
  for (const model::PayloadRange& range : ranges_) {
    auto at = std::ranges::upper_bound(extents, range.begin, {}, [](const auto& extent) { return extent->range.end; });
    for (; at != extents.end() && (*at)->range.begin < range.end; ++at) {
      const Buffer& all = (*at)->data.front();
      const std::uint64_t begin = std::max(range.begin, (*at)->range.begin);
      const Buffer slice = all.Slice(begin - (*at)->range.begin, std::min(range.end, (*at)->range.end) - begin);
      pieces_.push_back(Piece{begin, wanted * kMaxPinFactor < all.size() ? Buffer::CopyOf(slice.span()) : slice});
    }
  }
}

Buffer RawPart::PayloadOf(const model::PlannedEntry& entry) const {
  if (entry.payload_size == 0 || purpose_ == PartPurpose::kHeaders) return Buffer();
  const auto size = static_cast<std::size_t>(entry.payload_size);
  const std::uint64_t begin = region_.begin + static_cast<std::uint64_t>(entry.payload_offset);
  auto piece = std::ranges::upper_bound(pieces_, begin, {}, &Piece::begin);
  LS_INVARIANT(piece != pieces_.begin(), "a planned payload lies in a planned range");
  --piece;
  std::size_t skip = begin - piece->begin;
  if (skip + size <= piece->bytes.size()) return piece->bytes.Slice(skip, size);
  BufferChain chain;
  for (; chain.size() < size; ++piece, skip = 0) {
    LS_INVARIANT(piece != pieces_.end(), "a planned payload lies in a planned range");
    chain.Append(piece->bytes.Slice(skip, std::min(piece->bytes.size() - skip, size - chain.size())));
  }
  return chain.Flatten();
}

Status RawPart::AppendTo(LogRead* read) {
  if (entries_.empty()) return OkStatus();
  read->places.push_back(EntryPlace{entries_.front().offset, {record_, &object()}, FileType::kRaw});
  for (const model::PlannedEntry& entry : entries_) {
    LogEntryHeader header;
    header.offset = entry.offset;
    header.number_of_records = entry.records;
    header.timestamp_ms = record_->created_ms;
    header.entry_size = entry.payload_size;
    header.cumulative_size = entry.cumulative_size;
    read->next = header.end();
    read->entries.push_back(LogEntry{header, PayloadOf(entry)});
  }
  return OkStatus();
}

}  // namespace lakestream

#include "log/reader/compacted_part.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "runtime/when_all.h"

namespace lakestream {

CompactedPart::CompactedPart(Runtime& runtime, CompactedFiles& files, LogId log, IndexRecordPtr record, std::size_t i,
                             Offset wanted, PartPurpose purpose)
    : runtime_(runtime),
      files_(files),
      log_(log),
      record_(std::move(record)),
      i_(i),
      purpose_(purpose),
      end_(record_->span.end) {
  const model::IndexSpan& span = record_->span;
  if (record_->files.ok()) {
    end_ = record_->files->files[i_].last_offset + 1;
    wanted = std::max(wanted, record_->files->BaseOffset(i_, span.start));
  }
  records_ = end_ - wanted;
  bytes_ = ProRataBytes(span, records_);
}

Status CompactedPart::Fail(std::string_view sentence, std::string_view field, Offset offset) const {
  return Corrupt(sentence).With("object", place_.path).With("field", field).With("offset", offset.value());
}

Task<Status> CompactedPart::OpenRows(OpContext context) {
  Task<Result<CompanionPtr>> fetch = files_.Rows(std::move(context), record_, i_, place_.path);
  LS_CO_ASSIGN(rows_, co_await fetch);
  co_return OkStatus();
}

Task<Status> CompactedPart::OpenTail(OpContext context, std::int64_t wanted_bytes) {
  const std::int64_t bytes = ProRataBytes(record_->span, model::OffsetsOfFile(record_->span, *record_->files, i_));
  const bool whole = bytes <= CompactedFileCache::kSmallFileBytes && wanted_bytes >= bytes / 2;
  Task<Result<CompactedTailPtr>> fetch =
      files_.Tail(std::move(context), place_, whole ? static_cast<std::uint64_t>(bytes) : 0);
  LS_CO_ASSIGN(tail_, co_await fetch);
  co_return OkStatus();
}

Task<Status> CompactedPart::Open(OpContext context, std::int64_t wanted_bytes) {
  Task<Result<CompactedPlace>> find = files_.Find(context, log_, record_, i_);
  LS_CO_ASSIGN(place_, co_await find);
  if (purpose_ == PartPurpose::kHeaders) co_return co_await OpenRows(std::move(context));
  std::vector<Task<Status>> steps;
  steps.push_back(OpenRows(context));
  steps.push_back(OpenTail(std::move(context), wanted_bytes));
  const std::vector<Status> opened = co_await WhenAll(runtime_, std::move(steps));
  for (const Status& step : opened) LS_CO_TRY(step);
  if (tail_->file.rows() != static_cast<std::int64_t>(rows_->rows())) {
    co_return Fail("compacted file and its companion have different row counts", "num_rows", rows_->start())
        .With("rows", tail_->file.rows())
        .With("expected", rows_->rows());
  }
  files_.Protect(place_.path, true);
  co_return OkStatus();
}

Status CompactedPart::Plan(Offset wanted, model::ReadAllowance& allowance) {
  if (wanted < rows_->start()) {
    // What was below the trim marker at compaction may be left out. So the marker has moved since it was read, or an
    // entry is missing.
    return NotFound("compacted file starts after an entry that is not trimmed")
        .With("object", place_.path)
        .With("field", "offset")
        .With("first", rows_->start().value());
  }
  range_ = model::PlanRows(*rows_, wanted, allowance);
  return OkStatus();
}

Task<Status> CompactedPart::Fetch(OpContext context) {
  if (range_.count == 0 || purpose_ == PartPurpose::kHeaders) co_return OkStatus();
  Task<Result<std::vector<Buffer>>> fetch =
      files_.Payloads(std::move(context), place_.path, rows_, tail_, range_, purpose_ == PartPurpose::kReadAhead);
  LS_CO_ASSIGN(payloads_, co_await fetch);
  co_return OkStatus();
}

Status CompactedPart::AppendTo(LogRead* read) {
  if (range_.count == 0) return OkStatus();
  const LogEntryHeader first = rows_->HeaderOf(range_.first);
  if (!read->entries.empty()) {
    // The record's own sizes do not tell where a file in its middle begins.
    if (first.offset != read->next) {
      return Fail("a companion row does not start at the end of the previous entry", "offset", first.offset)
          .With("expected", read->next.value());
    }
    const std::int64_t before = first.cumulative_size - first.entry_size;
    const std::int64_t expected = read->entries.back().header.cumulative_size;
    if (before != expected) {
      return Fail("a companion's cumulative sizes do not continue from the previous entry", "cumulative_size", first.offset)
          .With("before", before)
          .With("expected", expected);
    }
  }
  read->places.push_back(
      EntryPlace{first.offset, std::make_shared<const std::string>(place_.path), FileType::kParquet});
  payloads_.resize(range_.count);  // empty ones where only headers are wanted
  for (std::size_t i = 0; i < range_.count; ++i) {
    LogEntryHeader header = rows_->HeaderOf(range_.first + i);
    read->next = header.end();
    read->entries.push_back(LogEntry{header, std::move(payloads_[i])});
  }
  if (read->next == end_) files_.Protect(place_.path, false);
  return OkStatus();
}

}  // namespace lakestream

#include "log/fields/stored_offsets.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "model/index_check.h"

namespace lakestream {
namespace {

Result<Offset> GreatestOffsetIn(const MetadataRecord& record, LogField field) {
  if (field != LogStartKey) return DecodeTrimMarker(record.value.text(), record.key);
  LS_ASSIGN(const LogStart start, DecodeLogStart(record.value.text(), record.key));
  return std::max(start.start, start.covered);
}

bool IsPossibleMarker(const LogFields& fields, Offset marker, Offset end) {
  const Result<StoredIndex> last = fields.last();
  const Result<model::IndexSpan> span = last.ok() ? model::SpanOf(last->key, last->index) : last.status();
  // The key of an unreadable record still gives the end.
  if (!span.ok()) return marker == Offset(0) || marker < end;
  return model::JudgeMarker(marker, *span, last->index.file_type == FileType::kParquet) == model::MarkerFlaw::kNone;
}

}  // namespace

std::optional<Offset> FindImpossibleOffset(const LogFields& fields, LogField field) {
  const ReadAnswer& record = fields.stored(field);
  if (!record) return std::nullopt;
  const Result<Offset> offset = GreatestOffsetIn(*record, field);
  const Result<Offset> end = fields.end();
  if (!offset.ok() || !end.ok()) return std::nullopt;
  const bool possible = field == TrimMarkerKey ? IsPossibleMarker(fields, *offset, *end) : *offset <= *end;
  return possible ? std::nullopt : std::optional(*offset);
}

Status CheckStoredOffset(const LogFields& fields, LogField field) {
  const std::optional<Offset> offset = FindImpossibleOffset(fields, field);
  if (!offset || fields.fenced()) return OkStatus();
  return Corrupt("a stored offset lies above its log's last record; run \"lakestream fsck\"")
      .With("record", field(fields.log()))
      .With("offset", offset->value())
      .With("log_end", fields.end()->value());
}

Status CheckStoredOffsets(const LogFields& fields) {
  LS_TRY(CheckStoredOffset(fields, TrimMarkerKey));
  return CheckStoredOffset(fields, LogStartKey);
}

Task<Result<LogFields>> ReadCheckedOffsets(MetadataStore& meta, OpContext context, LogId log, LogQuery query) {
  LS_CO_ASSIGN(LogFields fields, co_await ReadLogFields(meta, std::move(context), log, std::move(query)));
  LS_CO_TRY(CheckStoredOffsets(fields));
  co_return fields;
}

}  // namespace lakestream

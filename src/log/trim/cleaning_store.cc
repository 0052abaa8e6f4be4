#include "log/trim/cleaning_store.h"

#include <utility>

#include "base/try.h"
#include "log/fields/stored_offsets.h"
#include "log/trim/log_start.h"
#include "meta/record_update.h"

namespace lakestream {

Task<Result<CleaningState>> ReadCleaningState(MetadataStore& meta, OpContext context, LogId log) {
  // In the reverse order of their writes.
  const LogQuery query(TrimMarkerKey, LogStartKey, CleaningKey, LastIndexKey, WriteFenceKey);
  LS_CO_ASSIGN(const LogFields fields, co_await ReadCheckedOffsets(meta, std::move(context), log, query));
  if (fields.fenced()) co_return Fenced("the log has been deleted").With("log", log.value());
  CleaningState state;
  LS_CO_ASSIGN(state.marker, fields.trim_marker());
  LS_CO_ASSIGN(state.start, fields.start());
  if (const ReadAnswer& record = fields.stored(CleaningKey)) {
    LS_CO_ASSIGN(state.record, DecodeCleaningRecord(record->value.text(), record->key));
    state.version = record->version;
  }
  // A pass would copy it into the log start record.
  if (const Result<Offset> end = fields.end(); end.ok() && state.record.end > *end) {
    co_return Corrupt("the cleaning record ends beyond its log").With("object", CleaningKey(log));
  }
  if (state.record.end < state.start.covered) {
    co_return Corrupt("the cleaning record does not match the log start record").With("object", CleaningKey(log));
  }
  co_return state;
}

Task<Result<CleaningState>> EditCleaningRecord(MetadataStore& meta, OpContext context, LogId log, CleaningEdit edit) {
  const std::string key = CleaningKey(log);
  CleaningState state;
  const auto decide = [&]() -> Task<Result<RecordChange>> {
    LS_CO_ASSIGN(state, co_await ReadCleaningState(meta, context, log));
    const CleaningRecord before = state.record;
    LS_CO_TRY(edit(state.record));
    if (state.record == before) co_return RecordChange();
    const Buffer value(EncodeCleaningRecord(state.record));
    // A record that cannot be read would make the partition unreadable.
    LS_CO_TRY(DecodeCleaningRecord(value.text(), key).status());
    co_return RecordChange::Write(state.version, value);
  };
  const RecordUpdate update{
      .partition = Partition::OfLog(log), .key = key, .attempts = 10, .decide = decide, .create = [&](Buffer value) {
        return CreateLogRecord(meta, context, log, key, std::move(value));
      }};
  LS_CO_TRY(co_await UpdateRecord(meta, context, update));
  co_return state;
}

}  // namespace lakestream

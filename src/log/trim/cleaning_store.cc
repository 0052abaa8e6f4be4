#include "log/trim/cleaning_store.h"

#include <utility>
#include <vector>

#include "base/try.h"
#include "format/log_records.h"
#include "log/trim/log_start.h"
#include "meta/record_update.h"

namespace lakestream {

Task<Result<CleaningState>> ReadCleaningState(MetadataStore& meta, OpContext context, LogId log) {
  const Partition partition = Partition::OfLog(log);
  // In the reverse order of their writes.
  std::vector<ReadRequest> requests;
  for (const std::string& key : {TrimMarkerKey(log), LogStartKey(log), CleaningKey(log), WriteFenceKey(log)}) {
    requests.push_back(ReadRequest{partition, key, KeyComparison::kEqual});
  }
  LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await meta.Read(std::move(context), std::move(requests)));
  if (answers[3]) co_return Fenced("the log has been deleted").With("log", log.value());
  CleaningState state;
  if (const ReadAnswer& marker = answers[0]) {
    LS_CO_ASSIGN(state.marker, DecodeTrimMarker(marker->value.text(), marker->key));
  }
  LS_CO_ASSIGN(state.start, DecodeLogStart(answers[1]));
  if (const ReadAnswer& record = answers[2]) {
    LS_CO_ASSIGN(state.record, DecodeCleaningRecord(record->value.text(), record->key));
    state.version = record->version;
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

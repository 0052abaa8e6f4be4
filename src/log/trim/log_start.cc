#include "log/trim/log_start.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "format/gateway_keys.h"
#include "meta/record_update.h"
#include "runtime/backoff.h"

namespace lakestream {

Result<LogStart> DecodeLogStart(const ReadAnswer& answer) {
  if (!answer) return LogStart();
  return DecodeLogStart(answer->value.text(), answer->key);
}

Task<Status> CreateLogRecord(MetadataStore& meta, OpContext context, LogId log, std::string key, Buffer value) {
  const Partition partition = Partition::OfLog(log);
  const Result<WriteAnswer> created = co_await meta.CreateIfAbsent(context, partition, key, std::move(value));
  LS_CO_TRY(created.status());
  // Deletion writes the fence before it removes the log's records, so either it sees this record or we see the fence.
  LS_CO_ASSIGN(const ReadAnswer fence, co_await meta.Get(context, partition, WriteFenceKey(log)));
  if (!fence) co_return OkStatus();
  LS_CO_TRY(co_await meta.Delete(std::move(context), partition, std::move(key)));
  co_return Fenced("the log has been deleted").With("log", log.value());
}

Task<Result<LogStart>> UpdateLogStart(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log,
                                      LogStart at_least) {
  static constexpr Backoff kBackoff = {std::chrono::milliseconds(10), std::chrono::milliseconds(320)};
  const Partition partition = Partition::OfLog(log);
  const std::string key = LogStartKey(log);
  LogStart next;
  const auto decide = [&]() -> Task<Result<RecordChange>> {
    LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, partition, key));
    LS_CO_ASSIGN(const LogStart current, DecodeLogStart(stored));
    next = current.Merged(at_least);
    if (next == current) co_return RecordChange();
    LS_INVARIANT(next.start >= current.start && next.covered >= current.covered, "the log start never moves back");
    LS_INVARIANT(next.start <= std::max(current.start, at_least.start), "the log start rises no further than asked");
    co_return RecordChange::Write(VersionRead(stored), Buffer(EncodeLogStart(next)));
  };
  const RecordUpdate update{
      .partition = partition,
      .key = key,
      .attempts = 10,
      .decide = decide,
      .backoff = [&](int retry) { return kBackoff.Sleep(runtime, context, retry); },
      .create = [&](Buffer value) { return CreateLogRecord(meta, context, log, key, std::move(value)); }};
  LS_CO_TRY(co_await UpdateRecord(meta, context, update));
  co_return next;
}

Task<Result<Offset>> RaiseLogStart(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, Offset start) {
  const LogStart at_least{.start = start};
  LS_CO_ASSIGN(const LogStart record, co_await UpdateLogStart(runtime, meta, std::move(context), log, at_least));
  co_return record.start;
}

}  // namespace lakestream

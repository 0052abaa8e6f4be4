#include "log/trim/log_start.h"

#include <utility>

#include "base/try.h"
#include "format/gateway_keys.h"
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
  constexpr int kMaxAttempts = 10;
  constexpr Backoff kBackoff = {std::chrono::milliseconds(10), std::chrono::milliseconds(320)};
  const Partition partition = Partition::OfLog(log);
  const std::string key = LogStartKey(log);
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    if (attempt > 0) LS_CO_TRY(co_await kBackoff.Sleep(runtime, context, attempt - 1));
    LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, partition, key));
    LS_CO_ASSIGN(const LogStart current, DecodeLogStart(stored));
    const LogStart next = current.Merged(at_least);
    if (next == current) co_return current;
    const Buffer value(EncodeLogStart(next));
    Status written;
    if (stored) {
      const Result<WriteAnswer> set = co_await meta.CompareAndSet(context, partition, key, value, stored->version);
      written = set.status();
    } else {
      written = co_await CreateLogRecord(meta, context, log, key, value);
    }
    if (written.ok()) co_return next;
    const StatusCode code = written.code();
    if (code != StatusCode::kPreconditionFailed && code != StatusCode::kAlreadyExists) co_return written;
  }
  co_return Unavailable("the log start offset is being changed concurrently; try again").With("log", log.value());
}

Task<Result<Offset>> RaiseLogStart(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, Offset start) {
  const LogStart at_least{.start = start};
  LS_CO_ASSIGN(const LogStart record, co_await UpdateLogStart(runtime, meta, std::move(context), log, at_least));
  co_return record.start;
}

}  // namespace lakestream

#include "log/trim/log_start.h"

#include <utility>

#include "base/try.h"
#include "format/gateway_keys.h"
#include "runtime/backoff.h"

namespace lakestream {

Result<Offset> DecodeLogStart(const ReadAnswer& answer) {
  if (!answer) return Offset(0);
  return DecodeTrimMarker(answer->value.text(), answer->key);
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

Task<Result<Offset>> RaiseLogStart(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, Offset start) {
  constexpr int kMaxAttempts = 10;
  constexpr Backoff kBackoff = {std::chrono::milliseconds(10), std::chrono::milliseconds(320)};
  const Partition partition = Partition::OfLog(log);
  const std::string key = LogStartKey(log);
  const Buffer value(EncodeTrimMarker(start));
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    if (attempt > 0) LS_CO_TRY(co_await kBackoff.Sleep(runtime, context, attempt - 1));
    LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, partition, key));
    LS_CO_ASSIGN(const Offset current, DecodeLogStart(stored));
    if (current >= start) co_return current;
    Status written;
    if (stored) {
      const Result<WriteAnswer> set = co_await meta.CompareAndSet(context, partition, key, value, stored->version);
      written = set.status();
    } else {
      written = co_await CreateLogRecord(meta, context, log, key, value);
    }
    if (written.ok()) co_return start;
    const StatusCode code = written.code();
    if (code != StatusCode::kPreconditionFailed && code != StatusCode::kAlreadyExists) co_return written;
  }
  co_return Unavailable("the log start offset is being changed concurrently; try again").With("log", log.value());
}

}  // namespace lakestream

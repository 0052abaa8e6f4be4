#include "log/trim/table_offset.h"

#include <utility>

#include "base/try.h"
#include "log/trim/log_start.h"

namespace lakestream {

Result<Offset> DecodeTableOffset(const ReadAnswer& answer) {
  if (!answer) return Offset(0);
  return DecodeTrimMarker(answer->value.text(), answer->key);
}

Task<Status> SetTableOffset(MetadataStore& meta, OpContext context, LogId log, Offset next) {
  const Partition partition = Partition::OfLog(log);
  const std::string key = TableOffsetKey(log);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, partition, key));
  const Result<Offset> current = DecodeTableOffset(stored);
  if (current.ok() && *current == next) co_return OkStatus();
  const Buffer value(EncodeTrimMarker(next));
  if (!stored) co_return co_await CreateLogRecord(meta, std::move(context), log, key, value);
  const Result<WriteAnswer> set = co_await meta.CompareAndSet(context, partition, key, value, stored->version);
  co_return set.status();
}

}  // namespace lakestream

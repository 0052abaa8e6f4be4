#include "server/produce/producer_ids.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"

namespace lakestream::server {
namespace {

constexpr std::string_view kProducerIdsKey = "/lakestream/gateway/producer-ids";
constexpr std::int32_t kProducerIdsVersion = 1;
constexpr std::int64_t kProducerIdBlock = 1000;

Result<std::int64_t> DecodeNextProducerId(ByteSpan value) {
  ByteReader in(value, kProducerIdsKey);
  LS_ASSIGN(const std::int32_t version, in.ReadInt32("version"));
  if (version != kProducerIdsVersion) {
    return Unimplemented("unknown version of the producer ID record").With("version", version);
  }
  LS_ASSIGN(const std::int64_t next, in.ReadInt64("next"));
  if (next < 0 || next > ProducerIdIn(1, 0) - kProducerIdBlock) {
    return in.Fail("the next producer ID is out of range", "next");
  }
  return next;
}

}  // namespace

Task<Result<std::int64_t>> ProducerIds::Next(OpContext context, ZoneId zone) {
  LS_CO_ASSIGN(const AsyncMutex::Lock held, co_await mutex_.Acquire(context));
  while (next_ == end_) {
    const Status reserved = co_await ReserveBlock(context);
    const bool raced =
        reserved.code() == StatusCode::kPreconditionFailed || reserved.code() == StatusCode::kAlreadyExists;
    if (!raced) LS_CO_TRY(reserved);
  }
  const std::int64_t id = ProducerIdIn(zone, next_++);
  co_return id;
}

Task<Status> ProducerIds::ReserveBlock(OpContext context) {
  const std::string key(kProducerIdsKey);
  const Partition partition = Partition::OfKey(key);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await metadata_.Get(context, partition, key));
  std::int64_t first = 0;
  if (stored) {
    LS_CO_ASSIGN(first, DecodeNextProducerId(stored->value.span()));
  }
  // A restore rolls the counter back while clients keep their IDs. Two producers with one ID would lose batches as
  // each other's duplicates.
  first = std::max(first, ToMillis(runtime_.clock.Wall()) * kProducerIdBlock);
  std::string bytes;
  AppendInt32(bytes, kProducerIdsVersion);
  AppendInt64(bytes, first + kProducerIdBlock);
  const Buffer value(std::move(bytes));
  Task<Result<WriteAnswer>> write = stored ? metadata_.CompareAndSet(context, partition, key, value, stored->version)
                                           : metadata_.CreateIfAbsent(context, partition, key, value);
  LS_CO_TRY((co_await write).status());
  next_ = first;
  end_ = first + kProducerIdBlock;
  co_return OkStatus();
}

}  // namespace lakestream::server

#include "server/produce/producer_ids.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "meta/record_update.h"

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
  if (next_ == end_) LS_CO_TRY(co_await ReserveBlock(context));
  const std::int64_t id = ProducerIdIn(zone, next_++);
  co_return id;
}

Task<Status> ProducerIds::ReserveBlock(OpContext context) {
  const std::string key(kProducerIdsKey);
  const Partition partition = Partition::OfKey(key);
  std::int64_t first = 0;
  const auto decide = [&]() -> Task<Result<RecordChange>> {
    LS_CO_ASSIGN(const ReadAnswer stored, co_await metadata_.Get(context, partition, key));
    first = 0;
    if (stored) {
      LS_CO_ASSIGN(first, DecodeNextProducerId(stored->value.span()));
    }
    // A restore rolls the counter back while clients keep their IDs. Two producers with one ID would lose batches as
    // each other's duplicates.
    first = std::max(first, ToMillis(runtime_.clock.Wall()) * kProducerIdBlock);
    std::string bytes;
    AppendInt32(bytes, kProducerIdsVersion);
    AppendInt64(bytes, first + kProducerIdBlock);
    co_return RecordChange::Write(VersionRead(stored), Buffer(std::move(bytes)));
  };
  // Each conflict is another gateway's success, so only the context limits the attempts.
  const RecordUpdate update{
      .partition = partition, .key = key, .attempts = std::numeric_limits<int>::max(), .decide = decide};
  LS_CO_TRY(co_await UpdateRecord(metadata_, context, update));
  next_ = first;
  end_ = first + kProducerIdBlock;
  co_return OkStatus();
}

}  // namespace lakestream::server

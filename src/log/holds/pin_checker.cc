#include "log/holds/pin_checker.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "log/holds/holds.h"

namespace lakestream {

Task<Result<std::vector<CollectionHold>>> PinChecker::Refresh(OpContext context) {
  LS_CO_ASSIGN(std::optional<CollectionHolds> stored, co_await ReadHoldsRecord(meta_, std::move(context)));
  has_record_ = stored.has_value();
  CollectionHolds record = std::move(stored).value_or(CollectionHolds());
  pins_ = std::move(record.pins);
  std::ranges::stable_sort(pins_, std::ranges::greater(), &BackupPin::until_ms);
  co_return std::move(record.holds);
}

Task<Result<const BackupPin*>> PinChecker::Find(OpContext context, std::string object) {
  const std::uint64_t hash = PinHashOf(object);
  for (const BackupPin& pin : pins_) {
    if (pin.running()) co_return &pin;
    const std::string key = PinBucketKey(pin.name, PinBucketOf(hash, pin.buckets));
    if (!buckets_.contains(key)) LS_CO_TRY(co_await Load(context, key));
    const Bucket& bucket = buckets_.at(key);
    if (!bucket || std::ranges::binary_search(*bucket, hash)) co_return &pin;
  }
  co_return static_cast<const BackupPin*>(nullptr);
}

Task<Status> PinChecker::Load(OpContext context, std::string key) {
  constexpr std::size_t kMaxCachedBytes = std::size_t{64} << 20;
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta_.Get(std::move(context), Partition::Named(kPinPartition), key));
  if (cached_bytes_ > kMaxCachedBytes) {
    buckets_.clear();
    cached_bytes_ = 0;
  }
  Bucket& bucket = buckets_[key];
  cached_bytes_ += key.size();
  if (!stored) co_return OkStatus();
  cached_bytes_ += stored->value.size();
  Result<std::vector<std::uint64_t>> hashes = DecodePinBucket(stored->value.text(), key);
  if (hashes.ok()) bucket = *std::move(hashes);
  co_return OkStatus();
}

}  // namespace lakestream

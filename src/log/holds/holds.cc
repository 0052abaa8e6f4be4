#include "log/holds/holds.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/try.h"
#include "meta/record_update.h"

namespace lakestream {

namespace {

/// Others who add and release holds are people; so many at once there are not.
constexpr int kMaxHoldAttempts = 100;

struct StandingHolds {
  CollectionHolds holds;
  std::optional<std::int64_t> version;  ///< none: there is no record yet
};

Task<Result<StandingHolds>> ReadHolds(MetadataStore& meta, OpContext context) {
  const std::string key(kCollectionHoldsKey);
  Task<Result<ReadAnswer>> get = meta.Get(std::move(context), Partition::OfKey(key), key);
  LS_CO_ASSIGN(const ReadAnswer answer, co_await get);
  StandingHolds standing;
  if (!answer) co_return standing;
  LS_CO_ASSIGN(standing.holds, DecodeCollectionHolds(answer->value.text(), key));
  standing.version = answer->version;
  co_return standing;
}

/// Where the hold of this name stands, or would.
std::vector<CollectionHold>::iterator PlaceOf(std::vector<CollectionHold>& holds, const std::string& name) {
  return std::lower_bound(holds.begin(), holds.end(), name,
                          [](const CollectionHold& hold, const std::string& wanted) { return hold.name < wanted; });
}

}  // namespace

Task<Result<std::optional<CollectionHolds>>> ReadHoldsRecord(MetadataStore& meta, OpContext context) {
  LS_CO_ASSIGN(StandingHolds standing, co_await ReadHolds(meta, std::move(context)));
  std::optional<CollectionHolds> record;
  if (standing.version) record = std::move(standing.holds);
  co_return record;
}

Task<Status> ChangeHoldsRecord(MetadataStore& meta, OpContext context, HoldsChange change) {
  const auto decide = [&]() -> Task<Result<RecordChange>> {
    LS_CO_ASSIGN(StandingHolds standing, co_await ReadHolds(meta, context));
    LS_CO_TRY(change(standing.holds));
    co_return RecordChange::Write(standing.version, Buffer(EncodeCollectionHolds(standing.holds)));
  };
  const std::string key(kCollectionHoldsKey);
  const RecordUpdate update{.partition = Partition::OfKey(key), .key = key, .attempts = kMaxHoldAttempts, .decide = decide};
  co_return co_await UpdateRecord(meta, context, update);
}

Task<Result<std::vector<CollectionHold>>> ListHolds(MetadataStore& meta, OpContext context) {
  Task<Result<StandingHolds>> read = ReadHolds(meta, std::move(context));
  LS_CO_ASSIGN(StandingHolds standing, co_await read);
  co_return std::move(standing.holds.holds);
}

Task<Status> AddHold(Runtime& runtime, MetadataStore& meta, OpContext context, std::string name, std::string reason) {
  LS_CO_TRY(CheckHoldName(name));
  LS_CO_TRY(CheckHoldReason(reason));
  const HoldsChange add = [&](CollectionHolds& record) -> Status {
    std::vector<CollectionHold>& holds = record.holds;
    const auto place = PlaceOf(holds, name);
    if (place != holds.end() && place->name == name) {
      return AlreadyExists("a hold with this name already exists").With("hold", name);
    }
    if (holds.size() >= kMaxCollectionHolds) {
      return ResourceExhausted("there are too many holds; release some, which deletes the objects that only they keep")
          .With("holds", holds.size());
    }
    CollectionHold hold;
    hold.name = name;
    hold.reason = reason;
    hold.created_ms = std::max<std::int64_t>(0, ToMillis(runtime.clock.Wall()));
    holds.insert(place, std::move(hold));
    return OkStatus();
  };
  Task<Status> change = ChangeHoldsRecord(meta, std::move(context), add);
  co_return co_await change;
}

Task<Status> ReleaseHold(MetadataStore& meta, OpContext context, std::string name) {
  LS_CO_TRY(CheckHoldName(name));
  const HoldsChange release = [&](CollectionHolds& record) -> Status {
    std::vector<CollectionHold>& holds = record.holds;
    const auto place = PlaceOf(holds, name);
    if (place == holds.end() || place->name != name) {
      return NotFound("there is no such hold; see \"lakestream hold list\"").With("hold", name);
    }
    holds.erase(place);
    return OkStatus();
  };
  Task<Status> change = ChangeHoldsRecord(meta, std::move(context), release);
  co_return co_await change;
}

}  // namespace lakestream

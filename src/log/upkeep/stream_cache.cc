#include "log/upkeep/stream_cache.h"

#include <algorithm>
#include <iterator>

#include "base/try.h"
#include "format/catalog_records.h"
#include "meta/iterators.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// A catalog of up to this many records is listed in every pass, and a larger one proportionally less often.
constexpr std::int64_t kListedRecordsPerPass = 200;
constexpr Duration kMaxListingInterval = std::chrono::minutes(10);
constexpr std::size_t kConcurrentStreamLoads = 256;
constexpr Duration kCatalogPageTimeout = std::chrono::seconds(5);
constexpr Duration kStreamLoadTimeout = std::chrono::seconds(60);

}  // namespace

Task<Result<std::vector<MetadataRecord>>> StreamCache::Scan(OpContext context, KeyBounds bounds,
                                                            std::optional<Partition> shard) {
  const KeyRange range{std::move(shard), std::move(bounds.first), std::move(bounds.end)};
  auto records = IterateRecords(meta_, context, range).WithPageTimeout(runtime_.clock, kCatalogPageTimeout);
  co_return co_await records.Collect();
}

/// A scan of all shards stops at the first failed one, so after a failure each shard is scanned separately.
Task<std::vector<MetadataRecord>> StreamCache::List(Listing* listing, KeyBounds bounds) {
  std::vector<MetadataRecord> records;
  if (listing->failure.ok()) {
    Result<std::vector<MetadataRecord>> all = co_await Scan(listing->context, bounds, std::nullopt);
    if (all.ok()) {
      records = *std::move(all);
    } else {
      listing->failure = all.status();
      listing->shards = meta_.ShardPartitions();
      if (listing->shards.size() == 1) listing->shards.clear();
    }
  }
  const std::vector<Partition> shards = std::exchange(listing->shards, std::vector<Partition>());
  std::vector<Task<Result<std::vector<MetadataRecord>>>> scans;
  scans.reserve(shards.size());
  for (const Partition& shard : shards) scans.push_back(Scan(listing->context, bounds, shard));
  std::vector<Result<std::vector<MetadataRecord>>> scanned = co_await WhenAll(runtime_, std::move(scans));
  for (std::size_t i = 0; i < shards.size(); ++i) {
    if (!scanned[i].ok()) continue;
    listing->shards.push_back(shards[i]);
    std::move(scanned[i]->begin(), scanned[i]->end(), std::back_inserter(records));
  }
  listing->records += static_cast<std::int64_t>(records.size());
  co_return records;
}

Task<Result<StreamCache::StreamPtr>> StreamCache::Load(OpContext context, StreamIdentifier id) {
  LS_CO_ASSIGN(StreamMetadata stream, co_await catalog_.LoadStream(std::move(context), std::move(id)));
  co_return std::make_shared<const StreamMetadata>(std::move(stream));
}

Task<Status> StreamCache::Refresh(Listing* listing, DamagedStreamSink damaged) {
  std::map<StreamIdentifier, StreamPtr> known;
  for (StreamPtr& stream : streams()) known.emplace(stream->id, stream);

  std::map<StreamIdentifier, StreamPtr> fresh;
  std::vector<StreamIdentifier> changed;
  for (const KeyBounds& bounds : StreamConfigRanges(meta_)) {
    const std::vector<MetadataRecord> configs = co_await List(listing, bounds);
    for (const MetadataRecord& record : configs) {
      std::optional<StreamIdentifier> parsed = ParseStreamConfigKey(record.key);
      if (!parsed) continue;
      StreamIdentifier& id = *parsed;
      const auto cached = known.find(id);
      if (cached != known.end() && cached->second->revision == record.version) {
        fresh.insert(*cached);
        continue;
      }
      const Result<StreamConfigRecord> config = DecodeStreamConfig(record.value.text(), record.key);
      if (config.ok() && LifecycleOf(config->state) == LifecycleState::kActive) {
        changed.push_back(std::move(id));
        continue;
      }
      if (!config.ok()) damaged(config.status());
      known.erase(id);
    }
  }

  Status failure = listing->failure;
  for (std::size_t from = 0; from < changed.size(); from += kConcurrentStreamLoads) {
    const OpContext call =
        listing->context.WithDeadline(runtime_.Now() + (failure.ok() ? kStreamLoadTimeout : kCatalogPageTimeout));
    std::vector<Task<Result<StreamPtr>>> loads;
    for (std::size_t i = from; i < std::min(changed.size(), from + kConcurrentStreamLoads); ++i) {
      loads.push_back(Load(call, changed[i]));
    }
    const std::vector<Result<StreamPtr>> loaded = co_await WhenAll(runtime_, std::move(loads));
    for (std::size_t i = 0; i < loaded.size(); ++i) {
      const StatusCode code = loaded[i].status().code();
      if (code == StatusCode::kCorrupt) damaged(loaded[i].status());
      if (loaded[i].ok()) {
        fresh.emplace((*loaded[i])->id, *loaded[i]);
      } else if (code == StatusCode::kCorrupt || code == StatusCode::kNotFound) {
        known.erase(changed[from + i]);
      } else if (failure.ok()) {
        failure = loaded[i].status();
      }
    }
  }
  if (!failure.ok()) fresh.merge(known);
  const MutexLock lock(mutex_);
  streams_ = std::move(fresh);
  co_return failure;
}

Task<Status> StreamCache::RefreshIfDue(OpContext context, Duration every, DamagedStreamSink damaged) {
  LS_CO_ASSIGN(const AsyncMutex::Lock one_at_a_time, co_await refreshing_.Acquire(context));
  every = std::min(every, kMaxListingInterval);
  // After a failure, streams may be missing, so the next attempt comes sooner.
  const Duration interval =
      std::min(every / kListedRecordsPerPass * listed_records_, failure_.ok() ? kMaxListingInterval : every);
  if (refreshed_at_ && runtime_.Now() - *refreshed_at_ < std::min(interval, max_age_.load())) co_return failure_;
  Listing listing;
  listing.context = std::move(context);
  failure_ = co_await Refresh(&listing, std::move(damaged));
  refreshed_at_ = runtime_.Now();
  listed_records_ = listing.records;
  co_return failure_;
}

std::vector<StreamCache::StreamPtr> StreamCache::streams() const {
  const MutexLock lock(mutex_);
  std::vector<StreamPtr> all;
  all.reserve(streams_.size());
  for (const auto& [id, stream] : streams_) all.push_back(stream);
  return all;
}

Task<Result<StreamCache::StreamPtr>> StreamCache::Current(OpContext context, StreamPtr cached) {
  const std::string key = StreamConfigKey(cached->id.ns, cached->id.name);
  const OpContext call = context.WithDeadline(runtime_.Now() + kCatalogPageTimeout);
  LS_CO_ASSIGN(const ReadAnswer config, co_await meta_.Get(call, Partition::OfKey(key), key));
  if (!config) co_return NotFound("the stream was dropped");
  if (config->version == cached->revision) co_return cached;
  co_return co_await Load(context.WithDeadline(runtime_.Now() + kStreamLoadTimeout), cached->id);
}

}  // namespace lakestream

#include "log/reader/wal_object_cache.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/try.h"
#include "format/legacy_format.h"
#include "format/pack.h"
#include "log/reader/missing_object.h"

namespace lakestream {

namespace {

constexpr std::uint64_t kMinFirstFetchBytes = 4096;
constexpr std::uint64_t kMaxWholeFetchBytes = 16 << 20;
constexpr std::uint64_t kSweepBlockBytes = 1 << 20;

Status TooShort(const std::string& name, std::uint64_t offset) {
  return Corrupt("a wal object is shorter than its index says").With("object", name).With("offset", offset);
}

std::uint64_t RoundUpToBlock(std::uint64_t bytes, std::uint64_t block) {
  return block == 0 ? bytes : (bytes + block - 1) / block * block;
}

}  // namespace

WalObjectCache::WalObjectCache(Runtime& runtime, ObjectStore& store, const ReaderOptions& options, CacheBudget& budget,
                               BackgroundTasks* background, ObjectStore* backlog)
    : store_(store),
      backlog_(backlog != nullptr ? *backlog : store),
      options_(options),
      cache_bytes_(static_cast<std::uint64_t>(budget.limit())),
      block_bytes_(store.capabilities().read_block_bytes),
      directories_(runtime, budget.limit() / 3),
      payloads_(runtime, budget, background),
      opens_(runtime, background) {}

void WalObjectCache::Forget(const std::string& name) {
  directories_.Forget(name);
  payloads_.Forget(name);
}

bool WalObjectCache::WantsWhole(const WalOpenRequest& request) {
  // A legacy record does not give the object's size.
  if (IsLegacyVersion(options_.format_version) || directories_.WasWhole(request.name)) return true;
  const std::uint64_t region = request.region_bytes;
  const std::uint64_t gaps = block_bytes_ == 0 ? request.gap_bytes : 0;
  if (region <= static_cast<std::uint64_t>(options_.whole_object_bytes)) {
    return region <= static_cast<std::uint64_t>(options_.first_fetch_bytes) ||
           request.section_bytes + gaps >= region / 2;
  }
  // This saves a round trip, and S3 verifies its checksum only for a whole object.
  return request.wanted_bytes + gaps >= region - region / 4 &&
         region <= std::min(kMaxWholeFetchBytes, cache_bytes_ / 4);
}

Task<Result<FetchedObjectPtr>> WalObjectCache::FetchWhole(OpContext context, WalOpenRequest request, bool verify_size) {
  const std::string& name = request.name;
  // Whoever fetched it may have landed just before this flight started.
  FetchedObjectPtr cached = directories_.Find(name, std::nullopt);
  if (cached != nullptr && (cached->whole || !verify_size)) co_return cached;
  const ByteRange all;
  Result<Buffer> got = co_await StoreFor(request.purpose).Get(std::move(context), name, all);
  if (!got.ok()) co_return InObject(got.status(), name);
  auto object = std::make_shared<FetchedObject>();
  LS_CO_ASSIGN(object->header, DecodeWalHeader(got->span(), got->size(), name, options_.format_version));
  object->whole = true;
  const bool ahead = request.purpose == PartPurpose::kReadAhead && request.wanted_bytes >= object->header.payload_size / 2;
  payloads_.Insert(name, 0, *got, ahead ? ExtentCache::Use::kAhead : ExtentCache::Use::kRepeated);
  directories_.Insert(name, object, request.log.value_or(LogId(0)));
  co_return FetchedObjectPtr(std::move(object));
}

Task<Result<FetchedObjectPtr>> WalObjectCache::FetchHeader(OpContext context, WalOpenRequest request) {
  const std::string& name = request.name;
  if (FetchedObjectPtr cached = directories_.Find(name, std::nullopt)) co_return cached;
  auto first_bytes = static_cast<std::uint64_t>(options_.first_fetch_bytes);
  if (request.header_estimate > 0) {
    first_bytes = std::min(first_bytes, std::max(request.header_estimate, kMinFirstFetchBytes));
  }
  first_bytes = RoundUpToBlock(first_bytes, block_bytes_);
  const ByteRange first_range = {0, first_bytes};
  Result<Buffer> first = co_await StoreFor(request.purpose).Get(context, name, first_range);
  if (!first.ok()) co_return InObject(first.status(), name);
  if (first->size() < sizeof(std::int32_t)) co_return TooShort(name, first->size());

  // How long the object is shows only when it is read to its end.
  const std::uint64_t unknown_size = std::numeric_limits<std::uint64_t>::max();
  LS_CO_ASSIGN(const std::uint64_t header_size, WalHeaderSize(first->span(), unknown_size, name));
  Buffer prefix = *first;
  if (header_size > prefix.size()) {
    if (prefix.size() < first_bytes) co_return TooShort(name, prefix.size());
    const ByteRange rest_range = {prefix.size(), RoundUpToBlock(header_size, block_bytes_) - prefix.size()};
    Result<Buffer> rest = co_await StoreFor(request.purpose).Get(context, name, rest_range);
    if (!rest.ok()) co_return InObject(rest.status(), name);
    BufferChain chain(prefix);
    chain.Append(*rest);
    prefix = chain.Flatten();
    if (prefix.size() < header_size) co_return TooShort(name, prefix.size());
  }
  auto object = std::make_shared<FetchedObject>();
  LS_CO_ASSIGN(object->header, DecodeWalHeader(prefix.span(), header_size + request.region_bytes, name));
  // A reader that only needs the directory again, for a later log, has no use for the payloads behind it.
  const std::uint64_t reach = prefix.size() - header_size;
  const WalSection* const section = request.log ? object->header.index.Find(*request.log) : nullptr;
  if (section != nullptr && static_cast<std::uint64_t>(section->entries.front().payload_offset) < reach) {
    payloads_.Insert(name, header_size, Buffer::CopyOf(prefix.span().subspan(header_size)), ExtentCache::Use::kOnce);
  }
  directories_.Insert(name, object, request.log.value_or(LogId(0)));
  co_return FetchedObjectPtr(std::move(object));
}

Task<Result<FetchedObjectPtr>> WalObjectCache::Open(OpContext context, WalOpenRequest request) {
  FetchedObjectPtr object = directories_.Find(request.name, request.log);
  if (object == nullptr) {
    const bool whole = WantsWhole(request);
    const auto fetch = [this, &request, whole](OpContext own) {
      return whole ? FetchWhole(std::move(own), request, false) : FetchHeader(std::move(own), request);
    };
    // Records that disagree about the region must not share a directory that was decoded by one of them.
    Task<Result<FetchedObjectPtr>> shared =
        opens_.Run(context, request.name + "\n" + std::to_string(request.region_bytes), fetch);
    LS_CO_ASSIGN(object, co_await shared);
  }
  if (object->whole || object->header.payload_size == request.region_bytes) co_return object;
  // Another record told another size, and one of them is wrong: only the object itself can say which.
  const auto verify = [this, &request](OpContext own) { return FetchWhole(std::move(own), request, true); };
  Task<Result<FetchedObjectPtr>> verified = opens_.Run(std::move(context), request.name, verify);
  co_return co_await verified;
}

Task<Result<FetchedObjectPtr>> WalObjectCache::Open(OpContext context, std::string name, std::uint64_t region_bytes) {
  WalOpenRequest request;
  request.name = std::move(name);
  request.region_bytes = region_bytes;
  return Open(std::move(context), std::move(request));
}

Task<Result<std::vector<Buffer>>> WalObjectCache::FetchRange(OpContext context, std::string name,
                                                             model::PayloadRange range, PartPurpose purpose,
                                                             bool may_be_short) {
  const std::uint64_t length = range.end - range.begin;
  const ByteRange bytes = {range.begin, length};
  Result<Buffer> got = co_await StoreFor(purpose).Get(std::move(context), name, bytes);
  if (!got.ok()) co_return InObject(got.status(), name);
  if (got->size() != length && !may_be_short) co_return TooShort(name, range.begin + got->size());
  co_return std::vector<Buffer>(1, *got);
}

Task<Result<WalObjectCache::Extents>> WalObjectCache::Payloads(OpContext context, const std::string& name,
                                                               std::optional<std::uint64_t> object_bytes,
                                                               std::vector<model::PayloadRange> ranges,
                                                               PartPurpose purpose) {
  const bool ahead = purpose == PartPurpose::kReadAhead;
  ExtentCache::Request request;
  request.ranges = std::move(ranges);
  request.ahead = ahead;
  const auto plan = [&](const std::vector<model::PayloadRange>& missing) -> Result<ExtentCache::Plan> {
    ExtentCache::Plan planned;
    const std::uint64_t block = purpose == PartPurpose::kSweep ? kSweepBlockBytes : block_bytes_;
    planned.ranges = model::PlanFetch(missing, {object_bytes, block, payloads_.CountLocked(name)});
    // Bytes that are fetched mostly for other logs do not belong to this reader's read-ahead, unless it fetches packs.
    if (ahead && (!object_bytes || 3 * model::BytesOfRanges(planned.ranges) <= 4 * model::BytesOfRanges(missing))) {
      planned.use = ExtentCache::Use::kAhead;
    }
    return planned;
  };
  const auto load = [&](OpContext own, model::PayloadRange range) {
    return FetchRange(std::move(own), name, range, purpose, !object_bytes);
  };
  request.plan = std::cref(plan);
  request.load = std::cref(load);
  Task<Result<Extents>> get = payloads_.Get(std::move(context), name, std::move(request));
  co_return co_await get;
}

Buffer BytesOfExtents(const WalObjectCache::Extents& extents, model::PayloadRange range, std::uint64_t max_pinned) {
  BufferChain chain;
  auto at = std::ranges::upper_bound(extents, range.begin, {}, [](const auto& extent) { return extent->range.end; });
  for (; at != extents.end() && (*at)->range.begin < range.end; ++at) {
    const Buffer& all = (*at)->data.front();
    const std::uint64_t begin = std::max(range.begin, (*at)->range.begin) - (*at)->range.begin;
    if (begin >= all.size()) break;
    Buffer slice = all.Slice(begin, std::min<std::uint64_t>(range.end - (*at)->range.begin, all.size()) - begin);
    if (slice.size() == range.end - range.begin) {
      return max_pinned < all.size() ? Buffer::CopyOf(slice.span()) : slice;
    }
    chain.Append(std::move(slice));
  }
  return chain.Flatten();
}

void WalObjectCache::AddWritten(const std::string& name, const BufferChain& bytes,
                                const std::function<bool(LogId)>& is_wanted) {
  if (bytes.size() == 0 || bytes.size() > cache_bytes_) return;
  // The writer's first part is the header, so an object that nobody reads is not copied.
  Result<WalHeader> header = DecodeWalHeader(bytes.parts().front().span(), bytes.size(), name);
  if (!header.ok() || !std::ranges::any_of(header->index.sections, is_wanted, &WalSection::log)) return;
  payloads_.Insert(name, 0, bytes.Flatten(), ExtentCache::Use::kRepeated);
  if (PackMember::Parse(name)) return;
  auto object = std::make_shared<FetchedObject>();
  object->header = *std::move(header);
  object->whole = true;
  directories_.Insert(name, std::move(object), LogId(0));
}

}  // namespace lakestream

#include "log/reader/staged_object_store.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "codec/crc32c.h"

namespace lakestream {
namespace {

/// A sweep takes no more than this from the readers.
constexpr std::int64_t kPackCacheBytes = std::int64_t{32} << 20;
constexpr Duration kPackCacheAge = std::chrono::seconds(10);

}  // namespace

StagedObjectStore::StagedObjectStore(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, CacheBudget* shared)
    : ForwardingObjectStore(wal),
      inline_(runtime),
      own_budget_(kPackCacheBytes),
      objects_(runtime, wal, ReaderOptions(),
               shared != nullptr && shared->limit() > kPackCacheBytes ? *shared : own_budget_, &inline_),
      packs_(runtime, meta, objects_, &inline_) {
  objects_.payloads().LimitTo(kPackCacheBytes, kPackCacheAge);
}

Task<Result<Buffer>> StagedObjectStore::GetOfMember(OpContext context, PackMember member, ByteRange range) {
  const std::string location = member.Location();
  PackReader::Wanted wanted = {&member, &location};
  co_await packs_.Read(context, std::span(&wanted, 1), PartPurpose::kSweep);
  if (wanted.bytes.status().code() == StatusCode::kCorrupt) {
    // The damage may have happened in transit, or to another member of the block.
    wanted = {&member, &location};
    co_await packs_.Read(std::move(context), std::span(&wanted, 1), PartPurpose::kEntries);
  }
  LS_CO_ASSIGN(const Buffer bytes, std::move(wanted.bytes));
  const std::uint64_t from = std::min<std::uint64_t>(range.offset, bytes.size());
  co_return bytes.Slice(from, std::min<std::uint64_t>(range.length.value_or(bytes.size()), bytes.size() - from));
}

Task<Result<ObjectInfo>> StagedObjectStore::HeadOfMember(OpContext context, PackMember member) {
  ObjectInfo info;
  info.key = member.Location();
  const ByteRange all;
  LS_CO_ASSIGN(const Buffer bytes, co_await GetOfMember(std::move(context), std::move(member), all));
  info.size = bytes.size();
  info.crc32c = Crc32c(bytes.span());
  co_return info;
}

Task<Result<Buffer>> StagedObjectStore::Get(OpContext context, std::string key, ByteRange range) {
  std::optional<PackMember> member = PackMember::Parse(key);
  return member ? GetOfMember(std::move(context), *std::move(member), range)
                : inner().Get(std::move(context), std::move(key), range);
}

Task<Result<ObjectTail>> StagedObjectStore::GetTail(OpContext context, std::string key, std::uint64_t length) {
  if (PackMember::Parse(key)) return ForwardingObjectStore::GetTail(std::move(context), std::move(key), length);
  return inner().GetTail(std::move(context), std::move(key), length);
}

Task<Result<ObjectInfo>> StagedObjectStore::Head(OpContext context, std::string key) {
  std::optional<PackMember> member = PackMember::Parse(key);
  return member ? HeadOfMember(std::move(context), *std::move(member))
                : inner().Head(std::move(context), std::move(key));
}

}  // namespace lakestream

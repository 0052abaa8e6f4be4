#include "log/reader/staged_object_store.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "codec/crc32c.h"
#include "log/reader/pack_reader.h"
#include "log/staging/staged_keys.h"

namespace lakestream {
namespace {

constexpr std::uint64_t kPackBlockBytes = std::uint64_t{1} << 20;
/// A sweep takes no more than this from the readers.
constexpr std::int64_t kPackCacheBytes = std::int64_t{32} << 20;
constexpr std::int64_t kPackCacheEntryBytes = 512;
constexpr Duration kPackCacheAge = std::chrono::seconds(10);
/// A fetch with more time than this may back off for long, so a client's read does not share it.
constexpr Duration kPatientFetchTime = std::chrono::seconds(45);
/// A smaller member is always read whole, so it is not asked for again.
constexpr std::uint64_t kMinCachedMemberBytes = 4096;

std::string PackBlockKey(const std::string& pack, std::uint64_t block) { return pack + "#" + std::to_string(block); }

}  // namespace

StagedObjectStore::StagedObjectStore(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, CacheBudget* shared)
    : ForwardingObjectStore(wal),
      runtime_(runtime),
      meta_(meta),
      inline_(runtime),
      fetches_(runtime, &inline_),
      own_budget_(kPackCacheBytes),
      budget_(shared != nullptr && shared->limit() > kPackCacheBytes ? *shared : own_budget_) {}

std::optional<Buffer> StagedObjectStore::Cached(const std::string& key) {
  const std::lock_guard lock(budget_.mutex());
  if (cache_.Find(key) == nullptr) return std::nullopt;
  const Item& item = cache_.Touch(key, runtime_.Now());
  budget_.TouchLocked(item.slot);
  return item.bytes;
}

void StagedObjectStore::Keep(const std::string& key, Buffer bytes) {
  const MonotonicTime now = runtime_.Now();
  const std::int64_t size = std::ssize(bytes) + kPackCacheEntryBytes;
  const std::lock_guard lock(budget_.mutex());
  if (cache_.Find(key) != nullptr) return;
  const auto drop = [this, key, size] {
    cached_bytes_ -= size;
    cache_.Erase(key);
  };
  cached_bytes_ += size;
  cache_.Touch(key, now) = Item{std::move(bytes), budget_.AddLocked(size, drop)};
  while (!cache_.empty() && (cached_bytes_ > kPackCacheBytes || now - cache_.oldest().used > kPackCacheAge)) {
    budget_.DropLocked(cache_.oldest().value.slot);
  }
  budget_.ShrinkLocked();
}

void StagedObjectStore::Forget(const std::string& key) {
  const std::lock_guard lock(budget_.mutex());
  if (const Item* const item = cache_.Find(key)) budget_.DropLocked(item->slot);
}

Task<Result<Buffer>> StagedObjectStore::FetchBlock(OpContext context, std::string pack, std::uint64_t block) {
  const std::string key = PackBlockKey(pack, block);
  // Whoever fetched it may have finished just before this fetch started.
  if (std::optional<Buffer> cached = Cached(key)) co_return *std::move(cached);
  const ByteRange range = {block * kPackBlockBytes, kPackBlockBytes};
  LS_CO_ASSIGN(Buffer bytes, co_await inner().Get(std::move(context), std::move(pack), range));
  Keep(key, bytes);
  co_return bytes;
}

Task<Result<Buffer>> StagedObjectStore::ReadThroughBlocks(OpContext context, PackMember member) {
  BufferChain frame;
  for (std::uint64_t at = member.frame_offset(); at < member.end();) {
    const std::uint64_t block = at / kPackBlockBytes;
    const std::string key = PackBlockKey(member.pack, block);
    std::optional<Buffer> bytes = Cached(key);
    if (!bytes) {
      const auto fetch = [&](OpContext own) {
        if (context.on_backoff) own.on_backoff = context.on_backoff;  // others may be waiting for the caller
        return FetchBlock(std::move(own), member.pack, block);
      };
      const bool patient = context.deadline > runtime_.Now() + kPatientFetchTime;
      Task<Result<Buffer>> shared = fetches_.Run(context, patient ? key + "+" : key, fetch);
      LS_CO_ASSIGN(bytes, co_await shared);
    }
    const std::uint64_t skip = at % kPackBlockBytes;
    if (skip >= bytes->size()) break;
    const std::uint64_t taken = std::min<std::uint64_t>(bytes->size() - skip, member.end() - at);
    frame.Append(bytes->Slice(skip, taken));
    at += taken;
  }
  // Copied, so that a small member does not keep its block in memory.
  co_return MemberInFrame(frame.parts().size() == 1 ? Buffer::CopyOf(frame.parts().front().span()) : frame.Flatten(),
                          member, member.Location());
}

Task<Result<Buffer>> StagedObjectStore::ReadFromPack(OpContext context, PackMember member) {
  Result<Buffer> read = co_await ReadThroughBlocks(context, member);
  if (read.status().code() != StatusCode::kCorrupt) co_return read;
  // The damage may have happened in transit, or to another member of the block.
  Forget(PackBlockKey(member.pack, member.frame_offset() / kPackBlockBytes));
  Forget(PackBlockKey(member.pack, (member.end() - 1) / kPackBlockBytes));
  co_return co_await ReadAlone(std::move(context), std::move(member));
}

Task<Result<Buffer>> StagedObjectStore::ReadAlone(OpContext context, PackMember member) {
  const ByteRange exact = {member.frame_offset(), kPackFrameBytes + member.length};
  LS_CO_ASSIGN(const Buffer frame, co_await inner().Get(std::move(context), member.pack, exact));
  Result<Buffer> bytes = MemberInFrame(frame, member, member.Location());
  if (bytes.ok() && member.length >= kMinCachedMemberBytes) Keep(member.Location(), *bytes);
  co_return bytes;
}

Task<Result<Buffer>> StagedObjectStore::ReadMember(OpContext context, PackMember member) {
  if (Cached(PackBlockKey(member.pack, member.frame_offset() / kPackBlockBytes))) {
    Result<Buffer> packed = co_await ReadFromPack(context, member);
    if (packed.ok()) co_return packed;
  }
  const std::string location = member.Location();
  if (std::optional<Buffer> cached = Cached(location)) co_return *std::move(cached);
  // The record first: it is deleted only once the pack exists.
  const Result<ReadAnswer> record = co_await meta_.Get(context, StagedPartition(), StagedKey(member));
  Status doubt = record.status();
  if (const ReadAnswer found = record.ok() ? *record : ReadAnswer()) {
    Result<Buffer> staged = MemberInFrame(found->value, member, location);
    if (staged.ok() && member.length >= kMinCachedMemberBytes) Keep(location, *staged);
    if (staged.ok()) co_return staged;
    doubt = staged.status();
  }
  Result<Buffer> packed = co_await ReadFromPack(std::move(context), std::move(member));
  if (!packed.ok() && !doubt.ok()) co_return doubt;
  co_return packed;
}

Task<Result<Buffer>> StagedObjectStore::GetOfMember(OpContext context, PackMember member, ByteRange range) {
  LS_CO_ASSIGN(const Buffer bytes, co_await ReadMember(std::move(context), std::move(member)));
  const std::uint64_t from = std::min<std::uint64_t>(range.offset, bytes.size());
  co_return bytes.Slice(from, std::min<std::uint64_t>(range.length.value_or(bytes.size()), bytes.size() - from));
}

Task<Result<ObjectInfo>> StagedObjectStore::HeadOfMember(OpContext context, PackMember member) {
  ObjectInfo info;
  info.key = member.Location();
  LS_CO_ASSIGN(const Buffer bytes, co_await ReadMember(std::move(context), std::move(member)));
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

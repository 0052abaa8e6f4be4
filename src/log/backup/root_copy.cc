#include "log/backup/root_copy.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/try.h"
#include "codec/crc32c.h"
#include "format/collection_records.h"
#include "log/deployment/owner_marker.h"
#include "log/deployment/root_witnesses.h"
#include "objstore/iterator.h"
#include "objstore/lost_upload.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

constexpr std::size_t kMaxCopiesInFlight = 32;
constexpr std::uint64_t kMaxCopyBytesInFlight = std::uint64_t{64} << 20;
constexpr std::uint64_t kCopyChunkBytes = std::uint64_t{8} << 20;

/// Reads the object if the store has no checksum of it.
Task<Result<std::uint32_t>> ChecksumOf(ObjectStore& store, OpContext context, ObjectInfo info) {
  if (info.crc32c) co_return *info.crc32c;
  std::uint32_t crc = 0;
  for (ByteRange range{0, kCopyChunkBytes}; range.offset < info.size; range.offset += kCopyChunkBytes) {
    LS_CO_ASSIGN(const Buffer chunk, co_await store.Get(context, info.key, range));
    crc = Crc32c(chunk.span(), crc);
  }
  co_return crc;
}

}  // namespace

Task<Status> RootCopy::Pass(OpContext context) {
  for (auto objects = IterateObjects(source_, context); !objects.done();) {
    LS_CO_ASSIGN(std::vector<ObjectInfo> pending, co_await objects.NextPage());
    std::erase_if(pending, [this](const ObjectInfo& info) {
      return IsOwnerMarkerKey(info.key) || IsWitnessKey(info.key) || IsCollectionProbeName(info.key) ||
             copied_.contains(info.key);
    });
    for (std::size_t next = 0; next < pending.size();) {
      std::vector<Task<Status>> copies;
      std::uint64_t bytes = 0;
      for (std::size_t i = next; i < pending.size() && copies.size() < kMaxCopiesInFlight; ++i) {
        if (bytes >= kMaxCopyBytesInFlight) break;
        copies.push_back(CopyObject(context, pending[i].key));
        bytes += pending[i].size;
      }
      const std::vector<Status> results = co_await WhenAll(runtime_, std::move(copies));
      for (Status result : results) {
        const ObjectInfo& copy = pending[next++];
        // A checksum also fails after one bad response.
        if (result.code() == StatusCode::kCorrupt || IsLostUpload(result))
          result = co_await CopyObject(context, copy.key);
        if (result.code() == StatusCode::kNotFound) continue;
        LS_CO_TRY(result);
        copied_.insert(copy.key);
        bytes_ += static_cast<std::int64_t>(copy.size);
      }
    }
  }
  co_return OkStatus();
}

Task<Status> RootCopy::CopyObject(OpContext context, std::string key) {
  LS_CO_ASSIGN(const ObjectInfo source, co_await source_.Head(context, key));
  const Result<ObjectInfo> existing = co_await target_.Head(context, key);
  if (existing.ok()) {
    if (source.size == existing->size) {
      LS_CO_ASSIGN(const std::uint32_t original, co_await ChecksumOf(source_, context, source));
      const Result<std::uint32_t> copy = co_await ChecksumOf(target_, context, *existing);
      // Only an object that is gone from the source may be skipped.
      if (!copy.ok())
        co_return copy.status().code() == StatusCode::kNotFound ? copy.status().As(StatusCode::kUnavailable)
                                                                : copy.status();
      if (*copy == original) co_return OkStatus();
    }
    co_return Corrupt(
        "the target has a different object under this key; choose an empty target, or delete that object there if no "
        "deployment uses it")
        .With("key", key);
  }
  if (existing.status().code() != StatusCode::kNotFound) co_return existing.status();
  const Result<std::unique_ptr<ObjectUpload>> upload = co_await target_.StartUpload(context, key, PutMode::kCreate);
  Status status = upload.status();
  if (upload.ok()) status = co_await Transfer(context, source, **upload);
  if (status.ok()) co_return status;
  if (upload.ok()) {
    const Status aborted = co_await (*upload)->Abort(context);
    (void)aborted;  // garbage collection removes what is left
  }
  if (status.code() != StatusCode::kNotFound) co_return status;
  // Only an object that is gone from the source may be skipped.
  LS_CO_TRY((co_await source_.Head(context, key)).status());
  co_return status.As(StatusCode::kUnavailable);
}

Task<Status> RootCopy::Transfer(OpContext context, ObjectInfo source, ObjectUpload& upload) {
  std::uint32_t crc = 0;
  std::uint64_t size = 0;
  for (ByteRange range{0, kCopyChunkBytes}; range.offset < source.size; range.offset += kCopyChunkBytes) {
    LS_CO_ASSIGN(const Buffer chunk, co_await source_.Get(context, source.key, range));
    crc = Crc32c(chunk.span(), crc);
    size += chunk.size();
    LS_CO_TRY(co_await upload.Append(context, BufferChain(chunk)));
  }
  if (size != source.size || source.crc32c.value_or(crc) != crc) {
    co_return Corrupt("the object does not match its checksum").With("key", source.key);
  }
  co_return co_await upload.Complete(context);
}

}  // namespace lakestream

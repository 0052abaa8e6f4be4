#include "objstore/s3/s3_object_store.h"

#include <utility>

#include "base/try.h"
#include "codec/utf8.h"
#include "objstore/s3/s3_client.h"
#include "objstore/s3/s3_leftovers.h"
#include "objstore/s3/s3_list.h"
#include "objstore/s3/s3_object.h"
#include "objstore/s3/s3_read.h"
#include "objstore/s3/s3_upload.h"

namespace lakestream {

Result<std::unique_ptr<S3ObjectStore>> S3ObjectStore::Open(Runtime& runtime, S3Url url,
                                                           const s3::Environment& environment) {
  LS_ASSIGN(std::unique_ptr<s3::S3Client> client, s3::S3Client::Open(runtime, std::move(url), environment));
  return std::unique_ptr<S3ObjectStore>(new S3ObjectStore(std::move(client)));
}

S3ObjectStore::S3ObjectStore(std::unique_ptr<s3::S3Client> client) : client_(std::move(client)) {}
S3ObjectStore::~S3ObjectStore() = default;

Result<std::string> S3ObjectStore::FullKey(std::string_view key) const {
  LS_TRY(CheckObjectKey(key));
  if (!IsUtf8(key)) return InvalidArgument("object key is not valid UTF-8").With("key", Printable(key));
  std::string full = client_->key_prefix() + std::string(key);
  if (full.size() > s3::kMaxKeyBytes) {
    return InvalidArgument("object key and S3 prefix together exceed 1,024 bytes").With("key", full);
  }
  return full;
}

Task<Status> S3ObjectStore::Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) {
  LS_CO_ASSIGN(std::string full, FullKey(key));
  co_return co_await s3::PutObject(*client_, std::move(context), std::move(full), std::move(bytes), mode);
}

Task<Result<Buffer>> S3ObjectStore::Get(OpContext context, std::string key, ByteRange range) {
  LS_CO_ASSIGN(std::string full, FullKey(key));
  co_return co_await s3::GetObject(*client_, std::move(context), std::move(full), range);
}

Task<Result<ObjectTail>> S3ObjectStore::GetTail(OpContext context, std::string key, std::uint64_t length) {
  LS_CO_ASSIGN(std::string full, FullKey(key));
  co_return co_await s3::GetObjectTail(*client_, std::move(context), std::move(full), length);
}

Task<Result<ObjectInfo>> S3ObjectStore::Head(OpContext context, std::string key) {
  LS_CO_ASSIGN(std::string full, FullKey(key));
  Result<ObjectInfo> info = co_await s3::HeadObject(*client_, std::move(context), std::move(full));
  if (info.ok()) info->key = std::move(key);
  co_return info;
}

Task<Result<ListPage>> S3ObjectStore::List(OpContext context, std::string prefix, std::string start_after, int limit) {
  return s3::ListObjects(*client_, std::move(context), std::move(prefix), std::move(start_after), limit);
}

Task<Status> S3ObjectStore::Delete(OpContext context, std::vector<std::string> keys) {
  for (std::string& key : keys) {
    LS_CO_ASSIGN(key, FullKey(key));
  }
  LS_CO_TRY(context.Check(client_->runtime().Now()));
  co_return co_await s3::DeleteObjects(*client_, std::move(context), std::move(keys));
}

Task<Result<std::unique_ptr<ObjectUpload>>> S3ObjectStore::StartUpload(OpContext context, std::string key,
                                                                       PutMode mode) {
  LS_CO_ASSIGN(std::string full, FullKey(key));
  LS_CO_TRY(context.Check(client_->runtime().Now()));
  co_return s3::MakeUpload(*client_, std::move(full), mode);
}

Task<Result<ObjectLeftovers>> S3ObjectStore::RemoveLeftovers(OpContext context, WallTime before) {
  return s3::AbortOldUploads(*client_, std::move(context), before);
}

ObjectStoreCapabilities S3ObjectStore::capabilities() const {
  ObjectStoreCapabilities capabilities;
  // A whole object without a checksum is read twice. A range is verified only if its object has block checksums.
  capabilities.keeps_crc32c = true;
  capabilities.unverified_ranges = true;
  capabilities.lists_without_crc32c = true;
  capabilities.buffers_uploads = true;
  capabilities.time_resolution = std::chrono::seconds(1);
  return capabilities;
}

}  // namespace lakestream

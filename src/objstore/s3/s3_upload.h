#pragma once

#include <memory>
#include <string>

#include "objstore/object_store.h"
#include "objstore/s3/s3_client.h"

namespace lakestream::s3 {

inline constexpr std::size_t kUploadPartBytes = std::size_t{8} << 20;
inline constexpr std::size_t kMaxPartsInFlight = 4;

/// An upload of at most kUploadPartBytes is one PUT, made by Complete. A larger one is a multipart upload whose parts
/// are sent in the background. A failed Append takes no bytes, and the next call sends failed parts again, so any call
/// can be retried. `key` includes the prefix. The client must outlive the upload.
std::unique_ptr<ObjectUpload> MakeUpload(S3Client& client, std::string key, PutMode mode);

/// ObjectStore::RemoveLeftovers. The client must outlive the task.
Task<Result<ObjectLeftovers>> AbortOldUploads(S3Client& client, OpContext context, WallTime before);

}  // namespace lakestream::s3

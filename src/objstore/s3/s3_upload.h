#pragma once

#include <memory>
#include <string>

#include "objstore/object_store.h"
#include "objstore/s3/s3_client.h"

namespace lakestream::s3 {

inline constexpr std::size_t kUploadPartBytes = std::size_t{8} << 20;
inline constexpr std::size_t kMaxPartsInFlight = 4;

/// An upload of at most `max_put_bytes` is one PUT, made by Complete. A larger one is a multipart upload whose parts
/// are sent in the background. A failed Append takes no bytes, and the next call sends failed parts again, so any call
/// can be retried unless its error is a LostUpload. A repeated Complete recognizes the object of an earlier one.
/// `key` includes the prefix. The client must outlive the upload. Requires: max_put_bytes <= kUploadPartBytes.
std::unique_ptr<ObjectUpload> MakeUpload(S3Client& client, std::string key, PutMode mode,
                                         std::size_t max_put_bytes = kUploadPartBytes);

}  // namespace lakestream::s3

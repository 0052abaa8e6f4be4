#pragma once

#include <string>

#include "objstore/object_store.h"
#include "objstore/s3/s3_client.h"

// Removes unfinished multipart uploads. The client must outlive each task.

namespace lakestream::s3 {

/// Succeeds if the upload no longer exists.
Task<Status> AbortUpload(S3Client& client, OpContext context, std::string key, std::string upload_id);

/// ObjectStore::RemoveLeftovers.
Task<Result<ObjectLeftovers>> AbortOldUploads(S3Client& client, OpContext context, WallTime before);

}  // namespace lakestream::s3

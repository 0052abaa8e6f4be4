#pragma once

#include <memory>
#include <string>

#include "log/deployment/root.h"

namespace lakestream {

// A backup in a bucket has the same files as one in a folder, as objects under a prefix.

/// Errors: already_exists (the prefix has objects), precondition_failed (it lies in a deployment's root).
Task<Result<std::unique_ptr<Root>>> OpenEmptyBackupPrefix(Runtime& runtime, OpContext context, std::string url,
                                                          RemoteOptions options);

/// Errors: already_exists, and the store's.
Task<Status> UploadFile(Runtime& runtime, OpContext context, ObjectStore& store, std::string key, std::string path);
Task<Status> DownloadFile(Runtime& runtime, OpContext context, ObjectStore& store, std::string key, std::string path);

/// Uploads the manifest last, so that only a complete backup has one.
Task<Status> UploadBackup(Runtime& runtime, OpContext context, std::string folder, Root& prefix);

/// Errors: not_found (there is no backup).
Task<Status> DownloadBackup(Runtime& runtime, OpContext context, std::string url, RemoteOptions options,
                            std::string folder);

}  // namespace lakestream

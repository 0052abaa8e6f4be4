#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "objstore/object_store.h"
#include "objstore/s3/s3_client.h"

// Reads, with the contract of ObjectStore. Keys are validated and include the prefix. The client must outlive each
// task. An object is corrupt only if two reads return the same bytes and both fail its checksum.

namespace lakestream::s3 {

Task<Result<Buffer>> GetObject(S3Client& client, OpContext context, std::string key, ByteRange range);
Task<Result<ObjectTail>> GetObjectTail(S3Client& client, OpContext context, std::string key, std::uint64_t length);
Task<Result<ObjectInfo>> HeadObject(S3Client& client, OpContext context, std::string key);
/// The headers of the response to a HEAD. Errors as HeadObject.
Task<Result<Fields>> ObjectHeaders(S3Client& client, OpContext context, std::string key);

/// A GET or HEAD. `range` is the Range header without "bytes=", or empty.
S3Request ReadRequest(const S3Client& client, const char* method, const std::string& key, const std::string& range);

/// "bytes 0-9/443". Empty if the header is malformed or the range is not within the object.
std::optional<ContentRange> ParseContentRange(std::string_view header);

}  // namespace lakestream::s3

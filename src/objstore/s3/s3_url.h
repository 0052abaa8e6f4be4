#pragma once

#include <string>
#include <string_view>

#include "base/time.h"
#include "lakestream/status.h"

namespace lakestream {

enum class S3Addressing {
  kAuto,  ///< virtual-host style on Amazon S3, path style for other servers or a bucket name with a dot
  kPath,
  kVirtualHost,
};

enum class S3Encryption { kBucketDefault, kS3, kKms };

/// `s3://bucket/prefix?name=value&...`. The prefix and the values are percent-decoded. A URL never holds a secret.
/// Settings that it leaves empty come from the environment and the AWS profile.
struct S3Url {
  std::string bucket;
  std::string prefix;                                      ///< no leading or trailing "/"; empty for the whole bucket
  std::string endpoint;                                    ///< endpoint=http://host:port
  std::string region;                                      ///< region=NAME
  std::string profile;                                     ///< profile=NAME; overrides keys in the environment
  std::string ca_bundle;                                   ///< ca_bundle=PATH
  S3Addressing addressing = S3Addressing::kAuto;           ///< addressing=auto|path|virtual
  S3Encryption encryption = S3Encryption::kBucketDefault;  ///< sse=s3|kms
  std::string kms_key_id;                                  ///< sse_kms_key_id=ID, with sse=kms
  /// checksums=false, for servers that reject x-amz-checksum headers.
  bool checksums = true;
  /// conditional_writes=false, for servers without If-None-Match. A create is then a HEAD and a PUT, and not atomic.
  bool conditional_writes = true;
  /// Not part of the URL. The time for one request of a listing; a full page gets twice as much.
  Duration list_timeout = std::chrono::seconds(6);
};

inline bool IsS3Url(std::string_view url) { return url.starts_with("s3://"); }

/// Errors: invalid_argument. Messages do not repeat the URL, in case a secret was put in it by mistake.
Result<S3Url> ParseS3Url(std::string_view url);

}  // namespace lakestream

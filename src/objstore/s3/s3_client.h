#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "objstore/s3/aws_config.h"
#include "objstore/s3/credential_cache.h"
#include "objstore/s3/http_client.h"
#include "objstore/s3/s3_checksum.h"
#include "objstore/s3/s3_url.h"
#include "runtime/runtime.h"
#include "runtime/semaphore.h"

namespace lakestream::s3 {

/// What a multipart upload asks the server to verify, from the most to the least.
enum class MultipartChecksum : std::uint8_t { kFullObject, kParts, kNone };

/// What responses have shown about the server.
struct ServerTraits {
  explicit ServerTraits(Runtime& runtime) : asking(runtime) {}

  AsyncMutex asking;  ///< so that concurrent reads share the HEAD of asked_for_checksum
  std::atomic<bool> bucket_exists = false;
  std::atomic<bool> sends_request_ids = false;
  std::atomic<bool> returns_checksums = false;
  std::atomic<bool> asked_for_checksum = false;  ///< a HEAD has been sent to find out returns_checksums
  std::atomic<bool> ignores_crc32c = false;      ///< it accepted a PUT without repeating the checksum
  std::atomic<MultipartChecksum> multipart_checksum = MultipartChecksum::kFullObject;  ///< the most it has not refused
};

struct S3Request {
  S3Request(const char* http_method, const char* iam_action, std::string full_key)
      : method(http_method), action(iam_action), key(std::move(full_key)) {}

  const char* method;
  const char* action;  ///< the permission it needs, for error messages
  std::string key;     ///< with the URL's prefix; empty for a request to the bucket
  Fields query;
  Fields headers;
  BufferChain body;
  bool mutates = false;         ///< success changes what readers see, so a lost response is indeterminate
  bool returns_object = false;  ///< the response body is object data, not XML
  Duration patience{};          ///< the server may be silent for this long, if that is above the usual limit
};

struct S3Response {
  Status status;
  int http_status = 0;  ///< 0 without a complete response
  std::string error_code;
  Fields headers;
  Buffer body;
  bool credentials_renewed = false;  ///< it failed on stale credentials, and newer ones are now available
};

/// A request in flight. Dropping it does not cancel the request.
struct S3Call {
  std::uint64_t id = 0;
  Future<HttpResponse> response;
  CredentialsPtr credentials;
};

/// Signs and sends requests to one bucket, and turns failures into statuses. Thread safety: any thread.
class S3Client {
 public:
  /// Reads the AWS profile files, but makes no request. Errors: invalid_argument.
  static Result<std::unique_ptr<S3Client>> Open(Runtime& runtime, S3Url url, const Environment& environment);

  /// Sends the request and waits for its response. Repeats it only after renewing stale credentials.
  Task<S3Response> Send(OpContext context, S3Request request);

  /// Starts a request that continues after the context ends.
  Task<Result<S3Call>> Start(OpContext context, S3Request request);
  /// Requires: call.response.IsSet(), and `request` is the one that was started.
  Task<S3Response> Finish(OpContext context, S3Request request, S3Call call);
  void Cancel(const S3Call& call) { http_->Cancel(call.id); }

  /// Adds the bucket, the key (if any) and the endpoint to an error.
  Status WithLocation(const Status& status, std::string_view key) const;
  /// Adds the headers for server-side encryption to a request that creates an object.
  void AddEncryptionHeaders(Fields& headers) const;
  /// The raw digest, computed off the executor if the bytes are many. Empty if OpenSSL has MD5 disabled.
  Task<std::string> Md5Of(BufferChain bytes);
  ServerTraits& traits() { return traits_; }
  const std::string& region() const { return address_.region; }
  bool uses_tls() const { return address_.endpoint.tls; }
  const S3Url& url() const { return url_; }
  /// The URL's prefix followed by "/", or empty.
  const std::string& key_prefix() const { return key_prefix_; }
  Runtime& runtime() const { return runtime_; }

 private:
  S3Client(Runtime& runtime, S3Url url, BucketAddress address, std::unique_ptr<HttpClient> http,
           const Environment& environment);

  Task<std::string> PayloadHash(BufferChain body, bool has_checksum);
  S3Response Interpret(const S3Request& request, const S3Call& call);

  Runtime& runtime_;
  const S3Url url_;
  const std::string key_prefix_;
  const BucketAddress address_;
  const std::unique_ptr<HttpClient> http_;
  CredentialCache credentials_;  // uses http_
  ServerTraits traits_{runtime_};
  std::atomic<bool> last_put_succeeded_ = false;
};

}  // namespace lakestream::s3

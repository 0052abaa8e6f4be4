#include "objstore/s3/s3_client.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/try.h"
#include "objstore/s3/credential_chain.h"
#include "objstore/s3/s3_error.h"

namespace lakestream::s3 {
namespace {

constexpr std::size_t kMaxInlineHashBytes = std::size_t{256} << 10;
constexpr std::size_t kMinExpectContinueBytes = std::size_t{256} << 10;

}  // namespace

Result<std::unique_ptr<S3Client>> S3Client::Open(Runtime& runtime, S3Url url, const Environment& environment) {
  LS_ASSIGN(const AwsConfig config, AwsConfig::Load(environment, url.profile));
  LS_ASSIGN(BucketAddress address, ResolveBucketAddress(url, config));
  LS_ASSIGN(std::unique_ptr<HttpClient> http, HttpClient::Create(address.ca_bundle));
  return std::unique_ptr<S3Client>(
      new S3Client(runtime, std::move(url), std::move(address), std::move(http), environment));
}

S3Client::S3Client(Runtime& runtime, S3Url url, BucketAddress address, std::unique_ptr<HttpClient> http,
                   const Environment& environment)
    : runtime_(runtime),
      url_(std::move(url)),
      key_prefix_(url_.prefix.empty() ? "" : url_.prefix + "/"),
      address_(std::move(address)),
      http_(std::move(http)),
      credentials_(runtime, [this, options = CredentialChainOptions{environment, url_.profile, address_.region}](
                                const std::stop_token& cancel) {
        return FetchCredentials(options, *http_, runtime_.clock, cancel);
      }) {}

Status S3Client::WithLocation(const Status& status, std::string_view key) const {
  const Status located = key.empty() ? status : status.With("key", key);
  return located.With("bucket", url_.bucket).With("endpoint", address_.endpoint.origin());
}

void S3Client::AddEncryptionHeaders(Fields& headers) const {
  if (url_.encryption == S3Encryption::kBucketDefault) return;
  headers["x-amz-server-side-encryption"] = url_.encryption == S3Encryption::kS3 ? "AES256" : "aws:kms";
  if (!url_.kms_key_id.empty()) headers["x-amz-server-side-encryption-aws-kms-key-id"] = url_.kms_key_id;
}

Task<std::string> S3Client::PayloadHash(BufferChain body, bool has_checksum) {
  // The signed checksum catches damage, and TLS or loopback rules out tampering, so SHA-256 would only cost CPU.
  if (has_checksum && (address_.endpoint.tls || address_.endpoint.is_loopback())) co_return "UNSIGNED-PAYLOAD";
  if (body.size() <= kMaxInlineHashBytes) co_return Sha256Hex(body);
  Task<std::string> hash = RunBlocking(runtime_, [body] { return Sha256Hex(body); });
  co_return co_await hash;
}

Task<std::string> S3Client::Md5Of(BufferChain bytes) {
  if (bytes.size() <= kMaxInlineHashBytes) co_return Md5(bytes);
  Task<std::string> hash = RunBlocking(runtime_, [bytes] { return Md5(bytes); });
  co_return co_await hash;
}

Task<Result<S3Call>> S3Client::Start(OpContext context, S3Request request) {
  LS_CO_TRY(context.Check(runtime_.Now()));
  const bool put = std::string_view(request.method) == "PUT";
  const bool has_checksum = request.headers.contains(kCrc32cHeader) || request.headers.contains(kMd5Header);
  const std::string payload_hash = co_await PayloadHash(request.body, put && has_checksum && url_.checksums);
  LS_CO_ASSIGN(CredentialsPtr credentials, co_await credentials_.Get(context));
  LS_CO_TRY(context.Check(runtime_.Now()));

  std::string path = address_.base_path;
  if (!request.key.empty() || path.empty()) path.append("/").append(UriEncodePath(request.key));
  const std::string query = EncodeQuery(request.query);
  HttpRequest http;
  http.method = request.method;
  http.url = (address_.endpoint.tls ? "https://" : "http://") + address_.authority + path;
  if (!query.empty()) http.url.append("?").append(query);
  http.headers = std::move(request.headers);
  http.headers["host"] = address_.authority;
  const SigningInput input = {http.method, path, query, payload_hash, address_.region, "s3", runtime_.clock.Wall()};
  SignRequest(input, *credentials, http.headers);
  // A server that rejects a large body may reset the connection before its reason can be read. Asking first costs a
  // round trip, so it is done only while writes are not known to work.
  http.expect_continue = request.body.size() >= kMinExpectContinueBytes && !last_put_succeeded_;
  http.body = std::move(request.body);
  http.stall_timeout = std::max(http.stall_timeout, request.patience);
  if (request.returns_object) http.max_response_bytes = std::numeric_limits<std::size_t>::max();

  const Future<HttpResponse> response(runtime_.executor);
  const std::uint64_t id = http_->Start(std::move(http), [response](HttpResponse r) { response.Set(std::move(r)); });
  co_return S3Call{id, response, std::move(credentials)};
}

S3Response S3Client::Interpret(const S3Request& request, const S3Call& call) {
  HttpResponse& http = call.response.value();
  const bool complete = http.error.ok();
  const bool status_ok = complete && http.status >= 200 && http.status < 300;
  std::optional<ErrorDocument> document;
  // S3 can send an error document after it has already sent 200 OK.
  if (complete && !(status_ok && request.returns_object)) document = ParseErrorDocument(http.body.text());

  S3Response response;
  if (complete) response.http_status = http.status;
  if (document) response.error_code = document->code;
  if (!status_ok || document) {
    const ErrorContext context = {request.action, address_.region, call.credentials->source, request.mutates,
                                  runtime_.clock.Wall()};
    response.status = WithLocation(StatusOfFailure(http, document.value_or(ErrorDocument()), context), request.key);
  }
  if (response.status.ok() || response.error_code == "NoSuchKey") traits_.bucket_exists = true;
  if (response.status.ok() && http.headers.contains("x-amz-request-id")) traits_.sends_request_ids = true;
  if (response.status.ok() && HasServerChecksum(http.headers)) traits_.returns_checksums = true;
  const bool abandoned = !complete && http.error.code() != StatusCode::kUnavailable;
  if (std::string_view(request.method) == "PUT" && !abandoned) last_put_succeeded_ = response.status.ok();
  response.headers = std::move(http.headers);
  response.body = std::move(http.body);
  return response;
}

Task<S3Response> S3Client::Finish(OpContext context, S3Request request, S3Call call) {
  S3Response response = Interpret(request, call);
  if (response.status.code() == StatusCode::kPermissionDenied && IsStaleCredentialsCode(response.error_code)) {
    const CredentialsPtr renewed = co_await credentials_.Replace(std::move(context), call.credentials);
    response.credentials_renewed = renewed != nullptr;
    // They were used only because the instance's credential service is out, and it will be back.
    const Credentials& used = *call.credentials;
    if (used.usable_when_expired && used.expiration.value_or(WallTime::max()) <= runtime_.clock.Wall()) {
      response.status = response.status.As(StatusCode::kUnavailable);
    }
  }
  co_return response;
}

Task<S3Response> S3Client::Send(OpContext context, S3Request request) {
  S3Response response;
  for (int attempt = 0; attempt == 0 || (attempt == 1 && response.credentials_renewed); ++attempt) {
    const Result<S3Call> call = co_await Start(context, request);
    if (!call.ok()) {
      response = S3Response();
      response.status = call.status();
      break;
    }
    const Status waited = co_await call->response.Ready(context);
    if (!waited.ok()) {
      // Only the transport knows whether the request has left.
      Cancel(*call);
      co_await call->response.Ready();
      Status& error = call->response.value().error;
      if (error.code() == StatusCode::kCancelled && waited.code() == StatusCode::kDeadlineExceeded) {
        error = DeadlineExceeded("request timed out");
      }
    }
    response = co_await Finish(context, request, *call);
  }
  co_return response;
}

}  // namespace lakestream::s3

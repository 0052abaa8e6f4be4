#include "objstore/cloud/cloud_client.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "http/throttling.h"
#include "objstore/s3/s3_error.h"
#include "objstore/throttle.h"
#include "runtime/when_all.h"

namespace lakestream::cloud {
namespace {

constexpr std::size_t kConcurrentDeletes = 32;
constexpr std::size_t kMaxQuotedDetail = 300;

Status StatusOfHttpCode(const s3::BucketRequest& request, const http::HttpResponse& http) {
  const int status = http.status;
  // A 503 may come from a load balancer, after the server has executed the request.
  if (status == 429 || (status == 503 && !request.mutates)) return Throttled(http::RetryAfter(http));
  if (status == 401) {
    return PermissionDenied("credentials were rejected; they may have expired, or be for another tenant");
  }
  if (status == 403) return PermissionDenied("access denied; grant the action to the identity");
  if (status == 408) return Unavailable("request body did not arrive intact");
  if (status == 412) return AlreadyExists("object already exists");
  // A 404 from another kind of server must not pass for a missing object.
  if (status < 500) return InvalidArgument("server rejected the request; check the endpoint");
  return Status(request.mutates ? StatusCode::kIndeterminate : StatusCode::kUnavailable, "server reported an error");
}

}  // namespace

CloudClient::CloudClient(Runtime& runtime, s3::BucketOptions options, std::unique_ptr<http::HttpClient> http)
    : BucketClient(runtime, std::move(options), std::move(http)) {
  // Both verify what they receive, so a range without block checksums need not be read twice.
  traits().returns_checksums = true;
}

Task<Status> CloudClient::DeleteShare(OpContext context, const std::vector<std::string>& keys, std::size_t first,
                                      bool each) {
  Status refused;
  for (std::size_t i = first; i < keys.size(); i += kConcurrentDeletes) {
    s3::BucketRequest request = DeleteRequest(keys[i]);
    request.mutates = true;
    const s3::BucketResponse response = co_await Send(context, std::move(request));
    if (each && response.http_status / 100 == 4) continue;
    if (response.status.ok() || response.status.code() == StatusCode::kNotFound) continue;
    // These can concern a single object, such as one under a retention policy or a lease.
    const int code = response.http_status;
    if (code != 403 && code != 409 && code != 412) co_return response.status;
    refused = response.status;
  }
  co_return refused;
}

Task<Status> CloudClient::Delete(OpContext context, std::vector<std::string> keys) {
  return DeleteAll(std::move(context), std::move(keys), /*each=*/false);
}

Task<Status> CloudClient::DeleteAll(OpContext context, std::vector<std::string> keys, bool each) {
  std::vector<Task<Status>> shares;
  for (std::size_t i = 0; i < std::min(keys.size(), kConcurrentDeletes); ++i) {
    shares.push_back(DeleteShare(context, keys, i, each));
  }
  const std::vector<Status> results = co_await WhenAll(runtime(), std::move(shares));
  Status failure;
  for (const Status& result : results) {
    if (failure.ok() || result.code() == StatusCode::kIndeterminate) failure = result;
  }
  co_return failure;
}

Task<Result<ObjectLeftovers>> CloudClient::RemoveLeftovers(OpContext context, WallTime) {
  LS_CO_TRY(context.Check(runtime().Now()));
  co_return ObjectLeftovers();
}

Task<Result<http::Fields>> CloudClient::ObjectHeaders(OpContext context, std::string key) {
  s3::BucketResponse response = co_await Send(std::move(context), ReadRequest("HEAD", key, ""));
  LS_CO_TRY(response.status);
  co_return std::move(response.headers);
}

Result<http::HttpRequest> CloudClient::Address(const s3::BucketRequest& request, const std::string& path,
                                               const s3::Credentials& credentials) const {
  const http::HttpEndpoint& endpoint = options().endpoint;
  const bool has_token = !credentials.bearer_token.empty() || !credentials.session_token.empty();
  if (has_token && !endpoint.tls && !endpoint.is_loopback()) {
    return WithLocation(InvalidArgument("a token is sent only over https, or to loopback; correct the endpoint"), "");
  }
  http::HttpRequest http;
  http.url = endpoint.origin() + path;
  for (const std::string& query : {http::EncodeQuery(request.query), credentials.session_token}) {
    if (!query.empty()) http.url.append(http.url.find('?') == std::string::npos ? "?" : "&").append(query);
  }
  http.headers = request.headers;
  if (!credentials.bearer_token.empty()) http.headers["authorization"] = "Bearer " + credentials.bearer_token;
  http.bypass_proxy = endpoint.is_loopback();
  return http;
}

void CloudClient::RenameHeader(http::Fields& headers, const std::string& from, const char* to) {
  if (auto header = headers.extract(from)) headers[to] = std::move(header.mapped());
}

s3::BucketResponse CloudClient::Interpret(const s3::BucketRequest& request, http::HttpResponse& http,
                                          const s3::Credentials& credentials) {
  s3::BucketResponse response;
  const bool complete = http.error.ok();
  if (complete && http.status >= 200 && http.status < 300) {
    ReadSuccess(http.headers);
    return response;
  }
  Status status = http.error;
  if (complete) {
    const Failure failure = ReadFailure(request, http);
    response.error_code = failure.code;
    status = failure.status.ok() ? StatusOfHttpCode(request, http) : failure.status;
    const bool expected = status.code() == StatusCode::kNotFound || status.code() == StatusCode::kAlreadyExists;
    const auto add = [&](std::string_view name, std::string_view value) {
      if (!expected && !value.empty()) status = status.With(name, value.substr(0, kMaxQuotedDetail));
    };
    add("action", request.action);
    add("http_status", std::to_string(http.status));
    add("code", failure.code);
    add("server_message", failure.message);
    add("request_id", failure.request_id);
    if (status.code() == StatusCode::kPermissionDenied) add("credentials", credentials.source);
    response.credentials_stale = http.status == 401 || failure.code == "AuthenticationFailed";
  }
  const bool may_have_run = complete ? http.resent : http.sent;
  response.status =
      WithLocation(request.mutates && may_have_run ? status.As(StatusCode::kIndeterminate) : status, request.key);
  return response;
}

}  // namespace lakestream::cloud

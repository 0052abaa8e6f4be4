#include "http/throttling.h"

#include <algorithm>
#include <cstdint>

#include "base/parse_number.h"

namespace lakestream::http {

Duration RetryAfter(const HttpResponse& response) {
  constexpr std::uint64_t kMaxSeconds = 60;
  const std::uint64_t seconds = ParseNumber<std::uint64_t>(FieldValue(response.headers, "retry-after")).value_or(0);
  return std::chrono::seconds(std::min(seconds, kMaxSeconds));
}

bool MayRepeatThrottled(const HttpRequest& request, const HttpResponse& response) {
  if (!response.error.ok()) return false;
  // AWS's services other than S3 throttle with 400.
  const bool by_aws =
      response.status == 400 && (FieldValue(response.headers, "x-amzn-errortype").starts_with("Throttling") ||
                                 response.body.text().find("<Code>Throttling</Code>") != std::string_view::npos);
  const bool refused =
      response.status == 429 || by_aws || std::ranges::count(request.also_throttled, response.status) > 0;
  if (request.method == "GET" || request.idempotent) return refused || response.status == 503;
  // A proxy may respond with 503 although the server has executed the request.
  return refused && !response.resent;
}

std::optional<Duration> ThrottledWait(const HttpRequest& request, const HttpResponse& response, int retry,
                                      Duration waited) {
  constexpr Duration kFirstBackoff = std::chrono::milliseconds(250);
  constexpr int kMaxDoublings = 5;
  if (!MayRepeatThrottled(request, response)) return std::nullopt;
  const Duration wait = std::max(RetryAfter(response), kFirstBackoff * (1 << std::min(retry, kMaxDoublings)));
  return waited + wait <= request.throttled_timeout ? std::optional(wait) : std::nullopt;
}

}  // namespace lakestream::http

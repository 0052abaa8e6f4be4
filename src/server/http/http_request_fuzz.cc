#include <algorithm>
#include <string>

#include "fuzz/fuzz_target.h"
#include "server/http/http_codec.h"

namespace lakestream {

void FuzzOne(ByteSpan input) {
  server::HttpParser parser;
  std::string rest(AsText(input));
  bool refused = parser.Parse(rest).has_value();
  if (!refused && parser.has_header() && !parser.done()) {
    // The second call reserves the announced length, for which the gateway charges its memory pool first.
    const auto is_length = [](const auto& header) { return header.first == "content-length"; };
    const bool incomplete =
        std::ranges::any_of(parser.request().headers, is_length) && parser.max_body_bytes() > input.size();
    refused = incomplete || parser.Parse(rest).has_value();
  }
  if (!FuzzAnswer("http_request", !refused && parser.done())) return;
  LS_INVARIANT(parser.request().body.size() <= parser.max_body_bytes(), "the body is covered by its memory charge");
  for (const std::string& segment : parser.request().segments) LS_INVARIANT(!segment.empty(), "no segment is empty");
}

}  // namespace lakestream

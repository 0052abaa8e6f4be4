#pragma once

#include <string>
#include <string_view>

namespace lakestream {

// What follows a prefix in the upper bound of a scan. Neither adds a path segment.

/// U+FFFF: after every character that the keys of the format hold.
inline constexpr std::string_view kAfterNames = "\xef\xbf\xbf";
/// U+10FFFF: after every character of UTF-8, for those who look for keys that should not be there.
inline constexpr std::string_view kAfterAll = "\xf4\x8f\xbf\xbf";

/// The end of a range that starts at `prefix` and holds every key with that prefix, however many segments follow. Oxia
/// sorts keys by their number of segments first, so the range may hold other keys too: filter by the prefix.
inline std::string EndOfSubtree(std::string_view prefix) {
  constexpr std::size_t kMaxDepth = 32;
  constexpr std::size_t kMaxPrefixBytes = 460;  // keeps the bound within the key size limit
  std::string end = std::string(prefix).append(kAfterAll);
  // Keys without a slash sort apart from all others in every store.
  if (prefix.find('/') == std::string_view::npos || prefix.size() > kMaxPrefixBytes) return end;
  return end.append(kMaxDepth, '/').append("z");
}

}  // namespace lakestream

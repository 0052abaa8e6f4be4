#pragma once

#include <string_view>

namespace lakestream {

// What follows a prefix in the upper bound of a scan. Neither adds a path segment.

/// U+FFFF: after every character that the keys of the format hold.
inline constexpr std::string_view kAfterNames = "\xef\xbf\xbf";
/// U+10FFFF: after every character of UTF-8, for those who look for keys that should not be there.
inline constexpr std::string_view kAfterAll = "\xf4\x8f\xbf\xbf";

}  // namespace lakestream

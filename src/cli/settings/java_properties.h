#pragma once

#include <map>
#include <string>
#include <string_view>

#include "lakestream/status.h"

namespace lakestream {

/// Parses the format of java.util.Properties. A later line replaces an earlier one. Bytes are kept as they are, and
/// \uXXXX becomes UTF-8. Errors: invalid_argument.
Result<std::map<std::string, std::string>> ParseJavaProperties(std::string_view text);

}  // namespace lakestream

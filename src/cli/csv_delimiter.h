#pragma once

#include <string>

#include "base/words.h"
#include "codec/utf8.h"
#include "lakestream/status.h"

namespace lakestream {

/// Parses the value of --delimiter. Errors: invalid_argument.
inline Result<char> ParseCsvDelimiter(const std::string& text) {
  const std::string delimiter = text == "\\t" || Lowercase(text) == "tab" ? "\t" : text;
  if (delimiter.size() != 1 || !IsUtf8(delimiter) || delimiter.find_first_of("\"\r\n") != std::string::npos) {
    return InvalidArgument("must be one ASCII character other than a quote or a line break, or the word tab");
  }
  return delimiter[0];
}

}  // namespace lakestream

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/closest_word.h"
#include "lakestream/status.h"

// Helpers for words as people type them.

namespace lakestream {

/// Converts ASCII letters only.
std::string Lowercase(std::string_view text);

/// Removes leading and trailing spaces, tabs, CRs and LFs.
std::string_view Trimmed(std::string_view text);

/// Parses a decimal number with an optional sign. Commas or underscores may separate groups of three digits.
std::optional<std::int64_t> ParseWholeNumber(std::string_view text);

/// Parses a finite decimal fraction from `min` to `max`.
std::optional<double> ParseFraction(std::string_view text, double min, double max);

/// The message of a value parser's error without its "got=" pair, for callers that show the value themselves.
std::string CauseOf(const Status& status);

}  // namespace lakestream

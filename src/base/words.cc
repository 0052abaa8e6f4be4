#include "base/words.h"

#include <algorithm>

#include "base/parse_number.h"

namespace lakestream {

std::string Lowercase(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

std::string_view Trimmed(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  const std::size_t first = text.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kSpace) - first + 1);
}

std::optional<std::int64_t> ParseWholeNumber(std::string_view text) {
  text = Trimmed(text);
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  std::string digits;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool after_digit = i > 0 && text[i - 1] >= '0' && text[i - 1] <= '9';
    const bool separator = (text[i] == ',' || text[i] == '_') && after_digit && (text.size() - i) % 4 == 0;
    if (!separator) digits += text[i];
  }
  return ParseNumber<std::int64_t>(digits);
}

std::optional<double> ParseFraction(std::string_view text, double min, double max) {
  const auto value = ParseNumber<double>(Trimmed(text));
  return value && *value >= min && *value <= max ? value : std::nullopt;
}

std::string CauseOf(const Status& status) {
  return std::string(status.message().substr(0, status.message().find(" got=")));
}

}  // namespace lakestream

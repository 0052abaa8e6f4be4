#include "cli/settings/java_properties.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/parse_number.h"

namespace lakestream {
namespace {

constexpr std::string_view kPropertyBlanks = " \t\f";

void SkipPropertyBlanks(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(kPropertyBlanks), text.size()));
}

/// Removes a line from `text`, and returns it without its leading blanks.
std::string_view TakePropertyLine(std::string_view& text) {
  std::string_view line = text.substr(0, text.find_first_of("\r\n"));
  text.remove_prefix(line.size());
  text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(1, text.size()));
  SkipPropertyBlanks(line);
  return line;
}

/// An odd number of backslashes at its end.
bool PropertyLineContinues(std::string_view line) { return (line.size() - (line.find_last_not_of('\\') + 1)) % 2 == 1; }

/// Removes the four digits of a \u escape from `text`.
std::optional<std::uint32_t> TakeCodeUnit(std::string_view& text) {
  const auto unit = LeadingHex<std::uint32_t>(text, 4);
  if (unit) text.remove_prefix(4);
  return unit;
}

bool AppendUnicodeEscape(std::string_view& text, std::string& out) {
  std::optional<std::uint32_t> code = TakeCodeUnit(text);
  if (code && *code >> 10U == 0x36 && text.starts_with("\\u")) {
    text.remove_prefix(2);
    const std::optional<std::uint32_t> low = TakeCodeUnit(text);
    if (!low || *low >> 10U != 0x37) return false;
    code = 0x10000 + ((*code & 0x3ffU) << 10U) + (*low & 0x3ffU);
  }
  if (!code || *code >> 11U == 0x1b) return false;
  unsigned trailing = 0;
  for (const std::uint32_t limit : {0x80U, 0x800U, 0x10000U}) trailing += *code >= limit ? 1 : 0;
  const std::uint32_t lead = trailing == 0 ? 0 : 0xff80U >> trailing;
  out += static_cast<char>(lead | *code >> (6 * trailing));
  while (trailing-- > 0) out += static_cast<char>(0x80U | (*code >> (6 * trailing) & 0x3fU));
  return true;
}

/// Removes and unescapes what comes before the first unescaped character of `ends`.
std::optional<std::string> TakeUnescaped(std::string_view& text, std::string_view ends) {
  std::string out;
  while (!text.empty() && ends.find(text.front()) == std::string_view::npos) {
    const bool escaped = text.front() == '\\' && text.size() > 1;
    const char c = text[escaped ? 1 : 0];
    text.remove_prefix(escaped ? 2 : 1);
    const std::size_t control = escaped ? std::string_view("tnrf").find(c) : std::string_view::npos;
    if (escaped && c == 'u') {
      if (!AppendUnicodeEscape(text, out)) return std::nullopt;
    } else {
      out += control == std::string_view::npos ? c : "\t\n\r\f"[control];
    }
  }
  return out;
}

}  // namespace

Result<std::map<std::string, std::string>> ParseJavaProperties(std::string_view text) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  if (text.find('\0') != std::string_view::npos) return InvalidArgument("a properties file must be UTF-8 text");
  std::map<std::string, std::string> properties;
  for (int number = 1; !text.empty(); ++number) {
    std::string_view part = TakePropertyLine(text);
    if (part.empty() || part.front() == '#' || part.front() == '!') continue;
    std::string line;
    for (; PropertyLineContinues(part); ++number) {
      line += part.substr(0, part.size() - 1);
      part = TakePropertyLine(text);
    }
    line += part;
    std::string_view rest = line;
    const std::optional<std::string> name = TakeUnescaped(rest, "=: \t\f");
    SkipPropertyBlanks(rest);
    if (rest.starts_with('=') || rest.starts_with(':')) rest.remove_prefix(1);
    SkipPropertyBlanks(rest);
    std::optional<std::string> value = TakeUnescaped(rest, "");
    if (!name || !value)
      return InvalidArgument("a properties file has a malformed \\uXXXX escape").With("line", number);
    if (!line.empty()) properties[*name] = *std::move(value);
  }
  return properties;
}

}  // namespace lakestream

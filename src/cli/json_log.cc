#include "cli/json_log.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "format/json.h"

namespace lakestream {
namespace {

/// Removes a value as Status::With writes it.
std::optional<std::string> TakeLogValue(std::string_view& text) {
  if (!text.starts_with('"')) {
    const std::size_t end = std::min(text.find(' '), text.size());
    return std::string(std::exchange(text, text.substr(end)).substr(0, end));
  }
  std::string value;
  for (std::size_t i = 1; i < text.size(); ++i) {
    char c = text[i];
    if (c == '"') {
      text.remove_prefix(i + 1);
      return value;
    }
    if (c == '\\' && i + 1 < text.size()) {
      c = text[++i];
      if (const std::size_t named = std::string_view("nrt").find(c); named != std::string_view::npos) {
        c = "\n\r\t"[named];
      } else if (c == 'x' && i + 2 < text.size()) {
        c = static_cast<char>(LeadingHex<std::uint8_t>(text.substr(i + 1)).value_or('x'));
        i += 2;
      }
    }
    value += c;
  }
  return std::nullopt;
}

/// Removes " key=value".
bool TakeLogPair(std::string_view& text, StringMap& pairs) {
  const std::size_t equals = text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_", 1);
  if (!text.starts_with(' ') || equals == 1 || equals == std::string_view::npos || text[equals] != '=') return false;
  std::string_view rest = text.substr(equals + 1);
  std::optional<std::string> value = TakeLogValue(rest);
  if (!value) return false;
  pairs.emplace_back(text.substr(1, equals - 1), *std::move(value));
  text = rest;
  return true;
}

}  // namespace

std::string JsonLogLine(std::string_view time, std::string_view level, std::string_view text) {
  StringMap pairs;
  std::size_t message_size = 0;
  for (std::string_view rest = text; !rest.empty();) {
    if (TakeLogPair(rest, pairs)) continue;
    // Pairs that are followed by more words are part of the message.
    pairs.clear();
    rest.remove_prefix(std::min(rest.find(' ', 1), rest.size()));
    message_size = text.size() - rest.size();
  }
  JsonValue json = JsonValue::Object();
  json.Add("time", JsonValue::String(time))
      .Add("level", JsonValue::String(level))
      .Add("message", JsonValue::String(text.substr(0, message_size)));
  for (const auto& [key, value] : pairs) {
    std::string name = key;
    for (int number = 2; json.Find(name) != nullptr; ++number) name = key + "_" + std::to_string(number);
    json.Add(name, JsonValue::String(value));
  }
  return DumpJson(json);
}

}  // namespace lakestream

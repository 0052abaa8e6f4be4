#include "export/decode/value_text.h"

#include <algorithm>
#include <array>

#include "codec/utf8.h"

namespace lakestream {

bool IsUtf8Value(std::string_view text) {
  while (!text.empty()) {
    if (static_cast<unsigned char>(text.front()) >= 0x80) {
      const std::size_t length = Utf8Length(text);
      if (length == 0) return false;
      text.remove_prefix(length);
      continue;
    }
    text.remove_prefix(1);
    for (std::array<std::uint64_t, 2> words{}; text.size() >= sizeof(words); text.remove_prefix(sizeof(words))) {
      std::memcpy(words.data(), text.data(), sizeof(words));
      if (((words[0] | words[1]) & 0x8080808080808080) != 0) break;
    }
    while (!text.empty() && static_cast<unsigned char>(text.front()) < 0x80) text.remove_prefix(1);
  }
  return true;
}

bool IsCsvNull(std::string_view field) {
  static constexpr std::array<std::string_view, 11> kSpellings = {"",     "NA",   "N/A", "n/a", "#N/A", "NULL",
                                                                  "null", "None", "NaN", "nan", "\\N"};
  return field.size() <= 4 && std::ranges::find(kSpellings, field) != kSpellings.end();
}

std::optional<bool> ParseBooleanText(std::string_view text) {
  if (text == "true" || text == "True" || text == "TRUE") return true;
  if (text == "false" || text == "False" || text == "FALSE") return false;
  return std::nullopt;
}

}  // namespace lakestream

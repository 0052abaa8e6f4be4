#pragma once

#include <cstdint>
#include <string_view>

namespace lakestream {

/// Finds the ends of CSV rows: line feeds outside quotes. A quote opens only at the start of a field, so 5" is text.
class CsvRowScanner {
 public:
  /// Any of `delimiters`, which must outlive this, ends a field.
  explicit CsvRowScanner(std::string_view delimiters) : delimiters_(delimiters) {}

  /// Returns the line feed that ends the current row, or null if the row continues after `end`.
  const std::uint8_t* FindRowEnd(const std::uint8_t* at, const std::uint8_t* end) {
    for (; at != end; ++at) {
      const auto c = static_cast<char>(*at);
      if (state_ == State::kQuoted) {
        if (c == '"') state_ = State::kAfterQuote;
      } else if (c == '\n') {
        state_ = State::kFieldStart;
        return at;
      } else if (c == '"') {
        if (state_ != State::kUnquoted) state_ = State::kQuoted;
      } else if (IsDelimiter(c)) {
        state_ = State::kFieldStart;
      } else if (state_ != State::kFieldStart || !IsPadding(c)) {
        state_ = State::kUnquoted;
      }
    }
    return nullptr;
  }

  bool in_quotes() const { return state_ == State::kQuoted; }

 private:
  enum class State : std::uint8_t { kFieldStart, kUnquoted, kQuoted, kAfterQuote };

  bool IsDelimiter(char c) const {
    for (const char delimiter : delimiters_) {
      if (c == delimiter) return true;
    }
    return false;
  }
  /// A space, or a byte of a byte order mark.
  static bool IsPadding(char c) { return c == ' ' || c == '\xef' || c == '\xbb' || c == '\xbf'; }

  std::string_view delimiters_;
  State state_ = State::kFieldStart;
};

}  // namespace lakestream

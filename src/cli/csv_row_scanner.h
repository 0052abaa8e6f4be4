#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace lakestream {

/// Finds the ends of CSV rows: line feeds outside quotes, and lone CRs too if the first row ends with one. A quote
/// opens only at the start of a field, so 5" is text.
class CsvRowScanner {
 public:
  /// Any of `delimiters`, which must outlive this, ends a field.
  explicit CsvRowScanner(std::string_view delimiters) : delimiters_(delimiters) {}

  /// Returns the byte that ends the current row, or null if the row may continue after `end`. A lone CR is known only
  /// by its successor, so the result may be the last byte of the previous call, which must be just before `at`.
  const std::uint8_t* FindRowEnd(const std::uint8_t* at, const std::uint8_t* end) {
    for (; at != end; ++at) {
      const auto c = static_cast<char>(*at);
      if (state_ == State::kQuoted) {
        if (c == '"') state_ = State::kAfterQuote;
      } else if (c == '\n') {
        if (ending_ == Ending::kUnknown) ending_ = Ending::kLf;
        state_ = State::kFieldStart;
        return at;
      } else if (state_ == State::kAfterCr) {
        ending_ = Ending::kCr;
        state_ = State::kFieldStart;
        return at - 1;
      } else if (c == '\r' && ending_ != Ending::kLf) {
        state_ = State::kAfterCr;
      } else if (c == '"') {
        if (state_ != State::kUnquoted) state_ = State::kQuoted;
      } else if (IsDelimiter(c)) {
        state_ = State::kFieldStart;
        saw_delimiter_ = true;
      } else if (state_ != State::kFieldStart || !IsPadding(c)) {
        state_ = State::kUnquoted;
      }
    }
    return nullptr;
  }

  /// Whether a row has only white space that is no delimiter, after a byte order mark if any.
  bool IsBlank(std::string_view row) const {
    if (row.starts_with("\xef\xbb\xbf")) row.remove_prefix(3);
    return std::ranges::all_of(row, [this](char c) { return (c == ' ' || c == '\t' || c == '\r') && !IsDelimiter(c); });
  }

  bool in_quotes() const { return state_ == State::kQuoted; }
  bool after_cr() const { return state_ == State::kAfterCr; }
  bool saw_delimiter() const { return saw_delimiter_; }

 private:
  enum class State : std::uint8_t { kFieldStart, kUnquoted, kQuoted, kAfterQuote, kAfterCr };
  enum class Ending : std::uint8_t { kUnknown, kLf, kCr };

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
  Ending ending_ = Ending::kUnknown;
  bool saw_delimiter_ = false;
};

}  // namespace lakestream

#include "export/decode/csv_row.h"

#include <algorithm>
#include <cstring>

#include "export/decode/value_text.h"

namespace lakestream {
namespace {

constexpr std::string_view kNotOneRow = "the value has an unclosed quote or more than one line";

/// The first delimiter or line break.
const char* FindFieldEnd(const char* at, const char* end, char delimiter) {
  for (;; ++at) {
    at = FindSpecialByte(at, end, delimiter, '\r', '\n' + 1);
    if (at == end || *at == delimiter || *at == '\n' || *at == '\r') return at;
  }
}

}  // namespace

std::size_t CsvRow::Fail(std::string_view error) {
  error_ = error;
  stored_ = 0;
  return 0;
}

// `at` follows the opening quote. Returns what follows the closing one, or null if there is none.
const char* CsvRow::TakeQuoted(const char* at, const char* end, std::string_view* text) {
  const std::size_t start = unescaped_.size();
  for (;;) {
    const auto* const quote = static_cast<const char*>(std::memchr(at, '"', static_cast<std::size_t>(end - at)));
    if (quote == nullptr) return nullptr;
    const bool doubled = quote + 1 != end && quote[1] == '"';
    *text = std::string_view(at, static_cast<std::size_t>(quote - at) + (doubled ? 1 : 0));
    if (!doubled && unescaped_.size() == start) return quote + 1;
    // Room for the rest of the line, so that earlier fields never move.
    if (unescaped_.empty()) unescaped_.reserve(static_cast<std::size_t>(end - at));
    unescaped_ += *text;
    if (!doubled) {
      *text = std::string_view(unescaped_).substr(start);
      return quote + 1;
    }
    at = quote + 2;
  }
}

std::size_t CsvRow::Split(std::string_view line) {
  const CsvDialect dialect = dialect_;
  const char* at = line.data();
  const char* const end = at + line.size();
  unescaped_.clear();
  spaced_delimiters_ = 0;
  for (std::size_t count = 1;; ++count) {
    CsvField& field = fields_[std::min(count - 1, kMaxTableColumns)];
    field.quoted = dialect.quoting && at != end && *at == '"';
    if (field.quoted) {
      at = TakeQuoted(at + 1, end, &field.text);
      if (at == nullptr) return Fail(kNotOneRow);
    } else {
      const char* const start = at;
      at = FindFieldEnd(at, end, dialect.delimiter);
      field.text = std::string_view(start, static_cast<std::size_t>(at - start));
    }
    if (at == end) {
      stored_ = std::min(count, fields_.size());
      return count;
    }
    if (*at != dialect.delimiter) return Fail(*at == '\n' || *at == '\r' ? kNotOneRow : "text follows a closing quote");
    ++at;
    if (dialect.space_after_delimiter && at != end && *at == ' ') {
      ++spaced_delimiters_;
      while (at != end && *at == ' ') ++at;
    }
  }
}

}  // namespace lakestream

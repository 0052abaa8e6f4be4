#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "export/table_schema.h"

namespace lakestream {

struct CsvField {
  std::string_view text;  ///< without its quoting
  bool quoted = false;
};

/// Cuts one CSV row at a time into fields, by RFC 4180. A quote is special only at the start of a field.
class CsvRow {
 public:
  explicit CsvRow(CsvDialect dialect) : dialect_(dialect), fields_(kMaxTableColumns + 1) {}

  /// Returns the number of fields, or 0 if `line` is not exactly one row.
  std::size_t Split(std::string_view line);

  /// The fields of the last row, up to one more than a table can have. Valid until the next Split, and while `line` is.
  std::span<const CsvField> fields() const { return std::span(fields_).first(stored_); }
  /// How many delimiters of the last row were followed by ignored spaces.
  std::size_t spaced_delimiters() const { return spaced_delimiters_; }
  /// Why Split returned 0.
  std::string_view error() const { return error_; }

 private:
  const char* TakeQuoted(const char* at, const char* end, std::string_view* text);
  std::size_t Fail(std::string_view error);

  const CsvDialect dialect_;
  std::vector<CsvField> fields_;
  std::size_t stored_ = 0;
  std::size_t spaced_delimiters_ = 0;
  std::string unescaped_;  // of the fields with doubled quotes
  std::string_view error_;
};

}  // namespace lakestream

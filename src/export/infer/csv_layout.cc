#include "export/infer/csv_layout.h"

#include <algorithm>
#include <map>
#include <utility>

#include "export/decode/csv_row.h"

namespace lakestream {
namespace {

/// The point or comma of a number that has exactly one; '\0' for other text.
char MarkOfNumber(std::string_view field) {
  constexpr std::string_view kDigits = "0123456789";
  const std::size_t at = field.find_first_not_of(kDigits, field.starts_with('-') ? 1 : 0);
  if (at == std::string_view::npos || at + 1 == field.size() || at != field.find_last_not_of(kDigits)) return '\0';
  return field[at] == '.' || field[at] == ',' ? field[at] : '\0';
}

/// "a, b, c": in most lines, every delimiter is followed by a space or a quoted field.
bool HasSpacesAfterDelimiters(const std::vector<std::string_view>& lines, CsvDialect dialect) {
  dialect.space_after_delimiter = true;
  CsvRow row(dialect);
  const auto is_spaced = [&row](std::string_view line) {
    const std::size_t fields = row.Split(line);
    if (fields == 0 || row.spaced_delimiters() == 0) return false;
    const auto quoted = static_cast<std::size_t>(std::ranges::count_if(row.fields().subspan(1), &CsvField::quoted));
    return row.spaced_delimiters() + quoted >= fields - 1;
  };
  return 2 * static_cast<std::size_t>(std::ranges::count_if(lines, is_spaced)) > lines.size();
}

/// Tab-separated files come with and without quoting. In those without, a quote that starts a field rarely ends it.
bool UsesQuoting(const std::vector<std::string_view>& lines, CsvDialect dialect) {
  if (dialect.delimiter != '\t') return true;
  CsvRow row(dialect);
  std::size_t quoted = 0;
  std::size_t misquoted = 0;
  for (const std::string_view line : lines) {
    if (line.find('"') == std::string_view::npos) continue;
    if (row.Split(line) == 0) ++misquoted;
    if (std::ranges::any_of(row.fields(), &CsvField::quoted)) ++quoted;
  }
  return misquoted == 0 || misquoted < quoted;
}

/// The most common number of fields; of equally common ones, the one that reached its count first.
CsvLayout MeasureLayout(const std::vector<std::string_view>& lines, char delimiter) {
  CsvLayout best;
  best.dialect.delimiter = delimiter;
  best.dialect.space_after_delimiter = HasSpacesAfterDelimiters(lines, best.dialect);
  best.dialect.quoting = UsesQuoting(lines, best.dialect);
  CsvRow row(best.dialect);
  std::map<std::size_t, std::size_t> histogram;
  for (const std::string_view line : lines) {
    const std::size_t fields = row.Split(line);
    if (fields == 0 || ++histogram[fields] <= best.lines) continue;
    best.fields = fields;
    best.lines = histogram[fields];
  }
  return best;
}

/// Goes by the numbers whose mark cannot be a thousands separator; a point wins. Semicolons suggest a locale that
/// writes 1.234 for a thousand, so without such numbers the mark of those files is unknown.
DecimalMark FindDecimalMark(const CsvLayout& layout, const std::vector<std::string_view>& lines) {
  if (layout.dialect.delimiter == ',') return DecimalMark::kPoint;
  DecimalMark found = layout.dialect.delimiter == ';' ? DecimalMark::kUnknown : DecimalMark::kPoint;
  CsvRow row(layout.dialect);
  for (const std::string_view line : lines) {
    if (row.Split(line) != layout.fields) continue;
    for (const CsvField& field : row.fields()) {
      const char mark = MarkOfNumber(field.text);
      if (mark == '\0' || MayBeGroupedNumber(field.text)) continue;
      if (mark == '.') return DecimalMark::kPoint;
      found = DecimalMark::kComma;
    }
  }
  return found;
}

}  // namespace

bool MayBeGroupedNumber(std::string_view field) {
  if (MarkOfNumber(field) == '\0') return false;
  if (field.starts_with('-')) field.remove_prefix(1);
  const std::size_t at = field.find_first_of(".,");
  return at >= 1 && at <= 3 && field.size() == at + 4 && field[0] != '0';
}

CsvLayout ChooseCsvLayout(const SchemaRequest& request, const std::vector<std::string_view>& lines) {
  CsvLayout best = MeasureLayout(lines, request.delimiter.value_or(','));
  if (!request.delimiter) {
    for (const char delimiter : {';', '\t', '|'}) {
      const CsvLayout other = MeasureLayout(lines, delimiter);
      const bool better = best.fields < 2 || std::pair(other.lines, other.fields) > std::pair(best.lines, best.fields);
      if (other.fields > 1 && better) best = other;
    }
  }
  if (!request.csv_fields.empty()) best.fields = request.csv_fields.size();
  best.decimal_mark = FindDecimalMark(best, lines);
  return best;
}

}  // namespace lakestream

#include "export/csv_inference.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>

#include "codec/utf8.h"
#include "export/type_votes.h"
#include "export/value_text.h"

namespace lakestream {
namespace {

constexpr std::size_t kMaxLinesForLayout = 1000;
constexpr std::size_t kMaxLinesAboveHeader = 20;
constexpr std::size_t kLongCsvLineBytes = std::size_t{64} << 10;

enum class DecimalMark : std::uint8_t { kPoint, kComma, kUnknown };

struct CsvLayout {
  char delimiter = ',';
  std::size_t fields = 0;
  std::size_t lines = 0;  // that have this many fields
  bool space_after_delimiter = false;
  DecimalMark decimal_mark = DecimalMark::kPoint;

  /// Fills `out` only if the line has the expected number of fields, or is short.
  std::size_t Split(std::string_view line, std::vector<std::string>* out) const {
    if (out != nullptr && line.size() > kLongCsvLineBytes) {
      const std::size_t count = Split(line, nullptr);
      if (count != fields) return count;
    }
    if (!space_after_delimiter) return SplitCsvLine(line, delimiter, out);
    return SplitCsvLine(RemoveSpacesAfterDelimiters(line, delimiter), delimiter, out);
  }
};

struct HeaderCandidate {
  std::size_t partition = 0;  // index into the sample
  std::size_t line = 0;
  std::string_view text;
  std::vector<std::string> fields;
};

bool IsCsvNull(std::string_view field) { return std::ranges::count(CsvNullSpellings(), field) > 0; }

/// The point or comma of a number that has exactly one; '\0' for other text.
char MarkOfNumber(std::string_view field) {
  constexpr std::string_view kDigits = "0123456789";
  const std::size_t at = field.find_first_not_of(kDigits, field.starts_with('-') ? 1 : 0);
  if (at == std::string_view::npos || at + 1 == field.size() || at != field.find_last_not_of(kDigits)) return '\0';
  return field[at] == '.' || field[at] == ',' ? field[at] : '\0';
}

/// Whether the mark of such a number could separate thousands, as in 12.345 but not in 0.345 or 1234.567.
bool MayBeGrouped(std::string_view number) {
  if (number.starts_with('-')) number.remove_prefix(1);
  const std::size_t at = number.find_first_of(".,");
  return at >= 1 && at <= 3 && number.size() == at + 4 && number[0] != '0';
}

void VoteOnCsvField(std::string_view field, DecimalMark mark, TypeVotes* votes) {
  std::string_view number = TrimWhitespace(field);
  if (mark == DecimalMark::kUnknown && MarkOfNumber(number) != '\0' && MayBeGrouped(number)) votes->RequireString();
  std::string swapped;
  if (mark == DecimalMark::kComma) {
    for (const char c : number) swapped += c == ',' ? '.' : c == '.' ? ',' : c;
    number = swapped;
  }
  const std::string_view digits = number.substr(number.starts_with('-') ? 1 : 0);
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  const auto parses_as = [number](auto value) {
    const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), value);
    return error == std::errc() && end == number.data() + number.size();
  };
  if (!digits.empty() && (is_digit(digits[0]) || digits[0] == '.')) {
    const bool integer = std::ranges::all_of(digits, is_digit);
    if (integer && ((digits.size() > 1 && digits[0] == '0') || !parses_as(std::int64_t{0}))) votes->RequireString();
    if (integer) return votes->Add(ColumnType::kInt64);
    if (parses_as(0.0)) return votes->Add(ColumnType::kDouble);
    return votes->Add(ClassifyTimeText(field).value_or(ColumnType::kString));
  }
  if (IsCsvNull(field)) return;
  for (const std::string_view word : {"true", "false", "True", "False", "TRUE", "FALSE"}) {
    if (field == word) return votes->Add(ColumnType::kBoolean);
  }
  votes->Add(ColumnType::kString);
}

bool IsPlainText(std::string_view field) {
  TypeVotes votes;
  VoteOnCsvField(field, DecimalMark::kPoint, &votes);
  return votes.Winner() == ColumnType::kString;
}

/// The most common number of fields; of equally common ones, the one that reached its count first.
CsvLayout MeasureLayout(const std::vector<std::string_view>& lines, char delimiter) {
  CsvLayout best{delimiter, 0, 0};
  // "a, b, c": in most lines, every delimiter is followed by a space.
  const auto is_spaced = [delimiter](std::string_view line) {
    const std::string unspaced = RemoveSpacesAfterDelimiters(line, delimiter);
    const std::size_t fields = SplitCsvLine(unspaced, delimiter);
    return fields > 1 && line.size() - unspaced.size() >= fields - 1;
  };
  best.space_after_delimiter = 2 * static_cast<std::size_t>(std::ranges::count_if(lines, is_spaced)) > lines.size();
  std::map<std::size_t, std::size_t> histogram;
  for (const std::string_view line : lines) {
    const std::size_t fields = best.Split(line, nullptr);
    if (fields == 0 || ++histogram[fields] <= best.lines) continue;
    best.fields = fields;
    best.lines = histogram[fields];
  }
  return best;
}

/// Goes by the numbers whose mark cannot be a thousands separator; a point wins. Semicolons suggest a locale that
/// writes 1.234 for a thousand, so without such numbers the mark of those files is unknown.
DecimalMark FindDecimalMark(const CsvLayout& layout, const std::vector<std::string_view>& lines) {
  if (layout.delimiter == ',' || layout.fields > kMaxTableColumns) return DecimalMark::kPoint;
  DecimalMark found = layout.delimiter == ';' ? DecimalMark::kUnknown : DecimalMark::kPoint;
  std::vector<std::string> fields;
  for (const std::string_view line : lines) {
    if (layout.Split(line, &fields) != layout.fields) continue;
    for (const std::string& field : fields) {
      const char mark = MarkOfNumber(field);
      if (mark == '\0' || MayBeGrouped(field)) continue;
      if (mark == '.') return DecimalMark::kPoint;
      found = DecimalMark::kComma;
    }
  }
  return found;
}

CsvLayout ChooseLayout(const SchemaRequest& request, const std::vector<std::string_view>& lines) {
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

std::vector<std::string> HeaderNames(const std::vector<std::string>& fields) {
  std::vector<std::string> names;
  names.reserve(fields.size());
  for (const std::string& field : fields) {
    const std::string_view name = TrimWhitespace(field);
    names.push_back(IsUtf8(name) ? std::string(name) : Printable(name));
  }
  return names;
}

/// The first line of each partition that is not a title, if it could be a header line.
std::vector<HeaderCandidate> FindHeaderCandidates(const SchemaRequest& request, const CsvLayout& layout,
                                                  const std::vector<PartitionSample>& sample) {
  std::vector<HeaderCandidate> candidates;
  for (std::size_t p = 0; p < sample.size(); ++p) {
    for (std::size_t i = 0; i < std::min(sample[p].values.size(), kMaxLinesAboveHeader); ++i) {
      HeaderCandidate candidate{p, i, StripLineFraming(sample[p].values[i]), {}};
      if (layout.Split(candidate.text, &candidate.fields) != layout.fields) continue;
      const auto empty = static_cast<std::size_t>(std::ranges::count(candidate.fields, std::string()));
      if (2 * empty > layout.fields) continue;
      if (std::ranges::all_of(candidate.fields, IsPlainText) || HeaderNames(candidate.fields) == request.csv_fields) {
        candidates.push_back(std::move(candidate));
      }
      break;
    }
  }
  return candidates;
}

/// Votes with every well-formed line that is not in `excluded` and not above `header`. Returns how many there are.
std::size_t VoteOnCsvLines(const std::vector<PartitionSample>& sample, const CsvLayout& layout,
                           const std::set<std::string_view>& excluded, const HeaderCandidate* header,
                           std::vector<TypeVotes>* votes) {
  votes->assign(layout.fields, TypeVotes());
  std::size_t lines = 0;
  std::vector<std::string> fields;
  for (std::size_t p = 0; p < sample.size(); ++p) {
    const std::size_t first = header != nullptr && header->partition == p ? header->line : 0;
    for (std::size_t i = first; i < sample[p].values.size(); ++i) {
      const std::string_view line = StripLineFraming(sample[p].values[i]);
      if (excluded.contains(line) || layout.Split(line, &fields) != layout.fields) continue;
      for (std::size_t f = 0; f < fields.size(); ++f) VoteOnCsvField(fields[f], layout.decimal_mark, &(*votes)[f]);
      ++lines;
    }
  }
  return lines;
}

/// A header has text wherever the data has numbers or times. If all data is text, only convention can tell: the header
/// is the first line of the stream, unless the user has named the columns.
bool IsHeaderLine(const HeaderCandidate& candidate, const std::vector<TypeVotes>& votes, const SchemaRequest& request,
                  const std::vector<PartitionSample>& sample) {
  if (HeaderNames(candidate.fields) == request.csv_fields) return true;
  bool typed = false;
  for (std::size_t f = 0; f < votes.size(); ++f) {
    if (votes[f].Winner() == ColumnType::kString) continue;
    // An index column often has no name.
    if (IsCsvNull(candidate.fields[f]) && !candidate.fields[f].empty()) return false;
    typed = typed || !candidate.fields[f].empty();
  }
  return typed || (request.csv_fields.empty() && candidate.partition == 0 && sample[0].first_offset == 0);
}

std::string JoinFields(const std::vector<std::string>& fields, char delimiter) {
  std::string line;
  for (const std::string& field : fields) line += field + delimiter;
  if (!line.empty()) line.pop_back();
  return line;
}

}  // namespace

Result<std::optional<TableSchema>> InferCsvSchema(const SchemaRequest& request,
                                                  const std::vector<PartitionSample>& sample) {
  std::vector<std::string_view> lines;
  for (const PartitionSample& partition : sample) {
    for (const std::string& value : partition.values) {
      const std::string_view line = StripLineFraming(value);
      if (!line.empty() && lines.size() < kMaxLinesForLayout) lines.push_back(line);
    }
  }
  if (lines.empty()) return std::optional<TableSchema>();
  const auto is_binary = [](std::string_view line) { return line.find('\0') != std::string_view::npos; };
  if (2 * static_cast<std::size_t>(std::ranges::count_if(lines, is_binary)) > lines.size()) {
    return InvalidArgument("the values contain NUL bytes, so they are binary or UTF-16; CSV must be UTF-8");
  }
  const CsvLayout layout = ChooseLayout(request, lines);
  if (layout.fields == 0)
    return InvalidArgument(
        "no sampled value is one row of CSV: each has an unclosed quote or several lines; if lines end with a lone CR, "
        "convert them to LF before appending");

  if (layout.fields > kMaxTableColumns) return TooManyColumns();

  const std::vector<HeaderCandidate> candidates = FindHeaderCandidates(request, layout, sample);
  std::set<std::string_view> excluded;
  for (const HeaderCandidate& candidate : candidates) excluded.insert(candidate.text);
  std::vector<TypeVotes> votes;
  std::size_t data_lines =
      VoteOnCsvLines(sample, layout, excluded, candidates.empty() ? nullptr : candidates.data(), &votes);
  const auto found = std::ranges::find_if(
      candidates, [&](const HeaderCandidate& candidate) { return IsHeaderLine(candidate, votes, request, sample); });
  const HeaderCandidate* header = found == candidates.end() ? nullptr : &*found;

  TableSchema schema;
  schema.format = ValueFormat::kCsv;
  schema.delimiter = layout.delimiter;
  schema.space_after_delimiter = layout.space_after_delimiter;
  schema.decimal_comma = layout.decimal_mark == DecimalMark::kComma;
  schema.header_line = header != nullptr ? std::string(header->text) : JoinFields(request.csv_fields, layout.delimiter);
  if (excluded != std::set<std::string_view>{schema.header_line}) {
    data_lines = VoteOnCsvLines(sample, layout, {schema.header_line}, header, &votes);
  }
  if (data_lines == 0) {
    if (header != nullptr && lines.back() == header->text) return std::optional<TableSchema>();
    return InvalidArgument("no sampled value has the expected number of CSV fields")
        .With("expected", layout.fields)
        .With("found", layout.Split(lines.back(), nullptr));
  }
  std::vector<std::string> names = request.csv_fields;
  if (names.empty() && header != nullptr) names = HeaderNames(header->fields);
  names.resize(layout.fields);
  for (std::size_t f = 0; f < names.size(); ++f) schema.columns.push_back({names[f], {}, votes[f].Winner(), {}});
  return std::optional<TableSchema>(std::move(schema));
}

}  // namespace lakestream

#include "export/table/value_decoder.h"

#include <arrow/array/array_nested.h>
#include <arrow/array/builder_binary.h>
#include <arrow/array/concatenate.h>
#include <arrow/array/util.h>
#include <arrow/chunked_array.h>
#include <arrow/csv/converter.h>
#include <arrow/csv/parser.h>
#include <arrow/json/chunked_builder.h>
#include <arrow/json/parser.h>
#include <arrow/type.h>
#include <arrow/util/task_group.h>
#include <arrow/util/utf8.h>
#include <arrow/util/value_parsing.h>

#include <mutex>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "codec/utf8.h"
#include "export/json_values.h"
#include "export/table/memory_pool.h"
#include "export/value_text.h"

namespace lakestream {
namespace {

using ArrayPointer = std::shared_ptr<arrow::Array>;

constexpr std::string_view kNotUtf8 = "the value is not valid UTF-8";
constexpr std::size_t kMaxReasonBytes = 200;
constexpr std::size_t kLargeJsonLineBytes = std::size_t{64} << 10;

bool IsValidUtf8(std::string_view text) { return arrow::util::ValidateUTF8(text); }

std::shared_ptr<arrow::DataType> ArrowTypeOf(const TableColumn& column);

arrow::FieldVector ArrowFieldsOf(const std::vector<TableColumn>& columns, std::string TableColumn::*name) {
  arrow::FieldVector fields;
  for (const TableColumn& column : columns) fields.push_back(arrow::field(column.*name, ArrowTypeOf(column)));
  return fields;
}

std::shared_ptr<arrow::DataType> ArrowTypeOf(const TableColumn& column) {
  switch (column.type) {
    case ColumnType::kString: break;
    case ColumnType::kInt64: return arrow::int64();
    case ColumnType::kDouble: return arrow::float64();
    case ColumnType::kBoolean: return arrow::boolean();
    case ColumnType::kDate: return arrow::date32();
    case ColumnType::kTimestamp: return arrow::timestamp(arrow::TimeUnit::MICRO);
    case ColumnType::kTimestampTz: return arrow::timestamp(arrow::TimeUnit::MICRO, "UTC");
    case ColumnType::kList: return arrow::list(ArrowTypeOf(column.children[0]));
    case ColumnType::kStruct: return arrow::struct_(ArrowFieldsOf(column.children, &TableColumn::field));
  }
  return arrow::utf8();
}

/// One check of the whole block is enough if no value starts in the middle of a character.
bool AreAllValidUtf8(const arrow::BinaryArray& values) {
  const std::int32_t end = values.value_offset(values.length());
  for (std::int64_t row = 0; row < values.length(); ++row) {
    const std::int32_t start = values.value_offset(row);
    if (start < end && (values.raw_data()[start] & 0xc0) == 0x80) return false;
  }
  return end == 0 || arrow::util::ValidateUTF8(values.raw_data(), end);
}

arrow::Result<DecodedValues> DecodeText(const arrow::BinaryArray& values) {
  DecodedValues decoded;
  const bool all_valid = AreAllValidUtf8(values);
  for (std::int64_t row = 0; !all_valid && row < values.length(); ++row) {
    if (!IsValidUtf8(values.GetView(row))) decoded.errors.emplace(row, kNotUtf8);
  }
  if (decoded.errors.empty()) {
    ARROW_ASSIGN_OR_RAISE(decoded.columns.emplace_back(), values.View(arrow::utf8()));
    return decoded;
  }
  arrow::StringBuilder text(ExportMemoryPool());
  for (std::int64_t row = 0; row < values.length(); ++row) {
    const bool valid = values.IsValid(row) && !decoded.errors.contains(row);
    ARROW_RETURN_NOT_OK(valid ? text.Append(values.GetView(row)) : text.AppendNull());
  }
  ARROW_ASSIGN_OR_RAISE(decoded.columns.emplace_back(), text.Finish());
  return decoded;
}

arrow::Result<std::unique_ptr<arrow::csv::BlockParser>> ParseCsvLines(std::string_view lines, char delimiter,
                                                                      std::size_t fields, std::size_t rows) {
  arrow::csv::ParseOptions options;
  options.delimiter = delimiter;
  options.newlines_in_values = true;
  options.ignore_empty_lines = false;
  auto parser = std::make_unique<arrow::csv::BlockParser>(
      ExportMemoryPool(), options, static_cast<std::int32_t>(fields), -1, static_cast<std::int32_t>(rows));
  std::uint32_t consumed = 0;
  ARROW_RETURN_NOT_OK(parser->ParseFinal(lines, &consumed));
  if (consumed != lines.size() || std::cmp_not_equal(parser->num_rows(), rows)) {
    return arrow::Status::UnknownError("CSV rows are not aligned with records");
  }
  return parser;
}

/// Converts one CSV column. Cells that do not convert become null and give their row an error.
class CsvColumnDecoder {
 public:
  CsvColumnDecoder(const TableColumn& column, bool decimal_comma, DecodedValues* decoded)
      : column_(column), decoded_(decoded) {
    const bool text = column.type == ColumnType::kString;
    options_.check_utf8 = false;  // whole lines were checked
    options_.null_values = text ? std::vector<std::string>{""} : CsvNullSpellings();
    options_.true_values = {"true", "True", "TRUE", "1"};
    options_.false_values = {"false", "False", "FALSE", "0"};
    options_.decimal_point = decimal_comma ? ',' : '.';
    options_.strings_can_be_null = true;
    options_.quoted_strings_can_be_null = !text;
  }

  arrow::Result<ArrayPointer> Decode(const arrow::csv::BlockParser& parser, std::int32_t index) {
    ARROW_ASSIGN_OR_RAISE(converter_, arrow::csv::Converter::Make(ArrowTypeOf(column_), options_, ExportMemoryPool()));
    arrow::Result<ArrayPointer> whole = converter_->Convert(parser, index);
    if (!whole.status().IsInvalid()) return whole;
    std::vector<std::string_view> cells;
    ARROW_RETURN_NOT_OK(parser.VisitColumn(index, [&cells](const std::uint8_t* data, std::uint32_t size, auto...) {
      cells.emplace_back(reinterpret_cast<const char*>(data), size);
      return arrow::Status::OK();
    }));
    ARROW_ASSIGN_OR_RAISE(null_, arrow::MakeArrayOfNull(converter_->type(), 1, ExportMemoryPool()));
    ARROW_RETURN_NOT_OK(Bisect(cells, 0));
    return arrow::Concatenate(pieces_, ExportMemoryPool());
  }

 private:
  /// Arrow does not report which cell failed, so failing ranges are halved until one cell is left.
  arrow::Status Bisect(std::span<const std::string_view> cells, std::int64_t first_row) {
    std::string lines;
    for (const std::string_view cell : cells) {
      lines += '"';
      for (const char c : cell) lines.append(c == '"' ? 2 : 1, c);
      lines += "\"\n";
    }
    ARROW_ASSIGN_OR_RAISE(const auto parser, ParseCsvLines(lines, ',', 1, cells.size()));
    arrow::Result<ArrayPointer> converted = converter_->Convert(*parser, 0);
    if (!converted.status().IsInvalid()) return std::move(converted).Value(&pieces_.emplace_back());
    if (cells.size() == 1) {
      decoded_->errors.try_emplace(first_row, "field \"" + Printable(column_.name) + "\" is not a valid " +
                                                  std::string(ColumnTypeName(column_.type)));
      pieces_.push_back(null_);
      return arrow::Status::OK();
    }
    const std::size_t half = cells.size() / 2;
    ARROW_RETURN_NOT_OK(Bisect(cells.first(half), first_row));
    return Bisect(cells.subspan(half), first_row + static_cast<std::int64_t>(half));
  }

  const TableColumn& column_;
  DecodedValues* const decoded_;
  arrow::csv::ConvertOptions options_;
  std::shared_ptr<arrow::csv::Converter> converter_;  // refers to options_
  ArrayPointer null_;
  arrow::ArrayVector pieces_;
};

std::string CsvLineError(std::string_view line, std::size_t fields, std::size_t expected) {
  if (!IsValidUtf8(line)) return std::string(kNotUtf8);
  if (line.empty()) return "the value is empty";
  if (fields == 0) return "the value has an unclosed quote or more than one line";
  return "expected " + std::to_string(expected) + " fields, found " + std::to_string(fields);
}

/// The fast path. Without quotes no row can span records, so Arrow's own checks suffice. Returns null on any doubt.
std::unique_ptr<arrow::csv::BlockParser> ParseUnquotedCsv(const TableSchema& schema, const arrow::BinaryArray& values) {
  if (schema.space_after_delimiter) return nullptr;
  std::string lines;
  lines.reserve(static_cast<std::size_t>(values.total_values_length() + values.length()));
  for (std::int64_t row = 0; row < values.length(); ++row) {
    const std::string_view line = StripLineFraming(values.GetView(row));
    if (line.empty()) return nullptr;
    lines += line;
    lines += '\n';
  }
  if (lines.find('"') != std::string::npos || lines.find('\r') != std::string::npos || !IsValidUtf8(lines)) {
    return nullptr;
  }
  auto parser =
      ParseCsvLines(lines, schema.delimiter, schema.columns.size(), static_cast<std::size_t>(values.length()));
  return parser.ok() ? parser.MoveValueUnsafe() : nullptr;
}

/// Parses the values that are one row each, and a row of nulls in place of each of the others.
arrow::Result<std::unique_ptr<arrow::csv::BlockParser>> ParseScreenedCsv(const TableSchema& schema,
                                                                         const arrow::BinaryArray& values,
                                                                         DecodedValues* decoded) {
  const std::size_t expected = schema.columns.size();
  std::string unspaced;
  std::string lines;
  lines.reserve(static_cast<std::size_t>(values.total_values_length() + values.length()));
  for (std::int64_t row = 0; row < values.length(); ++row) {
    std::string_view line = StripLineFraming(values.GetView(row));
    if (schema.space_after_delimiter) line = unspaced = RemoveSpacesAfterDelimiters(line, schema.delimiter);
    const std::size_t fields = SplitCsvLine(line, schema.delimiter);
    if (fields == expected && IsValidUtf8(line)) {
      lines += line;
    } else {
      if (values.IsValid(row)) decoded->errors.emplace(row, CsvLineError(line, fields, expected));
      lines.append(expected - 1, schema.delimiter);
    }
    lines += '\n';
  }
  return ParseCsvLines(lines, schema.delimiter, expected, static_cast<std::size_t>(values.length()));
}

arrow::Result<DecodedValues> DecodeCsv(const TableSchema& schema, const arrow::BinaryArray& values) {
  DecodedValues decoded;
  std::unique_ptr<arrow::csv::BlockParser> parser = ParseUnquotedCsv(schema, values);
  if (parser == nullptr) {
    ARROW_ASSIGN_OR_RAISE(parser, ParseScreenedCsv(schema, values, &decoded));
  }
  for (std::size_t i = 0; i < schema.columns.size(); ++i) {
    CsvColumnDecoder column(schema.columns[i], schema.decimal_comma, &decoded);
    ARROW_ASSIGN_OR_RAISE(decoded.columns.emplace_back(), column.Decode(*parser, static_cast<std::int32_t>(i)));
  }
  return decoded;
}

/// Parses JSON objects that match `fields` exactly.
arrow::Result<arrow::ArrayVector> ParseJsonLines(std::string_view lines, const arrow::FieldVector& fields,
                                                 std::int64_t rows) {
  arrow::json::ParseOptions options;
  options.explicit_schema = arrow::schema(fields);
  options.unexpected_field_behavior = arrow::json::UnexpectedFieldBehavior::Error;
  std::unique_ptr<arrow::json::BlockParser> parser;
  ARROW_RETURN_NOT_OK(arrow::json::BlockParser::Make(ExportMemoryPool(), options, &parser));
  ARROW_RETURN_NOT_OK(parser->Parse(std::make_shared<arrow::Buffer>(lines)));
  ArrayPointer parsed;
  ARROW_RETURN_NOT_OK(parser->Finish(&parsed));
  if (parsed->length() != rows) return arrow::Status::Invalid("JSON rows are not aligned with records");
  std::shared_ptr<arrow::json::ChunkedArrayBuilder> builder;
  ARROW_RETURN_NOT_OK(arrow::json::MakeChunkedArrayBuilder(arrow::internal::TaskGroup::MakeSerial(), ExportMemoryPool(),
                                                           nullptr, arrow::struct_(fields), &builder));
  builder->Insert(0, arrow::field("", parsed->type()), parsed);
  std::shared_ptr<arrow::ChunkedArray> converted;
  ARROW_RETURN_NOT_OK(builder->Finish(&converted));
  // An escape can produce invalid UTF-8, which makes a file unreadable.
  ARROW_RETURN_NOT_OK(converted->chunk(0)->ValidateFull());
  return static_cast<const arrow::StructArray&>(*converted->chunk(0)).fields();
}

/// No JSON value continues across "}\n{", so each such line yields at least one row, and a block of n of them that
/// yields n rows is aligned.
bool CanGoToArrow(std::string_view line) {
  return line.starts_with('{') && line.ends_with('}') && line.find('\0') == std::string_view::npos &&
         !HasTooManyJsonValues(line);
}

bool IsArrowTimestamp(std::string_view text) {
  static const std::shared_ptr<arrow::TimestampParser> kParser = arrow::TimestampParser::MakeISO8601();
  std::int64_t micros = 0;
  return (*kParser)(text.data(), text.size(), arrow::TimeUnit::MICRO, &micros);
}

/// Returns a line that Arrow accepts, with as much of the value as fits the schema.
std::string RepairJsonLine(std::string_view line, const TableSchema& schema, const arrow::FieldVector& fields,
                           std::string* error) {
  // A parsed value can take a hundred times the memory of its text, so large ones take turns.
  static std::mutex large_line_mutex;
  std::unique_lock turn(large_line_mutex, std::defer_lock);
  if (line.size() > kLargeJsonLineBytes) turn.lock();
  Result<JsonValue> object = ParseJsonObject(line);
  if (object.ok()) {
    *error = ConformJsonObject(schema.columns, IsArrowTimestamp, &*object);
    return DumpJson(*object);
  }
  // Arrow also accepts NaN and Infinity.
  if (CanGoToArrow(line) && ParseJsonLines(line, fields, 1).ok()) return std::string(line);
  *error = object.status().message();
  return "{}";
}

arrow::Result<DecodedValues> DecodeJson(const TableSchema& schema, const arrow::BinaryArray& values) {
  const arrow::FieldVector fields = ArrowFieldsOf(schema.columns, &TableColumn::field);
  DecodedValues decoded;
  std::string lines;
  lines.reserve(static_cast<std::size_t>(values.total_values_length() + values.length()));
  // The first attempt checks only what Arrow cannot, and the second repairs every line. The third also tries each
  // repaired line alone, because Arrow rejects a few things that are valid JSON, such as 0e400.
  for (int attempt = 1; attempt <= 3; ++attempt) {
    lines.clear();
    for (std::int64_t row = 0; row < values.length(); ++row) {
      const std::string_view line = values.IsNull(row) ? "{}" : TrimWhitespace(StripLineFraming(values.GetView(row)));
      if (attempt == 1 && CanGoToArrow(line)) {
        lines += line;
      } else {
        std::string error;
        std::string repaired = RepairJsonLine(line, schema, fields, &error);
        const arrow::Status alone = attempt == 3 ? ParseJsonLines(repaired, fields, 1).status() : arrow::Status::OK();
        if (alone.IsOutOfMemory()) return alone;
        if (!alone.ok()) {
          repaired = "{}";
          error = "the value cannot be converted: " + Printable(alone.message().substr(0, kMaxReasonBytes));
        }
        lines += repaired;
        if (!error.empty()) decoded.errors[row] = std::move(error);
      }
      lines += '\n';
    }
    arrow::Result<arrow::ArrayVector> columns = ParseJsonLines(lines, fields, values.length());
    if (!columns.ok() && attempt < 3) continue;
    ARROW_ASSIGN_OR_RAISE(decoded.columns, std::move(columns));
    break;
  }
  return decoded;
}

}  // namespace

arrow::FieldVector ValueFields(const TableSchema& schema) {
  if (schema.format == ValueFormat::kBinary) return {arrow::field("value", arrow::binary())};
  if (schema.format == ValueFormat::kText) return {arrow::field("value", arrow::utf8())};
  return ArrowFieldsOf(schema.columns, &TableColumn::name);
}

arrow::Result<DecodedValues> DecodeValues(const TableSchema& schema,
                                          const std::shared_ptr<arrow::BinaryArray>& values) {
  arrow::util::InitializeUTF8();
  DecodedValues decoded;
  if (values->length() == 0) {
    for (const auto& field : ValueFields(schema)) {
      ARROW_ASSIGN_OR_RAISE(decoded.columns.emplace_back(), arrow::MakeEmptyArray(field->type(), ExportMemoryPool()));
    }
    return decoded;
  }
  switch (schema.format) {
    case ValueFormat::kBinary: break;
    case ValueFormat::kText: return DecodeText(*values);
    case ValueFormat::kJson: return DecodeJson(schema, *values);
    case ValueFormat::kCsv: return DecodeCsv(schema, *values);
  }
  decoded.columns.push_back(values);
  return decoded;
}

}  // namespace lakestream

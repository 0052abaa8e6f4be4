#include "export/decode/csv_decoder.h"

#include "export/decode/csv_row.h"
#include "export/decode/value_text.h"

namespace lakestream {
namespace {

class CsvDecoder final : public RowDecoder {
 public:
  explicit CsvDecoder(const TableSchema& schema)
      : RowDecoder(schema), row_(schema.dialect), notation_{schema.decimal_comma ? ',' : '.', false} {}

  std::string AppendRow(std::string_view value) override {
    const std::string_view line = StripLineFraming(value);
    std::string error = Split(line);
    if (!error.empty()) {
      AppendNullRow();
      return error;
    }
    const CsvField* field = row_.fields().data();
    for (ColumnValues& values : columns()) {
      const Fit fit = AppendField(*field++, &values);
      if (fit != Fit::kExact && error.empty())
        error = FieldError(values.column->name, DescribeMisfit(*values.column, fit));
    }
    return error;
  }

 private:
  /// Returns why `line` is not a row of the table, if it is not.
  std::string Split(std::string_view line) {
    if (!IsUtf8Value(line)) return std::string(kNotUtf8);
    const std::size_t fields = row_.Split(line);
    if (fields == columns().size()) return std::string();
    if (line.empty()) return "the value is empty";
    if (fields == 0) return std::string(row_.error());
    return "expected " + std::to_string(columns().size()) + " fields, found " + std::to_string(fields);
  }

  Fit AppendField(const CsvField& field, ColumnValues* values) const {
    const bool string = values->column->type == ColumnType::kString;
    if (string && (field.quoted || !field.text.empty())) {
      values->AppendString(field.text);
      return Fit::kExact;
    }
    const bool may_be_null = field.text.empty() || !IsAsciiDigit(field.text.front());
    if (may_be_null && IsCsvNull(field.text)) {
      values->AppendNull();
      return Fit::kExact;
    }
    const Fit fit = values->AppendScalar(field.text, notation_);
    if (fit == Fit::kNone) values->Reject();
    return fit;
  }

  CsvRow row_;
  const ScalarNotation notation_;
};

}  // namespace

std::unique_ptr<RowDecoder> MakeCsvDecoder(const TableSchema& schema) { return std::make_unique<CsvDecoder>(schema); }

}  // namespace lakestream

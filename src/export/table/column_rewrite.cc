#include "export/table/column_rewrite.h"

#include <arrow/array/array_base.h>
#include <arrow/array/util.h>
#include <arrow/record_batch.h>
#include <arrow/type.h>

#include <utility>

#include "export/decode/connect_values.h"
#include "export/decode/json_decoder.h"
#include "export/table/arrow_cells.h"
#include "export/table/arrow_fields.h"
#include "export/table/value_decoder.h"

namespace lakestream {
namespace {

/// Appends what JsonRowReader would for `text`, which IsEmptyJson.
void AppendEmptyJson(std::string_view text, ColumnValues& values) {
  if (values.column->type != (text == "[]" ? ColumnType::kList : ColumnType::kStruct)) return values.AppendNull();
  if (values.column->type == ColumnType::kStruct) {
    for (ColumnValues& child : values.children) child.AppendNull();
  }
  values.FinishCell();
}

bool ConvertField(const TableField& ids, const TableColumn& column, ValueFormat format, FieldPtr& field,
                  DataPtr& data) {
  const arrow::Type::type type = field->type()->id();
  const bool list = type == arrow::Type::LIST || type == arrow::Type::LARGE_LIST;
  if (column.type == ColumnType::kList && (column.is_map ? type == arrow::Type::MAP : list)) {
    const std::vector<TableColumn>& parts = column.is_map ? column.children[0].children : column.children;
    field = WithFieldId(field, ids.id);
    return ChangeParts(field, data, [&](std::size_t i, FieldPtr& part, DataPtr& cells) {
      return ConvertField(ids.children[i], parts[i], format, part, cells);
    });
  }
  const std::shared_ptr<arrow::Array> array = arrow::MakeArray(data);
  ColumnValues values(column);
  values.Reserve(static_cast<std::size_t>(array->length()));
  for (std::int64_t row = 0; row < array->length(); ++row) {
    if (array->IsNull(row)) {
      values.AppendNull();
      continue;
    }
    std::optional<Cell> cell = CellAt(*array, row);
    if (cell && format == ValueFormat::kDebezium) cell->bytes = WithoutUtcMark(cell->bytes, column);
    // JSON's decoder would refuse the same value in a new row.
    const bool json_boolean = cell && format == ValueFormat::kJson && cell->type == ColumnType::kBoolean;
    if (json_boolean && TakesBooleanAsNumber(column.type)) return false;
    if (cell && format == ValueFormat::kJson && !HoldsBytes(column.type) && IsEmptyJson(cell->bytes)) {
      AppendEmptyJson(cell->bytes, values);
    } else if (!cell || !AppendCell(*cell, values)) {
      return false;
    }
  }
  data = MoveToArrow(values);
  field = WithFieldIds({field->WithType(data->type)}, {ids}).front();
  return true;
}

int ConvertWithin(const ColumnConversions& conversions, FieldPtr& field, DataPtr& data) {
  if (const auto found = conversions.find(FieldIdOf(*field)); found != conversions.end()) {
    const ColumnConversion& to = found->second;
    return ConvertField(to.field, to.column, to.format, field, data) ? 0 : found->first;
  }
  int failed = 0;
  if (field->type()->num_fields() == 0) return failed;
  ChangeParts(field, data, [&](std::size_t /*index*/, FieldPtr& part, DataPtr& cells) {
    failed = ConvertWithin(conversions, part, cells);
    return failed == 0;
  });
  return failed;
}

}  // namespace

int ConvertColumns(const ColumnConversions& conversions, RowBlock& block) {
  arrow::FieldVector fields = block.batch->schema()->fields();
  arrow::ArrayDataVector columns = block.batch->column_data();
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (const int failed = ConvertWithin(conversions, fields[i], columns[i]); failed != 0) return failed;
  }
  block.batch = arrow::RecordBatch::Make(arrow::schema(std::move(fields)), block.batch->num_rows(), std::move(columns));
  return 0;
}

Status ReadPositionDeletes(const RowBlock& block,
                           const std::function<void(std::string_view file, std::int64_t row)>& take) {
  const std::shared_ptr<arrow::Array> files = block.batch->GetColumnByName("file_path");
  const std::shared_ptr<arrow::Array> rows = block.batch->GetColumnByName("pos");
  const Status invalid = Corrupt("a file of position deletes lacks paths or positions");
  if (files == nullptr || rows == nullptr || files->null_count() > 0 || rows->null_count() > 0) return invalid;
  for (std::int64_t i = 0; i < files->length(); ++i) {
    const std::optional<Cell> file = CellAt(*files, i);
    const std::optional<Cell> row = CellAt(*rows, i);
    if (!file || !row || !HoldsBytes(file->type) || row->type != ColumnType::kInt64) return invalid;
    take(file->bytes, static_cast<std::int64_t>(row->number));
  }
  return OkStatus();
}

}  // namespace lakestream

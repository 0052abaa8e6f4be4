#include "export/table/column_moves.h"

#include <arrow/array/array_base.h>
#include <arrow/array/concatenate.h>
#include <arrow/array/util.h>
#include <arrow/buffer.h>
#include <arrow/record_batch.h>
#include <arrow/type.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "base/try.h"
#include "export/table/arrow_fields.h"

namespace lakestream {
namespace {

/// Parquet's writer refuses a null list that has elements.
Result<DataPtr> WithoutNulls(const arrow::Array& array) {
  if (array.null_count() == 0) return array.data();
  arrow::ArrayVector runs = {array.Slice(0, 0)};
  for (std::int64_t row = 0; row < array.length(); ++row) {
    const std::int64_t start = row;
    while (row < array.length() && array.IsValid(row)) ++row;
    if (row > start) runs.push_back(array.Slice(start, row - start));
  }
  const arrow::Result<std::shared_ptr<arrow::Array>> joined = arrow::Concatenate(runs);
  if (!joined.ok()) return ResourceExhausted("cannot copy a column").With("reason", joined.status().ToString());
  return (*joined)->data();
}

Status WrapField(const ColumnMoves& moves, FieldPtr& field, DataPtr& data) {
  const auto found = moves.wrappers.find(FieldIdOf(*field));
  if (found == moves.wrappers.end()) return OkStatus();
  const ColumnMoves::Wrapper& wrapper = found->second;
  const std::shared_ptr<arrow::Array> array = arrow::MakeArray(data);
  std::vector<std::uint8_t> valid(static_cast<std::size_t>(array->length() / 8 + 1));
  std::vector<std::int32_t> offsets = {0};
  for (std::int64_t row = 0; row < array->length(); ++row) {
    const int present = array->IsValid(row) ? 1 : 0;
    valid[static_cast<std::size_t>(row / 8)] |= static_cast<std::uint8_t>(present << (row % 8));
    offsets.push_back(offsets.back() + present);
  }
  arrow::BufferVector buffers = {arrow::Buffer::FromVector(std::move(valid))};
  if (wrapper.list) {
    buffers.push_back(arrow::Buffer::FromVector(std::move(offsets)));
    LS_ASSIGN(data, WithoutNulls(*array));
  }
  FieldPtr part = WithFieldId(arrow::field(wrapper.part_name, data->type), wrapper.part_id);
  LS_TRY(WrapField(moves, part, data));
  field = field->WithType(wrapper.list ? arrow::list(part) : arrow::struct_({part}));
  data = arrow::ArrayData::Make(field->type(), array->length(), std::move(buffers), {data}, array->null_count());
  return OkStatus();
}

Status MoveField(const ColumnMoves& moves, FieldPtr& field, DataPtr& data) {
  Status status;
  if (field->type()->num_fields() > 0) {
    ChangeParts(field, data, [&](std::size_t /*index*/, FieldPtr& part, DataPtr& cells) {
      status = MoveField(moves, part, cells);
      return status.ok();
    });
  }
  const auto id = moves.new_ids.find(FieldIdOf(*field));
  if (!status.ok() || id == moves.new_ids.end()) return status;
  field = WithFieldId(field, id->second);
  return WrapField(moves, field, data);
}

}  // namespace

Status MoveColumns(const ColumnMoves& moves, RowBlock& block) {
  if (moves.new_ids.empty()) return OkStatus();
  arrow::FieldVector fields = block.batch->schema()->fields();
  arrow::ArrayDataVector columns = block.batch->column_data();
  for (std::size_t i = 0; i < fields.size(); ++i) LS_TRY(MoveField(moves, fields[i], columns[i]));
  block.batch = arrow::RecordBatch::Make(arrow::schema(std::move(fields)), block.batch->num_rows(), std::move(columns));
  return OkStatus();
}

}  // namespace lakestream

#include "sim/gateway/rows/table_rows.h"

#include <arrow/array/array_base.h>
#include <arrow/array/data.h>
#include <arrow/record_batch.h>
#include <arrow/type.h>

#include "export/table/arrow_cells.h"
#include "export/table/arrow_fields.h"
#include "export/table/iceberg_rows.h"

namespace lakestream::sim {
namespace {

RowNumbers NumbersAt(const arrow::RecordBatch& batch, std::int64_t row) {
  constexpr int kFixedColumns = 5;
  RowNumbers numbers;
  for (int i = kFixedColumns; i < batch.num_columns(); ++i) {
    const std::optional<Cell> cell = batch.column(i)->IsNull(row) ? std::nullopt : CellAt(*batch.column(i), row);
    if (!cell || HoldsBytes(cell->type)) continue;
    numbers[FieldIdOf(*batch.schema()->field(i))] =
        cell->type == ColumnType::kDouble ? cell->real : static_cast<double>(cell->number);
  }
  return numbers;
}

}  // namespace

Status DecodeTableRows(const Buffer& file, std::vector<TableRow>& rows, std::vector<RowNumbers>& numbers) {
  return ReadTableFile(file, [&](const RowBlock& block) {
    const arrow::RecordBatch& batch = *block.batch;
    if (batch.num_columns() < 3) return Corrupt("a data file has no records");
    const auto* const partitions = batch.column_data(0)->GetValues<std::int32_t>(1);
    const auto* const offsets = batch.column_data(1)->GetValues<std::int64_t>(1);
    const auto* const micros = batch.column_data(2)->GetValues<std::int64_t>(1);
    for (std::int64_t i = 0; i < batch.num_rows(); ++i) {
      rows.push_back({partitions[i], offsets[i], micros[i] / 1000});
      numbers.push_back(NumbersAt(batch, i));
    }
    return OkStatus();
  });
}

}  // namespace lakestream::sim

#include "export/schema_inference.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "export/csv_inference.h"
#include "export/json_values.h"

namespace lakestream {
namespace {

Status ApplyRequestedType(const std::string& name, ColumnType type, TableSchema* schema) {
  const bool json = schema->format == ValueFormat::kJson;
  if (json && type == ColumnType::kDate) {
    return InvalidArgument("the type date is available only for CSV; use timestamp or string").With("column", name);
  }
  const auto matches = [&name](const TableColumn& c) { return c.field == name || c.name == name; };
  const auto column = std::ranges::find_if(schema->columns, matches);
  if (column != schema->columns.end()) {
    column->type = type;
    column->children.clear();
    return OkStatus();
  }
  if (!json) return InvalidArgument("a type was given for a column that the CSV does not have").With("column", name);
  schema->columns.push_back({name, {}, type, {}});
  AssignColumnNames(&schema->columns);
  return OkStatus();
}

}  // namespace

Status TooManyColumns() {
  return InvalidArgument("the values have too many fields for typed columns; export them as text")
      .With("limit", kMaxTableColumns);
}

Result<std::optional<TableSchema>> InferTableSchema(const SchemaRequest& request,
                                                    const std::vector<PartitionSample>& sample) {
  const auto infer = request.format == ValueFormat::kCsv ? InferCsvSchema : InferJsonSchema;
  LS_ASSIGN(std::optional<TableSchema> schema, infer(request, sample));
  if (!schema) return schema;
  if (schema->columns.size() > kMaxTableColumns) return TooManyColumns();
  AssignColumnNames(&schema->columns);
  for (const auto& [name, type] : request.types) LS_TRY(ApplyRequestedType(name, type, &*schema));
  if (CountLeafColumns(schema->columns) > kMaxTableColumns) return TooManyColumns();
  return schema;
}

}  // namespace lakestream

#pragma once

#include <arrow/type_fwd.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "export/table/iceberg_rows.h"

namespace lakestream {

using FieldPtr = std::shared_ptr<arrow::Field>;
using DataPtr = std::shared_ptr<arrow::ArrayData>;

/// The fields of a struct, the element of a list, or a map's key and value.
const arrow::FieldVector& PartsOf(const arrow::DataType& type);
/// A type of the same kind with other `parts`.
std::shared_ptr<arrow::DataType> WithParts(const std::shared_ptr<arrow::DataType>& type,
                                           const arrow::FieldVector& parts);
/// Replaces a nested column by one whose parts `change` has seen. Stops if that returns false.
bool ChangeParts(FieldPtr& field, DataPtr& data, const std::function<bool(std::size_t, FieldPtr&, DataPtr&)>& change);

/// Its ID in Parquet and Iceberg, or 0.
int FieldIdOf(const arrow::Field& field);
std::shared_ptr<arrow::Field> WithFieldId(const std::shared_ptr<arrow::Field>& field, int id);
/// `fields` with the IDs of `ids`, nested ones included. Requires: both have the same structure.
arrow::FieldVector WithFieldIds(arrow::FieldVector fields, const std::vector<TableField>& ids);

}  // namespace lakestream

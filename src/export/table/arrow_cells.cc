#include "export/table/arrow_cells.h"

#include <arrow/array/array_binary.h>
#include <arrow/array/array_primitive.h>
#include <arrow/extension_type.h>

#include <cstring>

namespace lakestream {

std::optional<Cell> CellAt(const arrow::Array& array, std::int64_t row) {
  using enum ColumnType;
  const arrow::ArrayData& data = *array.data();
  const auto of_bytes = [](ColumnType type, std::string_view bytes) { return Cell{.type = type, .bytes = bytes}; };
  const arrow::Type::type id = data.type->id();
  switch (id) {
    case arrow::Type::BOOL: return Cell{kBoolean, static_cast<const arrow::BooleanArray&>(array).Value(row) ? 1 : 0};
    case arrow::Type::INT32: return Cell{kInt64, data.GetValues<std::int32_t>(1)[row]};
    case arrow::Type::INT64: return Cell{kInt64, data.GetValues<std::int64_t>(1)[row]};
    case arrow::Type::DATE32: return Cell{kDate, data.GetValues<std::int32_t>(1)[row]};
    case arrow::Type::TIME64: return Cell{kTime, data.GetValues<std::int64_t>(1)[row]};
    case arrow::Type::FLOAT: return Cell{.type = kFloat, .real = data.GetValues<float>(1)[row]};
    case arrow::Type::DOUBLE: return Cell{.type = kDouble, .real = data.GetValues<double>(1)[row]};
    case arrow::Type::TIMESTAMP: {
      const auto& type = static_cast<const arrow::TimestampType&>(*data.type);
      if (type.unit() != arrow::TimeUnit::MICRO) return std::nullopt;
      return Cell{type.timezone().empty() ? kTimestamp : kTimestampTz, data.GetValues<std::int64_t>(1)[row]};
    }
    case arrow::Type::DECIMAL128: {
      Cell cell{kDecimal, 0, static_cast<const arrow::DecimalType&>(*data.type).scale()};
      std::memcpy(&cell.number, static_cast<const arrow::FixedSizeBinaryArray&>(array).GetValue(row), sizeof(Int128));
      return cell;
    }
    case arrow::Type::STRING:
    case arrow::Type::BINARY:
      return of_bytes(id == arrow::Type::STRING ? kString : kBinary,
                      static_cast<const arrow::BinaryArray&>(array).GetView(row));
    case arrow::Type::LARGE_STRING:
    case arrow::Type::LARGE_BINARY:
      return of_bytes(id == arrow::Type::LARGE_STRING ? kString : kBinary,
                      static_cast<const arrow::LargeBinaryArray&>(array).GetView(row));
    case arrow::Type::EXTENSION: {
      const auto& extension = static_cast<const arrow::ExtensionArray&>(array);
      if (extension.extension_type()->extension_name() != "arrow.uuid") return std::nullopt;
      return of_bytes(kUuid, static_cast<const arrow::FixedSizeBinaryArray&>(*extension.storage()).GetView(row));
    }
    default: return std::nullopt;
  }
}

}  // namespace lakestream

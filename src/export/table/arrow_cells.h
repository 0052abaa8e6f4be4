#pragma once

#include <arrow/type_fwd.h>

#include <cstdint>
#include <optional>

#include "export/decode/cell_conversion.h"

namespace lakestream {

/// The value of a row that is not null. It points into `array`. Nothing if no scalar column has the array's type.
std::optional<Cell> CellAt(const arrow::Array& array, std::int64_t row);

}  // namespace lakestream

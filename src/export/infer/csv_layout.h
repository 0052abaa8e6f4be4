#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "export/requested_schema.h"
#include "export/table_schema.h"

namespace lakestream {

enum class DecimalMark : std::uint8_t { kPoint, kComma, kUnknown };

/// How the rows of a CSV stream are written.
struct CsvLayout {
  CsvDialect dialect;
  std::size_t fields = 0;  ///< 0 if no line is a row
  std::size_t lines = 0;   ///< that have this many fields
  DecimalMark decimal_mark = DecimalMark::kPoint;
};

/// Detects what `request` leaves open.
CsvLayout ChooseCsvLayout(const SchemaRequest& request, const std::vector<std::string_view>& lines);

/// Whether `field` is a number whose one point or comma could separate thousands, as in 12.345 but not in 0.345.
bool MayBeGroupedNumber(std::string_view field);

}  // namespace lakestream

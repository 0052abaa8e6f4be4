#pragma once

#include <memory>

#include "export/decode/row_decoder.h"

namespace lakestream {

std::unique_ptr<RowDecoder> MakeJsonDecoder(const TableSchema& schema);

}  // namespace lakestream

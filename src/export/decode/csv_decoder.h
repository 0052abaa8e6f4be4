#pragma once

#include <memory>

#include "export/decode/row_decoder.h"

namespace lakestream {

std::unique_ptr<RowDecoder> MakeCsvDecoder(const TableSchema& schema);

}  // namespace lakestream

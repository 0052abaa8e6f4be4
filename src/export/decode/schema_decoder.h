#pragma once

#include <memory>

#include "export/decode/row_decoder.h"

namespace lakestream {

/// Decodes each record with the schema that it names in `schema.writers`. With `of_key` that is
/// `schema.key_writers`, and a key with no schema there is null.
std::unique_ptr<RowDecoder> MakeSchemaDecoder(const TableSchema& schema, bool of_key = false);

}  // namespace lakestream

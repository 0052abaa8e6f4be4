#pragma once

#include <string>

#include "lakestream/status.h"
#include "schema/protobuf/proto_options.h"
#include "schema/protobuf/proto_symbols.h"

namespace lakestream::schema {

/// Prints a file with full type names, and with its parts in the order of Confluent's Java library, so that the result
/// is the same after that library has printed the file. Every message keeps its position: a map's entry that precedes
/// one is spelled out.
///
/// With `normalize`, imports, fields, enum values and ranges are sorted, and map entries give up their positions.
/// Errors: invalid_argument, if the text is too long.
Result<std::string> PrintProtoFile(const ProtoFile& file, const ProtoSymbol& package, const ProtoSymbols& symbols,
                                   ProtoOptionPrinter& options, bool normalize);

}  // namespace lakestream::schema

#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "format/json.h"
#include "lakestream/buffer.h"
#include "lakestream/status.h"

// Avro's object container files, which Iceberg uses for manifests and manifest lists.

namespace lakestream::iceberg {

void AppendAvroLong(std::string& out, std::int64_t value);
void AppendAvroBytes(std::string& out, std::string_view bytes);

/// An uncompressed file of `count` encoded records. `header` includes "avro.schema".
std::string EncodeAvroFile(const StringMap& header, std::int64_t count, std::string_view records);

/// Passes each record to `take` and returns the header as an object of strings. A union is its branch's value, and a
/// `bytes` value is a string of those bytes. Reads the codecs null, deflate, snappy and zstandard.
/// Errors: corrupt, naming `object`; unimplemented; resource_exhausted; those of `take`.
Result<JsonValue> ReadAvroFile(ByteSpan file, std::string_view object,
                               const std::function<Status(const JsonValue&)>& take);

}  // namespace lakestream::iceberg

#pragma once

#include <optional>
#include <string_view>

#include "schema/store/registry_records.h"

// Fast paths for records in exactly the layout that this release writes. Any other text is left to the JSON parser.

namespace lakestream::schema {

/// One request may have to decode all 100,000 versions of a registry.
std::optional<SubjectMap> ScanBucket(std::string_view value);

/// One request may have to decode 4 MiB of referenced texts for each schema that it parses.
std::optional<SchemaText> ScanSchemaText(std::string_view value);

}  // namespace lakestream::schema

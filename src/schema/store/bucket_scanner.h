#pragma once

#include <optional>
#include <string_view>

#include "schema/store/registry_records.h"

namespace lakestream::schema {

/// Decodes a valid bucket that has exactly the layout of EncodeBucket, without building a JSON tree; empty for any
/// other text. One request may have to decode all 100,000 versions of a registry.
std::optional<SubjectMap> ScanBucket(std::string_view value);

}  // namespace lakestream::schema

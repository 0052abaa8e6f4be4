#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "lakestream/status.h"

namespace lakestream {

/// Checks every record of a copy that LmdbMetadataStore::CopyTo made, as CheckStore, and gives their number. Changes
/// nothing and makes no file beside it. Blocks. Requires: nobody has the file open. Errors: not_found, corrupt.
Result<std::uint64_t> VerifyLmdbCopy(const std::string& file);

using LmdbCopyVisitor = std::function<void(std::string_view key, std::string_view value)>;
/// Once the copy has passed, also calls `visit` for each of its records.
Result<std::uint64_t> VerifyLmdbCopy(const std::string& file, const LmdbCopyVisitor& visit);

}  // namespace lakestream

#pragma once

#include <map>
#include <string>

#include "lakestream/status.h"

// Files that hold settings or their values. Each may have 1 MiB. These functions block.

namespace lakestream {

/// Errors: not_found; unavailable; invalid_argument if it is too large.
Result<std::string> ReadSettingFile(const std::string& path);
/// Same errors.
Result<std::map<std::string, std::string>> LoadJavaProperties(const std::string& path);

/// Replaces ${env:NAME}, ${file:PATH:KEY} and ${dir:PATH:FILE}, also under the names that config.providers gives to
/// Kafka's providers. Removes and reports each setting that matters and cannot be resolved. Errors: invalid_argument.
Status ResolvePlaceholders(std::map<std::string, std::string>& settings);

}  // namespace lakestream

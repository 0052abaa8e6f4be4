#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "base/time.h"
#include "cli/environment.h"
#include "export/requested_schema.h"

namespace lakestream {

struct ExportOptions {
  std::string stream;
  std::string destination;  ///< A folder, or an s3:// URL.
  SchemaRequest schema;
  std::int64_t file_bytes = std::int64_t{128} << 20;
  bool follow = false;
  Duration interval = std::chrono::seconds(5);
  bool json = false;
  bool iceberg = false;
  std::optional<bool> hourly;  ///< --partition-by
  std::optional<bool> upsert;  ///< --write
  bool accept_outdated_rows = false;
  std::string catalog;
  std::string warehouse;
  std::string table;
};

int RunExport(Environment& environment, const ExportOptions& options);

}  // namespace lakestream

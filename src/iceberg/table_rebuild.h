#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "export/requested_schema.h"
#include "iceberg/table.h"
#include "lakestream/catalog.h"

namespace lakestream::schema {
class RegistryReader;
}  // namespace lakestream::schema

namespace lakestream::iceberg {

struct RebuildOptions {
  std::string topic;
  Partitioning partitioning;
  std::vector<RequestedType> types;
  /// Called every few thousand rows. An error ends the rebuild.
  std::function<Status()> on_progress;
};

struct RebuildTotals {
  std::int64_t rows = 0;
  std::int64_t from_topic = 0;  ///< The others were made from the rows.
  std::int64_t parse_errors = 0;
};

/// Writes the rows of a table again with the columns that a new table would have, reads them back, and switches to them
/// in one commit (ADR 58). `stream` is null if the topic was deleted. Blocks. Requires: the table exists.
/// Errors: already_exists, if anybody has committed meanwhile; precondition_failed, if something would be lost;
/// indeterminate; corrupt; those of reads.
Result<RebuildTotals> RebuildTable(Table& table, const StreamCatalog& catalog, const StreamMetadata* stream,
                                   schema::RegistryReader& registry, const RebuildOptions& options);

}  // namespace lakestream::iceberg

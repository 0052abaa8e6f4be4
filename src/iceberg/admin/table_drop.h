#pragma once

#include <vector>

#include "iceberg/admin/table_record.h"
#include "iceberg/admin/topic_tables.h"

namespace lakestream::iceberg {

/// Drops a table from its catalog, and only then deletes its files, if the catalog allows that. Files that stay are
/// logged. `logs` are those of its topic, if that exists. Blocks.
/// Errors: indeterminate, if the drop is incomplete and should be repeated. After any other, the table is whole.
Status DropUnmaintainedTable(TopicTables& tables, MetadataStore& meta, TableRecord record,
                             const std::vector<LogId>& logs);

}  // namespace lakestream::iceberg

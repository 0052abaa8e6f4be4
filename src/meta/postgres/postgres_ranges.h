#pragma once

#include "meta/metadata_admin.h"
#include "meta/postgres/connection.h"

namespace lakestream::postgres {

/// Calls `read` with a reader of the store. Until that is frozen, no transaction outlasts a page of records, so vacuum
/// goes on. Blocks. Requires: OpenSchema has succeeded, and the schema has the table of staged records.
Status ReadRanges(Connection& connection, const RangeReading& read);

}  // namespace lakestream::postgres

#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace lakestream::sim {

struct TableRow {
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int64_t place = 0;  ///< in KeyHistory::written
};

/// What a query finds in the current snapshot of the topic's table.
struct TableReading {
  std::vector<TableRow> rows;
  std::int64_t missing = 0;  ///< the records that the table admits to lack
  bool at_rest = false;      ///< at the end of the run, when the table has had time to catch up
  bool diverged = false;     ///< at rest: what `table list` and `fsck` report
  bool stopped = false;      ///< at rest: an upsert table has refused to continue
  std::string error;         ///< why it cannot be read
};

/// The live rows of one snapshot of an upsert table.
struct UpsertSnapshot {
  std::vector<TableRow> rows;
  std::vector<std::int64_t> next;  ///< by partition: the first offset that it has not read
  std::int64_t counted_rows = 0;   ///< by the totals of its summary
};

struct TableHistory {
  /// What a restore does to a record, as far as its writer knows.
  enum class Restored : std::uint8_t { kKept, kLost, kEither };

  std::vector<TableReading> readings;
  bool upserts = false;
  std::vector<UpsertSnapshot> snapshots;  ///< with upserts: after every commit
  bool restored = false;
  std::vector<Restored> before_restore;  ///< by place; the records beyond it were written afterwards
  bool may_have_gaps = false;            ///< retention waits only briefly for the table
};

}  // namespace lakestream::sim

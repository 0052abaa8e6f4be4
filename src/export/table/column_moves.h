#pragma once

#include <map>
#include <string>

#include "export/table/iceberg_rows.h"

namespace lakestream {

/// Puts the values of nested fields into new lists or structs. Iceberg cannot move a field, so all get new IDs.
struct ColumnMoves {
  struct Wrapper {
    bool list = false;  ///< Otherwise a struct.
    int part_id = 0;    ///< Of its only part, which has the values, and may be wrapped again.
    std::string part_name;
  };

  std::map<int, int> new_ids;       ///< By the ID that a field has in the files.
  std::map<int, Wrapper> wrappers;  ///< By their IDs, which are among those new ones, or those of parts.
};

/// A null stays null at the outermost level. Errors: resource_exhausted.
Status MoveColumns(const ColumnMoves& moves, RowBlock& block);

}  // namespace lakestream

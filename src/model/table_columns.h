#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"

// The topic configs that name columns of a table. Errors: invalid_argument, with a message that starts with "must".

namespace lakestream::model {

/// Splits lakestream.table.types into items of the form FIELD=TYPE.
Result<std::vector<std::string>> ParseTableTypes(std::string_view text);

/// One field of a table's partitioning.
struct PartitionTerm {
  std::string transform;  ///< As Iceberg spells it, such as "day" or "bucket[16]".
  std::string column;     ///< Dots lead into structs.

  friend bool operator==(const PartitionTerm&, const PartitionTerm&) = default;
};

/// Parses a list such as "day, identity(region), bucket(16, id)". Alone, day and hour apply to the record's timestamp.
Result<std::vector<PartitionTerm>> ParsePartitioning(std::string_view text);

}  // namespace lakestream::model

#pragma once

#include <cstddef>
#include <string_view>

#include "export/table_schema.h"

// How one column holds a field whose schemas give it several shapes: a single value is the only element of a list, and
// values that have nothing in common are the branches of a struct, as those of an Avro union are.

namespace lakestream {

/// The entry in TableColumn::records for all records outside Avro, whose names mean nothing to their readers.
inline constexpr std::string_view kUnnamedRecord = "record";

/// With `widening`, also if the column's type must change for that. The fields of structs do not count.
bool CanBecome(const TableColumn& column, const TableColumn& wanted, bool widening);

/// The element or branch of `column` that takes the values of `single`, or the number of its children if it takes them
/// itself or not at all. The children of `single` do not count.
std::size_t FindPartFor(const TableColumn& single, const TableColumn& column);

/// Whether `column` can become `wanted`, or has an element or a branch that can.
bool HoldsShape(const TableColumn& column, const TableColumn& wanted);

struct ShapeRules {
  bool wraps_nested = false;  ///< A stored struct, list or map can become a part, as a scalar always can.
  bool allows_text = false;   ///< A scalar that fits nowhere in the new shape makes the new values JSON text.
};

/// Changes the shapes of both until `column` can become `wanted`. What `column` held is then its first part at each
/// new level. If that is not possible, returns false and leaves both unspecified.
bool AdaptShapes(TableColumn& column, TableColumn& wanted, ShapeRules rules);

/// Whether AdaptShapes has put the nested column `before` into the first part of `after`.
bool WasWrapped(const TableColumn& before, const TableColumn& after);

}  // namespace lakestream

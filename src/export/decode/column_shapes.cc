#include "export/decode/column_shapes.h"

#include <algorithm>
#include <string>
#include <vector>

#include "export/decode/cell_conversion.h"

namespace lakestream {
namespace {

bool IsRecord(const TableColumn& column) { return column.type == ColumnType::kStruct && !column.records.empty(); }

/// A declaration's path would no longer lead to its values if they moved.
bool HasDeclaredPart(const TableColumn& column) {
  return column.declared || std::ranges::any_of(column.children, HasDeclaredPart);
}

bool AreSameKindOfList(const TableColumn& a, const TableColumn& b) {
  return a.type == ColumnType::kList && b.type == ColumnType::kList && a.is_map == b.is_map;
}

bool HaveSameKeys(const TableColumn& a, const TableColumn& b) {
  return !a.is_map || CanBecome(a.children[0].children[0], b.children[0].children[0], false);
}

/// What Avro calls the branch of a union that has these values.
std::string BranchNameOf(const TableColumn& column) {
  if (column.type == ColumnType::kList) return column.is_map ? "map" : "array";
  return IsRecord(column) ? column.records.front() : std::string(ScalarBranchName(column.type));
}

/// Makes `column` the only part of a plain list, or of a struct.
void WrapColumn(TableColumn& column, ColumnType outer_type, const std::string& part, bool is_union) {
  TableColumn outer{"", "", outer_type, {{part, part, ColumnType::kString, {}}}};
  outer.is_union = is_union;
  SetColumnType(outer.children[0], column);
  SetColumnType(column, outer);
}

/// Makes `column` the part that `other` has for it. Returns whether there is one.
bool WrapLike(const TableColumn& other, TableColumn& column) {
  const std::size_t part = FindPartFor(column, other);
  if (part == other.children.size()) return false;
  // A union's list takes other values only for want of a branch.
  if (other.is_union && other.children[part].field == "array" && !IsPlainList(column)) return false;
  WrapColumn(column, other.type, other.children[part].field, other.is_union);
  return true;
}

void WrapAsBranch(TableColumn& column) { WrapColumn(column, ColumnType::kStruct, BranchNameOf(column), true); }

/// Wraps one of two columns whose shapes differ. Returns false if neither can be.
bool WrapOnce(TableColumn& column, TableColumn& wanted, bool wraps_nested) {
  const bool changeable = !column.settled && !HasDeclaredPart(column);
  if (!IsNested(column.type)) {
    if (!changeable) return false;
    if (WrapLike(wanted, column)) return true;
    if (wanted.is_union) WrapAsBranch(column);
    return wanted.is_union;
  }
  const bool is_branch = IsPlainList(column) && FindPartFor(column, wanted) < wanted.children.size();
  if (!is_branch && WrapLike(column, wanted)) return true;
  if (!wraps_nested) return false;
  if (column.is_union) {
    if (wanted.type == ColumnType::kStruct && !IsRecord(wanted)) return false;
    WrapAsBranch(wanted);
    return true;
  }
  if (!changeable || (column.type == ColumnType::kStruct && !IsRecord(column))) return false;
  if (IsPlainList(wanted)) return WrapLike(wanted, column);
  WrapAsBranch(column);
  return true;
}

}  // namespace

bool CanBecome(const TableColumn& column, const TableColumn& wanted, bool widening) {
  if (AreSameKindOfList(column, wanted)) {
    return HaveSameKeys(column, wanted) && CanBecome(ContentOf(column), ContentOf(wanted), widening);
  }
  if (column.is_map != wanted.is_map) return false;
  if ((column.is_union && IsRecord(wanted)) || (IsRecord(column) && wanted.is_union)) return false;
  if (column.type == wanted.type && column.scale == wanted.scale) return true;
  if (!widening) return false;
  if (column.type == ColumnType::kStruct) return wanted.placeholder;
  if (column.declared && column.type == ColumnType::kString) return true;
  if (wanted.type == ColumnType::kStruct) return column.placeholder && !column.settled;
  return !IsNested(column.type) && !IsNested(wanted.type);
}

std::size_t FindPartFor(const TableColumn& single, const TableColumn& column) {
  const std::vector<TableColumn>& parts = column.children;
  if (IsPlainList(column)) return IsPlainList(single) ? parts.size() : 0;
  if (!IsNested(single.type)) return FindBranchFor(single.type, column);
  if (!column.is_union || (single.type == ColumnType::kStruct && !IsRecord(single))) return parts.size();
  const std::string name = BranchNameOf(single);
  auto found = std::ranges::find_if(
      parts, [&](const TableColumn& part) { return IsRecord(single) && std::ranges::count(part.records, name) > 0; });
  if (found == parts.end()) found = std::ranges::find(parts, name, &TableColumn::field);
  if (found == parts.end()) found = std::ranges::find(parts, "array", &TableColumn::field);
  return static_cast<std::size_t>(found - parts.begin());
}

bool HoldsShape(const TableColumn& column, const TableColumn& wanted) {
  if (CanBecome(column, wanted, true)) return true;
  if (AreSameKindOfList(column, wanted)) {
    return HaveSameKeys(column, wanted) && HoldsShape(ContentOf(column), ContentOf(wanted));
  }
  const std::size_t part = FindPartFor(wanted, column);
  return part < column.children.size() && HoldsShape(column.children[part], wanted);
}

bool AdaptShapes(TableColumn& column, TableColumn& wanted, ShapeRules rules) {
  while (!CanBecome(column, wanted, true)) {
    if (AreSameKindOfList(column, wanted)) {
      return HaveSameKeys(column, wanted) && AdaptShapes(ContentOf(column), ContentOf(wanted), rules);
    }
    if (WrapOnce(column, wanted, rules.wraps_nested)) continue;
    if (IsNested(column.type) || !rules.allows_text) return false;
    SetColumnType(wanted, TableColumn());
  }
  return true;
}

bool WasWrapped(const TableColumn& before, const TableColumn& after) {
  if (!IsNested(before.type) || !IsNested(after.type) || after.declared) return false;
  if (before.type != after.type || before.is_map != after.is_map) return true;
  // A struct that was declared before any record learns only later what it is.
  return after.is_union && !before.is_union &&
         (IsRecord(before) || after.children[0].field != before.children[0].field);
}

}  // namespace lakestream

#include "export/decode/schema_columns.h"

#include <algorithm>
#include <string>
#include <utility>

#include "export/decode/cell_conversion.h"
#include "export/decode/column_shapes.h"
#include "export/decode/debezium_decoder.h"
#include "export/decode/field_identity.h"
#include "schema/framed_record.h"
#include "schema/store/writer_schemas.h"

namespace lakestream {
namespace {

using schema::Annotation;
using schema::Kind;
using schema::Logical;
using schema::Type;

constexpr int kInt64Digits = 19;
constexpr int kUint64Digits = 20;
// Types can repeat each other, so a small schema can describe a huge tree.
constexpr int kMaxStepsPerField = 4 * kMaxTableColumns;

ColumnType PlainTypeFor(const Type& type) {
  switch (type.logical) {
    case Logical::kDecimal: return type.scale > schema::kMaxDecimalDigits ? ColumnType::kBinary : ColumnType::kDecimal;
    case Logical::kDate: return ColumnType::kDate;
    case Logical::kTimestamp: return ColumnType::kTimestampTz;
    case Logical::kLocalTimestamp: return ColumnType::kTimestamp;
    case Logical::kNone: break;
  }
  switch (type.kind) {
    case Kind::kBoolean: return ColumnType::kBoolean;
    case Kind::kFloat:
    case Kind::kDouble: return ColumnType::kDouble;
    case Kind::kUint64:
    case Kind::kFixed64: return ColumnType::kDecimal;
    case Kind::kBytes:
    case Kind::kFixed: return ColumnType::kBinary;
    case Kind::kArray:
    case Kind::kMap: return ColumnType::kList;
    case Kind::kRecord:
    case Kind::kUnion: return ColumnType::kStruct;
    case Kind::kNull:
    case Kind::kString:
    case Kind::kEnum:
    case Kind::kGroup:
    case Kind::kAny: return ColumnType::kString;
    default: return ColumnType::kInt64;
  }
}

/// A record of an unscaled `value` and its `scale`.
bool IsDecimalRecord(const Type& type) {
  if (type.name != "io.debezium.data.VariableScaleDecimal" && type.name != "confluent.type.Decimal") return false;
  const auto fits = [](const schema::Field& field) {
    if (field.type->logical != Logical::kNone) return false;
    if (field.name == "value") return field.type->kind == Kind::kBytes;
    return field.name == "scale" ? field.type->kind == Kind::kInt : field.type->kind == Kind::kUint32;
  };
  return type.kind == Kind::kRecord && std::ranges::all_of(type.fields, fits);
}

/// A column of JSON text.
TableColumn TextColumnFor(const std::string& field) { return TableColumn{field, field, ColumnType::kString, {}}; }

bool IsAvroRecord(const Type& type) {
  return type.kind == Kind::kRecord && HasMembers(type) && !type.name.empty() && type.field_indexes.empty() &&
         !type.fields.empty();
}

bool HasRecordName(const std::vector<std::string>& names, const Type& type) {
  return IsAvroRecord(type) && std::ranges::count(names, type.short_name()) > 0;
}

/// Remembers where a record at the top of a value has its place. Returns whether it had none.
bool PlaceRecord(const Type& type, std::vector<std::string>& names, const TableSchema& table) {
  if (!IsAvroRecord(type) || HasRecordName(table.whole_records, type) || HasRecordName(table.branch_records, type)) {
    return false;
  }
  names.emplace_back(type.short_name());
  return true;
}

/// Describes the columns that a type would have in an empty table.
class ColumnDesigner {
 public:
  explicit ColumnDesigner(const TableSchema& table) : table_(table) {}

  std::vector<TableColumn> Members(const Type& type) {
    std::vector<TableColumn> columns;
    path_.push_back(&type);
    for (const schema::Field& field : type.fields) {
      if (path_.size() == 1) steps_ = 0;
      if (++steps_ > kMaxStepsPerField || columns.size() > kMaxTableColumns) break;
      if (field.type->WithoutNull().kind == Kind::kNull) continue;
      columns.push_back(Design(field.name, *field.type));
      if (table_.evolves) SetFieldIdentity(type, field, columns.back());
    }
    path_.pop_back();
    return columns;
  }

  TableColumn Design(const std::string& field, const Type& nullable) {
    const Type& type = nullable.WithoutNull();
    TableColumn column = ShapeOf(type, table_);
    column.field = column.name = field;
    if (column.type == ColumnType::kDecimal && type.kind == Kind::kRecord) {
      SetColumnType(column, WideDecimalColumn());
    } else if (column.type == ColumnType::kDecimal) {
      SetColumnType(column,
                    DecimalColumnFor(type.logical == Logical::kDecimal ? type.precision : kUint64Digits, type.scale));
    }
    if (column.type != ColumnType::kStruct && column.type != ColumnType::kList) return column;
    if (std::ssize(path_) >= kMaxNestingDepth || std::ranges::find(path_, &type) != path_.end()) {
      return TextColumnFor(field);
    }
    if (column.type == ColumnType::kStruct) {
      column.children = Members(type);
    } else {
      path_.push_back(&type);
      column.children.push_back(Design("element", *type.element));
      path_.pop_back();
      column.is_map = column.is_map && column.children[0].children.size() == 2;
    }
    if (!column.children.empty() && steps_ <= kMaxStepsPerField) return column;
    column = TextColumnFor(field);
    column.placeholder = table_.evolves && type.kind == Kind::kRecord && type.fields.empty();
    return column;
  }

 private:
  const TableSchema& table_;
  std::vector<const Type*> path_;
  int steps_ = 0;
};

/// A scalar type for the values of both.
TableColumn JoinScalars(const TableColumn& a, const TableColumn& b) {
  using enum ColumnType;
  const auto both_among = [&](std::initializer_list<ColumnType> types) {
    return std::ranges::count(types, a.type) > 0 && std::ranges::count(types, b.type) > 0;
  };
  TableColumn joined{"", "", a.type == kBinary || b.type == kBinary ? kBinary : kString, {}};
  if (a.type == b.type && a.type != kDecimal) return a;
  if (both_among({kInt64, kFloat, kDouble})) joined.type = kDouble;
  if (both_among({kDate, kTimestamp})) joined.type = kTimestamp;
  if (!both_among({kInt64, kDecimal})) return joined;
  const bool reduced = a.scale_reduced || b.scale_reduced;
  // Earlier releases gave the same source its whole scale, and such a column keeps its type.
  if (reduced && a.precision == b.precision && std::min(a.scale, b.scale) == WideDecimalColumn().scale) return a;
  const auto whole = [](const TableColumn& c) { return c.type == kInt64 ? kInt64Digits : c.precision - c.scale; };
  const int scale = std::max(a.scale, b.scale);
  const int precision = std::max(whole(a), whole(b)) + scale;
  if (precision > kMaxDecimalDigits) return joined;
  joined = DecimalColumnFor(precision, scale);
  joined.scale_reduced = reduced;
  return joined;
}

/// Debezium sends MySQL's BOOLEAN now as a boolean and now as an integer, which need not be 0 or 1.
TableColumn JoinEventScalars(const TableColumn& a, const TableColumn& b) {
  if (a.type == ColumnType::kBoolean && TakesBooleanAsNumber(b.type)) return b;
  return b.type == ColumnType::kBoolean && TakesBooleanAsNumber(a.type) ? a : JoinScalars(a, b);
}

class ColumnMerger {
 public:
  /// Unless the wanted columns are `distinct` fields, each is merged on its own.
  ColumnMerger(const TableSchema& table, std::int32_t schema_id, bool distinct = true)
      : evolves_(table.evolves),
        native_(table.evolves && table.native_types),
        events_(table.format == ValueFormat::kDebezium),
        distinct_(distinct),
        schema_id_(schema_id),
        room_(kMaxTableColumns - std::min(CountLeafColumns(table.columns), kMaxTableColumns)) {}

  bool changed() const { return changed_; }

  void Merge(std::vector<TableColumn> wanted, bool top_level, std::vector<TableColumn>& columns) {
    if (!distinct_ && wanted.size() > 1) {
      for (TableColumn& column : wanted) Merge({std::move(column)}, top_level, columns);
      return;
    }
    if (evolves_) FollowIdentities(wanted, top_level, columns);
    for (TableColumn& column : wanted) {
      auto found = FindColumn(column, columns);
      const auto same = std::ranges::find(columns, column.field, &TableColumn::field);
      if (events_ && column.placeholder && same != columns.end()) continue;
      const bool wraps = native_ && same != columns.end() && IsNested(same->type);
      if (found == columns.end() && !wraps && CountLeafColumns(column.children) > room_) {
        SetColumnType(column, TextColumnFor(""));
        found = FindColumn(column, columns);
      }
      if (found == columns.end() && evolves_ && same != columns.end() && Reshape(column, *same)) found = same;
      if (found != columns.end()) {
        Widen(std::move(column), *found);
      } else if (room_ > 0 && !(native_ && distinct_ && same != columns.end())) {
        column.name = NameFor(column, columns, top_level);
        if (!column.numbers.empty()) column.named_by = schema_id_;
        std::vector<TableColumn> children = std::exchange(column.children, {});
        if (children.empty()) --room_;
        Merge(std::move(children), false, column.children);
        columns.push_back(std::move(column));
        changed_ = true;
      }
    }
  }

 private:
  static std::string NameFor(const TableColumn& column, const std::vector<TableColumn>& siblings, bool top_level) {
    std::string base = FreeColumnName(column.field == kKeyField ? "decoded_key" : column.latest_name(), {}, top_level);
    if (std::ranges::find(siblings, column.field, &TableColumn::field) != siblings.end()) {
      base.append("_").append(ColumnTypeName(column.type));
    }
    return FreeColumnName(base, siblings, top_level);
  }

  /// Gives each of `wanted` the `field` of its columns, and renames those whose field has a new name.
  void FollowIdentities(std::vector<TableColumn>& wanted, bool top_level, std::vector<TableColumn>& columns) {
    const std::vector<std::string> keys = ResolveFields(wanted, columns);
    std::vector<TableColumn*> renamed;
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      if (const auto known = std::ranges::find(columns, keys[i], &TableColumn::field); known != columns.end()) {
        const std::string before = known->latest_name();
        changed_ = LearnIdentity(wanted[i], schema_id_, *known) || changed_;
        if (known->latest_name() != before) renamed.push_back(&*known);
      }
      if (keys[i] != wanted[i].field) wanted[i].label = std::exchange(wanted[i].field, keys[i]);
    }
    // Two fields may exchange their names.
    for (TableColumn* const column : renamed) column->name.clear();
    for (TableColumn* const column : renamed) column->name = FreeColumnName(column->latest_name(), columns, top_level);
  }

  std::vector<TableColumn>::iterator FindColumn(const TableColumn& wanted, std::vector<TableColumn>& columns) const {
    const auto find = [&](bool widening) {
      return std::ranges::find_if(
          columns, [&](const TableColumn& c) { return c.field == wanted.field && CanBecome(c, wanted, widening); });
    };
    const auto exact = find(false);
    return exact == columns.end() && evolves_ ? find(true) : exact;
  }

  bool Reshape(TableColumn& wanted, TableColumn& column) {
    TableColumn has = column;
    TableColumn needs = wanted;
    if (!AdaptShapes(has, needs, ShapeRules{native_, distinct_})) return false;
    changed_ = changed_ || MetadataBytes(has.children) != MetadataBytes(column.children);
    column = std::move(has);
    wanted = std::move(needs);
    return true;
  }

  void LearnShape(const TableColumn& wanted, TableColumn& column) {
    changed_ = changed_ || (wanted.is_union && !column.is_union);
    column.is_union = column.is_union || wanted.is_union;
    for (const std::string& name : wanted.records) {
      if (std::ranges::count(column.records, name) > 0) continue;
      column.records.push_back(name);
      changed_ = true;
    }
  }

  void Widen(TableColumn wanted, TableColumn& column) {
    if (column.placeholder && wanted.type == ColumnType::kStruct) {
      if (CountLeafColumns(wanted.children) > room_) return;
      SetColumnType(column, TableColumn{"", "", ColumnType::kStruct, {}});
      ++room_;
    }
    if (column.type == ColumnType::kStruct) LearnShape(wanted, column);
    if (IsNested(column.type)) return Merge(std::move(wanted.children), false, column.children);
    const bool first_type = events_ && column.placeholder;
    const TableColumn joined = first_type ? wanted : (events_ ? JoinEventScalars : JoinScalars)(column, wanted);
    const bool same_type = !first_type && joined.type == column.type && joined.scale == column.scale;
    if (column.declared || (same_type ? joined.precision == column.precision : column.settled)) return;
    SetColumnType(column, joined);
    changed_ = true;
  }

  const bool evolves_;
  const bool native_;
  const bool events_;
  const bool distinct_;
  const std::int32_t schema_id_;
  std::size_t room_;
  bool changed_ = false;
};

/// In Debezium's envelope, `before` is mostly null, and must not take the columns that a wide `after` needs.
void MakeWideBeforeText(const std::vector<TableColumn>& columns, std::vector<TableColumn>& wanted) {
  constexpr std::size_t kMaxLeavesOfBefore = 100;
  const auto before = std::ranges::find(wanted, "before", &TableColumn::field);
  const auto known = std::ranges::find(columns, "before", &TableColumn::field);
  if (before == wanted.end() || std::ranges::count(wanted, "after", &TableColumn::field) == 0) return;
  if (known != columns.end() && IsNested(known->type)) return;
  if (CountLeafColumns(before->children) > kMaxLeavesOfBefore) SetColumnType(*before, TextColumnFor(""));
}

/// An earlier table's column as a field of a schema, which has only its latest name.
TableColumn AsWanted(TableColumn column) {
  if (!column.label.empty()) column.field = std::exchange(column.label, std::string());
  column.declared = column.settled = false;
  for (TableColumn& child : column.children) child = AsWanted(std::move(child));
  return column;
}

/// 0 if the column cannot hold the type; otherwise higher for fewer conversions and levels of JSON text.
int RateColumn(const Type& nullable, const TableColumn& column, const TableSchema& table) {
  const Type& type = nullable.WithoutNull();
  const TableColumn shape = ShapeOf(type, table);
  const ColumnType wanted = shape.type;
  if (const std::size_t part = FindPartFor(shape, column); table.evolves && part < column.children.size()) {
    return std::min(RateColumn(type, column.children[part], table), 1);
  }
  if (wanted == ColumnType::kStruct && column.type == wanted && !CanBecome(column, shape, false)) return 0;
  // Earlier releases gave a wide decimal a column of bytes.
  if (type.precision > schema::kMaxDecimalDigits && column.type == ColumnType::kBinary) return 1;
  if (IsNested(wanted) && wanted != column.type) return column.type == ColumnType::kString ? 1 : 0;
  if (wanted != ColumnType::kList) {
    if (wanted == column.type && column.scale == type.scale) return 2;
    if (wanted == column.type && column.scale == DecimalColumnFor(type.precision, type.scale).scale) return 1;
    return table.evolves && !IsNested(column.type) ? 1 : 0;
  }
  if (!column.is_map) {
    const int element = RateColumn(*type.element, column.children[0], table);
    return element == 0 ? 0 : element + 1;
  }
  if (type.kind != Kind::kMap || type.element->fields.size() != 2) return 0;
  const auto rate = [&](std::size_t i) {
    return RateColumn(*type.element->fields[i].type, column.children[0].children[i], table);
  };
  const int value = rate(0) == 2 ? rate(1) : 0;
  return value == 0 ? 0 : value + 2;
}

}  // namespace

ColumnType ColumnTypeFor(const Type& type, bool native_types) {
  if (!native_types) return PlainTypeFor(type);
  switch (type.annotation) {
    case Annotation::kUuid: return ColumnType::kUuid;
    case Annotation::kDays: return ColumnType::kDate;
    case Annotation::kMillisOfDay:
    case Annotation::kMicrosOfDay:
    case Annotation::kNanosOfDay: return ColumnType::kTime;
    case Annotation::kLocalMillis:
    case Annotation::kLocalMicros:
    case Annotation::kLocalNanos: return ColumnType::kTimestamp;
    case Annotation::kUtcMillis:
    case Annotation::kZonedText: return ColumnType::kTimestampTz;
    case Annotation::kDateText:
    case Annotation::kTimeOfDayText:
    case Annotation::kLocalText:
    case Annotation::kNone: break;
  }
  if (IsDecimalRecord(type)) return ColumnType::kDecimal;
  return type.kind == Kind::kFloat ? ColumnType::kFloat : PlainTypeFor(type);
}

TableColumn ShapeOf(const Type& type, const TableSchema& table) {
  TableColumn shape{"", "", ColumnTypeFor(type, table.native_types), {}};
  shape.is_map = table.native_types && type.kind == Kind::kMap;
  if (shape.type != ColumnType::kStruct || !table.native_types || type.fields.empty()) return shape;
  shape.is_union = type.kind == Kind::kUnion;
  if (!shape.is_union) shape.records.emplace_back(IsAvroRecord(type) ? type.short_name() : kUnnamedRecord);
  return shape;
}

std::optional<std::string> WholeValueField(const Type& type, const TableSchema& table, bool of_key) {
  if (of_key || !HasMembers(type)) return std::string(of_key ? kKeyField : kWholeValueField);
  return HasRecordName(table.branch_records, type) ? std::optional<std::string>(type.short_name()) : std::nullopt;
}

bool HasTopLevelFields(const Type& branch, const TableSchema& table) {
  return HasRecordName(table.whole_records, branch);
}

std::size_t FindColumnFor(std::string_view field, const Type& type, const std::vector<TableColumn>& columns,
                          const TableSchema& table) {
  std::size_t best = columns.size();
  int best_rating = 0;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (columns[i].field != field) continue;
    const int rating = RateColumn(type, columns[i], table);
    if (rating > best_rating) best = i;
    best_rating = std::max(best_rating, rating);
  }
  return best;
}

bool AddColumnsForType(const Type& nullable, TableSchema* table, bool of_key, std::int32_t schema_id) {
  const Type& type = nullable.WithoutNull();
  bool changed = table->native_types && !of_key && PlaceRecord(type, table->whole_records, *table);
  std::vector<TableColumn> wanted;
  if (const std::optional<std::string> field = WholeValueField(type, *table, of_key)) {
    wanted.push_back(ColumnDesigner(*table).Design(*field, type));
  } else {
    wanted = ColumnDesigner(*table).Members(type);
    if (table->native_types) MakeWideBeforeText(table->columns, wanted);
    for (const schema::Field& branch : type.fields) {
      if (type.kind != Kind::kUnion || !table->native_types) break;
      changed = PlaceRecord(*branch.type, table->branch_records, *table) || changed;
      if (!HasTopLevelFields(*branch.type, *table)) continue;
      std::erase_if(wanted, [&branch](const TableColumn& column) { return column.field == branch.name; });
      changed = AddColumnsForType(*branch.type, table, false, schema_id) || changed;
    }
  }
  ColumnMerger merger(*table, schema_id);
  merger.Merge(std::move(wanted), true, table->columns);
  return merger.changed() || changed;
}

void AddColumnsOf(const std::vector<TableColumn>& earlier, TableSchema* table) {
  ColumnMerger merger(*table, 0, /*distinct=*/false);
  for (const TableColumn& column : earlier) merger.Merge({AsWanted(column)}, true, table->columns);
}

std::size_t FindColumnOf(const TableColumn& earlier, const std::vector<TableColumn>& columns) {
  const std::string key = ResolveFields({AsWanted(earlier)}, columns).front();
  for (const bool widening : {false, true}) {
    const auto found = std::ranges::find_if(columns, [&](const TableColumn& column) {
      return column.field == key && CanBecome(column, earlier, widening);
    });
    if (found != columns.end()) return static_cast<std::size_t>(found - columns.begin());
  }
  const auto outer = std::ranges::find_if(
      columns, [&](const TableColumn& column) { return column.field == key && HoldsShape(column, earlier); });
  return static_cast<std::size_t>(outer - columns.begin());
}

bool ColumnGrowth::Add(std::string_view value, TableSchema* table, bool of_key) {
  if (table->format == ValueFormat::kDebezium) {
    if (events_ == nullptr) events_ = std::make_shared<ChangeEventReader>();
    if (!events_->Read(value, table->writers.get()).ok() || !events_->has_row()) return false;
    std::vector<TableColumn> wanted = events_->TakeNewColumns();
    if (wanted.empty()) return false;
    ColumnMerger merger(*table, 0);
    merger.Merge(std::move(wanted), true, table->columns);
    return merger.changed();
  }
  const auto writer = (of_key ? table->key_writers : table->writers)->Find(value);
  if (!writer.ok()) return false;
  const Result<schema::FramedRecord> record = schema::OpenFrame(**writer, value);
  if (!record.ok() || !(of_key ? seen_keys_ : seen_).insert(record->type).second) return false;
  owners_.insert(*writer);
  return AddColumnsForType(*record->type, table, of_key, std::max(schema::SchemaIdOf(value).value_or(0), 0));
}

bool ColumnGrowth::AddLaterVersion(const schema::Schema& later, TableSchema* table) const {
  if (later.language != schema::Language::kProtobuf) return AddColumnsForType(*later.root, table);
  std::set<std::string_view> names;
  for (const Type* type : seen_) names.insert(type->name);
  bool changed = false;
  for (const Type& type : later.types) {
    if (&type == later.root || type.name.empty() || !names.contains(type.name)) continue;
    changed = AddColumnsForType(type, table) || changed;
  }
  return changed;
}

}  // namespace lakestream

#include "iceberg/column_changes.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "export/decode/column_shapes.h"
#include "format/log_records.h"
#include "iceberg/delete_files.h"
#include "iceberg/file_rewrite.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

/// From the ID that a field had to the one that it has now, or to 0 if a rebuild has dropped it or its shape changed.
using ReplacedFields = std::map<int, int>;

ReplacedFields ReplacedFieldsOf(const TableMetadata& metadata) {
  ReplacedFields replaced;
  const std::string& text = Member(metadata.properties(), kReplacedProperty).text;
  if (text.empty()) return replaced;
  const Result<JsonValue> json = ParseJson(text, metadata.file);
  if (!json.ok()) return replaced;
  for (const JsonMember& pair : json->members) {
    replaced[static_cast<int>(ParseDecimal(pair.name).value_or(0))] = static_cast<int>(pair.value.integer);
  }
  return replaced;
}

std::string ReplacedFieldsAfter(const TableMetadata& metadata, const ReplacedFields& more) {
  ReplacedFields replaced = ReplacedFieldsOf(metadata);
  for (const auto& [was, is] : more) replaced[was] = was;
  JsonValue json = JsonValue::Object();
  for (const auto& [was, is] : replaced) {
    const auto next = more.find(is);
    json.Add(std::to_string(was), JsonValue::Int(next == more.end() ? is : next->second));
  }
  return replaced.empty() ? "" : DumpJson(json);
}

/// As Member, but to be changed.
JsonValue& MemberSlot(JsonValue& object, std::string_view name) {
  const auto found = std::ranges::find(object.members, name, &JsonMember::name);
  return found != object.members.end() ? found->value : object.Add(name, JsonValue()).members.back().value;
}

JsonValue* FieldNamed(JsonValue& parent, const std::string& name) {
  if (parent.Find("fields") == nullptr) return nullptr;
  for (JsonValue& field : MemberSlot(parent, "fields").items) {
    if (Member(field, "name").text == name) return &field;
  }
  return nullptr;
}

/// The type of its element or value, in the `type` of `list`. Null if another engine has put something else there.
JsonValue* ContentTypeOf(JsonValue* type, const TableColumn& list) {
  const char* const role = list.is_map ? "value" : "element";
  return type == nullptr || type->Find(role) == nullptr ? nullptr : &MemberSlot(*type, role);
}

/// The IDs that `column` has in the struct `parent`, or gets there.
Result<ColumnConversion> ConversionTo(const TableColumn& column, JsonValue& parent, std::int64_t& last_id) {
  std::vector<TableField> fields = {DescribeColumn(column)};
  LS_TRY(BindFields(fields, parent, last_id));
  return ColumnConversion{std::move(fields[0]), column};
}

/// Applies the differences between two versions of our columns to a table's schema.
class ColumnChange {
 public:
  /// What is within the lists and maps of a field that gets a new ID.
  struct Leaf {
    const TableColumn* before = nullptr;
    TableColumn* after = nullptr;
    std::string column;
  };

  explicit ColumnChange(const TableMetadata& metadata)
      : schema(metadata.schema()), last_id(Member(metadata.json, "last-column-id").integer), last_old_id_(last_id) {
    for (const JsonValue& spec : Member(metadata.json, "partition-specs").items) {
      for (const JsonValue& field : Member(spec, "fields").items) partition_names_.insert(Member(field, "name").text);
    }
  }

  Status Apply(JsonValue& parent, const std::vector<TableColumn>& before, std::vector<TableColumn>& after) {
    Rename(parent, before, after);
    for (std::size_t i = 0; i < std::min(before.size(), after.size()); ++i) {
      JsonValue* const field = FieldNamed(parent, after[i].name);
      if (field == nullptr) continue;
      Leaf leaf{&before[i], &after[i], after[i].name};
      JsonValue* const type = Descend(*field, leaf);
      if (type == nullptr) continue;
      if (leaf.before->type == ColumnType::kStruct && leaf.after->type == ColumnType::kStruct) {
        LS_TRY(Apply(*type, leaf.before->children, leaf.after->children));
      } else if (!IsPromotion(*leaf.before, *leaf.after)) {
        const auto id = static_cast<int>(Member(*field, "id").integer);
        MemberSlot(*field, "id") = JsonValue::Int(++last_id);
        MemberSlot(*field, "type") = JsonValue();
        LS_ASSIGN(conversions[id], ConversionTo(after[i], parent, last_id));
        leaves[id] = std::move(leaf);
      }
    }
    return OkStatus();
  }

  JsonValue schema;
  std::int64_t last_id;
  ColumnConversions conversions;
  std::map<int, Leaf> leaves;  ///< For each of those.
  ColumnMoves moves;
  std::map<int, Leaf> moved;  ///< For each of its old IDs: the outermost column that was wrapped.

 private:
  /// Follows lists and maps, and wraps what has become a part. Returns the type of the leaf, as ContentTypeOf does.
  JsonValue* Descend(JsonValue& field, Leaf& leaf) {
    JsonValue* holder = &field;
    std::string role = "type";
    while (holder->Find(role) != nullptr) {
      JsonValue& type = MemberSlot(*holder, role);
      if (WasWrapped(*leaf.before, *leaf.after)) {
        if (Member(field, "id").integer <= last_old_id_) Renumber(field, leaf);
        Wrap(Member(*holder, role == "type" ? "id" : role + "-id").integer, type, leaf);
      }
      if (leaf.before->type != ColumnType::kList || leaf.after->type != ColumnType::kList) return &type;
      holder = &type;
      role = leaf.before->is_map ? "value" : "element";
      leaf.before = &ContentOf(*leaf.before);
      leaf.after = &ContentOf(*leaf.after);
    }
    return nullptr;
  }

  /// Gives new IDs to a field and all that is within it, including other engines' columns.
  void Renumber(JsonValue& json, const Leaf& leaf) {
    for (JsonValue& item : json.items) Renumber(item, leaf);
    for (JsonMember& member : json.members) {
      if (member.name != "id" && !member.name.ends_with("-id")) {
        Renumber(member.value, leaf);
        continue;
      }
      const auto id = static_cast<int>(member.value.integer);
      member.value = JsonValue::Int(++last_id);
      moves.new_ids[id] = static_cast<int>(last_id);
      moved[id] = leaf;
    }
  }

  /// Puts `type` and `leaf.before` into a list or a struct, as `leaf.after` is.
  void Wrap(std::int64_t id, JsonValue& type, Leaf& leaf) {
    const bool list = leaf.after->type == ColumnType::kList;
    const std::string& name = leaf.after->children[0].name;
    const JsonValue part_id = JsonValue::Int(++last_id);
    moves.wrappers[static_cast<int>(id)] = {list, static_cast<int>(last_id), name};
    JsonValue outer = JsonValue::Object();
    outer.Add("type", JsonValue::String(list ? "list" : "struct"));
    if (list) {
      outer.Add("element-id", part_id).Add("element-required", JsonValue::Bool(false)).Add("element", std::move(type));
    } else {
      JsonValue part = JsonValue::Object();
      part.Add("id", part_id).Add("name", JsonValue::String(name)).Add("required", JsonValue::Bool(false));
      part.Add("type", std::move(type));
      outer.Add("fields", JsonValue::Array());
      MemberSlot(outer, "fields").Append(std::move(part));
    }
    type = std::move(outer);
    TableColumn& wrapper = wrappers_.emplace_back(TableColumn{"", "", leaf.after->type, {*leaf.before}});
    wrapper.children[0].name = name;
    leaf.before = &wrapper;
  }

  /// BindFields makes these changes, which need no new files.
  static bool IsPromotion(const TableColumn& before, const TableColumn& after) {
    if (before.type == ColumnType::kFloat && after.type == ColumnType::kDouble) return true;
    return before.type == after.type && before.scale == after.scale && before.precision <= after.precision;
  }

  void Rename(JsonValue& parent, const std::vector<TableColumn>& before, std::vector<TableColumn>& after) {
    // Names may be exchanged, so all old ones are given up first.
    std::vector<std::pair<JsonValue*, TableColumn*>> named;
    for (std::size_t i = 0; i < after.size(); ++i) {
      if (i >= before.size()) {
        named.emplace_back(nullptr, &after[i]);
      } else if (before[i].name != after[i].name) {
        named.emplace_back(FieldNamed(parent, before[i].name), &after[i]);
      }
    }
    for (const auto& [field, column] : named) {
      if (field != nullptr) MemberSlot(*field, "name").text.clear();
    }
    for (const auto& [field, column] : named) {
      // A new column may be one that another engine has added. No other can have the name of a partition field.
      const auto is_taken = [&, is_new = field == nullptr](const std::string& name) {
        return FieldNamed(parent, name) != nullptr ? !is_new : &parent == &schema && partition_names_.contains(name);
      };
      while (is_taken(column->name)) column->name = FreeColumnName(column->name, after, &parent == &schema);
      if (field != nullptr) MemberSlot(*field, "name").text = column->name;
    }
  }

  const std::int64_t last_old_id_;
  std::deque<TableColumn> wrappers_;
  std::set<std::string> partition_names_;
};

/// Chooses what a column becomes instead.
Status Retreat(const Table& table, const RewriteObstacle& obstacle, const ColumnChange::Leaf& leaf) {
  TableColumn& column = *leaf.after;
  const Status reason = obstacle.reason.With("table", table.files().location())
                            .With("column", leaf.column)
                            .With("type", DescribeType(column));
  if (column.declared) {
    return PreconditionFailed("a column cannot get its declared type; correct lakestream.table.types")
        .With("reason", reason.message());
  }
  const bool json = table.checkpoint().schema.format == ValueFormat::kJson;
  TableColumn& scalar = IsPlainList(column) ? column.children[0] : column;
  if (obstacle.inexact && json && column.type == ColumnType::kDouble) {
    SetColumnType(column, WideDecimalColumn());
  } else if (obstacle.inexact && !json && !HoldsBytes(scalar.type) && !IsNested(scalar.type)) {
    SetColumnType(scalar, TableColumn());
  } else {
    LogMessage(LogLevel::kWarning, "cannot widen a column, so values that do not fit it are parse errors", reason);
    SetColumnType(column, *leaf.before);
    column.settled = true;
    column.placeholder = false;
  }
  return OkStatus();
}

/// No rows are in doubt, and the caller loads the table again.
Status CommitColumns(Table& table, SnapshotDraft& draft, const ExportCheckpoint& checkpoint) {
  LS_TRY(AlignDeletes(table, draft));
  const Status status = Wait(table.Commit(draft, checkpoint));
  return status.code() == StatusCode::kIndeterminate ? status.As(StatusCode::kAlreadyExists) : status;
}

std::size_t CountFields(const std::vector<TableField>& fields) {
  std::size_t count = fields.size();
  for (const TableField& field : fields) count += CountFields(field.children);
  return count;
}

std::size_t CountIds(const JsonValue& json) {
  std::size_t count = 0;
  for (const JsonValue& item : json.items) count += CountIds(item);
  for (const JsonMember& member : json.members) {
    count += member.name == "id" || member.name.ends_with("-id") ? 1 : CountIds(member.value);
  }
  return count;
}

/// Whether JSON commonly spells one of its values in several ways.
bool LosesNotation(const TableColumn& column) {
  using enum ColumnType;
  return IsTimestamp(column.type) || column.type == kTime || column.type == kDouble || column.type == kDecimal ||
         std::ranges::any_of(column.children, LosesNotation);
}

bool BecomesText(const ColumnChange::Leaf& leaf) {
  return leaf.after->type == ColumnType::kString &&
         (leaf.before->misfits > 0 || IsNested(leaf.before->type) || LosesNotation(*leaf.before));
}

/// Nothing unless a column of a JSON table becomes text that its stored values do not give. It adds the new columns to
/// the change's schema. Errors: unimplemented, if values of another engine would be lost.
Result<std::optional<RowRepair>> PlanRepair(const Table& table, const TableSchema& grown, const RecordLookup& lookup,
                                            ColumnChange& change) {
  const auto becomes_text = [](const auto& one) { return BecomesText(one.second); };
  if (grown.format != ValueFormat::kJson || std::ranges::none_of(change.leaves, becomes_text)) {
    return std::optional<RowRepair>();
  }
  RowRepair repair{{table.checkpoint().schema, {}}, {grown, {}}};
  repair.after.schema.evolves = true;
  for (const auto& [id, leaf] : change.leaves) {
    if (LosesNotation(*leaf.before)) repair.lookup = lookup;
  }
  LS_ASSIGN(repair.before.fields, DescribeFields(repair.before.schema));
  LS_ASSIGN(repair.after.fields, DescribeFields(grown));
  JsonValue schema = table.metadata().schema();
  std::int64_t unused = INT32_MAX / 2;  // for a column that another engine has dropped
  LS_TRY(BindFields(repair.before.fields, schema, unused));
  for (const TableField& field : repair.before.fields) {
    if (CountIds(Member(*FieldNamed(schema, field.name), "type")) == CountFields(field.children)) continue;
    return Unimplemented("another engine has added a field to a struct").With("struct", field.name);
  }
  LS_TRY(BindFields(repair.after.fields, change.schema, change.last_id));
  return std::optional(std::move(repair));
}

/// Adds a conversion from each former ID of `columns`, which are in the struct `parent`.
Status AddFormerFields(JsonValue& parent, const std::vector<TableColumn>& columns, const ReplacedFields& replaced,
                       ColumnConversions& conversions) {
  for (const TableColumn& column : columns) {
    JsonValue* const field = FieldNamed(parent, column.name);
    if (field == nullptr) continue;
    const std::int64_t id = Member(*field, "id").integer;
    JsonValue* type = &MemberSlot(*field, "type");
    const TableColumn* leaf = &column;
    for (; leaf->type == ColumnType::kList; leaf = &ContentOf(*leaf)) type = ContentTypeOf(type, *leaf);
    if (type != nullptr) LS_TRY(AddFormerFields(*type, leaf->children, replaced, conversions));
    for (const auto& [was, is] : replaced) {
      if (is != id) continue;
      std::int64_t unused = INT32_MAX / 2;  // for a part that the table's schema does not have yet
      LS_ASSIGN(conversions[was], ConversionTo(column, parent, unused));
    }
  }
  return OkStatus();
}

bool HasReplacedField(const JsonValue& type, const ReplacedFields& replaced) {
  const auto has = [&replaced](const JsonValue& field) {
    return replaced.contains(static_cast<int>(Member(field, "id").integer)) ||
           HasReplacedField(Member(field, "type"), replaced);
  };
  if (std::ranges::any_of(Member(type, "fields").items, has)) return true;
  const JsonValue* const content = type.Find(type.Find("element") != nullptr ? "element" : "value");
  return content != nullptr && HasReplacedField(*content, replaced);
}

/// Whether the last of our snapshots in the current one's history was written with a field that was replaced since.
bool MayHaveReplacedFields(const TableMetadata& metadata, const ReplacedFields& replaced) {
  const JsonValue* snapshot = metadata.current_snapshot();
  for (std::size_t steps = 0; snapshot != nullptr && steps < metadata.snapshots().size(); ++steps) {
    if (NumberIn(Member(*snapshot, "summary"), kCommitProperty)) {
      const JsonValue* const schema =
          FindById(Member(metadata.json, "schemas"), "schema-id", Member(*snapshot, "schema-id").integer);
      return schema != nullptr && HasReplacedField(*schema, replaced);
    }
    snapshot = metadata.FindSnapshot(Member(*snapshot, "parent-snapshot-id"));
  }
  return false;
}

const TableField* FieldWithName(const std::vector<TableField>& fields, const std::string& name) {
  const auto found = std::ranges::find(fields, name, &TableField::name);
  return found == fields.end() ? nullptr : &*found;
}

/// The fields of a struct do not count.
bool HasSameType(const TableField& a, const TableField& b) {
  return a.type == b.type && (a.type == "struct" || std::ranges::equal(a.children, b.children, HasSameType));
}

/// Removes the fields of the struct `parent` that `wanted` does not have with their type, and adds them to `dropped`.
Status DropFields(JsonValue& parent, const std::vector<TableField>& earlier, const std::vector<TableField>& wanted,
                  ReplacedFields& dropped) {
  if (parent.Find("fields") == nullptr) return OkStatus();
  std::vector<JsonValue>& fields = MemberSlot(parent, "fields").items;
  for (JsonValue& field : fields) {
    const std::string name = Member(field, "name").text;
    const TableField* was = FieldWithName(earlier, name);
    if (was == nullptr) {
      return PreconditionFailed(
                 "the table has a column of another engine, whose values would be lost; to give them up, drop that "
                 "column first")
          .With("column", name);
    }
    const TableField* is = FieldWithName(wanted, name);
    if (is != nullptr && !HasSameType(*was, *is)) is = nullptr;
    if (is == nullptr) dropped[was->id] = 0;
    JsonValue* type = &MemberSlot(field, "type");
    while (was->type == "list" || was->type == "map") {
      type = &MemberSlot(*type, was->type == "list" ? "element" : "value");
      was = &was->children.back();
      if (is != nullptr) is = &is->children.back();
    }
    const std::vector<TableField> none;
    LS_TRY(DropFields(*type, was->children, is == nullptr ? none : is->children, dropped));
  }
  std::erase_if(fields,
                [&](const JsonValue& f) { return dropped.contains(static_cast<int>(Member(f, "id").integer)); });
  return OkStatus();
}

}  // namespace

Result<SchemaDraft> ReplaceColumns(const Table& table, const std::vector<TableField>& earlier,
                                   std::vector<TableField>& fields) {
  const TableMetadata& metadata = table.metadata();
  SchemaDraft draft{metadata.schema(), Member(metadata.json, "last-column-id").integer, ""};
  ReplacedFields dropped;
  LS_TRY(DropFields(draft.schema, earlier, fields, dropped));
  for (const auto& [id, zero] : dropped) {
    const JsonValue* const field = FindStructField(metadata.schema(), id);
    if (field == nullptr || !IsSourceField(metadata, id)) continue;
    return PreconditionFailed(
               "partitions, a sort order or a key depend on a column that would change; declare its present type in "
               "lakestream.table.types")
        .With("column", Member(*field, "name").text);
  }
  LS_TRY(BindFields(fields, draft.schema, draft.last_column_id));
  if (draft.schema != metadata.schema()) MemberSlot(draft.schema, "schema-id") = JsonValue::Int(table.NextSchemaId());
  draft.replaced_fields = ReplacedFieldsAfter(metadata, dropped);
  return draft;
}

Status ChangeColumns(Table& table, std::int64_t file_bytes, const RecordLookup& lookup, TableSchema& grown) {
  for (;;) {
    ColumnChange change(table.metadata());
    LS_TRY(change.Apply(change.schema, table.checkpoint().schema.columns, grown.columns));
    if (change.schema == table.metadata().schema()) return OkStatus();
    Result<std::optional<RowRepair>> repair = PlanRepair(table, grown, lookup, change);
    if (repair.status().code() == StatusCode::kUnimplemented) {
      for (const auto& [id, leaf] : change.leaves) {
        if (BecomesText(leaf)) LS_TRY(Retreat(table, RewriteObstacle{id, false, repair.status()}, leaf));
      }
      continue;
    }
    LS_TRY(repair.status());
    MemberSlot(change.schema, "schema-id") = JsonValue::Int(table.NextSchemaId());
    ReplacedFields replaced;
    for (const auto& [id, conversion] : change.conversions) {
      replaced[id] = IsNested(change.leaves[id].before->type) ? 0 : conversion.field.id;
    }
    for (const auto& [id, new_id] : change.moves.new_ids) replaced[id] = 0;
    SnapshotDraft draft = table.NewSnapshot(/*replaces=*/true);
    draft.columns = SchemaDraft{change.schema, change.last_id, ReplacedFieldsAfter(table.metadata(), replaced)};
    RowRepair* const rows = *repair ? &**repair : nullptr;
    LS_ASSIGN(const RewriteObstacle obstacle,
              RewriteFiles(table, change.moves, change.conversions, file_bytes, draft, rows));
    if (obstacle.reason.ok()) {
      ExportCheckpoint checkpoint = table.checkpoint();
      checkpoint.schema = grown;
      if (rows != nullptr)
        checkpoint.parse_errors = std::max<std::int64_t>(checkpoint.parse_errors - rows->repaired, 0);
      return CommitColumns(table, draft, checkpoint);
    }
    // One at a time, because the leaves within it go with it.
    if (const auto moved = obstacle.field_id == 0 ? change.moved.begin() : change.moved.find(obstacle.field_id);
        moved != change.moved.end()) {
      LS_TRY(Retreat(table, obstacle, moved->second));
      continue;
    }
    for (const auto& [id, leaf] : change.leaves) {
      if (obstacle.field_id == 0 || obstacle.field_id == id) LS_TRY(Retreat(table, obstacle, leaf));
    }
  }
}

Status ConvertAfterRollback(Table& table, std::int64_t file_bytes) {
  const ReplacedFields replaced = ReplacedFieldsOf(table.metadata());
  if (replaced.empty() || !MayHaveReplacedFields(table.metadata(), replaced)) return OkStatus();
  ReplacedFields dropped = replaced;
  std::erase_if(dropped, [](const auto& pair) { return pair.second != 0; });
  if (MayHaveReplacedFields(table.metadata(), dropped)) {
    return PreconditionFailed(
        "the table was rolled back to before a rebuild or a new shape; make a later snapshot current");
  }
  JsonValue schema = table.metadata().schema();
  ColumnConversions conversions;
  LS_TRY(AddFormerFields(schema, table.checkpoint().schema.columns, replaced, conversions));
  SnapshotDraft draft = table.NewSnapshot(/*replaces=*/true);
  LS_ASSIGN(const RewriteObstacle obstacle, RewriteFiles(table, ColumnMoves(), conversions, file_bytes, draft));
  if (obstacle.reason.ok()) return CommitColumns(table, draft, table.checkpoint());
  return PreconditionFailed("the table was rolled back to before a column was widened, and cannot be converted again")
      .With("reason", obstacle.reason.message());
}

}  // namespace lakestream::iceberg

#include "iceberg/format/table_metadata.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/try.h"
#include "format/log_records.h"

namespace lakestream::iceberg {
namespace {

constexpr std::int64_t kBeforeFirstPartitionField = 999;
// Far from overflow when a commit adds to them.
constexpr std::int64_t kMaxCounter = std::int64_t{1} << 60;

/// The member, added as `absent` if there is none.
JsonValue& Slot(JsonValue& object, std::string_view name, JsonValue absent = JsonValue()) {
  const auto found = std::ranges::find(object.members, name, &JsonMember::name);
  return found != object.members.end() ? found->value : object.Add(name, std::move(absent)).members.back().value;
}

/// The precision, and the rest of the type's name.
std::optional<std::pair<std::int64_t, std::string_view>> DecimalOf(std::string_view type) {
  constexpr std::string_view kStart = "decimal(";
  const std::size_t comma = type.find(',');
  if (!type.starts_with(kStart) || comma == std::string_view::npos) return std::nullopt;
  return std::pair(ParseDecimal(type.substr(kStart.size(), comma - kStart.size())).value_or(0), type.substr(comma));
}

/// `type` is null for a new field.
Status BindField(TableField& field, JsonValue& type, std::int64_t& last_id) {
  const bool nested = !field.children.empty();
  if (type.kind == JsonValue::Kind::kNull) {
    type = JsonValue::String(field.type);
    if (nested) type = JsonValue(JsonValue::Object().Add("type", type));
  }
  std::string found = nested ? Member(type, "type").text : type.text;
  std::erase(found, ' ');
  // Precision may grow. Records still fit a column that another engine has widened.
  if (const auto has = DecimalOf(found), needs = DecimalOf(field.type); has && needs && has->second == needs->second) {
    if (needs->first > has->first) type = JsonValue::String(field.type);
    return OkStatus();
  }
  const auto promotes = [](std::string_view from, std::string_view to) {
    return (from == "float" && to == "double") || (from == "int" && to == "long");
  };
  if (promotes(found, field.type)) {
    type = JsonValue::String(field.type);
  } else if (found != field.type && !promotes(field.type, found)) {
    return PreconditionFailed("a column of the table has another type than its records need; rename the column")
        .With("column", field.name)
        .With("needed", field.type);
  }
  if (field.type == "struct") return BindFields(field.children, type, last_id);
  for (std::size_t i = 0; i < field.children.size(); ++i) {
    TableField& part = field.children[i];
    const std::string role = field.type == "list" ? "element" : i == 0 ? "key" : "value";
    if (type.Find(role) == nullptr) {
      type.Add(role + "-id", JsonValue::Int(++last_id));
      if (role != "key") type.Add(role + "-required", JsonValue::Bool(part.required));
    }
    part.id = static_cast<int>(Member(type, role + "-id").integer);
    LS_TRY(BindField(part, Slot(type, role), last_id));
  }
  return OkStatus();
}

void RemoveSnapshot(std::int64_t id, JsonValue& metadata) {
  const auto refers = [id](const JsonValue& item) { return Member(item, "snapshot-id").integer == id; };
  std::erase_if(Slot(metadata, "snapshots", JsonValue::Array()).items, refers);
  // A query by time must not find an earlier snapshot in place of the removed one.
  std::vector<JsonValue>& log = Slot(metadata, "snapshot-log", JsonValue::Array()).items;
  log.erase(log.begin(), std::find_if(log.rbegin(), log.rend(), refers).base());
}

void ApplyUpdate(const JsonValue& update, JsonValue& metadata) {
  const std::string& action = Member(update, "action").text;
  const auto list = [&metadata](std::string_view name) -> JsonValue& {
    return Slot(metadata, name, JsonValue::Array());
  };
  if (action == "add-schema") {
    list("schemas").Append(Member(update, "schema"));
    Slot(metadata, "last-column-id") = Member(update, "last-column-id");
  } else if (action == "set-current-schema") {
    const JsonValue id = Member(list("schemas").items.back(), "schema-id");
    Slot(metadata, "current-schema-id") = id;
  } else if (action == "add-spec") {
    list("partition-specs").Append(Member(update, "spec"));
    for (const JsonValue& field : Member(Member(update, "spec"), "fields").items) {
      JsonValue& last = Slot(metadata, "last-partition-id");
      last = JsonValue::Int(std::max(last.integer, Member(field, "field-id").integer));
    }
  } else if (action == "set-default-spec") {
    Slot(metadata, "default-spec-id") = Member(update, "spec-id");
  } else if (action == "add-snapshot") {
    list("snapshots").Append(Member(update, "snapshot"));
    Slot(metadata, "last-sequence-number") = Member(Member(update, "snapshot"), "sequence-number");
  } else if (action == "set-snapshot-ref") {
    const JsonValue& id = Member(update, "snapshot-id");
    Slot(metadata, "current-snapshot-id") = id;
    JsonValue& main = Slot(Slot(metadata, "refs", JsonValue::Object()), "main", JsonValue::Object());
    Slot(main, "snapshot-id") = id;
    Slot(main, "type") = Member(update, "type");
    // Travelling to a snapshot's own time must find it.
    const JsonValue time = Member(list("snapshots").items.back(), "timestamp-ms");
    list("snapshot-log").Append(JsonValue::Object().Add("timestamp-ms", time).Add("snapshot-id", id));
  } else if (action == "remove-snapshots") {
    for (const JsonValue& id : Member(update, "snapshot-ids").items) RemoveSnapshot(id.integer, metadata);
  } else if (action == "set-properties") {
    JsonValue& properties = Slot(metadata, "properties", JsonValue::Object());
    for (const JsonMember& member : Member(update, "updates").members) Slot(properties, member.name) = member.value;
  } else if (action == "set-location") {
    Slot(metadata, "location") = Member(update, "location");
    list("metadata-log").items.clear();
  }
}

}  // namespace

const JsonValue& Member(const JsonValue& object, std::string_view name) {
  static const JsonValue kAbsent;
  const JsonValue* const member = object.Find(name);
  return member == nullptr ? kAbsent : *member;
}

const JsonValue* FindById(const JsonValue& array, std::string_view name, std::int64_t id) {
  for (const JsonValue& item : array.items) {
    const JsonValue& member = Member(item, name);
    if (member.kind == JsonValue::Kind::kInt && member.integer == id) return &item;
  }
  return nullptr;
}

std::optional<std::int64_t> NumberIn(const JsonValue& object, std::string_view name) {
  const std::optional<std::int64_t> number = ParseDecimal(Member(object, name).text);
  return number ? std::optional(std::min(*number, kMaxCounter)) : std::nullopt;
}

JsonValue Update(std::string_view action, std::string_view name, JsonValue value) {
  JsonValue update = JsonValue::Object();
  update.Add("action", JsonValue::String(action)).Add(name, std::move(value));
  return update;
}

Result<TableMetadata> TableMetadata::Check(JsonValue json, std::string file) {
  TableMetadata metadata{std::move(json), std::move(file)};
  const auto damaged = [&metadata](std::string_view field) {
    return Corrupt("the table's metadata has a missing or invalid field")
        .With("file", metadata.file)
        .With("field", field);
  };
  for (const char* name : {"format-version", "last-updated-ms", "last-column-id"}) {
    const JsonValue& value = Member(metadata.json, name);
    if (value.kind != JsonValue::Kind::kInt || value.integer < 0 || value.integer > kMaxCounter) return damaged(name);
  }
  const std::int64_t version = Member(metadata.json, "format-version").integer;
  if (version != 2) return Unimplemented("only tables of Iceberg format 2 are supported").With("format", version);
  const JsonValue& sequence = Member(metadata.json, "last-sequence-number");
  if (sequence.kind != JsonValue::Kind::kInt || sequence.integer > kMaxCounter) return damaged("last-sequence-number");
  if (metadata.uuid().empty()) return damaged("table-uuid");
  if (metadata.location().empty()) return damaged("location");
  if (Member(metadata.schema(), "fields").kind != JsonValue::Kind::kArray) return damaged("current-schema-id");
  // Taking the table for empty would drop its rows with the next commit.
  const JsonValue& current = Member(metadata.json, "current-snapshot-id");
  const bool empty = current.kind == JsonValue::Kind::kNull || current.integer == -1;
  if (!empty && metadata.current_snapshot() == nullptr) return damaged("current-snapshot-id");
  return metadata;
}

const JsonValue& TableMetadata::stored_schema() const {
  const JsonValue* const found =
      FindById(Member(json, "schemas"), "schema-id", Member(json, "current-schema-id").integer);
  return found == nullptr ? Member(json, "") : *found;
}

const JsonValue* TableMetadata::FindSnapshot(const JsonValue& id) const {
  return id.kind == JsonValue::Kind::kInt ? FindById(Member(json, "snapshots"), "snapshot-id", id.integer) : nullptr;
}

Status BindFields(std::vector<TableField>& fields, JsonValue& schema, std::int64_t& last_id) {
  std::vector<JsonValue>& columns = Slot(schema, "fields", JsonValue::Array()).items;
  // A new column goes after its predecessor, so that raw_value and parse_error stay last.
  auto next = columns.begin();
  for (TableField& field : fields) {
    auto column =
        std::ranges::find_if(columns, [&](const JsonValue& c) { return Member(c, "name").text == field.name; });
    if (column == columns.end()) {
      column = columns.insert(next, JsonValue::Object());
      column->Add("id", JsonValue::Int(++last_id))
          .Add("name", JsonValue::String(field.name))
          .Add("required", JsonValue::Bool(field.required));
    }
    field.id = static_cast<int>(Member(*column, "id").integer);
    LS_TRY(BindField(field, Slot(*column, "type"), last_id));
    next = column + 1;
  }
  return OkStatus();
}

JsonValue EmptySchema() {
  return JsonValue::Object().Add("type", JsonValue::String("struct")).Add("schema-id", JsonValue::Int(0));
}

JsonValue NewTableMetadata(std::string_view uuid, std::string_view location) {
  JsonValue unsorted = JsonValue::Object();
  unsorted.Add("order-id", JsonValue::Int(0)).Add("fields", JsonValue::Array());
  return JsonValue::Object()
      .Add("format-version", JsonValue::Int(2))
      .Add("table-uuid", JsonValue::String(uuid))
      .Add("location", JsonValue::String(location))
      .Add("last-sequence-number", JsonValue::Int(0))
      .Add("last-partition-id", JsonValue::Int(kBeforeFirstPartitionField))
      .Add("default-sort-order-id", JsonValue::Int(0))
      .Add("sort-orders", JsonValue::Array().Append(std::move(unsorted)))
      .Add("current-snapshot-id", JsonValue::Int(-1))
      .Add("refs", JsonValue::Object())
      .Add("snapshots", JsonValue::Array())
      .Add("snapshot-log", JsonValue::Array())
      .Add("metadata-log", JsonValue::Array());
}

void ApplyUpdates(const JsonValue& updates, std::int64_t now_ms, JsonValue& metadata) {
  // Readers refuse logs whose times go back.
  now_ms = std::max(now_ms, Member(metadata, "last-updated-ms").integer);
  for (const JsonValue& update : updates.items) ApplyUpdate(update, metadata);
  Slot(metadata, "last-updated-ms") = JsonValue::Int(now_ms);
}

void RemoveUnusedSchemas(JsonValue& metadata) {
  std::set<std::int64_t> used = {Member(metadata, "current-schema-id").integer};
  for (const JsonValue& snapshot : Member(metadata, "snapshots").items) {
    used.insert(Member(snapshot, "schema-id").integer);
  }
  std::erase_if(Slot(metadata, "schemas", JsonValue::Array()).items,
                [&used](const JsonValue& schema) { return !used.contains(Member(schema, "schema-id").integer); });
}

void LogPreviousMetadata(const TableMetadata& previous, std::size_t keep, JsonValue& metadata) {
  std::vector<JsonValue>& log = Slot(metadata, "metadata-log", JsonValue::Array()).items;
  log.push_back(JsonValue::Object()
                    .Add("timestamp-ms", Member(previous.json, "last-updated-ms"))
                    .Add("metadata-file", JsonValue::String(previous.file)));
  if (log.size() > keep) log.erase(log.begin(), log.end() - static_cast<std::ptrdiff_t>(keep));
}

}  // namespace lakestream::iceberg

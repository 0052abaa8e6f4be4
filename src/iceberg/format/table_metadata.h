#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "export/table/iceberg_rows.h"
#include "format/json.h"
#include "lakestream/status.h"

// Iceberg's table metadata, format 2. It stays JSON, so that what other engines add survives a rewrite. A change is a
// list of the REST catalog protocol's updates, whichever catalog applies it.

namespace lakestream::iceberg {

/// The member, or a null value, whose `text`, `integer` and `items` are empty.
const JsonValue& Member(const JsonValue& object, std::string_view name);
/// The first object of `array` whose member `name` is `id`, or null.
const JsonValue* FindById(const JsonValue& array, std::string_view name, std::int64_t id);
/// A member that is a decimal number in a string, as properties and summaries are.
std::optional<std::int64_t> NumberIn(const JsonValue& object, std::string_view name);
/// An update with this action and one argument.
JsonValue Update(std::string_view action, std::string_view name, JsonValue value);

/// One version of a table.
struct TableMetadata {
  /// Errors: corrupt; unimplemented, for another format version than 2.
  static Result<TableMetadata> Check(JsonValue json, std::string file);

  const std::string& uuid() const { return Member(json, "table-uuid").text; }
  const std::string& location() const { return Member(json, "location").text; }
  const JsonValue& properties() const { return Member(json, "properties"); }
  const std::vector<JsonValue>& snapshots() const { return Member(json, "snapshots").items; }
  /// The current schema, with our names for the columns that another engine has renamed.
  const JsonValue& schema() const { return own_schema ? *own_schema : stored_schema(); }
  const JsonValue& stored_schema() const;
  /// Each is null if there is none.
  const JsonValue* FindSnapshot(const JsonValue& id) const;
  const JsonValue* current_snapshot() const { return FindSnapshot(Member(json, "current-snapshot-id")); }
  const JsonValue* FindSpec(std::int64_t id) const { return FindById(Member(json, "partition-specs"), "spec-id", id); }

  JsonValue json;
  std::string file;                          ///< The URI of the metadata file.
  std::optional<JsonValue> own_schema = {};  ///< Set only if the names differ (column_names.h).
};

/// Sets the IDs of `fields` from the columns of the same names in `schema`, and adds those that it lacks, counting up
/// from `last_id`. Widens decimals and floats. Errors: precondition_failed, if a column has another type.
Status BindFields(std::vector<TableField>& fields, JsonValue& schema, std::int64_t& last_id);
/// A schema with ID 0 and no columns.
JsonValue EmptySchema();

/// The metadata of a table without a schema. ApplyUpdates completes it.
JsonValue NewTableMetadata(std::string_view uuid, std::string_view location);
/// Applies the updates that this project makes. The main branch moves only to the snapshot that was added last.
void ApplyUpdates(const JsonValue& updates, std::int64_t now_ms, JsonValue& metadata);
/// Keeps the current schema and those of snapshots.
void RemoveUnusedSchemas(JsonValue& metadata);
/// Adds a metadata file to the log of earlier ones, which keeps the last `keep`.
void LogPreviousMetadata(const TableMetadata& previous, std::size_t keep, JsonValue& metadata);

}  // namespace lakestream::iceberg

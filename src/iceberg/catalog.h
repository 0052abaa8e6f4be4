#pragma once

#include <cstdint>
#include <optional>

#include "iceberg/format/table_metadata.h"
#include "iceberg/table_files.h"
#include "lakestream/task.h"

namespace lakestream::iceberg {

/// What is to become of the files of a table that was dropped.
enum class DroppedFiles : std::uint8_t {
  kToDelete,
  kPurged,    ///< The catalog deletes them.
  kRetained,  ///< The catalog forbids deleting them.
  kUnknown,   ///< The catalog did not have the table, but may have it under another name.
};

/// Whether the catalog lets its clients delete the files of a table with these properties.
inline bool MayDeleteFiles(const TableFiles& files, const JsonValue& properties) {
  return !files.managed && !files.retained && Member(properties, "gc.enabled").text != "false";
}

/// What a new table starts with. A catalog may assign other IDs.
struct TableDefinition {
  JsonValue schema;
  std::int64_t last_column_id = 0;
  JsonValue spec;
  JsonValue properties;
};

/// Decides which version of one table is current. One call at a time; its arguments outlive it.
///
/// After already_exists or indeterminate, only loading the table tells whether a change was made.
class Catalog {
 public:
  virtual ~Catalog() = default;

  /// Nothing if the table does not exist.
  virtual Task<Result<std::optional<TableMetadata>>> Load() = 0;
  virtual Task<Result<TableMetadata>> Create(const TableDefinition& definition) = 0;
  /// Applies `updates` atomically. Errors: already_exists, if the snapshot, schema or specs of `base` have changed.
  virtual Task<Result<TableMetadata>> Commit(const TableMetadata& base, const JsonValue& updates) = 0;
  /// Finishes what an interrupted commit of `current` left undone.
  virtual Task<Status> Repair(const TableMetadata& /*current*/) { co_return OkStatus(); }
  /// Frees the table's name for a later table.
  virtual Task<Status> Retire() { co_return OkStatus(); }
  /// Forgets the table, and deletes no file. The result is about files() if that is not null. Errors: indeterminate;
  /// after any other, the catalog is unchanged.
  virtual Task<Result<DroppedFiles>> Drop() { co_return DroppedFiles::kToDelete; }

  /// Whether its engines cannot use a table in which a column's name has a capital letter.
  virtual bool needs_lower_case() const { return false; }
  /// Where the table's files are, as far as it has been loaded. Null if the catalog has no say in that.
  virtual const TableFiles* files() const { return nullptr; }
  /// Closes the connections that loading the table has opened. Blocks. Requires: nothing uses files().
  virtual void Close() {}
};

}  // namespace lakestream::iceberg

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "export/checkpoint.h"
#include "export/table/stored_rows.h"
#include "export/table/table_writer.h"
#include "lakestream/status.h"

namespace lakestream {

inline constexpr std::int64_t kDefaultExportFileBytes = std::int64_t{128} << 20;

/// The newest state of an export.
struct ExportState {
  std::int64_t commits = 0;
  std::optional<ExportCheckpoint> checkpoint;  ///< None if the destination is empty.
};

/// What could give one of an upsert table's keys a second row.
struct KeyFindings {
  static constexpr std::size_t kMaxForms = 32;

  bool moved = false;               ///< A key is in several partitions.
  std::set<std::string> forms;      ///< A hash of each schema that is embedded in a key, and "plain" for other keys.
  std::vector<std::string> shapes;  ///< For the format debezium: those of decode/key_shapes.h.
};

/// `earlier` is what the table had without its checkpoint saying so, and `added` is what a batch brings.
using KeyCheck = std::function<Status(const KeyFindings& earlier, const KeyFindings& added)>;

/// The rows of one commit while they are written. Nothing is visible before Commit, and destroying a batch abandons it.
class ExportBatch {
 public:
  struct Written {
    std::int64_t files = 0;
    std::int64_t bytes = 0;
    std::int64_t removed_rows = 0;
  };

  virtual ~ExportBatch() = default;

  /// Errors: as Commit, but never indeterminate about rows.
  virtual Status Append(RowBlock block) = 0;
  virtual bool full() const = 0;
  /// False if such a block belongs in a new batch.
  virtual bool Accepts(bool oversized) const = 0;
  /// An upsert table requires it between the last Append and Commit. Errors: as Append; those of `check`.
  virtual Status CheckKeys(const KeyCheck& /*check*/) { return OkStatus(); }
  /// Publishes the rows and the checkpoint after them in one atomic step. `missing` counts the offsets of its gap.
  /// Errors: already_exists, if the export is no longer where the batch started; indeterminate; those of the store.
  /// Requires: Append was called, if only with an empty block.
  virtual Result<Written> Commit(const ExportCheckpoint& checkpoint, std::int64_t missing) = 0;
};

/// Where an export goes: a folder of Parquet files or an Iceberg table. Blocks; not thread-safe.
class ExportTarget {
 public:
  virtual ~ExportTarget() = default;

  /// Errors: invalid_argument, if the destination holds something other than an export; corrupt; those of the store.
  virtual Result<ExportState> Load() = 0;
  /// Starts the commit that follows `state`, with the schema and the offsets of `start`. Does no I/O.
  virtual std::unique_ptr<ExportBatch> StartBatch(const ExportState& state, const ExportCheckpoint& start) = 0;
  /// True for an Iceberg table: a later commit may have other columns.
  virtual bool evolves() const = 0;
  /// Prepares the destination for batches with the schema `grown`, which follows `known`. That may take a commit, which
  /// is reflected in `state`. `grown` is adjusted where the destination has or needs another type or name.
  /// Errors: as Load and ExportBatch::Commit, but never indeterminate. Requires: no batch is open.
  virtual Status Evolve(ExportState& /*state*/, const TableSchema& /*known*/, const RecordLookup& /*lookup*/,
                        TableSchema& /*grown*/) {
    return OkStatus();
  }
  /// For an upsert table of JSON: makes those columns of `schema`, which is that of `state`, text that most live values
  /// do not fit. Returns whether there was one. Errors: as Evolve.
  virtual Result<bool> ChooseTextColumns(const ExportState& /*state*/, TableSchema& /*schema*/) { return false; }
};

}  // namespace lakestream

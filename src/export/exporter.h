#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "export/export_folder.h"
#include "export/requested_schema.h"
#include "export/table/table_writer.h"
#include "lakestream/catalog.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

class HeaderScreen;

struct ExporterOptions {
  std::string stream;
  /// Recorded in the export, because names and log IDs are unique only within a deployment.
  std::string deployment_id;
  SchemaRequest schema;
  std::int64_t file_bytes = std::int64_t{128} << 20;
  /// Polled between blocks of records. Once it returns true, the records read so far are committed.
  std::function<bool()> should_stop;
};

/// What one exporter has committed.
struct ExportTotals {
  RowCounts counts;
  std::int64_t files = 0;
  std::int64_t bytes = 0;
  std::int64_t trimmed = 0;  ///< Records that were trimmed after the export began and before it reached them.
  std::int64_t missed = 0;   ///< Records that were trimmed ahead of a call to ExportAvailable while it ran.
  /// The timestamp of a CSV header line with other columns that was found only after later rows had been committed.
  std::optional<std::int64_t> late_header_ms;
  bool awaits_data = false;  ///< Nothing was written, because the stream's records give no columns yet.
  std::optional<TableSchema> created_schema;  ///< Set if the export's first file is among the files.
};

/// Copies a stream into a folder of Parquet files with one row per record, exactly once (docs/export.md). Any number
/// of exporters may work on one folder. Blocks; not thread-safe; not for threads of the runtime.
class Exporter {
 public:
  /// `runtime` and `store` outlive the exporter. The root of `store` is the folder.
  Exporter(Runtime& runtime, const StreamCatalog& catalog, ObjectStore& store, ExporterOptions options);

  /// Exports the records that the stream holds now and the folder does not. It may be called again, also after an
  /// error; files committed before an error remain valid.
  ///
  /// Errors: not_found (no such stream, or it was dropped); invalid_argument (the folder holds something else, or the
  /// requested schema does not fit it or the data); precondition_failed (the stream was restored to an earlier state);
  /// indeterminate (a file may have been committed); those of reads and of the store.
  Status ExportAvailable();

  /// Returns what was committed since the last call.
  ExportTotals TakeTotals() { return std::exchange(totals_, ExportTotals()); }
  /// Null until the folder has a file.
  const TableSchema* schema() const;

 private:
  Status TryExport();
  Result<StreamMetadata> LoadPinnedStream();
  Result<ExportCheckpoint> StartingPoint(const StreamMetadata& stream, const std::vector<LogRange>& ranges) const;
  Result<std::optional<TableSchema>> ChooseSchema(Binding binding, const std::vector<PartitionProgress>& start,
                                                  std::vector<LogRange> ranges) const;
  Status CopyRecords(Binding binding, ExportCheckpoint checkpoint, const std::vector<LogRange>& ranges);
  Status WriteFiles(Binding binding, HeaderScreen& screen, ExportCheckpoint checkpoint,
                    const std::vector<LogRange>& ranges);
  bool ShouldStop() const { return options_.should_stop && options_.should_stop(); }

  Runtime& runtime_;
  const StreamCatalog catalog_;
  const LogStorage storage_;
  ObjectStore& store_;
  const ExporterOptions options_;
  std::optional<LogId> first_log_;           // identifies the stream across calls
  std::optional<ExportFolderState> folder_;  // empty if it must be loaded
  ExportTotals totals_;
};

}  // namespace lakestream

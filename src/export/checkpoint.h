#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "export/header_changes.h"
#include "export/table_schema.h"
#include "lakestream/status.h"
#include "lakestream/types.h"

namespace lakestream {

/// The footer key under which each exported file carries its checkpoint.
inline constexpr std::string_view kExportCheckpointKey = "lakestream.export";

/// How far one partition has been exported.
struct PartitionProgress {
  LogId log;
  Offset next;  ///< The first offset that has not been exported.
  /// The append time of the entry that holds next - 1. It reveals a log that was restored and then rewritten.
  std::int64_t last_append_ms = 0;
  /// Of a table: where the log began when the table did. Below it, only the survivors of compaction by key were left.
  Offset whole_from = Offset(0);
};

/// What an upsert table needs in order to notice that it can no longer be right.
struct UpsertState {
  /// How the keys have named their schemas in the registry, in base 64. Another name would change their bytes.
  std::vector<std::string> key_schemas;
  /// Every record that was stable at this time is in the table, unless it is older than the table.
  std::int64_t complete_ms = 0;
  /// As KeyFindings::forms. Empty before the first key, and after a commit of release 0.3.0.
  std::vector<std::string> key_forms = {};
  /// As KeyFindings::shapes. Empty before the first key, and after a commit of release 0.4.0.
  std::vector<std::string> key_shapes = {};
  bool moved_keys = false;  ///< A key may have a row in several partitions, which no longer stops the table.
  bool loading = false;     ///< The table has never caught up with its topic.
  /// If not empty, the first load has committed tombstones before it had read all partitions. Those from these offsets
  /// on have yet to be compared with the rows of other partitions.
  std::vector<Offset> recheck_from = {};

  bool recheck_due() const { return !loading && !moved_keys && !recheck_from.empty(); }
};

/// The state of an export after one of its files. ADR 0009 gives the encoding.
struct ExportCheckpoint {
  std::string deployment_id;
  std::string stream;  ///< The stored name, which for a Kafka topic includes the topic ID.
  TableSchema schema;
  std::vector<PartitionProgress> partitions;
  HeaderChanges header_changes = {};  ///< CSV only.
  /// The ID of the deployment's last restore when the records were read, or empty. Earlier releases do not record it.
  std::optional<std::string> restore = {};
  std::int64_t parse_errors = 0;  ///< Of a table: the rows that were added with one. Earlier releases do not count.
  std::optional<UpsertState> upsert = {};  ///< Set if the table has only the last record of each key.
};

std::string EncodeExportCheckpoint(const ExportCheckpoint& checkpoint);

/// `object` names the file in messages. Errors: corrupt; unimplemented, for a version from a later release.
Result<ExportCheckpoint> DecodeExportCheckpoint(std::string_view text, std::string_view object);

}  // namespace lakestream

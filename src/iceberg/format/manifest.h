#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "export/table/file_stats.h"
#include "export/table/partition_key.h"
#include "format/json.h"
#include "lakestream/buffer.h"
#include "lakestream/status.h"

// Manifests and manifest lists of Iceberg format 2. Errors of the decoders: as ReadAvroFile.

namespace lakestream::iceberg {

/// A file in a manifest. Of one that another engine wrote, statistics may be missing.
struct ManifestEntry {
  enum class State : std::uint8_t { kExisting, kAdded, kDeleted };

  State status = State::kAdded;
  /// Absent in an entry that is being added, which inherits them from the commit.
  std::optional<std::int64_t> snapshot_id;
  std::optional<std::int64_t> sequence;
  std::string path;
  std::int64_t spec_id = 0;
  PartitionKey partition;
  FileStats stats;
  bool deletes = false;  ///< It is a delete file.
  // These are only read.
  bool parquet = true;
  std::vector<int> equality_ids;  ///< The columns that a file of equality deletes compares.
};

struct PartitionSummary {
  bool contains_null = false;
  std::optional<bool> contains_nan;
  std::optional<std::string> lower;
  std::optional<std::string> upper;
};

/// A manifest in a manifest list.
struct ManifestFile {
  std::string path;
  std::int64_t bytes = 0;
  std::int64_t spec_id = 0;
  std::int64_t content = 0;  ///< 0 for data files, 1 for delete files.
  std::int64_t sequence = 0;
  std::int64_t min_sequence = 0;
  std::int64_t snapshot_id = 0;
  std::int64_t added_files = 0;
  std::int64_t existing_files = 0;
  std::int64_t deleted_files = 0;
  std::int64_t added_rows = 0;
  std::int64_t existing_rows = 0;
  std::int64_t deleted_rows = 0;
  std::optional<std::vector<PartitionSummary>> partitions;
  std::optional<std::string> key_metadata;
};

/// Encodes a manifest and describes it in `described`, except for its path, its snapshot and its own sequence number.
/// Requires: `spec` has PartitionTypes, and is the spec of all entries, which are Parquet files: all of data, or all of
/// position deletes.
std::string EncodeManifest(const std::vector<ManifestEntry>& entries, const JsonValue& schema, const JsonValue& spec,
                           ManifestFile* described);
/// The entries have their inherited values filled in.
Status DecodeManifest(ByteSpan file, const ManifestFile& manifest, const std::function<void(ManifestEntry)>& take);

struct ManifestList {
  std::vector<ManifestFile> manifests;
  JsonValue header;  ///< An object of strings.
};

std::string EncodeManifestList(const std::vector<ManifestFile>& manifests, StringMap header);
Result<ManifestList> DecodeManifestList(ByteSpan file, std::string_view object);

}  // namespace lakestream::iceberg

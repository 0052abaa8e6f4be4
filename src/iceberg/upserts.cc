#include "iceberg/upserts.h"

#include <algorithm>
#include <bit>
#include <deque>
#include <functional>
#include <utility>

#include "base/try.h"
#include "iceberg/delete_files.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::size_t kMaxKeysPerCommit = 500'000;
/// Each takes 16 bytes.
constexpr std::int64_t kMaxKeysPerCheck = 8'000'000;

/// Requires: the row has a key.
Hash128 HashOfIdentity(Hash128 secret, const RowKey& row) {
  secret[0] += static_cast<std::uint64_t>(row.partition);
  return SipHash128(secret, *row.key);
}

/// Reads the keys of a table's live rows, and no other values.
class KeyScan {
 public:
  explicit KeyScan(const Table& table) : table_(table), live_(table) {}

  Status Load() {
    for (const char* name : {"partition", "offset", "key"}) {
      const JsonValue* const field = FindNamedField(table_.metadata().schema(), name);
      if (field == nullptr) return Corrupt("an upsert table has lost one of its columns").With("column", name);
      ids_.push_back(static_cast<int>(Member(*field, "id").integer));
    }
    LS_ASSIGN(manifests_, Wait(table_.CurrentManifests()));
    return live_.LoadDeletes(manifests_);
  }

  const std::vector<ManifestFile>& manifests() const { return manifests_; }

  Status ForEachFile(const std::function<Status(const ManifestEntry&)>& take) const {
    for (const ManifestFile& manifest : manifests_) {
      if (manifest.content != 0) continue;
      LS_ASSIGN(const std::vector<ManifestEntry> files, live_.Files(manifest));
      for (const ManifestEntry& file : files) LS_TRY(take(file));
    }
    return OkStatus();
  }

  bool IsLive(const ManifestEntry& file, std::int64_t position) const {
    return !live_.DeletedIn(file).Contains(Offset(position));
  }

  /// Passes the position and the key of each row that has one, deleted or not.
  template <class Take>
  Status Read(const ManifestEntry& file, Take take) const {
    std::int64_t position = 0;
    const auto take_block = [&](const RowBlock& block) -> Status {
      LS_ASSIGN(const std::vector<RowKey> rows, ReadRowKeys(block));
      for (const RowKey& row : rows) {
        if (row.key) take(position, row);
        ++position;
      }
      return OkStatus();
    };
    const Result<std::unique_ptr<TableFileStream>> stream = live_.Open(file);
    Status status = stream.ok() ? (*stream)->Read(take_block, ids_) : stream.status();
    if (status.ok() && position != file.stats.rows) {
      status = Corrupt("a data file has another number of rows than its manifest says");
    }
    return status.With("file", file.path);
  }

 private:
  const Table& table_;
  LiveRows live_;
  std::vector<ManifestFile> manifests_;
  std::vector<int> ids_;
};

}  // namespace

Result<RowBlock> UpsertBatch::Add(const RowBlock& block) {
  LS_ASSIGN(const std::vector<RowKey> rows, ReadRowKeys(block));
  std::vector<const std::int64_t*> last(rows.size());
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (rows[i].key) last[i] = &(last_offsets_[HashOfIdentity(secret_, rows[i])] = rows[i].offset);
  }
  std::vector<RowRun> kept;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto row = static_cast<std::int64_t>(i);
    const bool tombstone = std::ranges::binary_search(block.null_values, row);
    if (last[i] == nullptr || (*last[i] == rows[i].offset && !tombstone)) AddToRuns(row, kept);
  }
  return TakeRows(block, kept);
}

bool UpsertBatch::full() const { return last_offsets_.size() >= kMaxKeysPerCommit; }

Result<std::vector<ManifestEntry>> UpsertBatch::DeleteReplacedRows(const Table& table,
                                                                   const std::vector<ManifestEntry>& added) const {
  if (last_offsets_.empty()) return std::vector<ManifestEntry>();
  KeyScan scan(table);
  LS_TRY(scan.Load());
  // Unlike the map, it fits the processor's cache, and it rules out nearly all other keys.
  std::vector<bool> filter(std::bit_ceil(16 * last_offsets_.size()));
  for (const auto& [hash, offset] : last_offsets_) filter[hash[1] & (filter.size() - 1)] = true;
  std::deque<std::pair<ManifestEntry, OffsetSet>> replaced;
  const auto search = [&](const ManifestEntry& file) -> Status {
    OffsetSet positions;
    LS_TRY(scan.Read(file, [&](std::int64_t position, const RowKey& row) {
      const Hash128 hash = HashOfIdentity(secret_, row);
      if (!filter[hash[1] & (filter.size() - 1)]) return;
      const auto last = last_offsets_.find(hash);
      if (last == last_offsets_.end() || row.offset >= last->second || !scan.IsLive(file, position)) return;
      positions.Add(Offset(position), Offset(position + 1));
    }));
    if (!positions.empty()) replaced.emplace_back(file, std::move(positions));
    return OkStatus();
  };
  LS_TRY(scan.ForEachFile(search));
  for (const ManifestEntry& file : added) LS_TRY(search(file));
  std::vector<DeletedRows> rows;
  rows.reserve(replaced.size());
  const std::int64_t now_ms = ToMillis(table.runtime().clock.Wall());
  for (const auto& [file, positions] : replaced) rows.push_back({&file, &positions, now_ms});
  return WriteDeleteFiles(table, rows);
}

Result<std::int64_t> CountRepeatedKeys(const Table& table) {
  KeyScan scan(table);
  LS_TRY(scan.Load());
  std::int64_t rows = 0;
  for (const ManifestFile& manifest : scan.manifests()) rows += manifest.added_rows + manifest.existing_rows;
  const auto passes = static_cast<std::uint64_t>(std::max<std::int64_t>(rows, 0) / kMaxKeysPerCheck + 1);
  const Hash128 secret = {table.runtime().random.Next(), table.runtime().random.Next()};
  std::int64_t repeated = 0;
  for (std::uint64_t pass = 0; pass < passes; ++pass) {
    std::vector<Hash128> hashes;
    LS_TRY(scan.ForEachFile([&](const ManifestEntry& file) {
      return scan.Read(file, [&](std::int64_t position, const RowKey& row) {
        const Hash128 hash = HashOfIdentity(secret, row);
        if (hash[1] % passes == pass && scan.IsLive(file, position)) hashes.push_back(hash);
      });
    }));
    std::ranges::sort(hashes);
    repeated += std::ssize(std::ranges::unique(hashes));
  }
  return repeated;
}

}  // namespace lakestream::iceberg

#include "iceberg/upserts.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <functional>
#include <utility>

#include "base/try.h"
#include "export/decode/key_shapes.h"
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

/// Fills the forms and shapes of KeyFindings. Kafka Connect's JSON converter by default writes a key's schema before
/// its payload, and Apicurio's writes its ID there.
class KeyForms {
 public:
  KeyForms(KeyFindings& findings, ValueFormat format)
      : forms_(findings.forms), shapes_(format == ValueFormat::kDebezium ? &findings.shapes : nullptr) {}

  void Add(std::string_view key) {
    const bool wrapped = key.starts_with(R"({"schema":{)") || key.starts_with(R"({"schemaId":)");
    const std::size_t end = wrapped ? key.find(R"("payload":)") : std::string_view::npos;
    const std::string_view schema = key.substr(0, end == std::string_view::npos ? 0 : end);
    if (shapes_ != nullptr && schema.empty()) AddKeyShape(ShapeOfKey(key), *shapes_);
    if (last_ == schema || forms_.size() >= KeyFindings::kMaxForms) return;
    last_ = schema;
    forms_.insert(schema.empty() ? "plain" : fmt::format("{:016x}", SipHash128(Hash128(), schema)[0]));
  }

 private:
  std::set<std::string>& forms_;
  std::vector<std::string>* const shapes_;  // null where producers choose their keys freely
  std::optional<std::string> last_;
};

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

  /// Into how many parts the keys must be divided, so that the hashes of one fit in memory.
  std::uint64_t CountParts() const {
    std::int64_t rows = 0;
    for (const ManifestFile& manifest : manifests_) rows += manifest.added_rows + manifest.existing_rows;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(rows, 0) / kMaxKeysPerCheck + 1);
  }

  Status ForEachFile(const std::function<Status(const ManifestEntry&)>& take) const {
    for (const ManifestFile& manifest : manifests_) {
      if (manifest.content != 0) continue;
      LS_ASSIGN(const std::vector<ManifestEntry> files, live_.Files(manifest));
      for (const ManifestEntry& file : files) LS_TRY(take(file));
    }
    return OkStatus();
  }

  Status ForEachLiveKey(const std::function<void(const RowKey&)>& take) const {
    return ForEachFile([&](const ManifestEntry& file) {
      const OffsetSet& deleted = DeletedIn(file);
      return Read(file, [&](std::int64_t position, const RowKey& row) {
        if (!deleted.Contains(Offset(position))) take(row);
      });
    });
  }

  const OffsetSet& DeletedIn(const ManifestEntry& file) const { return live_.DeletedIn(file); }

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
  KeyForms forms(findings_, format_);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto& [partition, offset, key] = rows[i];
    if (!key) continue;
    forms.Add(*key);
    const Hash128 hash = SipHash128(secret_, *key);
    LastRecord& first = last_records_.try_emplace(hash, LastRecord{partition}).first->second;
    std::int64_t& last_offset = first.partition == partition ? first.offset : moved_offsets_[{hash, partition}];
    last_offset = offset;
    last[i] = &last_offset;
  }
  findings_.moved = !moved_offsets_.empty();
  std::vector<RowRun> kept;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto row = static_cast<std::int64_t>(i);
    if (std::ranges::binary_search(block.unapplied, row)) continue;
    const bool tombstone = std::ranges::binary_search(block.null_values, row);
    if (last[i] == nullptr || (*last[i] == rows[i].offset && !tombstone)) AddToRuns(row, kept);
  }
  return TakeRows(block, kept);
}

bool UpsertBatch::full() const { return last_records_.size() + moved_offsets_.size() >= kMaxKeysPerCommit; }

bool UpsertBatch::Replaces(const Hash128& hash, const RowKey& row) {
  const auto first = last_records_.find(hash);
  if (first == last_records_.end()) return false;
  if (first->second.partition == row.partition) return row.offset < first->second.offset;
  findings_.moved = true;
  const auto own = moved_offsets_.find({hash, row.partition});
  return own != moved_offsets_.end() && row.offset < own->second;
}

Status UpsertBatch::FindReplacedRows(const Table& table, const std::vector<ManifestEntry>& added) {
  if (last_records_.empty()) return OkStatus();
  KeyScan scan(table);
  LS_TRY(scan.Load());
  // Unlike the map, it fits the processor's cache, and it rules out nearly all other keys.
  std::vector<bool> filter(std::bit_ceil(16 * last_records_.size()));
  for (const auto& [hash, record] : last_records_) filter[hash[1] & (filter.size() - 1)] = true;
  const auto search = [&](const ManifestEntry& file) -> Status {
    const OffsetSet& deleted = scan.DeletedIn(file);
    OffsetSet positions;
    LS_TRY(scan.Read(file, [&](std::int64_t position, const RowKey& row) {
      const Hash128 hash = SipHash128(secret_, *row.key);
      if (!filter[hash[1] & (filter.size() - 1)] || deleted.Contains(Offset(position))) return;
      if (Replaces(hash, row)) positions.Add(Offset(position), Offset(position + 1));
    }));
    if (!positions.empty()) replaced_.emplace_back(file, std::move(positions));
    return OkStatus();
  };
  LS_TRY(scan.ForEachFile(search));
  for (const ManifestEntry& file : added) LS_TRY(search(file));
  return OkStatus();
}

Result<std::vector<ManifestEntry>> UpsertBatch::DeleteReplacedRows(const Table& table) const {
  std::vector<DeletedRows> rows;
  rows.reserve(replaced_.size());
  const std::int64_t now_ms = ToMillis(table.runtime().clock.Wall());
  for (const auto& [file, positions] : replaced_) rows.push_back({&file, &positions, now_ms});
  return WriteDeleteFiles(table, rows);
}

Result<KeyFindings> SurveyKeys(const Table& table) {
  KeyScan scan(table);
  LS_TRY(scan.Load());
  const std::uint64_t parts = scan.CountParts();
  const Hash128 secret = {table.runtime().random.Next(), table.runtime().random.Next()};
  KeyFindings findings;
  KeyForms forms(findings, table.checkpoint().schema.format);
  std::vector<Hash128> hashes;
  LS_TRY(scan.ForEachLiveKey([&](const RowKey& row) {
    forms.Add(*row.key);
    if (const Hash128 hash = SipHash128(secret, *row.key); hash[1] % parts == 0) hashes.push_back(hash);
  }));
  std::ranges::sort(hashes);
  findings.moved = std::ranges::adjacent_find(hashes) != hashes.end();
  return findings;
}

Result<std::int64_t> CountRepeatedKeys(const Table& table) {
  KeyScan scan(table);
  LS_TRY(scan.Load());
  const std::uint64_t passes = scan.CountParts();
  const Hash128 secret = {table.runtime().random.Next(), table.runtime().random.Next()};
  std::int64_t repeated = 0;
  for (std::uint64_t pass = 0; pass < passes; ++pass) {
    std::vector<Hash128> hashes;
    LS_TRY(scan.ForEachLiveKey([&](const RowKey& row) {
      if (const Hash128 hash = HashOfIdentity(secret, row); hash[1] % passes == pass) hashes.push_back(hash);
    }));
    std::ranges::sort(hashes);
    repeated += std::ssize(std::ranges::unique(hashes));
  }
  return repeated;
}

}  // namespace lakestream::iceberg

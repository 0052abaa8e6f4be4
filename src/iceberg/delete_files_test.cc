// An upsert table with real manifests and delete files. Its data files are only listed.

#include "iceberg/delete_files.h"

#include <gtest/gtest.h>

#include <map>

#include "base/try.h"
#include "export/table/column_rewrite.h"
#include "export/table/row_keys.h"
#include "iceberg/data_writer.h"
#include "iceberg/file_catalog.h"
#include "iceberg/upkeep.h"
#include "objstore/memory/memory_object_store.h"
#include "runtime/thread_runtime.h"
#include "runtime/wait.h"

namespace lakestream::iceberg::delete_files_test {
namespace {

using Positions = std::map<std::string, std::multiset<std::int64_t>>;  // by data file

class DeleteFiles : public testing::Test {
 protected:
  Status Create(std::size_t files, std::int64_t rows, const std::string& suffix = "-s0.parquet") {
    std::vector<TableField> fields = {{"offset", "long", false, 0, {}}};
    checkpoint_.partitions.push_back({LogId(1), Offset(0)});
    checkpoint_.upsert.emplace();
    LS_TRY(Wait(table_.PrepareColumns(fields, checkpoint_, Partitioning())));
    data_.resize(files);
    for (ManifestEntry& file : data_) {
      file.path = files_.UriOf(NewFileName(runtime_.random, "data", 1, suffix));
      file.stats.rows = rows;
    }
    return Add(data_);
  }

  Status Add(std::vector<ManifestEntry> entries) {
    SnapshotDraft draft = table_.NewSnapshot(/*replaces=*/false);
    LS_TRY(table_.WriteManifests(std::move(entries), /*settled=*/false, draft));
    return Wait(table_.Commit(draft, checkpoint_));
  }

  /// Deletes these positions of the first `files` in one commit.
  Status Delete(std::size_t files, std::int64_t from, std::int64_t to) {
    OffsetSet positions;
    positions.Add(Offset(from), Offset(to));
    std::vector<DeletedRows> rows(files);
    for (std::size_t i = 0; i < files; ++i) rows[i] = {&data_[i], &positions, since_ms_};
    LS_ASSIGN(std::vector<ManifestEntry> written, WriteDeleteFiles(table_, rows));
    return Add(std::move(written));
  }

  /// As release 0.3.0 did it: in one file, whose bounds are shortened.
  Status DeleteInOneFile(const Positions& positions) {
    DataWriter writer(table_, DeleteFileSuffix(since_ms_), 1 << 20);
    for (const auto& [path, rows] : positions) {
      LS_ASSIGN(RowBlock block, MakePositionDeletes(path, std::vector(rows.begin(), rows.end())));
      LS_TRY(writer.Write(TablePartition(), std::move(block)));
    }
    LS_TRY(writer.Close());
    writer.files().front().deletes = true;
    return Add(writer.files());
  }

  /// Reads as an engine that goes by the bounds alone.
  Positions ReadByBounds() {
    Positions found;
    const auto read = [&](const ManifestEntry& file) {
      if (!file.deletes || file.status == ManifestEntry::State::kDeleted) return;
      EXPECT_TRUE(file.path.ends_with(DeleteFileSuffix(since_ms_))) << file.path;
      const ColumnStats& bounds = file.stats.columns.at(0);
      const auto apply = [&](std::string_view /*path*/, std::int64_t row) {
        for (const ManifestEntry& data : data_) {
          if (bounds.lower <= data.path && data.path <= bounds.upper) found[data.path].insert(row);
        }
      };
      const auto take = [&apply](const RowBlock& block) { return ReadPositionDeletes(block, apply); };
      EXPECT_TRUE(ReadTableFile(*Wait(table_.Read(file.path)), take).ok());
    };
    const Result<std::vector<ManifestFile>> manifests = Wait(table_.CurrentManifests());
    for (const ManifestFile& manifest : *manifests) EXPECT_TRUE(table_.ReadManifest(manifest, read).ok());
    return found;
  }

  std::int64_t Total(const char* name) const {
    return NumberIn(Member(*table_.metadata().current_snapshot(), "summary"), name).value_or(-1);
  }

  ThreadRuntime threads_{ThreadRuntimeOptions()};
  Runtime& runtime_ = threads_.runtime();
  const std::int64_t since_ms_ = ToMillis(runtime_.clock.Wall());
  TableFiles files_{ExportStore::OfBucket(runtime_, std::make_unique<MemoryObjectStore>(runtime_), "lake"), "t",
                    OpContext()};
  Table table_{runtime_, files_, MakeFileCatalog(runtime_, files_)};
  TableUpkeep upkeep_{1 << 20};
  ExportCheckpoint checkpoint_;
  std::vector<ManifestEntry> data_;
};

TEST_F(DeleteFiles, EachIsForOneDataFileAndTheirNumberLevelsOff) {
  // Parquet's own statistics leave out a path of this length.
  ASSERT_TRUE(Create(3, 1000, "-" + std::string(200, 's') + ".parquet").ok());
  Positions expected;
  for (std::int64_t row = 0; row < 40; ++row) {
    const std::size_t files = row % 5 == 0 ? 3 : 2;
    ASSERT_TRUE(Delete(files, row, row + 1).ok());
    for (std::size_t i = 0; i < files; ++i) expected[data_[i].path].insert(row);
    ASSERT_TRUE(upkeep_.Run(table_, /*thorough=*/false).ok());
    ASSERT_EQ(ReadByBounds(), expected);
    ASSERT_LE(Total("total-delete-files"), 9 + 9 + 5);
  }
  EXPECT_EQ(Total("total-position-deletes"), 88);
}

TEST_F(DeleteFiles, MaintenanceSplitsASharedOneOnce) {
  ASSERT_TRUE(Create(3, 1000).ok());
  ASSERT_TRUE(DeleteInOneFile({{data_[0].path, {3}}, {data_[1].path, {7, 8}}}).ok());
  ASSERT_TRUE(Delete(1, 5, 6).ok());
  const Positions expected = {{data_[0].path, {3, 5}}, {data_[1].path, {7, 8}}};
  ASSERT_NE(ReadByBounds(), expected);
  for (int run = 0; run < 2; ++run) {
    ASSERT_TRUE(upkeep_.Run(table_, /*thorough=*/true).ok());
    EXPECT_EQ(ReadByBounds(), expected);
    EXPECT_EQ(Total("total-delete-files"), 2);
    EXPECT_EQ(table_.last_commit(), 4);
  }
}

using DeleteFilesDeep = DeleteFiles;

TEST_F(DeleteFilesDeep, AnUpsertTableLoadsMoreThan134Million) {
  constexpr std::int64_t kRows = 5'000'000;
  ASSERT_TRUE(Create(27, kRows).ok());
  ASSERT_TRUE(Delete(27, 0, kRows).ok());
  LiveRows live(table_);
  const Status loaded = live.LoadDeletes(*Wait(table_.CurrentManifests()));
  ASSERT_TRUE(loaded.ok()) << loaded.ToString();
  for (const ManifestEntry& file : data_) EXPECT_EQ(live.DeletedIn(file).Count(), kRows);
}

}  // namespace
}  // namespace lakestream::iceberg::delete_files_test

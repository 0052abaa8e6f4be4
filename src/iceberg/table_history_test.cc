// A table over days of a simulated clock, with real metadata and manifests. Its data files are placeholders.

#include <gtest/gtest.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <ctime>

#include "base/try.h"
#include "iceberg/file_catalog.h"
#include "iceberg/row_retention.h"
#include "iceberg/upkeep.h"
#include "objstore/memory/memory_object_store.h"
#include "runtime/thread_runtime.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

class SteppedClock final : public Clock {
 public:
  WallTime Wall() const override { return WallTime(hours(24 * 20'000) + passed_.load()); }
  MonotonicTime Monotonic() const override { return MonotonicTime(passed_.load()); }
  BootTime Boot() const override { return BootTime(passed_.load()); }
  void Advance(Duration by) { passed_ = passed_.load() + by; }

 private:
  std::atomic<Duration> passed_ = Duration::zero();
};

class TrafficCounter final : public ForwardingObjectStore {
 public:
  TrafficCounter(ObjectStore& inner, std::atomic<std::size_t>& bytes) : ForwardingObjectStore(inner), bytes_(bytes) {}

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override {
    bytes_ += bytes.size();
    return inner().Put(std::move(context), std::move(key), std::move(bytes), mode);
  }
  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override {
    Result<Buffer> read = co_await inner().Get(std::move(context), std::move(key), range);
    if (read.ok()) bytes_ += read->size();
    co_return read;
  }

 private:
  std::atomic<std::size_t>& bytes_;
};

class TableHistory : public testing::Test {
 protected:
  void SetUp() override {
    std::vector<TableField> fields(1);
    fields[0].name = "offset";
    fields[0].type = "long";
    checkpoint_.partitions.push_back({LogId(1), Offset(0)});
    const Status created = Wait(table_.PrepareColumns(fields, checkpoint_, Partitioning()));
    ASSERT_TRUE(created.ok()) << created.ToString();
  }

  /// Rounds as a gateway makes them. With `append`, each adds a file of one row.
  void Pass(Duration time, Duration interval, bool append = true) {
    for (; time > Duration::zero(); time -= interval) {
      clock_.Advance(interval);
      const Status status = Round(append);
      ASSERT_TRUE(status.ok()) << status.ToString();
    }
    ASSERT_TRUE(Wait(table_.Refresh()).ok());
  }

  Status Round(bool append) {
    if (append) {
      LS_TRY(Wait(table_.Refresh()));
      const std::string name = NewFileName(runtime_.random, "data", table_.last_commit() + 1, "-s0.parquet");
      LS_TRY(Wait(files_.Put(name, "x")));
      std::vector<ManifestEntry> entries(1);
      entries[0].path = files_.UriOf(name);
      entries[0].stats.rows = 1;
      entries[0].stats.bytes = kFileBytes;
      added_[entries[0].path] = clock_.Wall();
      SnapshotDraft draft = table_.NewSnapshot(/*replaces=*/false);
      LS_TRY(table_.WriteManifests(std::move(entries), /*settled=*/false, draft));
      checkpoint_.partitions[0].next = checkpoint_.partitions[0].next + 1;
      LS_TRY(Wait(table_.Commit(draft, checkpoint_)));
    }
    for (bool more = append || upkeep_.ExpiryDue(table_); more;) {
      LS_ASSIGN(more, upkeep_.Run(table_, /*thorough=*/false));
    }
    table_.Unload();
    return OkStatus();
  }

  /// Every row that is younger than `least` is there, and none that is older than `most`.
  void ExpectRowsKept(Duration least, Duration most) {
    std::set<std::string> live;
    const Result<std::vector<ManifestFile>> manifests = Wait(table_.CurrentManifests());
    for (const ManifestFile& manifest : *manifests) {
      const auto take = [&live](const ManifestEntry& entry) {
        if (entry.status != ManifestEntry::State::kDeleted) live.insert(entry.path);
      };
      ASSERT_TRUE(table_.ReadManifest(manifest, take).ok());
    }
    for (const auto& [path, time] : added_) {
      const Duration age = clock_.Wall() - time;
      if (age > least && age <= most) continue;
      ASSERT_EQ(live.contains(path), age <= least) << "at an age of " << age / minutes(1) << " minutes";
    }
    EXPECT_EQ(NumberIn(Member(*table_.metadata().current_snapshot(), "summary"), "total-records"), std::ssize(live));
    for (const std::string& path : live) ASSERT_TRUE(Wait(table_.Read(path)).ok()) << path;
  }

  std::size_t CountFiles(const char* prefix) {
    std::size_t count = 0;
    EXPECT_TRUE(Wait(files_.List(prefix, [&count](const ObjectInfo& /*file*/) { ++count; })).ok());
    return count;
  }

  static constexpr std::int64_t kFileBytes = 64 << 20;  // too large to be merged

  ThreadRuntime threads_{ThreadRuntimeOptions()};
  SteppedClock clock_;
  Runtime runtime_{threads_.runtime().executor, clock_, threads_.runtime().random, threads_.runtime().blocking};
  MemoryObjectStore objects_{runtime_};
  std::atomic<std::size_t> traffic_ = 0;
  TableFiles files_{ExportStore::OfBucket(runtime_, std::make_unique<TrafficCounter>(objects_, traffic_), "lake"), "t",
                    OpContext()};
  Table table_{runtime_, files_, MakeFileCatalog(runtime_, files_)};
  TableUpkeep upkeep_{2 * kFileBytes};
  ExportCheckpoint checkpoint_;
  std::map<std::string, WallTime> added_;
};

TEST_F(TableHistory, CommitsAndMetadataLevelOffAfterADay) {
  const char* const given = std::getenv("LAKESTREAM_TEST_COMMIT_MINUTES");
  const minutes interval(given == nullptr ? 12 : std::atoi(given));
  const auto commits = static_cast<double>(hours(24) / interval);
  std::vector<double> metadata;
  std::vector<double> traffic;
  for (int day = 1; day <= 3; ++day) {
    traffic_ = 0;
    const std::clock_t start = std::clock();
    ASSERT_NO_FATAL_FAILURE(Pass(hours(24), interval));
    const double cpu_ms = 1000.0 * static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC;
    metadata.push_back(static_cast<double>(DumpJson(table_.metadata().json).size()));
    traffic.push_back(static_cast<double>(traffic_) / commits);
    std::printf("day %d: %zu snapshots, %.0f KiB of metadata; per commit %.0f KiB read and written, %.1f ms of CPU\n",
                day, table_.metadata().snapshots().size(), metadata.back() / 1024, traffic.back() / 1024,
                cpu_ms / commits);
    EXPECT_GE(static_cast<double>(table_.metadata().snapshots().size()), commits);
  }
  EXPECT_LT(metadata[2], 1.03 * metadata[1]);
  EXPECT_LT(traffic[2], 1.1 * traffic[1]);
  ExpectRowsKept(hours(72), hours(72));
}

TEST_F(TableHistory, TheTopicSetsTheAgeOfSnapshots) {
  table_.set_retention({std::nullopt, ToMillis(hours(60))});
  ASSERT_NO_FATAL_FAILURE(Pass(hours(70), minutes(30)));
  const auto oldest_age = [this] {
    return ToMillis(clock_.Wall()) - Member(table_.metadata().snapshots().front(), "timestamp-ms").integer;
  };
  EXPECT_EQ(oldest_age(), ToMillis(hours(60)));
  table_.set_retention({std::nullopt, ToMillis(hours(2))});
  ASSERT_NO_FATAL_FAILURE(Pass(minutes(30), minutes(30)));
  // The oldest one was still current two hours ago.
  EXPECT_EQ(oldest_age(), ToMillis(minutes(150)));
  ASSERT_NO_FATAL_FAILURE(Pass(hours(3), minutes(30), /*append=*/false));
  EXPECT_EQ(table_.metadata().snapshots().size(), 1U);
  ExpectRowsKept(hours(100), hours(100));
}

TEST_F(TableHistory, RowsOutliveTheirSnapshotsAndThenLeaveStorage) {
  table_.set_retention({ToMillis(hours(16)), ToMillis(hours(1))});
  for (int step = 0; step < 16; ++step) {
    ASSERT_NO_FATAL_FAILURE(Pass(minutes(140), minutes(20)));
    ASSERT_NO_FATAL_FAILURE(ExpectRowsKept(hours(16), hours(17) + minutes(20)));
  }
  EXPECT_LT(Member(table_.metadata().properties(), kRowTimesProperty).text.size(), 19U * 18);
  EXPECT_LT(CountFiles("data/"), added_.size() - 20);
  for (int step = 0; step < 10; ++step) {
    ASSERT_NO_FATAL_FAILURE(Pass(hours(2), minutes(20), /*append=*/false));
    ASSERT_NO_FATAL_FAILURE(ExpectRowsKept(hours(16), hours(17) + minutes(20)));
  }
  EXPECT_EQ(CountFiles("data/"), 0U);
}

TEST_F(TableHistory, RowsFromBeforeTheRetentionWasSetNeverExpireEarly) {
  table_.set_retention({std::nullopt, ToMillis(hours(4))});
  ASSERT_NO_FATAL_FAILURE(Pass(hours(10), hours(1)));
  table_.set_retention({ToMillis(hours(8)), ToMillis(hours(4))});
  ASSERT_NO_FATAL_FAILURE(Pass(hours(1), hours(1)));
  ExpectRowsKept(hours(11), hours(11));
  ASSERT_NO_FATAL_FAILURE(Pass(hours(5), hours(1)));
  ExpectRowsKept(hours(8), hours(9));
  table_.set_retention({ToMillis(hours(100)), ToMillis(hours(4))});
  ASSERT_NO_FATAL_FAILURE(Pass(hours(20), hours(1)));
  ExpectRowsKept(hours(28), hours(29));
}

}  // namespace
}  // namespace lakestream::iceberg

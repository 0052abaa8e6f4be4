#include "iceberg/admin/table_record.h"

#include <gtest/gtest.h>

#include "iceberg/admin/topic_tables.h"
#include "lakestream/logging.h"
#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"
#include "runtime/thread_runtime.h"

namespace lakestream::iceberg {
namespace {

constexpr std::string_view kStoredRecord =
    R"({"version":1,"topic":"orders","topic_id":"q1Sh-9_ISia_zwGINzRvyQ",)"
    R"("stream":"orders-topic-id-q1Sh-9_ISia_zwGINzRvyQ","first_log":7,"state":"active","folder":"orders-3f2b8f5e1c2d"})";

TEST(TableRecordTest, ReadsAndWritesTheStoredForm) {
  const Result<TableRecord> record = DecodeTableRecord(kStoredRecord, "k");
  ASSERT_TRUE(record.ok()) << record.status().ToString();
  EXPECT_EQ(record->state, TableRecord::State::kActive);
  EXPECT_EQ(record->first_log, LogId(7));
  EXPECT_EQ(EncodeTableRecord(*record), kStoredRecord);
}

TEST(TableRecordTest, RefusesAFolderThatIsNotTheTablesOwn) {
  for (const char* folder : {"", "..", "../a-b", "a-b/c"}) {
    TableRecord record = *DecodeTableRecord(kStoredRecord, "k");
    record.folder = folder;
    EXPECT_EQ(DecodeTableRecord(EncodeTableRecord(record), "k").status().code(), StatusCode::kCorrupt) << folder;
  }
}

TEST(TableRecordTest, LogsTheRecordsThatItSkips) {
  static std::string logged;
  SetLogSink(LogLevel::kWarning, [](LogLevel /*level*/, std::string_view message) { logged = message; });
  SimScheduler sim(1);
  MemoryMetadataStore meta(sim.runtime(), MemoryMetadataOptions());
  TableRecord record = *DecodeTableRecord(kStoredRecord, "k");
  ASSERT_TRUE(sim.Run(WriteTableRecord(meta, OpContext(), record)).ok());
  const std::string key = "/lakestream/gateway/tables/later~id";
  ASSERT_TRUE(sim.Run(meta.Put({}, Partition::OfKey(key), key, Buffer(std::string(R"({"version":2})")), {})).ok());
  EXPECT_EQ(sim.Run(ListTableRecords(meta, OpContext(), "", /*skip_unreadable=*/true)).value().size(), 1U);
  EXPECT_NE(logged.find("later~id"), std::string::npos) << logged;
}

TEST(TopicTablesTest, ACopyIsDetectedAfterAMove) {
  ThreadRuntime threads{ThreadRuntimeOptions()};
  TableRecord moved = *DecodeTableRecord(kStoredRecord, "k");
  moved.owner = "file:///no/such/folder/compacted";
  moved.next_owner = "s3://lake/compacted";
  const TableRecord record = *DecodeTableRecord(EncodeTableRecord(moved), "k");
  const auto owns = [&threads, &record](const std::string& compacted) {
    DeploymentOptions options;
    options.compacted_url = compacted;
    return TopicTables(threads.runtime(), options).Owns(record);
  };
  EXPECT_TRUE(owns(moved.owner));
  EXPECT_TRUE(owns(moved.next_owner));
  EXPECT_FALSE(owns("s3://lake/copy"));
  EXPECT_FALSE(owns("file:///copy/compacted"));
}

TEST(TopicTablesTest, TheDefaultRootIsBesideTheCompactedRoot) {
  ThreadRuntime threads{ThreadRuntimeOptions()};
  const auto resolve = [&threads](const std::string& compacted, const std::string& root = "") {
    DeploymentOptions options;
    options.compacted_url = compacted;
    const Result<std::string> url = TopicTables(threads.runtime(), options).ResolveRoot(root);
    return url.ok() ? *url : std::string(StatusCodeName(url.status().code()));
  };
  EXPECT_EQ(resolve("file:///data/compacted"), "file:///data/tables");
  EXPECT_EQ(resolve("s3://lake/a/compacted/?endpoint=http://s3:9000"), "s3://lake/a/tables?endpoint=http://s3:9000");
  EXPECT_EQ(resolve("s3://lake/compacted"), "s3://lake/tables");
  EXPECT_EQ(resolve("s3://lake?endpoint=http://s3:9000"), "invalid_argument");
  EXPECT_EQ(resolve("file:///data/tables"), "invalid_argument");
  EXPECT_EQ(resolve("file:///data/compacted", "/data/compacted/tables"), "invalid_argument");
  EXPECT_EQ(resolve("s3://lake", "/srv/tables"), "file:///srv/tables");
}

TEST(TableLocation, AnAzureAccountIsTheSameInAnyDomain) {
  constexpr std::string_view kLocation = "abfss://lake@acme.dfs.core.chinacloudapi.cn/t";
  EXPECT_EQ(NameWithin(kLocation, "abfss://lake@acme.dfs.core.windows.net/t/data/a"), "data/a");
  EXPECT_EQ(NameWithin("abfss://lake@acme.z12.dfs.storage.azure.net/t", "abfss://lake@acme.dfs.core.windows.net/t/a"),
            "a");
  EXPECT_EQ(NameWithin(kLocation, "abfss://lake@other.dfs.core.chinacloudapi.cn/t"), std::nullopt);
  EXPECT_EQ(NameWithin(kLocation, "abfss://lake@acme.dfs.core.windows.net/t2"), std::nullopt);
}

}  // namespace
}  // namespace lakestream::iceberg

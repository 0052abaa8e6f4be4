#include "iceberg/snapshot_expiry.h"

#include <gtest/gtest.h>

#include "iceberg/table.h"

namespace lakestream::iceberg {
namespace {

constexpr std::int64_t kMinute = 60'000;
constexpr std::int64_t kHour = 60 * kMinute;

/// A table's metadata on a simulated clock. Snapshot N has the ID N.
class History {
 public:
  /// With `expire`, each commit expires snapshots.
  void Commit(int count, std::int64_t interval_ms, bool expire = true) {
    for (int i = 0; i < count; ++i) {
      now_ms_ += interval_ms;
      ++last_;
      JsonValue snapshot = JsonValue::Object();
      snapshot.Add("snapshot-id", JsonValue::Int(last_))
          .Add("sequence-number", JsonValue::Int(last_))
          .Add("timestamp-ms", JsonValue::Int(now_ms_))
          .Add("schema-id", JsonValue::Int(schema_id_))
          .Add("summary", JsonValue::Object().Add(kCommitProperty, JsonValue::String(std::to_string(last_))));
      JsonValue updates = JsonValue::Array();
      updates.Append(Update("add-snapshot", "snapshot", snapshot))
          .Append(Update("set-snapshot-ref", "snapshot-id", JsonValue::Int(last_)));
      for (const std::int64_t id : expire ? ExpiredSnapshots(metadata_, now_ms_, {}) : std::vector<std::int64_t>()) {
        updates.Append(Update("remove-snapshots", "snapshot-ids", JsonValue::Array().Append(JsonValue::Int(id))));
      }
      // The catalog applies them a little later.
      ApplyUpdates(updates, now_ms_ + 1, metadata_.json);
    }
  }

  void Set(const char* property, std::int64_t value) {
    const JsonValue properties = JsonValue::Object().Add(property, JsonValue::String(std::to_string(value)));
    ApplyUpdates(JsonValue::Array().Append(Update("set-properties", "updates", properties)), now_ms_, metadata_.json);
  }

  void AddSchema(std::size_t bytes) {
    JsonValue schema = JsonValue::Object();
    schema.Add("schema-id", JsonValue::Int(++schema_id_)).Add("doc", JsonValue::String(std::string(bytes, 'x')));
    ApplyUpdates(JsonValue::Array().Append(Update("add-schema", "schema", schema)), now_ms_, metadata_.json);
  }

  std::size_t size() const { return metadata_.snapshots().size(); }
  const TableMetadata& metadata() const { return metadata_; }

 private:
  TableMetadata metadata_{NewTableMetadata("uuid", "s3://bucket/table"), ""};
  std::int64_t now_ms_ = 0;
  std::int64_t last_ = 0;
  std::int64_t schema_id_ = 0;
};

TEST(SnapshotExpiry, CommitsEachMinuteLevelOffAtOneDay) {
  History history;
  for (const std::size_t expected : {1440, 1441, 1441}) {
    history.Commit(1440, kMinute);
    EXPECT_EQ(history.size(), expected);
    EXPECT_EQ(Member(history.metadata().json, "snapshot-log").items.size(), expected);
  }
}

TEST(SnapshotExpiry, TheNewestHundredLastFiveDays) {
  History history;
  history.Commit(200, kHour);
  EXPECT_EQ(history.size(), 100U);
  history.Commit(20, 12 * kHour);
  EXPECT_EQ(history.size(), 11U);
  history.Commit(1, 1000 * kHour);
  EXPECT_EQ(history.size(), 2U);
}

TEST(SnapshotExpiry, FrequentCommitsAndLargeSchemasAreBounded) {
  History history;
  history.Commit(4000, 10, /*expire=*/false);
  history.Commit(2, 10);
  EXPECT_EQ(history.size(), 2996U);
  for (int i = 0; i < 120; ++i) {
    history.AddSchema(30'000);
    history.Commit(1, 10);
  }
  EXPECT_EQ(history.size(), 100U);
}

TEST(SnapshotExpiry, FollowsTheTablesProperties) {
  History history;
  history.Set("history.expire.max-snapshot-age-ms", 720 * kHour);
  history.Commit(800, kHour);
  EXPECT_EQ(history.size(), 721U);
  history.Set("history.expire.max-snapshot-age-ms", kHour);
  history.Set("history.expire.min-snapshots-to-keep", 150);
  history.Commit(1, kHour);
  EXPECT_EQ(history.size(), 150U);
}

TEST(SnapshotExpiry, TheLogHasASnapshotsOwnTime) {
  History history;
  history.Commit(1, kMinute);
  EXPECT_EQ(Member(Member(history.metadata().json, "snapshot-log").items.at(0), "timestamp-ms").integer, kMinute);
}

}  // namespace
}  // namespace lakestream::iceberg

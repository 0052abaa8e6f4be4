#include "log/backup/automatic_backups.h"

#include <gtest/gtest.h>

#include "log/deployment/deployment_config.h"

namespace lakestream {
namespace {

constexpr std::int64_t kBackupMinute = 60'000;
constexpr std::int64_t kBackupNow = 10'000 * kBackupMinute;

std::int64_t MinutesAgo(std::int64_t minutes) { return kBackupNow - minutes * kBackupMinute; }

TEST(BackupRetention, KeepsTheNewestTwoAndTheOldestOfTheLastDay) {
  const BackupRetention retention({MinutesAgo(1441), MinutesAgo(600), MinutesAgo(10), MinutesAgo(5), MinutesAgo(0)},
                                  kBackupNow);
  for (const std::int64_t kept : {600, 5, 0}) EXPECT_TRUE(retention.Retains(MinutesAgo(kept))) << kept;
  for (const std::int64_t gone : {1441, 10}) EXPECT_FALSE(retention.Retains(MinutesAgo(gone))) << gone;
}

TEST(BackupRetention, KeepsTheNewestHoweverOldAndWhatMayStillComplete) {
  const BackupRetention retention({MinutesAgo(9000)}, kBackupNow);
  EXPECT_TRUE(retention.Retains(MinutesAgo(9000)));
  EXPECT_TRUE(retention.Retains(MinutesAgo(59)));
  EXPECT_FALSE(retention.Retains(MinutesAgo(61)));
}

TEST(BackupFolder, LiesBesideTheRoots) {
  const auto folder = [](const char* wal, const char* compacted) {
    return BackupFolder::UrlOf(DeploymentAt("lmdb:///meta", wal, compacted), "id").value_or("none");
  };
  EXPECT_EQ(folder("s3://b/prod/wal/?endpoint=http://h/", "s3://b/c"), "s3://b/prod/backups/id?endpoint=http://h/");
  EXPECT_EQ(folder("s3://b/wal", "s3://b/c"), "s3://b/backups/id");
  EXPECT_EQ(folder("s3://wal/", "gs://b/p/c"), "gs://b/p/backups/id");
  EXPECT_EQ(folder("s3://wal", "s3://compacted"), "none");
  EXPECT_EQ(folder("s3://b/wal", "file:///c"), "none");
}

}  // namespace
}  // namespace lakestream

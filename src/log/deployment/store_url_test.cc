#include "log/deployment/store_url.h"

#include <gtest/gtest.h>

namespace lakestream {
namespace {

TEST(StoreUrl, Parses) {
  EXPECT_EQ(StoreUrl::Parse("oxia://a,b:1")->Location(), "oxia://a:6648,b:1/default");
  EXPECT_EQ(StoreUrl::Parse("memory:")->kind, StoreUrl::Kind::kMemory);
  EXPECT_EQ(StoreUrl::Parse("lmdb:///a/b")->kind, StoreUrl::Kind::kLmdb);
  EXPECT_EQ(StoreUrl::Parse("lmdb:///a/b")->path, "/a/b");
  EXPECT_EQ(StoreUrl::Parse("file:///a//b/./c/../d/")->path, "/a/b/d");
  EXPECT_EQ(StoreUrl::Parse("file:///with space%20")->path, "/with space%20");
  for (const std::string bad : {"", "memory", "memory:x", "/a/b", "file://a/b", "file://", "file:///", "lmdb:/a",
                                "oxia://host:0/x", "FILE:///a"}) {
    EXPECT_EQ(StoreUrl::Parse(bad).status().code(), StatusCode::kInvalidArgument) << bad;
  }
}

TEST(StoreUrl, AnErrorDoesNotRepeatASas) {
  for (const char* url : {"https://acme.blob.core.windows.net/lake?sv=1&sig=secret", "az://lake?sig=secret"}) {
    const Status status = StoreUrl::Parse(url).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    EXPECT_EQ(status.ToString().find("secret"), std::string::npos) << status.ToString();
  }
}

TEST(RecordedRoot, IsRelativeToTheFolderOfTheMetadata) {
  const StoreUrl meta = *StoreUrl::Parse("lmdb:///data/one/meta");
  const auto root = [&](const char* url) { return RecordedRoot(meta, *StoreUrl::Parse(url)); };
  EXPECT_EQ(root("file:///data/one/wal"), "wal");
  EXPECT_EQ(root("file:///data/one/x/wal"), "x/wal");
  EXPECT_EQ(root("file:///data/wal"), "file:///data/wal");
  EXPECT_EQ(root("file:///data/one..two/wal"), "file:///data/one..two/wal");
  EXPECT_EQ(root("memory:"), "memory:");
  EXPECT_EQ(RecordedRoot(*StoreUrl::Parse("memory:"), *StoreUrl::Parse("file:///data/wal")), "file:///data/wal");
}

TEST(CheckApart, NoStoreLiesInAnother) {
  const auto apart = [](const char* meta, const char* wal, const char* compacted) {
    return CheckApart(*StoreUrl::Parse(meta), *StoreUrl::Parse(wal), *StoreUrl::Parse(compacted)).ok();
  };
  EXPECT_TRUE(apart("lmdb:///d/meta", "file:///d/wal", "file:///d/compacted"));
  EXPECT_TRUE(apart("lmdb:///d/meta", "file:///d/wal", "file:///d/wal2"));
  EXPECT_TRUE(apart("memory:", "memory:", "memory:"));
  EXPECT_FALSE(apart("lmdb:///d/meta", "file:///d/wal", "file:///d/wal"));
  EXPECT_FALSE(apart("lmdb:///d/meta", "file:///d/wal", "file:///d/wal/compacted"));
  EXPECT_FALSE(apart("lmdb:///d/meta", "file:///d", "file:///e"));
  EXPECT_FALSE(apart("lmdb:///d/wal/meta", "file:///d/wal", "file:///e"));
}

TEST(StoreUrl, ABucketIsIdentifiedWithoutItsOptions) {
  const Result<DeploymentUrls> urls = DeploymentUrls::Parse(
      "lmdb:///lake/meta", "s3://lake/wal/?endpoint=http://127.0.0.1:9000&region=eu-west-1", "s3://lake/wal2");
  ASSERT_TRUE(urls.ok()) << urls.status().ToString();
  EXPECT_EQ(RecordedRoot(urls->metadata, urls->wal), "s3://lake/wal");
  EXPECT_TRUE(DeploymentUrls::Parse("lmdb:///lake/meta", "s3://lake", "file:///lake/compacted").ok());
  EXPECT_FALSE(DeploymentUrls::Parse("lmdb:///meta", "s3://lake", "s3://lake/compacted").ok());
  EXPECT_TRUE(DeploymentUrls::Parse("lmdb:///lake/meta", "gs://lake", "az://lake/compacted").ok());
  EXPECT_FALSE(DeploymentUrls::Parse("lmdb:///meta", "az://lake", "abfss://lake@acme.dfs.core.windows.net/c").ok());
  EXPECT_EQ(RecordedRoot(urls->metadata, StoreUrl::Parse("gs://lake/wal?endpoint=http://h").value()), "gs://lake/wal");
  EXPECT_TRUE(DeploymentUrls::Parse("s3://lake/meta", "s3://lake/wal", "s3://lake/compacted").ok());
  EXPECT_FALSE(DeploymentUrls::Parse("s3://lake/meta", "file:///lake/wal", "s3://lake/compacted").ok());
  EXPECT_FALSE(DeploymentUrls::Parse("s3://lake/wal/meta", "s3://lake/wal", "s3://lake/compacted").ok());
}

}  // namespace
}  // namespace lakestream

#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/bucket_service.h"
#include "lakestream/status.h"

namespace lakestream {

/// Where a store is. Local paths stand in URLs as they are, without escapes.
struct StoreUrl {
  /// kS3 is a bucket of any service.
  enum class Kind { kMemory, kLmdb, kFile, kS3, kOxia, kPostgres };
  Kind kind = Kind::kMemory;
  std::string path;  ///< absolute and without "." and ".."; empty for kMemory; "/bucket/prefix" for kS3;
                     ///< "/servers/namespace" for kOxia; "/servers/database?schema=name" for kPostgres
  std::string s3_url = {};  ///< for kS3: the whole URL, with its options

  /// "memory:", "lmdb:///dir", "file:///dir", a BucketUrl or "oxia://host:port/namespace".
  /// Errors: invalid_argument.
  static Result<StoreUrl> Parse(std::string_view url);

  /// The URL reduced to what identifies the place. The endpoint of a bucket is not part of that: it may
  /// change, or differ between hosts. Nor is an Azure account, which may come from the environment.
  std::string Location() const;

  /// The store's directory on this host; empty if it has none.
  std::string directory() const { return kind == Kind::kLmdb || kind == Kind::kFile ? path : std::string(); }
  /// Empty unless the store is a bucket.
  std::optional<BucketService> service() const { return BucketServiceOf(s3_url); }
  /// A metadata store on a server: other hosts may share it, and a write's outcome may be unknown.
  bool remote_metadata() const { return kind == Kind::kOxia || kind == Kind::kPostgres; }
  /// As a metadata URL: a journal, which one machine holds at a time.
  bool in_bucket() const { return kind == Kind::kS3; }
  /// A metadata store that may hold a deployment created by Ursa.
  bool adoptable() const { return kind == Kind::kOxia; }
};

struct DeploymentUrls {
  StoreUrl metadata;
  StoreUrl wal;
  StoreUrl compacted;

  /// Errors: invalid_argument for a bad URL, the wrong kind of store, or stores that overlap. On Oxia the
  /// caller checks for overlap, because Ursa allows it.
  static Result<DeploymentUrls> Parse(std::string_view metadata, std::string_view wal, std::string_view compacted);
};

/// How a deployment's record tells an object root: relative to the folder that holds the metadata's directory
/// where the root lies in that folder, so that the folder can be moved as a whole; otherwise as a URL.
std::string RecordedRoot(const StoreUrl& metadata, const StoreUrl& root);

/// True if the two are the same place, or one is inside the other.
bool Overlap(const StoreUrl& a, const StoreUrl& b);

/// The same place without symbolic links in its path. Blocks.
StoreUrl ResolveLinks(StoreUrl url);

/// invalid_argument where one root lies in the other, or the metadata in one of them.
Status CheckApart(const StoreUrl& metadata, const StoreUrl& wal, const StoreUrl& compacted);

}  // namespace lakestream

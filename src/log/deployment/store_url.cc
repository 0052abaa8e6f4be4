#include "log/deployment/store_url.h"

#include <filesystem>

#include "base/try.h"
#include "meta/oxia/oxia_metadata_store.h"
#include "meta/postgres/postgres_options.h"
#include "objstore/cloud/bucket_url.h"

namespace lakestream {

namespace {

constexpr std::string_view kMemoryUrl = "memory:";
constexpr std::string_view kLmdbScheme = "lmdb://";
constexpr std::string_view kFileScheme = "file://";

Result<std::string> PathOf(std::string_view url, std::string_view scheme) {
  const std::string_view path = url.substr(scheme.size());
  if (path.empty() || path.front() != '/') {
    return InvalidArgument("a store URL needs an absolute path, so three slashes, as in file:///data/wal").With("url", url);
  }
  if (path.find('\0') != std::string_view::npos) return InvalidArgument("a path must not contain a zero byte").With("url", url);
  std::string normal = std::filesystem::path(path).lexically_normal().string();
  while (normal.size() > 1 && normal.back() == '/') normal.pop_back();
  if (normal == "/") return InvalidArgument("a store cannot be the root directory; use a subdirectory").With("url", url);
  return normal;
}

/// The way from a directory down to another, or "" where it does not lie below.
std::string WayDown(const std::string& from, const std::string& to) {
  const std::string way = std::filesystem::path(to).lexically_relative(from).generic_string();
  return way == ".." || way.starts_with("../") ? std::string() : way;
}

}  // namespace

bool Overlap(const StoreUrl& a, const StoreUrl& b) {
  if (a.kind == StoreUrl::Kind::kMemory || b.kind == StoreUrl::Kind::kMemory) return false;
  if (a.remote_metadata() || b.remote_metadata()) return false;
  if (a.service() != b.service()) return false;
  return !WayDown(a.path, b.path).empty() || !WayDown(b.path, a.path).empty();
}

StoreUrl ResolveLinks(StoreUrl url) {
  if (url.kind != StoreUrl::Kind::kFile) return url;
  std::error_code error;
  const std::filesystem::path resolved = std::filesystem::weakly_canonical(url.path, error);
  if (!error) url.path = resolved.string();
  return url;
}

Result<StoreUrl> StoreUrl::Parse(std::string_view url) {
  StoreUrl parsed;
  if (url == kMemoryUrl) return parsed;
  if (url.starts_with(kLmdbScheme)) {
    parsed.kind = Kind::kLmdb;
    LS_ASSIGN(parsed.path, PathOf(url, kLmdbScheme));
    return parsed;
  }
  if (url.starts_with(kFileScheme)) {
    parsed.kind = Kind::kFile;
    LS_ASSIGN(parsed.path, PathOf(url, kFileScheme));
    return parsed;
  }
  if (IsBucketUrl(url)) {
    LS_ASSIGN(const BucketUrl bucket, ParseBucketUrl(url));
    parsed.kind = Kind::kS3;
    parsed.path = "/" + bucket.bucket + (bucket.prefix.empty() ? "" : "/" + bucket.prefix);
    parsed.s3_url = url;
    return parsed;
  }
  if (url.starts_with("oxia:")) {
    LS_ASSIGN(const OxiaOptions oxia, ParseOxiaUrl(url));
    parsed.kind = Kind::kOxia;
    for (const std::string& server : oxia.servers) parsed.path += (parsed.path.empty() ? "/" : ",") + server;
    parsed.path += "/" + oxia.name_space;
    return parsed;
  }
  if (IsPostgresUrl(url)) {
    LS_ASSIGN(const PostgresOptions postgres, ParsePostgresUrl(url));
    parsed.kind = Kind::kPostgres;
    parsed.path = "/" + postgres.location;
    return parsed;
  }
  const Status unknown =
      InvalidArgument("a store URL must start with lmdb:///, postgres://, oxia://, file:///, s3://, az://, gs:// or memory:");
  const bool may_hold_password = url.find('@') != url.npos || url.find("password") != url.npos ||
                                 url.find("sig=") != url.npos;  // Azure's portal hands out URLs with a SAS
  return may_hold_password ? unknown : unknown.With("url", url);
}

std::string StoreUrl::Location() const {
  if (kind == Kind::kMemory) return std::string(kMemoryUrl);
  if (kind == Kind::kS3) return std::string(SchemeOf(service().value_or(BucketService::kS3))) + ":/" + path;
  if (kind == Kind::kOxia) return "oxia:/" + path;
  if (kind == Kind::kPostgres) return "postgres:/" + path;
  return std::string(kind == Kind::kLmdb ? kLmdbScheme : kFileScheme) + path;
}

Result<DeploymentUrls> DeploymentUrls::Parse(std::string_view metadata, std::string_view wal,
                                             std::string_view compacted) {
  DeploymentUrls urls;
  LS_ASSIGN(urls.metadata, StoreUrl::Parse(metadata));
  LS_ASSIGN(urls.wal, StoreUrl::Parse(wal));
  LS_ASSIGN(urls.compacted, StoreUrl::Parse(compacted));
  if (urls.metadata.kind == StoreUrl::Kind::kFile) {
    return InvalidArgument("the metadata URL must start with lmdb:///, postgres://, oxia://, s3://, az:// or gs://")
        .With("url", urls.metadata.Location());
  }
  if (urls.metadata.in_bucket() && !(urls.wal.in_bucket() && urls.compacted.in_bucket())) {
    return InvalidArgument("metadata in a bucket needs the wal and compacted roots in a bucket too");
  }
  for (const StoreUrl* root : {&urls.wal, &urls.compacted}) {
    if (root->kind != StoreUrl::Kind::kLmdb && !root->remote_metadata()) continue;
    return InvalidArgument("the wal and compacted URLs must start with file:///, s3://, az:// or gs://").With("url", root->Location());
  }
  if (!urls.metadata.adoptable()) LS_TRY(CheckApart(urls.metadata, urls.wal, urls.compacted));
  return urls;
}

std::string RecordedRoot(const StoreUrl& metadata, const StoreUrl& root) {
  if (root.kind == StoreUrl::Kind::kMemory) return std::string(kMemoryUrl);
  if (metadata.kind == StoreUrl::Kind::kLmdb && root.kind == StoreUrl::Kind::kFile) {
    const std::string folder = std::filesystem::path(metadata.path).parent_path().string();
    const std::string way = WayDown(folder, root.path);
    if (!way.empty()) return way;
  }
  return root.Location();
}

Status CheckApart(const StoreUrl& metadata, const StoreUrl& wal, const StoreUrl& compacted) {
  if (Overlap(wal, compacted)) {
    return InvalidArgument("the wal and compacted roots overlap; give each its own directory or prefix")
        .With("wal", wal.Location())
        .With("compacted", compacted.Location());
  }
  for (const StoreUrl* root : {&wal, &compacted}) {
    if (!Overlap(metadata, *root)) continue;
    return InvalidArgument("the metadata directory overlaps a root; give each its own directory")
        .With("metadata", metadata.path)
        .With("objects", root->path);
  }
  return OkStatus();
}

}  // namespace lakestream

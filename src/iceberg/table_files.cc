#include "iceberg/table_files.h"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "objstore/iterator.h"

namespace lakestream::iceberg {
namespace {

constexpr std::uint64_t kMaxWholeFileBytes = std::uint64_t{64} << 20;
constexpr std::string_view kOwnFilePrefix = "lakestream-";

std::string_view WithoutScheme(std::string_view uri) {
  const std::size_t colon = uri.find(':');
  if (colon < uri.find('/')) uri.remove_prefix(colon + 1);
  while (uri.starts_with('/')) uri.remove_prefix(1);
  while (uri.ends_with('/')) uri.remove_suffix(1);
  return uri;
}

}  // namespace

Task<Status> TableFiles::CheckRoom(std::int64_t bytes) const {
  if (!admit) co_return OkStatus();
  co_return co_await admit(bytes);
}

Task<Status> TableFiles::Put(std::string name, std::string bytes) const {
  if (bytes.size() > kMaxWholeFileBytes) {
    co_return ResourceExhausted("a file of the table would be larger than 64 MiB").With("file", UriOf(name));
  }
  LS_CO_TRY(co_await CheckRoom(std::ssize(bytes)));
  BufferChain whole(Buffer(std::move(bytes)));
  co_return co_await store->objects().Put(context, KeyOf(name), std::move(whole), PutMode::kCreate);
}

Task<Status> TableFiles::Overwrite(std::string name, std::string bytes) const {
  if (store->s3()) {
    BufferChain whole(Buffer(std::move(bytes)));
    co_return co_await store->objects().Put(context, KeyOf(name), std::move(whole), PutMode::kOverwrite);
  }
  // A local store only creates files. Writers of the same bytes may share the draft.
  const std::string draft = name + "." + bytes;
  const Status written = co_await Put(draft, std::move(bytes));
  if (written.code() != StatusCode::kAlreadyExists) LS_CO_TRY(written);
  const auto path = [this](std::string_view file) { return "/" + std::string(WithoutScheme(UriOf(file))); };
  const auto rename = [&] {
    std::error_code error;
    std::filesystem::rename(path(draft), path(name), error);
    if (!error || error == std::errc::no_such_file_or_directory) return OkStatus();
    return Unavailable("cannot replace a file").With("path", path(name)).With("reason", error.message());
  };
  co_return co_await RunBlocking(store->runtime(), rename);
}

Task<Result<Buffer>> TableFiles::Get(std::string name) const {
  const ByteRange range{0, kMaxWholeFileBytes + 1};
  Result<Buffer> bytes = co_await store->objects().Get(context, KeyOf(name), range);
  if (bytes.ok() && bytes->size() > kMaxWholeFileBytes) {
    co_return ResourceExhausted("a file of the table is larger than 64 MiB").With("file", UriOf(name));
  }
  co_return bytes;
}

Task<Status> TableFiles::Delete(std::vector<std::string> names) const {
  if (names.empty()) co_return OkStatus();
  for (std::string& name : names) name = KeyOf(name);
  co_return co_await store->objects().Delete(context, std::move(names));
}

Task<Status> TableFiles::List(std::string prefix, std::function<void(const ObjectInfo&)> take) const {
  const std::size_t skipped = KeyOf("").size();
  LS_CO_FOR_EACH(ObjectInfo& object, IterateObjects(store->objects(), context, KeyOf(prefix))) {
    object.key.erase(0, skipped);
    take(object);
  }
  co_return OkStatus();
}

std::optional<std::string> NameWithin(std::string_view location, std::string_view uri) {
  // A table of an earlier release may name the public cloud's domain and no DNS zone, wherever its account is.
  const auto account_of = [](std::string_view text) { return text.substr(0, text.find('.')); };
  const auto path_of = [](std::string_view text) { return text.substr(std::min(text.find('/'), text.size())); };
  const bool azure = location.starts_with("abfs") && uri.starts_with("abfs");
  location = WithoutScheme(location);
  uri = WithoutScheme(uri);
  if (azure && account_of(location) == account_of(uri)) {
    location = path_of(location);
    uri = path_of(uri);
  }
  if (!uri.starts_with(location)) return std::nullopt;
  uri.remove_prefix(location.size());
  if (uri.empty()) return "";
  return uri.starts_with('/') ? std::optional<std::string>(uri.substr(1)) : std::nullopt;
}

std::string NewFileName(Random& random, std::string_view directory, std::int64_t commit, std::string_view suffix) {
  return fmt::format("{}/{}{:010}-{:016x}{}", directory, kOwnFilePrefix, commit, random.Next(), suffix);
}

std::optional<std::int64_t> CommitOfFile(std::string_view path) {
  const std::string_view name = BaseName(path);
  if (!name.starts_with(kOwnFilePrefix)) return std::nullopt;
  const auto commit = LeadingNumber<std::int64_t>(name.substr(kOwnFilePrefix.size()));
  return commit > 0 ? std::optional(commit) : std::nullopt;
}

std::string_view BaseName(std::string_view path) { return path.substr(path.rfind('/') + 1); }

}  // namespace lakestream::iceberg

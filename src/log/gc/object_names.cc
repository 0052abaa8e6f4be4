#include "log/gc/object_names.h"

#include <algorithm>

#include "base/hash64.h"
#include "format/cleaning_record.h"
#include "format/collection_records.h"
#include "format/pack.h"
#include "log/collectable.h"
#include "log/writer/wal_name.h"

namespace lakestream {

namespace {

constexpr std::string_view kParquet = ".parquet";
constexpr std::string_view kCompanion = ".index";

std::uint64_t HashOf(std::string_view kind, std::string_view name) {
  Hash64 hash;
  hash.Add(kind);
  hash.Add(name);
  return hash.End();
}

std::string_view WithoutEnd(std::string_view name, std::string_view end) {
  return name.ends_with(end) ? name.substr(0, name.size() - end.size()) : name;
}

}  // namespace

std::string_view ObjectRootName(ObjectRoot root) { return root == ObjectRoot::kWal ? "wal" : "compacted"; }

std::string RootedName::ToString() const { return std::string(ObjectRootName(root)) + "/" + key; }

std::optional<RootedName> RootedName::Parse(std::string_view text) {
  for (const ObjectRoot root : {ObjectRoot::kCompacted, ObjectRoot::kWal}) {
    const std::string prefix = std::string(ObjectRootName(root)) + "/";
    if (!text.starts_with(prefix) || text.size() == prefix.size()) continue;
    return RootedName{root, std::string(text.substr(prefix.size()))};
  }
  return std::nullopt;
}

std::optional<std::uint64_t> ReferenceOf(ObjectRoot root, std::string_view key) {
  // Of a pass that ended early; nothing ever names it.
  if (IsCollectionProbeName(key)) return HashOf("probe", key);
  if (root == ObjectRoot::kWal) {
    return IsWalObjectName(key) || IsPackName(key) ? std::optional(ReferenceOfLocation(key)) : std::nullopt;
  }
  if (LogOfSegment(key) && std::count(key.begin(), key.end(), '/') == 2) return HashOf("segment", key);
  return IsCollectableFile(key) ? std::optional(ReferenceOfCompactedKey(key)) : std::nullopt;
}

std::uint64_t ReferenceOfCompactedKey(std::string_view key) {
  const std::string_view name = key.substr(key.rfind('/') + 1);
  return HashOf("file", WithoutEnd(WithoutEnd(name, kParquet), kCompanion));
}

std::uint64_t ReferenceOfLocation(std::string_view location) { return HashOf("wal", ObjectOfLocation(location)); }

std::uint64_t ReferenceOfFile(std::string_view parquet_name) {
  return HashOf("file", WithoutEnd(parquet_name, kParquet));
}

}  // namespace lakestream

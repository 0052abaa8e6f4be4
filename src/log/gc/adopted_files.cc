#include "log/gc/adopted_files.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/catalog_records.h"
#include "format/deployment_record.h"
#include "log/catalog/binding.h"
#include "log/catalog/catalog_access.h"
#include "log/collectable.h"
#include "log/fields/log_fields.h"

namespace lakestream {

std::optional<StreamIdentifier> StreamOfUrsaFile(std::string_view key) {
  const std::size_t slash = key.rfind('/');
  if (slash == std::string_view::npos || !IsCompactedFileName(key.substr(slash + 1), kUrsaFilePrefix))
    return std::nullopt;
  const std::string_view directory = key.substr(0, slash);
  if (IsOwnMappingName(directory)) {
    const std::optional<PartitionName> log = ParseLogMappingName(directory);
    return StreamIdentifier{log->ns, log->name};
  }
  if (!directory.contains('/')) return std::nullopt;
  Result<StreamIdentifier> id = StreamIdentifier::Parse(directory);
  return id.ok() ? std::optional(*std::move(id)) : std::nullopt;
}

Task<Status> AdoptedFiles::Learn(OpContext context, std::span<const ObjectInfo> objects) {
  for (const ObjectInfo& object : objects) {
    const std::optional<StreamIdentifier> id = StreamOfUrsaFile(object.key);
    if (!id || owned_.contains(*id)) continue;
    if (!taken_over_) {
      const std::string key(kDeploymentKey);
      LS_CO_ASSIGN(const ReadAnswer stored, co_await meta_.Get(context, Partition::OfKey(key), key));
      const Result<DeploymentRecord> record = DecodeDeploymentRecord(stored ? stored->value.text() : "");
      taken_over_ = record.ok() && record->takeover_confirmed;
    }
    if (!*taken_over_) break;
    const Result<bool> owned = co_await OwnsDirectory(context, *id);
    if (owned.status().code() != StatusCode::kCorrupt) LS_CO_TRY(owned.status());
    owned_[*id] = owned.ok() && *owned;
  }
  co_return OkStatus();
}

Task<Result<bool>> AdoptedFiles::OwnsDirectory(OpContext context, StreamIdentifier id) {
  const std::string key = StreamTombstoneKey(id.ns, id.name);
  LS_CO_ASSIGN(const ReadAnswer tombstone, co_await meta_.Get(context, CatalogPartition(key), key));
  if (tombstone) {
    LS_CO_ASSIGN(const StreamConfigRecord dropped, DecodeStreamConfig(tombstone->value.text(), key));
    co_return dropped.purge_requested;
  }
  // Only a topic has a UUID in its directory's name.
  if (!IsTopicStreamName(id.name)) co_return false;
  CatalogStore catalog(runtime_, meta_);
  LS_CO_ASSIGN(const std::optional<StreamListing> listed, co_await catalog.FindStream(context, id));
  if (!listed || listed->state != LifecycleState::kActive) co_return false;
  const Result<StreamMetadata> stream = co_await catalog.LoadStream(context, id);
  if (stream.status().code() == StatusCode::kNotFound) co_return false;
  LS_CO_TRY(stream.status());
  // A drop through another cluster's catalog leaves a fenced log, and these files as the only copy of its records.
  const LogQuery fence(WriteFenceKey);
  LS_CO_ASSIGN(const std::vector<LogFields> logs, co_await ReadLogFields(meta_, context, stream->logs, fence));
  co_return std::ranges::none_of(logs, &LogFields::fenced);
}

std::optional<std::uint64_t> AdoptedFiles::ReferenceOf(ObjectRoot root, std::string_view key) const {
  if (root == ObjectRoot::kCompacted && !owned_.empty()) {
    const std::optional<StreamIdentifier> id = StreamOfUrsaFile(key);
    const auto found = id ? owned_.find(*id) : owned_.end();
    if (found != owned_.end() && found->second) return ReferenceOfCompactedKey(key);
  }
  return lakestream::ReferenceOf(root, key);
}

}  // namespace lakestream

#include "log/deployment/inherited_objects.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/catalog_records.h"
#include "format/cleaning_record.h"
#include "format/collection_records.h"
#include "log/catalog/binding.h"
#include "log/catalog/catalog_access.h"
#include "log/deployment/record_store.h"
#include "log/fsck/object_check.h"
#include "log/gc/adopted_files.h"
#include "log/gc/name_scan.h"
#include "log/gc/object_names.h"
#include "log/holds/holds.h"
#include "log/key_ranges.h"
#include "log/writer/wal_name.h"
#include "meta/iterators.h"
#include "objstore/iterator.h"

namespace lakestream {

namespace {

/// What a log's index reveals about the WAL sections that it no longer references.
struct LogHistory {
  bool dropped = false;
  std::int64_t released_bytes = 0;  ///< payload bytes that were compacted or trimmed
  std::string last_name;            ///< the objects that held them have smaller names
};

/// Objects carry no deployment id, so this is accounting, not proof. An object left by a crashed writer looks foreign
/// too; the operator decides in that case.
class Audit {
 public:
  Audit(Runtime& runtime, MetadataStore& meta, OpContext context, const DeploymentRecord& record)
      : runtime_(runtime),
        meta_(meta),
        context_(std::move(context)),
        publish_time_(std::chrono::milliseconds(record.publish_deadline_ms + record.index_deadline_ms)),
        settled_before_(runtime.clock.Wall() - publish_time_) {}

  /// Returns the first object that is not accounted for, or an empty string.
  Task<Result<std::string>> Run(Roots& roots) {
    LS_CO_ASSIGN(references_, co_await ReadAllReferences(runtime_, meta_, context_));
    LS_CO_ASSIGN(const std::string suspect, co_await Search(ObjectRoot::kWal, roots[0]->unguarded()));
    if (!suspect.empty()) co_return suspect;
    co_return co_await Search(ObjectRoot::kCompacted, roots[1]->unguarded());
  }

 private:
  Task<Result<std::string>> Search(ObjectRoot root, ObjectStore& store) {
    LS_CO_FOR_EACH(const ObjectInfo& info, IterateObjects(store, context_)) {
      const std::optional<std::uint64_t> reference = ReferenceOf(root, info.key);
      if (!reference || IsCollectionProbeName(info.key)) continue;
      // No release without owner markers wrote segments or packs.
      if (LogOfSegment(info.key) || IsPackName(info.key)) continue;
      if (std::binary_search(references_.begin(), references_.end(), *reference)) continue;
      if (info.modified >= settled_before_) continue;
      Task<Result<bool>> explain = root == ObjectRoot::kWal ? ExplainWalObject(store, info) : ExplainFile(info.key);
      LS_CO_ASSIGN(const bool explained, co_await explain);
      if (!explained) co_return std::string(ObjectRootName(root)) + "/" + info.key;
    }
    co_return std::string();
  }

  Task<Result<bool>> ExplainWalObject(ObjectStore& store, ObjectInfo info) {
    const Result<WalHeader> header = co_await FetchWalHeader(store, context_, info.key, info.size);
    const StatusCode code = header.status().code();
    // No deployment can read entries from such an object.
    if (code == StatusCode::kNotFound || code == StatusCode::kCorrupt) co_return true;
    LS_CO_TRY(header.status());
    for (const WalSection& section : header->index.sections) {
      if (!histories_.contains(section.log)) {
        LS_CO_ASSIGN(LogHistory loaded, co_await LoadHistory(section.log));
        histories_.emplace(section.log, std::move(loaded));
      }
      LogHistory& history = histories_.at(section.log);
      history.released_bytes -= section.PayloadBytes();
      if (!history.dropped && (history.released_bytes < 0 || info.key > history.last_name)) co_return false;
    }
    co_return true;
  }

  /// A compacted file loses its references only when its stream is dropped; hard trims delete their files at once.
  Task<Result<bool>> ExplainFile(std::string key) {
    const std::size_t first = key.find('/');
    const std::string ns = key.substr(0, first);
    const std::string stream = key.substr(first + 1, key.rfind('/') - first - 1);
    const std::string tombstone = StreamTombstoneKey(ns, stream);
    LS_CO_ASSIGN(const ReadAnswer dropped, co_await meta_.Get(context_, CatalogPartition(tombstone), tombstone));
    co_return dropped.has_value();
  }

  /// Compaction and trimming both work from the start of a log, so everything before the first RAW record is released.
  Task<Result<LogHistory>> LoadHistory(LogId log) {
    LogHistory history;
    LS_CO_ASSIGN(const ReadAnswer fence, co_await meta_.Get(context_, Partition::OfLog(log), WriteFenceKey(log)));
    history.dropped = fence.has_value();
    LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta_, context_, IndexRangeOf(log))) {
      LS_CO_ASSIGN(const IndexKey key, IndexKey::Decode(record.key));
      LS_CO_ASSIGN(const auto index, DecodeEntryIndex(record.value.span(), record.key));
      const bool raw = index.file_type == FileType::kRaw;
      history.released_bytes = key.cumulative_size - (raw ? index.entry_size_bytes : 0);
      history.last_name = WalObjectName(WallTimeFromMillis(record.created_ms) + publish_time_, "~", true);
      if (raw) co_return history;
    }
    co_return history;
  }

  Runtime& runtime_;
  MetadataStore& meta_;
  const OpContext context_;
  const Duration publish_time_;
  const WallTime settled_before_;  ///< a newer object may still get its index record
  std::vector<std::uint64_t> references_;
  std::map<LogId, LogHistory> histories_;
};

Task<Status> HoldSharedRoots(Runtime& runtime, MetadataStore& meta, OpContext context) {
  const std::string reason =
      "the roots hold objects that may belong to another deployment; release this hold if no other deployment uses "
      "them, which deletes those objects";
  const Status added = co_await AddHold(runtime, meta, std::move(context), std::string(kSharedRootsHold), reason);
  co_return added.code() == StatusCode::kAlreadyExists ? OkStatus() : added;
}

}  // namespace

Task<Result<std::string>> AuditUrsaFiles(Runtime& runtime, MetadataStore& meta, Roots& roots, OpContext context) {
  LS_CO_ASSIGN(const std::vector<std::uint64_t> references, co_await ReadAllReferences(runtime, meta, context));
  CatalogAccess catalog(runtime, meta);
  std::optional<StreamIdentifier> explained;
  LS_CO_FOR_EACH(const ObjectInfo& info, IterateObjects(roots[1]->unguarded(), context)) {
    const std::optional<StreamIdentifier> id = StreamOfUrsaFile(info.key);
    if (!id || id == explained || std::ranges::binary_search(references, ReferenceOfCompactedKey(info.key))) continue;
    // Another cluster may have a stream of the same name, but no topic with the same ID.
    LS_CO_ASSIGN(const bool dropped, co_await catalog.Tombstoned(context, *id));
    LS_CO_ASSIGN(const std::optional<StoredConfig> config, co_await catalog.ReadConfig(context, *id));
    explained = id;
    if (dropped || (config && IsTopicStreamName(id->name))) continue;
    LS_CO_TRY(co_await HoldSharedRoots(runtime, meta, context));
    co_return "compacted/" + info.key;
  }
  co_return std::string();
}

Task<Result<std::string>> AuditInheritedObjects(Runtime& runtime, MetadataStore& meta, Roots& roots,
                                                OpContext context) {
  LS_CO_ASSIGN(VersionedRecord current, co_await RereadDeploymentRecord(meta, context));
  if (current.record.root_state != RootState::kInherited) co_return std::string();
  Audit audit(runtime, meta, context, current.record);
  LS_CO_ASSIGN(const std::string suspect, co_await audit.Run(roots));
  if (!suspect.empty()) LS_CO_TRY(co_await HoldSharedRoots(runtime, meta, context));
  current.record.root_state = RootState::kOwned;
  // If the swap is lost, the next pass audits again.
  LS_CO_TRY((co_await SwapDeploymentRecord(meta, context, current.record, current.version)).status());
  co_return suspect;
}

Task<Status> CollectedObjectStore::Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) {
  LS_CO_TRY(co_await guard_.CheckSoleOwner(context));
  co_return co_await inner().Put(std::move(context), std::move(key), std::move(bytes), mode);
}

Task<Status> CollectedObjectStore::Delete(OpContext context, std::vector<std::string> keys) {
  // Auditing at the first real deletion, a grace period after the objects were written, leaves none of them in doubt.
  if (!std::all_of(keys.begin(), keys.end(), IsCollectionProbeName)) {
    // Maintenance may have been turned off since this process started.
    LS_CO_ASSIGN(const VersionedRecord current, co_await RereadDeploymentRecord(meta_, context));
    LS_CO_TRY(CheckMaintenance(current.record));
    LS_CO_ASSIGN(const std::string suspect, co_await AuditInheritedObjects(runtime_, meta_, roots_, context));
    if (!suspect.empty()) {
      co_return PreconditionFailed(
          "nothing was deleted because the roots hold objects that may belong to another deployment; if no other "
          "deployment uses them, run \"lakestream hold release shared-roots\", which deletes those objects")
          .With("object", suspect);
    }
  }
  co_return co_await inner().Delete(std::move(context), std::move(keys));
}

}  // namespace lakestream

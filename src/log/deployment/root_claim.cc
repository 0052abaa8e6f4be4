#include "log/deployment/root_claim.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/collection_records.h"
#include "log/deployment/root_witnesses.h"
#include "log/deployment/sign_of_life.h"
#include "objstore/iterator.h"

namespace lakestream {

namespace {

constexpr int kMaxClaimConflicts = 5;
constexpr int kMaxRecordSwaps = 20;
constexpr Duration kFirstClaimBackoff = std::chrono::milliseconds(40);

bool IsRootConflict(const Status& status) {
  return status.code() == StatusCode::kPreconditionFailed || status.code() == StatusCode::kCorrupt;
}

Status RecordContention() { return Unavailable("other processes keep changing the deployment record; try again"); }

/// Each claimant writes its marker first and looks for others second, so of two claimants at least one sees the
/// other. The record is written before the marker, so that a crash never leaves a marker that its creator disowns.
class Creation {
 public:
  Creation(Runtime& runtime, MetadataStore& meta, Roots& roots, OpContext context, std::string metadata_url)
      : runtime_(runtime),
        meta_(meta),
        roots_(roots),
        context_(std::move(context)),
        metadata_url_(std::move(metadata_url)) {}

  Task<Result<DeploymentRecord>> Run(DeploymentRecord wanted) {
    wanted.root_state = RootState::kClaiming;
    int conflicts = 0;
    Status conflict;
    for (int swap = 0; swap < kMaxRecordSwaps; ++swap) {
      LS_CO_ASSIGN(const std::optional<VersionedRecord> found, co_await ReadDeploymentRecord(meta_, context_));
      if (found) LS_CO_TRY(co_await DeleteAbandonedMarkers());
      if (found && found->record.root_state != RootState::kClaiming) co_return found->record;
      if (conflicts == kMaxClaimConflicts) co_return conflict;
      std::optional<std::int64_t> version;
      if (found) {
        version = found->version;
        wanted.deployment_id = found->record.deployment_id;
        wanted.owner_id = found->record.owner_id;
      }
      DeploymentRecord next = wanted;
      bool claimed = false;
      if (found && found->record == wanted) {
        if (conflicts > 0) LS_CO_TRY(co_await BackOff(conflicts));
        conflict = co_await Claim(wanted);
        if (!conflict.ok() && !IsRootConflict(conflict)) co_return conflict;
        claimed = conflict.ok();
        conflicts += claimed ? 0 : 1;
      }
      // A new owner id abandons the claim: no other creator of this deployment can complete it afterwards.
      if (claimed) {
        next.root_state = RootState::kOwned;
      } else {
        next.owner_id = runtime_.random.Uuid();
      }
      LS_CO_TRY((co_await SwapDeploymentRecord(meta_, context_, next, version)).status());
    }
    co_return RecordContention();
  }

 private:
  Task<Status> BackOff(int conflicts) {
    const auto ceiling = static_cast<std::uint64_t>(kFirstClaimBackoff.count()) << conflicts;
    return SleepFor(runtime_, context_, Duration(static_cast<std::int64_t>(runtime_.random.Below(ceiling))));
  }

  Task<Status> Claim(DeploymentRecord record) {
    const std::string key = OwnerMarkerKey(record.owner_id);
    // Checking first keeps the marker out of a root that is plainly taken.
    for (const std::unique_ptr<Root>& root : roots_) LS_CO_TRY(co_await CheckRootIsFree(*root, context_, key));
    LS_CO_TRY(co_await MarkRoots(roots_, context_, record, metadata_url_));
    for (const std::unique_ptr<Root>& root : roots_) LS_CO_TRY(co_await CheckRootIsFree(*root, context_, key));
    co_return OkStatus();
  }

  /// Reads the record after listing: a listed marker that the record does not name then can never become current.
  Task<Status> DeleteAbandonedMarkers() {
    for (const std::unique_ptr<Root>& root : roots_) {
      LS_CO_ASSIGN(const std::vector<std::string> keys, co_await root->ListMarkers(context_));
      LS_CO_ASSIGN(const VersionedRecord current, co_await RereadDeploymentRecord(meta_, context_));
      for (const std::string& key : keys) {
        if (key == OwnerMarkerKey(current.record.owner_id)) continue;
        const OwnerMarker marker = co_await root->ReadMarker(context_, key);
        if (marker.deployment_id == current.record.deployment_id) LS_CO_TRY(co_await root->DeleteMarker(context_, key));
      }
    }
    co_return OkStatus();
  }

  Runtime& runtime_;
  MetadataStore& meta_;
  Roots& roots_;
  const OpContext context_;
  const std::string metadata_url_;
};

}  // namespace

Task<Status> CheckRootIsFree(Root& root, OpContext context, std::string own_key) {
  std::string marker;
  std::string object;
  for (auto objects = IterateObjects(root.unguarded(), context); !objects.done() && object.empty();) {
    LS_CO_ASSIGN(const std::vector<ObjectInfo> page, co_await objects.NextPage());
    for (const ObjectInfo& info : page) {
      if (IsWitnessKey(info.key) || IsSignOfLife(info) || IsCollectionProbeName(info.key)) continue;
      std::string& first = IsOwnerMarkerKey(info.key) ? marker : object;
      if (first.empty() && info.key != own_key) first = info.key;
    }
  }
  if (marker.find('/') != std::string::npos) {
    const Status outer = PreconditionFailed("the root contains another deployment's root; choose a separate location");
    co_return co_await root.Blame(context, outer, marker);
  }
  if (!object.empty()) {
    const Status orphaned = Corrupt(
        "the root holds objects, but not the metadata that belongs to them; choose an empty root for a new "
        "deployment, or recover lost metadata with \"lakestream restore\"");
    if (marker.empty()) co_return orphaned.With("root", root.url().Location()).With("object", object);
    co_return co_await root.Blame(context, orphaned, marker);
  }
  if (!marker.empty()) {
    const Status taken = PreconditionFailed(
        "the root belongs to another deployment; choose a different root, or delete the marker if that deployment "
        "no longer exists and will not be restored, since only the marker protects its objects");
    co_return co_await root.Blame(context, taken, marker);
  }
  co_return co_await root.CheckNotNested(context, own_key);
}

Task<Status> CheckRootsAreFree(Runtime& runtime, OpContext context, DeploymentUrls urls, RemoteOptions options) {
  for (const StoreUrl* url : {&urls.wal, &urls.compacted}) {
    const Result<std::unique_ptr<Root>> root = co_await Root::Open(runtime, *url, options, false);
    if (root.status().code() == StatusCode::kNotFound && url->kind == StoreUrl::Kind::kFile) {
      LS_CO_TRY(co_await CheckDirectoryNotNested(runtime, *url, ""));
      continue;
    }
    LS_CO_TRY(root.status());
    LS_CO_TRY(co_await CheckRootIsFree(**root, context, ""));
  }
  co_return OkStatus();
}

Task<Result<DeploymentRecord>> CreateDeployment(Runtime& runtime, MetadataStore& meta, Roots& roots, OpContext context,
                                                DeploymentRecord wanted, std::string metadata_url) {
  Creation creation(runtime, meta, roots, std::move(context), std::move(metadata_url));
  co_return co_await creation.Run(std::move(wanted));
}

Task<Result<DeploymentRecord>> AdoptRoots(MetadataStore& meta, Roots& roots, OpContext context,
                                          std::string metadata_url) {
  for (int swap = 0; swap < kMaxRecordSwaps; ++swap) {
    LS_CO_ASSIGN(VersionedRecord current, co_await RereadDeploymentRecord(meta, context));
    DeploymentRecord& record = current.record;
    if (record.root_state != RootState::kUnmarked) co_return record;
    // Every process derives the same marker, so this can be repeated after a crash and raced.
    record.owner_id = record.deployment_id;
    record.root_state = RootState::kInherited;
    LS_CO_TRY(co_await MarkRoots(roots, context, record, metadata_url));
    LS_CO_TRY((co_await SwapDeploymentRecord(meta, context, record, current.version)).status());
  }
  co_return RecordContention();
}

Task<Status> MarkRoots(Roots& roots, OpContext context, DeploymentRecord record, std::string metadata_url) {
  OwnerMarker marker;
  marker.deployment_id = record.deployment_id;
  marker.metadata_url = std::move(metadata_url);
  for (const std::unique_ptr<Root>& root : roots) {
    LS_CO_TRY(co_await root->PutMarker(context, OwnerMarkerKey(record.owner_id), marker));
  }
  co_return OkStatus();
}

}  // namespace lakestream

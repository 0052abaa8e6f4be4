#include "log/deployment/adoption_correction.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/bucket_service.h"
#include "base/half_done.h"
#include "base/try.h"
#include "format/cleaning_record.h"
#include "format/key_bounds.h"
#include "format/metadata_record.h"
#include "log/deployment/record_store.h"
#include "log/deployment/root_claim.h"
#include "log/gc/name_scan.h"
#include "log/gc/object_names.h"
#include "meta/iterators.h"
#include "objstore/iterator.h"

namespace lakestream {

Task<Status> AdoptionCorrection::Find() {
  const Status owner = co_await stores_.CheckCatalogOwner();
  catalog_ = owner.code() == StatusCode::kPreconditionFailed;
  if (!catalog_) LS_CO_TRY(owner);
  const std::array<std::string, 2> recorded = {stores_.record().wal_root, stores_.record().compacted_root};
  for (std::size_t i = 0; i < recorded.size(); ++i) {
    const StoreUrl& asked = stores_.roots()[i]->url();
    if (recorded[i] == asked.Location()) continue;
    // The record has neither endpoint nor region.
    const std::size_t query = IsBucketUrl(recorded[i]) ? asked.s3_url.find('?') : std::string::npos;
    LS_CO_ASSIGN(old_roots_[i],
                 StoreUrl::Parse(recorded[i] + asked.s3_url.substr(std::min(query, asked.s3_url.size()))));
  }
  co_return OkStatus();
}

Task<Status> AdoptionCorrection::Check() {
  LS_CO_TRY(co_await CheckNoProcesses());
  for (std::size_t i = 0; i < old_roots_.size(); ++i) {
    if (!old_roots_[i]) continue;
    Result<std::unique_ptr<Root>> root = co_await Root::Open(runtime_, *old_roots_[i], options_, false);
    if (root.status().code() == StatusCode::kNotFound) continue;
    LS_CO_ASSIGN(opened_[i], std::move(root));
    LS_CO_TRY(co_await CheckUnused(i));
  }
  co_return OkStatus();
}

/// Oxia cannot list sessions, but gateways and maintenance keep ephemeral records, and every writer has a lease.
Task<Status> AdoptionCorrection::CheckNoProcesses() {
  const KeyRange all{std::nullopt, "/", EndOfSubtree("/")};
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(stores_.unrestricted_metadata(), context_, all)) {
    if (!record.ephemeral) continue;
    const bool writes_wal = replaces_root(0) && ClassifyKey(record.key).kind == RecordKind::kWriteLease;
    if (!writes_wal && !record.key.starts_with("/lakestream/")) continue;
    co_return PreconditionFailed(
        "a process is using the deployment; to correct it, stop Lakestream's processes, and for the WAL root Ursa's "
        "too")
        .With("record", record.key);
  }
  co_return OkStatus();
}

/// A copy of a root passes every other check, while Ursa keeps writing to the original.
Task<Status> AdoptionCorrection::CheckUnused(std::size_t i) {
  LS_CO_ASSIGN(const std::vector<std::uint64_t> references,
               co_await ReadAllReferences(runtime_, stores_.unrestricted_metadata(), context_));
  LS_CO_FOR_EACH(const ObjectInfo& info, IterateObjects(opened_[i]->unguarded(), context_)) {
    const std::uint64_t reference = i == 0 ? ReferenceOfLocation(info.key) : ReferenceOfCompactedKey(info.key);
    if (!std::ranges::binary_search(references, reference) && !LogOfSegment(info.key)) continue;
    co_return PreconditionFailed(
        "the recorded root holds objects that the index references; configure that root, or if it is the wrong one, "
        "move its objects to the right one under the same keys")
        .With("recorded", old_roots_[i]->Location())
        .With("object", info.key);
  }
  co_return OkStatus();
}

Task<Status> AdoptionCorrection::Apply() {
  MetadataStore& meta = stores_.unrestricted_metadata();
  LS_CO_ASSIGN(VersionedRecord current, co_await RereadDeploymentRecord(meta, context_));
  DeploymentRecord& record = current.record;
  if (record != stores_.record()) co_return Unavailable("another process changed the deployment record; try again");
  // The old catalog cannot be reached from here, so only a new ID voids the claim that it still has.
  if (catalog_ && record.separate_catalog) record.deployment_id = runtime_.random.Uuid();
  record.separate_catalog = stores_.separate_catalog();
  record.wal_root = stores_.urls().wal.Location();
  record.compacted_root = stores_.urls().compacted.Location();
  if (record.owner_id.empty()) record.owner_id = record.deployment_id;
  // Retention, the collector's audit and that of Ursa's files all concerned other stores.
  record.root_state = RootState::kInherited;
  record.maintenance = false;
  record.takeover_confirmed = false;
  record.compactor_family = kUrsaFamily;
  ++record.epoch;
  if (catalog_ && record.separate_catalog) {
    const std::string key(kCatalogOwnerKey);
    LS_CO_TRY((co_await meta.Put(context_, Partition::OfKey(key), key, Buffer::CopyOf(record.deployment_id))).status());
  }
  LS_CO_TRY(HalfDone(co_await MarkRoots(stores_.roots(), context_, record, stores_.urls().metadata.Location())));
  const Result<bool> swapped = co_await SwapDeploymentRecord(meta, context_, record, current.version);
  if (!swapped.ok() || !*swapped)
    co_return Indeterminate("the correction may not have been made; run the command again");
  const std::string marker = OwnerMarkerKey(record.owner_id);
  for (const std::unique_ptr<Root>& root : opened_) {
    if (root == nullptr) continue;
    const Status deleted = co_await root->DeleteMarker(context_, marker);
    if (deleted.ok()) continue;
    co_return Indeterminate("the correction is complete, but the old root still has its owner marker; delete it")
        .With("marker", root->url().Location() + "/" + marker)
        .With("cause", deleted.message());
  }
  co_return OkStatus();
}

}  // namespace lakestream

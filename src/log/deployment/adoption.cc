#include "log/deployment/adoption.h"

#include <utility>
#include <vector>

#include "base/half_done.h"
#include "base/try.h"
#include "format/compaction_record.h"
#include "format/metadata_record.h"
#include "log/deployment/adoption_correction.h"
#include "log/deployment/root_claim.h"
#include "log/deployment/store_match.h"
#include "log/key_ranges.h"
#include "meta/first_keys.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

/// Ursa installs a stored task without checking its range again, which deletes index records that Lakestream has
/// repacked since. A task is deleted only after step C4, so this also finds an interrupted installation.
Task<Status> CheckUrsaHasNoTasks(MetadataStore& meta, OpContext context, std::string queue) {
  // A task is {queue}{UUID}/{log}-{start}-{end}. The key {queue}{UUID} alone is harmless, and can outlast its tasks.
  // The lower bound is a whole UUID, because Oxia sorts "0/" after "00/".
  const KeyRange tasks{std::nullopt, queue + "00000000-0000-0000-0000-000000000000/", queue + "g/"};
  LS_CO_FOR_EACH(const std::string& key, IterateKeys(meta, context, tasks)) {
    if (key.find('/', queue.size()) == std::string::npos) continue;
    const KeyRange records = InAllShards(CompactionRecordKeys());
    LS_CO_ASSIGN(const std::vector<std::string> repacked, co_await FirstKeys(meta, context, records, 1));
    const std::string remedy =
        repacked.empty() ? "run it with internalCompactionTaskPublisherEnabled=false and replayDLQTasksEnabled=true "
                           "until it has finished them, or delete the keys of those that it cannot finish"
                         : "delete their keys and do not start it, because Lakestream has already repacked logs";
    co_return PreconditionFailed("Ursa's compaction service has unfinished tasks; " + remedy).With("task", key);
  }
  co_return OkStatus();
}

class Adoption {
 public:
  Adoption(Runtime& runtime, OpContext context, DeploymentStores& stores, RemoteOptions options,
           BeforeTakeover before_takeover)
      : runtime_(runtime),
        context_(std::move(context)),
        stores_(stores),
        meta_(stores.unrestricted_metadata()),
        correction_(runtime, context_, stores, options),
        before_takeover_(std::move(before_takeover)) {}

  Task<Result<AdoptionReport>> Run(std::optional<bool> maintenance) {
    if (!stores_.record().adopted) {
      co_return InvalidArgument("Lakestream created this deployment, so there is nothing to adopt");
    }
    if (stores_.record().format_version != kFormatVersion) {
      co_return PermissionDenied("a deployment of format version 1 or 2 is read-only and cannot be adopted");
    }
    const bool enable = maintenance.value_or(false);
    if (!stores_.foreign()) LS_CO_TRY(co_await correction_.Find());
    const bool claims = stores_.foreign() || correction_.needed();
    if (claims) LS_CO_TRY(co_await CheckRootsAreUnowned());
    // Pausing is safe whatever the stores are.
    if (claims || maintenance != false) {
      LS_CO_ASSIGN(const StoreEvidence evidence, co_await CheckStoresMatch(meta_, stores_.roots(), context_));
      if (!evidence.catalog && (stores_.foreign() || correction_.replaces_catalog())) {
        LS_CO_TRY(co_await CheckCatalogIsUnowned());
      }
    }
    if (correction_.needed()) LS_CO_TRY(co_await correction_.Check());
    if (enable) LS_CO_TRY(co_await CheckUrsaCompactorStopped(meta_, context_));
    if (enable && !stores_.record().maintenance) {
      LS_CO_TRY(co_await CheckUrsaHasNoTasks(meta_, context_, "/compact-stream-tasks/"));
      LS_CO_TRY(co_await CheckUrsaHasNoTasks(meta_, context_, "/compact-stream-tasks-dlq/"));
    }
    const Status changed = co_await Change(maintenance);
    if (!changed.ok()) co_return report_.newly_adopted || report_.corrected ? HalfDone(changed) : changed;
    co_return report_;
  }

 private:
  Task<Status> Change(std::optional<bool> maintenance) {
    if (stores_.foreign()) LS_CO_TRY(co_await WriteRecord());
    if (correction_.needed()) LS_CO_TRY(co_await correction_.Apply());
    report_.corrected = correction_.needed();
    // Leaves the roots as inherited, so the collector audits the objects there before its first deletion.
    const std::string url = stores_.urls().metadata.Location();
    LS_CO_ASSIGN(report_.record, co_await AdoptRoots(meta_, stores_.roots(), context_, url));
    if (maintenance == true) LS_CO_TRY(co_await before_takeover_());
    if (maintenance == true && !report_.record.takeover_confirmed) {
      LS_CO_ASSIGN(report_.held_for, co_await AuditUrsaFiles(runtime_, meta_, stores_.roots(), context_));
    }
    if (maintenance) LS_CO_TRY(co_await SetMaintenance(*maintenance));
    co_return OkStatus();
  }

  Task<Status> CheckRootsAreUnowned() {
    const DeploymentUrls& urls = stores_.urls();
    if (Overlap(urls.wal, urls.compacted)) {
      co_return PreconditionFailed("a deployment whose wal and compacted roots overlap can be read but not adopted");
    }
    const std::string own = stores_.foreign() ? "" : OwnerMarkerKey(stores_.record().owner_id);
    for (std::size_t i = 0; i < stores_.roots().size(); ++i) {
      if (!stores_.foreign() && !correction_.replaces_root(i)) continue;
      Root* const root = stores_.roots()[i].get();
      LS_CO_TRY(co_await root->CheckNotNested(context_, own));
      LS_CO_ASSIGN(std::vector<std::string> markers, co_await root->ListMarkers(context_));
      std::erase(markers, own);
      if (markers.empty()) continue;
      const Status taken = PreconditionFailed("the root belongs to another deployment; check the configured URLs");
      co_return co_await root->Blame(context_, taken, markers.front());
    }
    co_return OkStatus();
  }

  /// Without a stream to compare, nothing shows that a claim stems from an interrupted adoption of this deployment.
  Task<Status> CheckCatalogIsUnowned() {
    const std::string key(kCatalogOwnerKey);
    LS_CO_ASSIGN(const ReadAnswer owner, co_await meta_.Get(context_, Partition::OfKey(key), key));
    if (!owner || owner->value.text() == stores_.record().deployment_id) co_return OkStatus();
    co_return PreconditionFailed(
        "the catalog belongs to another deployment; check its URL, or if an adoption of this one was interrupted, "
        "delete the key from the catalog")
        .With("key", key);
  }

  Task<Status> WriteRecord() {
    DeploymentRecord record = stores_.record();
    record.deployment_id = runtime_.random.Uuid();
    if (record.separate_catalog) {
      LS_CO_ASSIGN(record.deployment_id, co_await ClaimCatalog(record.deployment_id));
    }
    const std::optional<std::int64_t> absent;
    LS_CO_ASSIGN(report_.newly_adopted, co_await SwapDeploymentRecord(meta_, context_, record, absent));
    LS_CO_ASSIGN(const std::optional<VersionedRecord> stored, co_await ReadDeploymentRecord(meta_, context_));
    if (!stored) co_return Indeterminate("the outcome of the adoption is unknown; run it again");
    co_return CheckRecordedRoots(stored->record, stores_.urls());
  }

  /// Returns the deployment ID that the catalog is claimed with. An interrupted or concurrent adoption may have chosen
  /// it already.
  Task<Result<std::string>> ClaimCatalog(std::string id) {
    const std::string key(kCatalogOwnerKey);
    const Partition partition = Partition::OfKey(key);
    const Buffer value = Buffer::CopyOf(id);
    const Status created = (co_await meta_.CreateIfAbsent(context_, partition, key, value, WriteGuard())).status();
    if (created.ok()) co_return id;
    if (created.code() != StatusCode::kAlreadyExists) co_return created;
    LS_CO_ASSIGN(const ReadAnswer owner, co_await meta_.Get(context_, partition, key));
    if (!owner) co_return Unavailable("the catalog's owner record changed; try again");
    co_return std::string(owner->value.text());
  }

  Task<Status> SetMaintenance(bool on) {
    const std::int64_t checked_epoch = stores_.record().epoch + (report_.corrected ? 1 : 0);
    LS_CO_ASSIGN(VersionedRecord current, co_await RereadDeploymentRecord(meta_, context_));
    report_.record = current.record;
    if (current.record.maintenance == on && (!on || current.record.takeover_confirmed)) co_return OkStatus();
    if (on && current.record.epoch != checked_epoch) {
      co_return Unavailable("another process has corrected the deployment; run the command again");
    }
    const bool switched = current.record.maintenance != on;
    current.record.maintenance = on;
    current.record.takeover_confirmed |= on;
    current.record.compactor_family = on ? kCompactorFamily : kUrsaFamily;
    LS_CO_ASSIGN(const bool swapped, co_await SwapDeploymentRecord(meta_, context_, current.record, current.version));
    if (!swapped) co_return Indeterminate("the deployment record may not have been changed; run the command again");
    report_.record = current.record;
    report_.maintenance_changed = switched;
    co_return OkStatus();
  }

  Runtime& runtime_;
  const OpContext context_;
  DeploymentStores& stores_;
  MetadataStore& meta_;
  AdoptionCorrection correction_;
  const BeforeTakeover before_takeover_;
  AdoptionReport report_;
};

}  // namespace

Task<Result<AdoptionReport>> AdoptDeployment(Runtime& runtime, OpContext context, DeploymentOptions options,
                                             std::optional<bool> maintenance, BeforeTakeover before_takeover) {
  if (options.read_only) co_return PermissionDenied("cannot adopt with a read-only configuration");
  options.create = false;
  options.adopting = true;
  LS_CO_ASSIGN(const std::unique_ptr<DeploymentStores> stores, co_await DeploymentStores::Open(runtime, options));
  Adoption adoption(runtime, context, *stores, options.s3, std::move(before_takeover));
  const Result<AdoptionReport> report = co_await adoption.Run(maintenance);
  if (!report.ok()) co_return co_await stores->Abandon(report.status());
  LS_CO_TRY(HalfDone(co_await stores->Stop(context)));
  co_return report;
}

}  // namespace lakestream

#include "log/deployment/adoption.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/half_done.h"
#include "base/try.h"
#include "format/catalog_records.h"
#include "format/entry_index.h"
#include "format/file_index.h"
#include "format/metadata_record.h"
#include "log/catalog/catalog_homes.h"
#include "log/deployment/root_claim.h"
#include "log/fields/log_fields.h"
#include "log/fsck/object_check.h"
#include "log/key_ranges.h"
#include "meta/first_keys.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

constexpr int kLogsSampled = 1000;
constexpr int kObjectsListed = 1000;
constexpr int kMaxEvidence = 32;

/// Whether two stores belong together. One match settles it: object names contain UUIDs, and a few mismatches are
/// normal after trims and crashes.
class Evidence {
 public:
  bool wanted() const { return !matched_ && misses_ < kMaxEvidence; }

  void Add(bool match, const std::string& subject) {
    matched_ = matched_ || match;
    if (!match && misses_++ == 0) example_ = subject;
  }

  Status Verdict(std::string_view problem) const {
    return matched_ || misses_ == 0 ? OkStatus() : PreconditionFailed(problem).With("example", example_);
  }

 private:
  bool matched_ = false;
  int misses_ = 0;
  std::string example_;
};

class StoreComparison {
 public:
  StoreComparison(DeploymentStores& stores, OpContext context)
      : meta_(stores.metadata()),
        wal_(stores.wal().access.retrying()),
        compacted_(stores.compacted().access.retrying()),
        homes_(meta_),
        context_(std::move(context)) {}

  Task<Status> Run() {
    const KeyRange range = InAllShards(LogRegistrationKeys());
    LS_CO_ASSIGN(const std::vector<std::string> keys, co_await FirstKeys(meta_, context_, range, kLogsSampled));
    for (const std::string& key : keys) {
      if (!streams_.wanted() && !wal_objects_.wanted() && !files_.wanted()) break;
      const std::optional<std::int64_t> id = ParseDecimal(std::string_view(key).substr(range.from.size()));
      if (id) LS_CO_TRY(co_await SampleLog(LogId(*id)));
    }
    LS_CO_TRY(streams_.Verdict("the logs belong to no stream of this catalog; set catalog to Ursa's metadataStoreUrl"));
    LS_CO_TRY(wal_objects_.Verdict(
        "the index references objects that are not in the WAL root; set wal to Ursa's bucket and prefix, and metadata "
        "to its oxiaStorageUrl"));
    LS_CO_TRY(
        files_.Verdict("the index references files that are not in the compacted root; set compacted to Ursa's "
                       "compactionBucket and compactionPrefix"));
    co_return co_await SampleWalRoot();
  }

 private:
  Task<Status> SampleLog(LogId log) {
    const LogQuery query(FirstIndexKey, LastIndexKey, WriteFenceKey);
    LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(meta_, context_, log, query));
    const std::string key = LogRegistrationKey(log);
    LS_CO_ASSIGN(const ReadAnswer stored, co_await meta_.Get(context_, Partition::OfKey(key), key));
    if (fields.fenced() || !stored) co_return OkStatus();
    LS_CO_ASSIGN(const LogRegistrationRecord registered, DecodeLogRegistration(stored->value.text(), key));
    const std::optional<PartitionName> name = ParseLogMappingName(registered.key.value_or(""));
    if (name && streams_.wanted()) LS_CO_TRY(co_await SamplePartition(log, *name));
    const std::array<LogField, 2> ends = {FirstIndexKey, LastIndexKey};
    for (const LogField end : ends) {
      if (const ReadAnswer& record = fields.stored(end)) LS_CO_TRY(co_await SampleRecord(log, *record));
    }
    co_return OkStatus();
  }

  Task<Status> SamplePartition(LogId log, PartitionName name) {
    const std::string key = PartitionKeyOf(name.ns, name.name, name.partition);
    LS_CO_ASSIGN(const ReadAnswer stored, co_await meta_.Get(context_, Partition::OfKey(key), key));
    LS_CO_ASSIGN(const LogMetadataRecord record, DecodeLogMetadata(stored ? stored->value.text() : "", key));
    streams_.Add(record.log == log, key);
    co_return OkStatus();
  }

  Task<Status> SampleRecord(LogId log, MetadataRecord record) {
    LS_CO_ASSIGN(const EntryIndexValue index, DecodeEntryIndex(record.value.span(), record.key));
    if (index.file_type == FileType::kRaw) co_return co_await SampleObject(&wal_, index.location, &wal_objects_);
    if (!files_.wanted()) co_return OkStatus();
    const Result<LogHome> home = co_await homes_.Find(context_, log);
    if (home.status().code() == StatusCode::kNotFound) co_return OkStatus();
    LS_CO_TRY(home.status());
    LS_CO_ASSIGN(const FileIndex files, FileIndexOf(index, record.key));
    const std::string path = home->directory + "/" + files.files.back().name;
    co_return co_await SampleObject(&compacted_, path, &files_);
  }

  Task<Status> SampleObject(ObjectStore* store, std::string key, Evidence* evidence) {
    if (!evidence->wanted()) co_return OkStatus();
    const Status head = (co_await store->Head(context_, key)).status();
    if (head.code() != StatusCode::kNotFound) LS_CO_TRY(head);
    evidence->Add(head.ok(), key);
    co_return OkStatus();
  }

  /// The other direction, which matters if the index has no RAW records to sample.
  Task<Status> SampleWalRoot() {
    LS_CO_ASSIGN(const ListPage page, co_await wal_.List(context_, "", "", kObjectsListed));
    Evidence logs;
    for (auto object = page.objects.rbegin(); object != page.objects.rend() && logs.wanted(); ++object) {
      const Result<WalHeader> header = co_await FetchWalHeader(wal_, context_, object->key, object->size);
      const StatusCode code = header.status().code();
      if (code == StatusCode::kNotFound || code == StatusCode::kCorrupt) continue;
      LS_CO_TRY(header.status());
      if (header->index.sections.empty()) continue;
      const LogId log = header->index.sections.front().log;
      const LogQuery query(LastIndexKey, WriteFenceKey);
      LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(meta_, context_, log, query));
      logs.Add(fields.stored(LastIndexKey) || fields.fenced(), object->key);
    }
    co_return logs.Verdict(
        "the WAL root holds objects of logs that this index does not have; set metadata to Ursa's oxiaStorageUrl");
  }

  MetadataStore& meta_;
  ObjectStore& wal_;
  ObjectStore& compacted_;
  CatalogHomes homes_;
  const OpContext context_;
  Evidence streams_;
  Evidence wal_objects_;
  Evidence files_;
};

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
                           "until it has finished them"
                         : "delete their keys and do not start it, because Lakestream has already repacked logs";
    co_return PreconditionFailed("Ursa's compaction service has unfinished tasks; " + remedy).With("task", key);
  }
  co_return OkStatus();
}

class Adoption {
 public:
  Adoption(Runtime& runtime, OpContext context, DeploymentStores& stores)
      : runtime_(runtime), context_(std::move(context)), stores_(stores), meta_(stores.unrestricted_metadata()) {}

  Task<Result<AdoptionReport>> Run(std::optional<bool> maintenance) {
    if (!stores_.record().adopted) {
      co_return InvalidArgument("Lakestream created this deployment, so there is nothing to adopt");
    }
    if (stores_.record().format_version != kFormatVersion) {
      co_return PermissionDenied("a deployment of format version 1 or 2 is read-only and cannot be adopted");
    }
    const bool enable = maintenance.value_or(false);
    if (stores_.foreign()) LS_CO_TRY(co_await CheckRootsAreUnowned());
    if (stores_.foreign() || enable) LS_CO_TRY(co_await CheckStoresMatch(stores_, context_));
    if (enable) LS_CO_TRY(co_await CheckUrsaCompactorStopped(meta_, context_));
    if (enable && !stores_.record().maintenance) {
      LS_CO_TRY(co_await CheckUrsaHasNoTasks(meta_, context_, "/compact-stream-tasks/"));
      LS_CO_TRY(co_await CheckUrsaHasNoTasks(meta_, context_, "/compact-stream-tasks-dlq/"));
    }
    const Status changed = co_await Change(maintenance);
    if (!changed.ok()) co_return report_.newly_adopted ? HalfDone(changed) : changed;
    co_return report_;
  }

 private:
  Task<Status> Change(std::optional<bool> maintenance) {
    if (stores_.foreign()) LS_CO_TRY(co_await WriteRecord());
    // Leaves the roots as inherited, so the collector audits the objects there before its first deletion.
    const std::string url = stores_.urls().metadata.Location();
    LS_CO_ASSIGN(report_.record, co_await AdoptRoots(meta_, stores_.roots(), context_, url));
    if (maintenance) LS_CO_TRY(co_await SetMaintenance(*maintenance));
    co_return OkStatus();
  }

  Task<Status> CheckRootsAreUnowned() {
    const DeploymentUrls& urls = stores_.urls();
    if (Overlap(urls.wal, urls.compacted)) {
      co_return PreconditionFailed("a deployment whose wal and compacted roots overlap can be read but not adopted");
    }
    for (const std::unique_ptr<Root>& root : stores_.roots()) {
      LS_CO_TRY(co_await root->CheckNotNested(context_, ""));
      LS_CO_ASSIGN(const std::vector<std::string> markers, co_await root->ListMarkers(context_));
      if (markers.empty()) continue;
      const Status taken = PreconditionFailed("the root belongs to another deployment; check the configured URLs");
      co_return co_await root->Blame(context_, taken, markers.front());
    }
    co_return OkStatus();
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
    LS_CO_ASSIGN(VersionedRecord current, co_await RereadDeploymentRecord(meta_, context_));
    report_.record = current.record;
    if (current.record.maintenance == on) co_return OkStatus();
    current.record.maintenance = on;
    current.record.compactor_family = on ? kCompactorFamily : kUrsaFamily;
    LS_CO_ASSIGN(const bool swapped, co_await SwapDeploymentRecord(meta_, context_, current.record, current.version));
    if (!swapped) co_return Indeterminate("the deployment record may not have been changed; run the command again");
    report_.record = current.record;
    report_.maintenance_changed = true;
    co_return OkStatus();
  }

  Runtime& runtime_;
  const OpContext context_;
  DeploymentStores& stores_;
  MetadataStore& meta_;
  AdoptionReport report_;
};

}  // namespace

Task<Status> CheckStoresMatch(DeploymentStores& stores, OpContext context) {
  StoreComparison comparison(stores, std::move(context));
  co_return co_await comparison.Run();
}

Task<Result<AdoptionReport>> AdoptDeployment(Runtime& runtime, OpContext context, DeploymentOptions options,
                                             std::optional<bool> maintenance) {
  if (options.read_only) co_return PermissionDenied("cannot adopt with a read-only configuration");
  options.create = false;
  LS_CO_ASSIGN(const std::unique_ptr<DeploymentStores> stores, co_await DeploymentStores::Open(runtime, options));
  Adoption adoption(runtime, context, *stores);
  const Result<AdoptionReport> report = co_await adoption.Run(maintenance);
  if (!report.ok()) co_return co_await stores->Abandon(report.status());
  LS_CO_TRY(HalfDone(co_await stores->Stop(context)));
  co_return report;
}

}  // namespace lakestream

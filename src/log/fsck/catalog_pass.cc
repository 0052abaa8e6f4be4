#include "log/fsck/catalog_pass.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <limits>
#include <span>
#include <utility>
#include <variant>

#include "format/catalog_records.h"
#include "format/collection_records.h"
#include "format/compaction_record.h"
#include "format/index_key.h"
#include "format/key_bounds.h"
#include "format/log_records.h"
#include "format/metadata_record.h"
#include "log/fsck/offset_check.h"
#include "log/fsck/placement.h"
#include "log/fsck/segment_check.h"
#include "log/fsck/transaction_check.h"
#include "log/staging/staged_keys.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

constexpr std::int32_t kPartitionsAtOnce = 1000;
/// Each record takes several round trips to a remote store.
constexpr std::size_t kRecordsAtOnce = 64;
/// Below these there are no keys but known ones.
constexpr std::array<std::string_view, 11> kFamilies = {
    "/mark-deleted-offsets/", "/stream-write-fences/",      "/stream-write-leases/",
    "/stream-id/",            "/stream-id-generator",       "/streams/",
    "/lakestream/compaction/", "/first-uncompacted-offset/", "/lakestream/compaction-claim/",  "/lakestream/isolated/",
    "/lakestream/gc/"};

/// Records that go with whoever made them.
bool GoesWithItsSession(RecordKind kind) {
  return kind == RecordKind::kWriteLease || kind == RecordKind::kCompactionClaim;
}

/// ok, or why the partition's log id is not bound to it as it should be. `ids`: the log's registration, and the mappings
/// of `names`.
Status CheckBinding(LogId log, const std::array<std::string, 2>& names, const std::vector<ReadAnswer>& ids) {
  const ReadAnswer& registration = ids[0];
  if (!registration) return Corrupt("the log is not registered");
  LS_ASSIGN(const LogRegistrationRecord registered,
            DecodeLogRegistration(registration->value.text(), registration->key));
  if (registered.key && std::ranges::count(names, *registered.key) == 0) {
    return Corrupt("the log is registered under another name").With("name", *registered.key);
  }
  const bool own_name = registered.key ? *registered.key == names[0] : ids[1].has_value();
  const ReadAnswer& mapping = ids[own_name ? 1 : 2];
  if (!mapping) return Corrupt("the name is not mapped to a log id");
  LS_ASSIGN(const LogMappingRecord bound, DecodeLogMapping(mapping->value.text(), mapping->key));
  if (bound.log != log) return Corrupt("the name is mapped to a different log id").With("bound_to", bound.log.value());
  if (bound.tombstone) return Corrupt("the name's log id is retired");
  return OkStatus();
}

/// Of a partition record: ok unless its mapping is of another incarnation, as in another cluster with the same names.
Status CheckIncarnation(const LogMetadataRecord& partition, std::span<const ReadAnswer> mappings) {
  for (const ReadAnswer& mapping : mappings) {
    if (!mapping || !partition.registrant) continue;
    LS_ASSIGN(const LogMappingRecord bound, DecodeLogMapping(mapping->value.text(), mapping->key));
    if (bound.log != partition.log || !bound.incarnation_id) continue;
    if (*bound.incarnation_id != partition.registrant->incarnation_id) {
      return Corrupt("the log id is bound to another incarnation of the stream");
    }
  }
  return OkStatus();
}

/// How long the log was at least when the record was written; nothing where it says that the log is deleted.
std::optional<Offset> ReachOf(const CompactionRecord& record) {
  if (const auto* idle = std::get_if<CompactionIdle>(&record.state)) return idle->next;
  if (const auto* working = std::get_if<CompactionWorking>(&record.state)) return working->range.end;
  if (const auto* installing = std::get_if<CompactionInstalling>(&record.state)) return installing->range.end;
  return std::nullopt;
}

/// Checks one record. Several run concurrently, so each holds back its results until Publish.
class RecordCheck {
 public:
  explicit RecordCheck(FsckJob& job) : job_(job) {}

  Task<Status> Check(const MetadataRecord& record) {
    const RecordKind kind = ClassifyKey(record.key).kind;
    if (record.ephemeral && !GoesWithItsSession(kind) && kind != RecordKind::kUnknown) {
      Report(
          Finding(FindingKind::kLastingRecordInSession).With("record", record.key).With("session", record.session));
    }
    switch (kind) {
      case RecordKind::kTrimMarker:
        return CheckMarker(record);
      case RecordKind::kWriteFence:
        return CheckFence(record);
      case RecordKind::kWriteLease:
        return CheckLease(record);
      case RecordKind::kCompaction:
        return CheckCompaction(record);
      case RecordKind::kCollectionResult:
        return CheckCandidates(record);
      case RecordKind::kCompactionClaim:
        return CheckClaim(record);
      case RecordKind::kStreamConfig:
        return CheckConfig(record);
      case RecordKind::kPartition:
        return CheckPartition(record);
      case RecordKind::kLogRegistration:
        return CheckRegistration(record);
      case RecordKind::kGateway:
        return CheckGatewayOffsets(job_, record, &findings_, &bytes_read_);
      default:
        return CheckAlone(record, kind);
    }
  }

  void Publish() {
    if (log_seen_) job_.SeeLogId(log_seen_->first, log_seen_->second);
    job_.totals.bytes_read += bytes_read_;
    for (const Finding& finding : findings_) job_.Report(finding);
  }

 private:
  void Report(const Finding& finding) { findings_.push_back(finding); }
  void SeeLogId(LogId log, const std::string& key) { log_seen_.emplace(log, key); }

  /// Tells of a record that cannot be read, if there is something to tell.
  void ReportUnreadable(const MetadataRecord& record, const Status& why) {
    if (why.ok()) return;
    Report(Finding(FindingKind::kUnreadableRecord).With("record", record.key).With("why", why.message()));
  }

  /// A record that needs no other one.
  Task<Status> CheckAlone(const MetadataRecord& record, RecordKind kind) {
    if (record.key.starts_with("/lakestream/cursors/")) co_return OkStatus();
    if (record.key.starts_with("/lakestream/maintenance/")) co_return OkStatus();
    if (record.key.starts_with("/lakestream/pins/")) co_return OkStatus();
    if (record.key.starts_with("/lakestream/doctor/")) co_return OkStatus();
    if (record.key.starts_with(kPackOwnerKeyPrefix)) co_return OkStatus();
    if (record.key.starts_with(kStagedKeyPrefix)) {
      if (!MemberOfStagedKey(record.key)) Report(Finding(FindingKind::kMalformedKey).With("key", record.key));
      ReportUnreadable(record, UnframePackMember(record.value, record.key).status());
      co_return OkStatus();
    }
    if (kind == RecordKind::kUnknown) {
      // Ursa accepts names that this project cannot address.
      const bool partition = record.key.starts_with("/streams/") && record.key.contains("-partition-") &&
                             DecodeLogMetadata(record.value.text(), record.key).ok() && !record.value.text().empty();
      const bool ours = !partition && std::any_of(kFamilies.begin(), kFamilies.end(),
                                                  [&](std::string_view family) { return record.key.starts_with(family); });
      Report(Finding(ours ? FindingKind::kMalformedKey : FindingKind::kForeignRecord).With("key", record.key));
      co_return OkStatus();
    }
    ReportUnreadable(record, DescribeRecord(record.key, record.value.span()).damage);
    if (kind == RecordKind::kLogIdMapping) {
      const Result<LogMappingRecord> mapping = DecodeLogMapping(record.value.text(), record.key);
      if (mapping.ok()) SeeLogId(mapping->log, record.key);
    }
    co_return OkStatus();
  }

  Task<Status> CheckMarker(const MetadataRecord& record) {
    const LogId log = *LogOfRecordKey(record.key);
    SeeLogId(log, record.key);
    ReportUnreadable(record, DecodeTrimMarker(record.value.text(), record.key).status());
    return CheckOffsetRecord(job_, log, TrimMarkerKey, &findings_);
  }

  Task<Status> CheckFence(const MetadataRecord& record) {
    const LogId log = *LogOfRecordKey(record.key);
    SeeLogId(log, record.key);
    const std::string registration_key = LogRegistrationKey(log);
    Task<Result<ReadAnswer>> get = job_.Get(Partition::OfKey(registration_key), registration_key);
    LS_CO_ASSIGN(const ReadAnswer registration, co_await get);
    if (!registration) co_return OkStatus();
    const Result<LogRegistrationRecord> registered =
        DecodeLogRegistration(registration->value.text(), registration_key);
    if (!registered.ok() || !registered->key) co_return OkStatus();
    const std::optional<PartitionName> name = ParseLogMappingName(*registered->key);
    if (!name) co_return OkStatus();
    const std::string config_key = StreamConfigKey(name->ns, name->name);
    const std::string partition_key = PartitionKeyOf(name->ns, name->name, name->partition);
    Task<Result<ReadAnswer>> get_partition = job_.Get(Partition::OfKey(partition_key), partition_key);
    LS_CO_ASSIGN(const ReadAnswer partition, co_await get_partition);
    // Read last: a drop changes it before it fences.
    Task<Result<ReadAnswer>> get_config = job_.Get(Partition::OfKey(config_key), config_key);
    LS_CO_ASSIGN(const ReadAnswer config, co_await get_config);
    if (!config || !partition) co_return OkStatus();
    const Result<StreamConfigRecord> stream = DecodeStreamConfig(config->value.text(), config_key);
    const Result<LogMetadataRecord> metadata = DecodeLogMetadata(partition->value.text(), partition_key);
    if (!stream.ok() || !metadata.ok() || stream->state != ProvisioningState::kActive) co_return OkStatus();
    if (metadata->log != log || metadata->deleted || name->partition >= stream->partitions) co_return OkStatus();
    // Deleting a single log through the Log API leaves it fenced and empty.
    LS_CO_ASSIGN(const ReadAnswer last, co_await job_.meta.Floor(job_.context, Partition::OfLog(log), LastIndexKey(log)));
    if (!last || !IsIndexKeyOf(last->key, log)) co_return OkStatus();
    Report(Finding(FindingKind::kFencedLogOfActiveStream)
                    .With("log", log.value())
                    .With("stream", name->ns + "/" + name->name)
                    .With("partition", name->partition));
    co_return OkStatus();
  }

  Task<Status> CheckLease(const MetadataRecord& record) {
    const LogId log = *LogOfRecordKey(record.key);
    SeeLogId(log, record.key);
    const std::string prefix = WriteLeaseKeys(log).first;
    const bool token = record.key.substr(prefix.size()) == record.value.text();
    if (record.ephemeral && token) co_return OkStatus();
    Task<Result<bool>> look = job_.StillStands(Partition::OfLog(log), record.key, record.version);
    LS_CO_ASSIGN(const bool stands, co_await look);
    if (!stands) co_return OkStatus();
    if (!token) ReportUnreadable(record, Corrupt("lease value does not match its token"));
    if (!record.ephemeral) {
      Report(Finding(FindingKind::kLeaseWithoutSession).With("record", record.key).With("log", log.value()));
    }
    co_return OkStatus();
  }

  Task<Status> CheckCompaction(const MetadataRecord& record) {
    const LogId log = *LogOfCompactionRecordKey(record.key);
    SeeLogId(log, record.key);
    const Result<CompactionRecord> compaction = DecodeCompactionRecord(record.value.text(), log);
    ReportUnreadable(record, compaction.status());
    if (!compaction.ok()) co_return OkStatus();
    // The fence last: a log only grows until it has one.
    const Partition partition = Partition::OfLog(log);
    std::vector<ReadRequest> requests;
    requests.push_back(ReadRequest{partition, LastIndexKey(log), KeyComparison::kFloor});
    requests.push_back(ReadRequest{partition, WriteFenceKey(log), KeyComparison::kEqual});
    LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await job_.meta.Read(job_.context, std::move(requests)));
    const bool indexed = answers[0] && IsIndexKeyOf(answers[0]->key, log);
    const Result<IndexKey> last = indexed ? IndexKey::Decode(answers[0]->key) : IndexKey();
    const std::optional<Offset> reach = ReachOf(*compaction);
    if (answers[1] || !last.ok() || (reach && *reach <= last->end)) co_return OkStatus();
    Finding finding(FindingKind::kCompactionRecord);
    finding.With("log", log.value()).With("state", CompactionStateName(*compaction));
    if (reach) finding.With("reaches", reach->value()).With("log_ends", last->end.value());
    Report(finding);
    co_return OkStatus();
  }

  /// Of the result of a pass of collection. Each record of candidates is decoded by itself.
  Task<Status> CheckCandidates(const MetadataRecord& record) {
    const Result<CollectionResultRecord> result = DecodeCollectionResult(record.value.text(), record.key);
    ReportUnreadable(record, result.status());
    const Partition home = Partition::Named(kCollectionPartition);
    for (std::int32_t i = 0; result.ok() && i < result->records; ++i) {
      const std::string key = CandidatesKey(result->pass, i);
      LS_CO_ASSIGN(const ReadAnswer candidates, co_await job_.Get(home, key));
      if (candidates) continue;
      // Only those of the last result have to stay.
      const std::string behind_all = CollectionResultKey(std::numeric_limits<std::int64_t>::max());
      LS_CO_ASSIGN(const ReadAnswer last, co_await job_.meta.Floor(job_.context, home, behind_all));
      if (last && last->key == record.key) Report(Finding(FindingKind::kLostCandidates).With("record", key));
      break;
    }
    co_return OkStatus();
  }

  Task<Status> CheckClaim(const MetadataRecord& record) {
    const LogId log = *LogOfCompactionClaimKey(record.key);
    SeeLogId(log, record.key);
    if (record.ephemeral) co_return OkStatus();
    Task<Result<bool>> look = job_.StillStands(Partition::OfLog(log), record.key, record.version);
    LS_CO_ASSIGN(const bool stands, co_await look);
    if (!stands) co_return OkStatus();
    Report(Finding(FindingKind::kClaimWithoutSession).With("record", record.key).With("log", log.value()));
    co_return OkStatus();
  }

  Task<Status> CheckConfig(const MetadataRecord& record) {
    const Result<StreamConfigRecord> config = DecodeStreamConfig(record.value.text(), record.key);
    ReportUnreadable(record, config.status());
    if (!config.ok()) co_return OkStatus();
    const std::string_view path = std::string_view(record.key).substr(StreamConfigKey("", "").size() - 1);
    const std::string ns(path.substr(0, path.find('/')));
    const std::string name(path.substr(path.find('/') + 1));
    if (config->state == ProvisioningState::kProvisioning) {
      const DeploymentTimes& times = job_.options.times;
      const std::int64_t age_ms = ToMillis(job_.runtime.clock.Wall()) - record.created_ms;
      if (age_ms < ToMillis(times.publish_deadline + times.index_deadline)) co_return OkStatus();
      Report(Finding(FindingKind::kUnfinishedCreation).With("stream", ns + "/" + name));
    }
    if (config->state != ProvisioningState::kActive) co_return OkStatus();
    for (std::int32_t from = 0; from < config->partitions; from += kPartitionsAtOnce) {
      Task<Status> check = CheckPartitions(record, ns, name, from, std::min(config->partitions, from + kPartitionsAtOnce));
      LS_CO_TRY(co_await check);
    }
    co_return OkStatus();
  }

  Task<Status> CheckPartitions(const MetadataRecord& config, std::string ns, std::string name, std::int32_t from,
                               std::int32_t to) {
    std::vector<ReadRequest> requests;
    for (std::int32_t i = from; i < to; ++i) {
      const std::string key = PartitionKeyOf(ns, name, i);
      requests.push_back(ReadRequest{Partition::OfKey(key), key, KeyComparison::kEqual});
    }
    LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await job_.meta.Read(job_.context, std::move(requests)));
    std::vector<std::int32_t> lacking;
    for (std::int32_t i = from; i < to; ++i) {
      const ReadAnswer& answer = answers[static_cast<std::size_t>(i - from)];
      // One that cannot be read is told by itself.
      const Result<LogMetadataRecord> metadata =
          answer ? DecodeLogMetadata(answer->value.text(), answer->key) : LogMetadataRecord();
      if (metadata.ok() && (!metadata->log || metadata->deleted)) lacking.push_back(i);
    }
    if (lacking.empty()) co_return OkStatus();
    // A drop changes the configuration before it removes anything.
    Task<Result<bool>> look = job_.StillStands(Partition::OfKey(config.key), config.key, config.version);
    LS_CO_ASSIGN(const bool stands, co_await look);
    if (!stands) co_return OkStatus();
    for (const std::int32_t partition : lacking) {
      Report(Finding(FindingKind::kStreamLacksPartition)
                      .With("stream", ns + "/" + name)
                      .With("partition", partition));
    }
    co_return OkStatus();
  }

  Task<Status> CheckPartition(const MetadataRecord& record) {
    const Result<LogMetadataRecord> metadata = DecodeLogMetadata(record.value.text(), record.key);
    ReportUnreadable(record, metadata.status());
    if (!metadata.ok() || !metadata->log || metadata->deleted) co_return OkStatus();
    const LogId log = *metadata->log;
    SeeLogId(log, record.key);
    const PartitionName name = *ParsePartitionKey(record.key);
    const std::string config_key = StreamConfigKey(name.ns, name.name);
    const std::string tombstone_key = StreamTombstoneKey(name.ns, name.name);
    const std::string registration_key = LogRegistrationKey(log);
    const std::array<std::string, 2> names = LogMappingNamesOf(name.ns, name.name, name.partition);
    std::vector<ReadRequest> requests;
    requests.push_back(ReadRequest{Partition::OfKey(registration_key), registration_key, KeyComparison::kEqual});
    for (const std::string& mapping_name : names) {
      requests.push_back(ReadRequest{Partition::Named(kLogIdGeneratorKey), LogMappingKey(mapping_name), KeyComparison::kEqual});
    }
    LS_CO_ASSIGN(const std::vector<ReadAnswer> ids, co_await job_.meta.Read(job_.context, std::move(requests)));
    // Read after the ids: a drop, or the undoing of a creation, changes the configuration first and removes this record
    // before it.
    Task<Result<ReadAnswer>> get_tombstone = job_.Get(Partition::OfKey(tombstone_key), tombstone_key);
    LS_CO_ASSIGN(const ReadAnswer tombstone, co_await get_tombstone);
    Task<Result<ReadAnswer>> get_config = job_.Get(Partition::OfKey(config_key), config_key);
    LS_CO_ASSIGN(const ReadAnswer config, co_await get_config);
    Task<Result<bool>> look = job_.StillStands(Partition::OfKey(record.key), record.key, record.version);
    LS_CO_ASSIGN(const bool stands, co_await look);
    if (!stands || (!config && tombstone)) co_return OkStatus();
    if (!config) {
      Report(Finding(FindingKind::kPartitionWithoutStream).With("record", record.key).With("log", log.value()));
      co_return OkStatus();
    }
    const Result<StreamConfigRecord> stream = DecodeStreamConfig(config->value.text(), config_key);
    if (!stream.ok() || stream->state != ProvisioningState::kActive) co_return OkStatus();
    std::int32_t partitions = stream->partitions;
    if (stream->pending_expansion) partitions = std::max(partitions, stream->pending_expansion->target_partitions);
    if (name.partition >= partitions) {
      Report(Finding(FindingKind::kPartitionWithoutStream).With("record", record.key).With("log", log.value()));
      co_return OkStatus();
    }
    Status bound = CheckBinding(log, names, ids);
    if (bound.ok()) bound = CheckIncarnation(*metadata, std::span(ids).subspan(1));
    if (bound.ok()) co_return OkStatus();
    Report(Finding(FindingKind::kLogIdsDisagree)
                    .With("log", log.value())
                    .With("record", record.key)
                    .With("why", bound.message()));
    co_return OkStatus();
  }

  Task<Status> CheckRegistration(const MetadataRecord& record) {
    const LogId log(*ParseDecimal(std::string_view(record.key).substr(LogRegistrationKeys().first.size())));
    SeeLogId(log, record.key);
    const Result<LogRegistrationRecord> registered = DecodeLogRegistration(record.value.text(), record.key);
    ReportUnreadable(record, registered.status());
    if (!registered.ok() || !registered->key) co_return OkStatus();
    const std::string mapping_key = LogMappingKey(*registered->key);
    Task<Result<ReadAnswer>> get = job_.Get(Partition::Named(kLogIdGeneratorKey), mapping_key);
    LS_CO_ASSIGN(const ReadAnswer mapping, co_await get);
    const Result<LogMappingRecord> bound =
        mapping ? DecodeLogMapping(mapping->value.text(), mapping_key) : NotFound("the name is not mapped to a log id");
    // One that cannot be read is told by itself.
    if (bound.status().code() == StatusCode::kCorrupt) co_return OkStatus();
    if (bound.ok() && bound->log == log) co_return co_await CheckHasStream(record, log, *registered->key);
    Task<Result<bool>> look = job_.StillStands(Partition::OfKey(record.key), record.key, record.version);
    LS_CO_ASSIGN(const bool stands, co_await look);
    if (!stands) co_return OkStatus();
    Finding finding(FindingKind::kLogIdsDisagree);
    finding.With("log", log.value()).With("record", record.key);
    Report(bound.ok() ? finding.With("why", "the name is mapped to a different log id").With("bound_to", bound->log.value())
                           : finding.With("why", bound.status().message()));
    co_return OkStatus();
  }

  /// A config is written before its logs are registered, and a tombstone before the config is deleted.
  Task<Status> CheckHasStream(const MetadataRecord& registration, LogId log, std::string mapping_name) {
    const std::optional<PartitionName> name = ParseLogMappingName(mapping_name);
    if (!name) co_return OkStatus();
    // A partition record without a stream is reported by itself.
    const std::array<std::string, 3> keys = {StreamConfigKey(name->ns, name->name), StreamTombstoneKey(name->ns, name->name),
                                             PartitionKeyOf(name->ns, name->name, name->partition)};
    for (const std::string& key : keys) {
      LS_CO_ASSIGN(const ReadAnswer found, co_await job_.Get(Partition::OfKey(key), key));
      if (found) co_return OkStatus();
    }
    Report(Finding(FindingKind::kPartitionWithoutStream).With("record", registration.key).With("log", log.value()));
    co_return OkStatus();
  }

  FsckJob& job_;
  std::vector<Finding> findings_;
  std::uint64_t bytes_read_ = 0;
  std::optional<std::pair<LogId, std::string>> log_seen_;
};

class CatalogPass {
 public:
  explicit CatalogPass(FsckJob& job) : job_(job) {}

  Task<Status> Run() {
    KeyRange range;
    range.from = std::string("/");
    range.to = EndOfSubtree("/");
    std::optional<std::string> cursor = "";
    while (cursor) {
      Task<Result<std::vector<MetadataRecord>>> next = job_.NextPage(range, &cursor);
      LS_CO_ASSIGN(std::vector<MetadataRecord> records, co_await next);
      for (const MetadataRecord& record : records) {
        if (record.key.starts_with("/lakestream/gateway/")) LS_CO_TRY(co_await CheckTransactionRecord(job_, record));
      }
      // The gateway decides where its records are and whether they are ephemeral.
      std::vector<MetadataRecord> with_offsets;
      std::ranges::copy_if(records, std::back_inserter(with_offsets), HasGatewayOffsets);
      job_.totals.records += std::erase_if(
          records, [](const MetadataRecord& record) { return ClassifyKey(record.key).kind == RecordKind::kGateway; });
      Task<Status> places = CheckPlaces(records);
      LS_CO_TRY(co_await places);
      job_.totals.records -= with_offsets.size();
      records.insert(records.end(), with_offsets.begin(), with_offsets.end());
      for (std::size_t from = 0; from < records.size(); from += kRecordsAtOnce) {
        Task<Status> check = CheckRecords(records, from, std::min(records.size(), from + kRecordsAtOnce));
        LS_CO_TRY(co_await check);
      }
    }
    Task<Status> ids = CheckGenerator();
    co_return co_await ids;
  }

 private:
  Task<Status> CheckPlaces(const std::vector<MetadataRecord>& records) {
    std::vector<ReadRequest> requests;
    for (const MetadataRecord& record : records) {
      const KnownKey known = ClassifyKey(record.key);
      // A mark is in every shard.
      if (known.kind == RecordKind::kUnknown || known.kind == RecordKind::kCollectionMark) continue;
      requests.push_back(ReadRequest{Partition::Named(known.partition), record.key, KeyComparison::kEqual});
    }
    const std::vector<ReadRequest> asked = requests;
    LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await job_.meta.Read(job_.context, std::move(requests)));
    for (std::size_t i = 0; i < answers.size(); ++i) {
      if (answers[i]) continue;
      Task<Status> misplaced = CheckMisplaced(job_, asked[i].partition, asked[i].key);
      LS_CO_TRY(co_await misplaced);
    }
    co_return OkStatus();
  }

  Task<Status> CheckRecords(const std::vector<MetadataRecord>& records, std::size_t from, std::size_t to) {
    std::vector<RecordCheck> checks(to - from, RecordCheck(job_));
    std::vector<Task<Status>> tasks;
    for (std::size_t i = from; i < to; ++i) tasks.push_back(checks[i - from].Check(records[i]));
    const std::vector<Status> results = co_await WhenAll(job_.runtime, std::move(tasks));
    for (std::size_t i = 0; i < checks.size(); ++i) {
      ++job_.totals.records;
      checks[i].Publish();
      LS_CO_TRY(results[i]);
    }
    co_return OkStatus();
  }

  Task<Status> CheckGenerator() {
    if (!job_.greatest_log) co_return OkStatus();
    const std::string key(kLogIdGeneratorKey);
    Task<Result<ReadAnswer>> get = job_.Get(Partition::OfKey(key), key);
    LS_CO_ASSIGN(const ReadAnswer generator, co_await get);
    if (generator && job_.greatest_log->value() <= generator->version) co_return OkStatus();
    Finding finding(FindingKind::kLogIdNotGivenOut);
    finding.With("log", job_.greatest_log->value()).With("object", job_.greatest_log_seen_in);
    if (generator) finding.With("given_out", generator->version);
    job_.Report(finding);
    co_return OkStatus();
  }

  FsckJob& job_;
};

}  // namespace

Task<Status> CheckCatalog(FsckJob& job) {
  CatalogPass pass(job);
  Task<Status> run = pass.Run();
  co_return co_await run;
}

}  // namespace lakestream

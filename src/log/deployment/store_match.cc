#include "log/deployment/store_match.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/catalog_records.h"
#include "format/collection_records.h"
#include "format/file_index.h"
#include "log/catalog/binding.h"
#include "log/catalog/catalog_access.h"
#include "log/catalog/catalog_homes.h"
#include "log/catalog/stream_lister.h"
#include "log/collectable.h"
#include "log/fields/log_fields.h"
#include "log/fsck/object_check.h"
#include "log/key_ranges.h"
#include "log/writer/wal_name.h"
#include "meta/first_keys.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

constexpr int kComparedPerPage = 250;
constexpr int kWalObjectsListed = 1000;
constexpr int kMaxMisses = 32;

constexpr std::string_view kWrongCatalog =
    "the catalog and the index do not belong together; set catalog to Ursa's metadataStoreUrl, and metadata to its "
    "oxiaStorageUrl";
constexpr std::string_view kWrongWalRoot =
    "the index references objects that are not in the WAL root; set wal to Ursa's bucket and prefix, and metadata to "
    "its oxiaStorageUrl";

/// Whether two stores belong together. One match of a UUID settles it, because a few misses are normal after trims and
/// crashes. What cannot be parsed is a miss.
class Evidence {
 public:
  bool matched() const { return matched_; }
  bool wanted() const { return !matched_ && misses_ < kMaxMisses; }

  void Add(bool match, const std::string& subject) {
    matched_ = matched_ || match;
    if (!match && misses_++ == 0) example_ = subject;
  }

  /// Passes if there was nothing to compare.
  Status Verdict(std::string_view problem) const {
    return matched_ || misses_ == 0 ? OkStatus() : PreconditionFailed(problem).With("example", example_);
  }

 private:
  bool matched_ = false;
  int misses_ = 0;
  std::string example_;
};

template <class Record>
std::optional<Record> DecodedOrNone(const ReadAnswer& stored,
                                    Result<Record> (*decode)(std::string_view, std::string_view)) {
  if (!stored) return std::nullopt;
  Result<Record> record = decode(stored->value.text(), stored->key);
  return record.ok() ? std::optional(*std::move(record)) : std::nullopt;
}

bool AreOtherIncarnations(const std::optional<std::string>& a, const std::optional<std::string>& b) {
  return a && b && *a != *b;
}

ReadRequest CatalogRead(const std::string& key) { return {CatalogPartition(key), key, KeyComparison::kEqual}; }

/// What the index store and the catalog have about one log.
struct LogInCatalog {
  LogId log;
  std::string registered_as = {};
  std::optional<PartitionName> name = {};
  std::optional<LogMappingRecord> mapping = {};
  ReadAnswer config = {};
  ReadAnswer tombstone = {};
};

class StoreComparison {
 public:
  StoreComparison(MetadataStore& meta, Roots& roots, OpContext context)
      : meta_(meta),
        wal_(roots[0]->unguarded()),
        compacted_(roots[1]->unguarded()),
        homes_(meta),
        context_(std::move(context)) {}

  Task<Result<StoreEvidence>> Run() {
    for (const KeyBounds& bounds : StreamConfigRanges(meta_)) {
      for (auto configs = IterateRecords(meta_, context_, InAllShards(bounds), kComparedPerPage); !configs.done();) {
        LS_CO_ASSIGN(std::vector<MetadataRecord> page, co_await configs.NextPage());
        LS_CO_TRY(co_await CompareStreams(std::move(page)));
      }
    }
    LS_CO_TRY(co_await CompareAllLogs());
    LS_CO_TRY(ursa_streams_.Verdict(kWrongCatalog));
    LS_CO_TRY(wal_objects_.Verdict(kWrongWalRoot));
    LS_CO_TRY(
        ursa_files_.Verdict("the index references files that are not in the compacted root; set compacted to Ursa's "
                            "compactionBucket and compactionPrefix"));
    LS_CO_TRY(
        own_files_.Verdict("the files that Lakestream has repacked are not in the compacted root; if it wrote them to "
                           "another root, move them to Ursa's under the same keys"));
    LS_CO_TRY(co_await SampleWalRoot());
    co_return StoreEvidence{.catalog = ursa_streams_.matched() || own_streams_matched_,
                            .wal = wal_objects_.matched(),
                            .compacted = ursa_files_.matched() || own_files_.matched()};
  }

 private:
  /// Log IDs coincide between clusters, so maintenance of a foreign stream would delete another stream's records. A
  /// mapping is written before its partition's record and outlives it, so no race explains a difference.
  Task<Status> CompareStreams(std::vector<MetadataRecord> configs) {
    std::vector<std::pair<std::string, std::optional<std::string>>> incarnations;
    std::vector<ReadRequest> partition_reads;
    std::vector<ReadRequest> mapping_reads;
    for (const MetadataRecord& stored : configs) {
      const std::optional<StreamIdentifier> id = ParseStreamConfigKey(stored.key);
      if (!id) continue;
      const std::optional<StreamConfigRecord> config = DecodedOrNone(stored, DecodeStreamConfig);
      if (!config) ursa_streams_.Add(false, stored.key);
      if (!config || config->state != ProvisioningState::kActive) continue;
      incarnations.emplace_back(stored.key, config->incarnation_id);
      partition_reads.push_back(CatalogRead(PartitionKeyOf(id->ns, id->name, 0)));
      std::ranges::move(MappingReads(*id, 0), std::back_inserter(mapping_reads));
    }
    if (incarnations.empty()) co_return OkStatus();
    LS_CO_ASSIGN(const std::vector<ReadAnswer> partitions, co_await meta_.Read(context_, std::move(partition_reads)));
    LS_CO_ASSIGN(const std::vector<ReadAnswer> mappings, co_await meta_.Read(context_, std::move(mapping_reads)));
    for (std::size_t i = 0; i < incarnations.size(); ++i) {
      const auto& [key, incarnation] = incarnations[i];
      const std::optional<LogMetadataRecord> partition = DecodedOrNone(partitions[i], DecodeLogMetadata);
      if (!partition || !partition->log || partition->deleted) {
        ursa_streams_.Add(false, key);
        continue;
      }
      bool mapped = false;
      for (const std::size_t form : {0UZ, 1UZ}) {
        const std::optional<LogMappingRecord> mapping = DecodedOrNone(mappings[2 * i + form], DecodeLogMapping);
        mapped |=
            mapping && mapping->log == partition->log && !AreOtherIncarnations(mapping->incarnation_id, incarnation);
      }
      if (!mapped) co_return PreconditionFailed(kWrongCatalog).With("example", key);
    }
    co_return OkStatus();
  }

  Task<Status> CompareAllLogs() {
    const KeyRange registrations = InAllShards(LogRegistrationKeys());
    for (auto keys = IterateKeys(meta_, context_, registrations, kComparedPerPage); !keys.done();) {
      LS_CO_ASSIGN(const std::vector<std::string> page, co_await keys.NextPage());
      std::vector<LogId> logs;
      for (const std::string& key : page) {
        const std::optional<std::int64_t> id = ParseDecimal(std::string_view(key).substr(registrations.from.size()));
        if (id) logs.emplace_back(*id);
        if (!id) ursa_streams_.Add(false, key);
      }
      LS_CO_TRY(co_await CompareLogs(std::move(logs)));
    }
    // Another release of Ursa may register its logs elsewhere.
    const KeyRange index = InAllShards(MarkedIndexKeys());
    LS_CO_ASSIGN(const std::vector<std::string> keys, co_await FirstKeys(meta_, context_, index, kComparedPerPage));
    std::vector<LogId> indexed;
    for (const std::string& key : keys) {
      const Result<IndexKey> decoded = IndexKey::Decode(key);
      if (decoded.ok() && (indexed.empty() || indexed.back() != decoded->log)) indexed.push_back(decoded->log);
    }
    co_return co_await CompareLogs(std::move(indexed));
  }

  Task<Result<std::vector<LogInCatalog>>> LookUp(const std::vector<LogId>& ids) {
    std::vector<ReadRequest> reads;
    reads.reserve(ids.size());
    for (const LogId log : ids) reads.push_back(CatalogRead(LogRegistrationKey(log)));
    LS_CO_ASSIGN(const std::vector<ReadAnswer> registrations, co_await meta_.Read(context_, reads));
    reads.clear();
    std::vector<LogInCatalog> logs;
    for (std::size_t i = 0; i < ids.size(); ++i) {
      LogInCatalog& log = logs.emplace_back(ids[i]);
      const std::optional<LogRegistrationRecord> registration = DecodedOrNone(registrations[i], DecodeLogRegistration);
      if (registration) log.registered_as = registration->key.value_or("");
      log.name = ParseLogMappingName(log.registered_as);
      if (!log.name) continue;
      reads.push_back({MappingPartition(), LogMappingKey(log.registered_as), KeyComparison::kEqual});
      reads.push_back(CatalogRead(StreamConfigKey(log.name->ns, log.name->name)));
      reads.push_back(CatalogRead(StreamTombstoneKey(log.name->ns, log.name->name)));
    }
    if (reads.empty()) co_return logs;
    LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await meta_.Read(context_, std::move(reads)));
    auto answer = answers.begin();
    for (LogInCatalog& log : logs) {
      if (!log.name) continue;
      log.mapping = DecodedOrNone(*answer++, DecodeLogMapping);
      log.config = *answer++;
      log.tombstone = *answer++;
    }
    co_return logs;
  }

  Task<Status> CompareLogs(std::vector<LogId> ids) {
    if (ids.empty()) co_return OkStatus();
    LS_CO_ASSIGN(const std::vector<LogInCatalog> logs, co_await LookUp(ids));
    // The fences are read last, because a drop writes them before it removes anything.
    const LogQuery ends(FirstIndexKey, LastIndexKey, TrimMarkerKey, WriteFenceKey);
    LS_CO_ASSIGN(const std::vector<LogFields> fields, co_await ReadLogFields(meta_, context_, ids, ends));
    std::map<LogId, Offset> markers;
    for (const LogFields& log : fields) markers[log.log()] = log.trim_marker().ok() ? *log.trim_marker() : Offset(0);
    // Compaction may have begun after trimmed RAW records.
    LogQuery untrimmed(FirstIndexKey);
    untrimmed.first_after = [&markers](LogId log) { return markers.at(log); };
    LS_CO_ASSIGN(const std::vector<LogFields> kept, co_await ReadLogFields(meta_, context_, ids, untrimmed));
    for (std::size_t i = 0; i < ids.size(); ++i) {
      if (fields[i].fenced()) continue;
      LS_CO_TRY(CompareWithStream(logs[i]));
      const std::array<ReadAnswer, 3> records = {fields[i].stored(LastIndexKey), kept[i].stored(FirstIndexKey),
                                                 fields[i].stored(FirstIndexKey)};
      for (const ReadAnswer& record : records) {
        if (record) LS_CO_TRY(co_await SampleRecord(ids[i], *record));
      }
    }
    co_return OkStatus();
  }

  /// Streams that Lakestream created prove nothing about Ursa's, because they went to whichever catalog was configured.
  Status CompareWithStream(const LogInCatalog& log) {
    const std::string key = LogRegistrationKey(log.log);
    const bool own_name = IsOwnMappingName(log.registered_as);
    if (own_name && !log.config && !log.tombstone) {
      return PreconditionFailed(
                 "the catalog lacks a stream that Lakestream created; set catalog to Ursa's metadataStoreUrl, and if "
                 "the stream is in another catalog, copy its records below /admin/streams/ and /streams/ from there")
          .With("log", log.registered_as);
    }
    const std::optional<StreamConfigRecord> stream =
        DecodedOrNone(log.config ? log.config : log.tombstone, DecodeStreamConfig);
    if (stream && log.mapping && AreOtherIncarnations(stream->incarnation_id, log.mapping->incarnation_id)) {
      return PreconditionFailed(kWrongCatalog).With("example", key);
    }
    const bool match = stream && log.mapping && stream->incarnation_id == log.mapping->incarnation_id;
    if (own_name || (stream && IsOwnStream(*stream))) {
      own_streams_matched_ |= match;
    } else {
      ursa_streams_.Add(match, key);
    }
    return OkStatus();
  }

  Task<Status> SampleRecord(LogId log, MetadataRecord record) {
    LS_CO_ASSIGN(const EntryIndexValue index, DecodeEntryIndex(record.value.span(), record.key));
    if (index.file_type == FileType::kRaw) co_return co_await SampleObject(wal_, index.location, wal_objects_);
    LS_CO_ASSIGN(const FileIndex files, FileIndexOf(index, record.key));
    const std::string& name = files.files.back().name;
    Evidence& evidence = name.starts_with(kOwnFilePrefix) ? own_files_ : ursa_files_;
    if (!evidence.wanted()) co_return OkStatus();
    const Result<LogHome> home = co_await homes_.Find(context_, log);
    if (home.ok()) co_return co_await SampleObject(compacted_, home->PathOf(name), evidence);
    if (home.status().code() != StatusCode::kNotFound) co_return home.status();
    evidence.Add(false, record.key);
    co_return OkStatus();
  }

  Task<Status> SampleObject(ObjectStore& store, std::string key, Evidence& evidence) {
    if (!evidence.wanted()) co_return OkStatus();
    const Status head = (co_await store.Head(context_, key)).status();
    if (head.code() != StatusCode::kNotFound) LS_CO_TRY(head);
    evidence.Add(head.ok(), key);
    co_return OkStatus();
  }

  /// The other direction, which matters if the index has no RAW records. Log IDs can only refute a match.
  Task<Status> SampleWalRoot() {
    LS_CO_ASSIGN(const ListPage page, co_await wal_.List(context_, "", "", kWalObjectsListed));
    Evidence logs;
    for (auto object = page.objects.rbegin(); object != page.objects.rend() && logs.wanted(); ++object) {
      const Result<WalHeader> header = co_await FetchWalHeader(wal_, context_, object->key, object->size);
      const StatusCode code = header.status().code();
      if (code == StatusCode::kCorrupt && IsWalObjectName(object->key)) logs.Add(false, object->key);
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
  Evidence ursa_streams_;
  bool own_streams_matched_ = false;
  Evidence wal_objects_;
  Evidence ursa_files_;
  Evidence own_files_;
};

}  // namespace

Task<Result<StoreEvidence>> CheckStoresMatch(MetadataStore& meta, Roots& roots, OpContext context) {
  StoreComparison comparison(meta, roots, std::move(context));
  co_return co_await comparison.Run();
}

}  // namespace lakestream

#include "log/catalog/dropped_topics.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/bucket_service.h"
#include "base/logging.h"
#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/compression/compression.h"
#include "codec/crc32c.h"
#include "format/cleaning_record.h"
#include "format/deployment_record.h"
#include "format/key_bounds.h"
#include "format/mirror_marks.h"
#include "log/catalog/binding.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr const char* kDroppedPartition = "/lakestream/gateway/dropped/";
constexpr const char* kDroppedLogPrefix = "/lakestream/gateway/dropped/log-";
constexpr const char* kDroppedTopicPrefix = "/lakestream/gateway/dropped/topic-";
constexpr std::int32_t kSavedLogVersion = 1;
constexpr std::size_t kMaxSavedLogBytes = std::size_t{3} << 20U;
constexpr std::uint64_t kMaxLoadedLogBytes = std::uint64_t{1} << 30U;
constexpr int kDroppedTopicsPerPage = 200;

Partition DroppedHome() { return Partition::Named(kDroppedPartition); }
KeyRange DroppedRange(const std::string& prefix) { return {DroppedHome(), prefix, prefix + std::string(kAfterNames)}; }
std::string SavedLogKey(LogId log) { return kDroppedLogPrefix + log.ToString(); }
std::string DropMarkerKey(LogId log) { return GatewayLogKey(log, "dropping"); }

Task<Status> RunDropSteps(Runtime& runtime, std::size_t count, std::function<Task<Status>(std::size_t)> step) {
  for (std::size_t next = 0; next < count;) {
    std::vector<Task<Status>> tasks;
    while (next < count && std::ssize(tasks) < kPartitionsAtOnce) tasks.push_back(step(next++));
    const std::vector<Status> results = co_await WhenAll(runtime, std::move(tasks));
    for (const Status& status : results) LS_CO_TRY(status);
  }
  co_return OkStatus();
}

std::string EncodeDroppedTopic(const StreamMetadata& stream) {
  JsonValue logs = JsonValue::Array();
  for (const LogId log : stream.logs) logs.Append(JsonValue::Int(log.value()));
  JsonValue json = ToJson({{"namespace", stream.id.ns}, {"name", stream.id.name}});
  json.Add("logs", std::move(logs));
  json.Add("properties", ToJson(StringMap(stream.properties.begin(), stream.properties.end())));
  return DumpJson(json);
}

Result<StreamMetadata> DecodeDroppedTopic(const MetadataRecord& record) {
  StreamMetadata stream;
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(record.value.text(), record.key));
  LS_ASSIGN(stream.id.ns, fields.TakeString("namespace"));
  LS_ASSIGN(stream.id.name, fields.TakeString("name"));
  if (!CheckStreamName(stream.id.ns, stream.id.name).ok() || !IsTopicStreamName(stream.id.name)) {
    return fields.Fail("this is not the name of a topic", "name");
  }
  LS_ASSIGN(const std::vector<JsonValue> logs, fields.TakeArray("logs"));
  for (const JsonValue& log : logs) {
    if (log.kind != JsonValue::Kind::kInt || log.integer < 0) return fields.Fail("a log ID is malformed", "logs");
    stream.logs.emplace_back(log.integer);
  }
  if (logs.empty()) return fields.Fail("the topic has no logs", "logs");
  LS_ASSIGN(const StringMap properties, fields.TakeStringMap("properties"));
  stream.properties.insert(properties.begin(), properties.end());
  return stream;
}

/// In a folder, the objects are gone within minutes. Recovery also needs mirrors.
Task<Result<bool>> SupportsRecovery(MetadataStore& meta, OpContext context) {
  if (!meta.capabilities().guarded_writes) co_return false;
  const std::string key(kDeploymentKey);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(std::move(context), Partition::OfKey(key), key));
  if (!stored) co_return false;
  LS_CO_ASSIGN(const DeploymentRecord record, DecodeDeploymentRecord(stored->value.text()));
  co_return record.mirrors && !record.adopted && IsBucketUrl(record.wal_root) && IsBucketUrl(record.compacted_root);
}

Task<Status> SaveTopicAndMarkLogs(CatalogAccess access, OpContext context, StreamIdentifier id) {
  LS_CO_ASSIGN(const bool supported, co_await SupportsRecovery(access.meta(), context));
  if (!supported) co_return OkStatus();
  CatalogStore catalog(access.runtime(), access.meta());
  const Result<StreamMetadata> stream = co_await catalog.LoadStream(context, id);
  if (stream.status().code() == StatusCode::kNotFound) co_return OkStatus();
  LS_CO_TRY(stream.status());
  const auto binding = stream->properties.find(std::string(kBindingProperty));
  if (binding == stream->properties.end() || binding->second != BindingName(Binding::kKafka)) co_return OkStatus();
  // An abandoned recovery would be listed beside its own source.
  const auto origin = stream->properties.find(std::string(kMirrorProperty));
  if (origin != stream->properties.end() && IsOfRecovery(origin->second)) co_return OkStatus();

  const std::string key = kDroppedTopicPrefix + stream->logs.front().ToString();
  const Buffer value(EncodeDroppedTopic(*stream));
  const std::function<Task<Status>()> put = [&]() -> Task<Status> {
    co_return (co_await access.meta().Put(context, DroppedHome(), key, value)).status();
  };
  LS_CO_TRY(co_await UntilAnswered(access.runtime(), context, put));
  const std::function<Task<Status>(std::size_t)> mark = [&](std::size_t i) -> Task<Status> {
    const LogId log = stream->logs[i];
    co_return (co_await access.CreateOrRead(context, Partition::OfLog(log), DropMarkerKey(log), "")).status();
  };
  co_return co_await RunDropSteps(access.runtime(), stream->logs.size(), mark);
}

/// Adds a zstd frame for each page, so that memory and the time between two awaits stay bounded.
Task<Status> AppendSavedRange(MetadataStore& meta, OpContext context, KeyRange range, std::string* frames) {
  for (auto records = IterateRecords(meta, std::move(context), std::move(range)); !records.done();) {
    LS_CO_ASSIGN(const std::vector<MetadataRecord> page, co_await records.NextPage());
    std::string plain;
    for (const MetadataRecord& record : page) {
      AppendVarint(plain, record.key.size());
      plain += record.key;
      AppendVarint(plain, record.value.size());
      plain += record.value.text();
    }
    if (!plain.empty()) LS_CO_TRY(Compress(Compression::kZstd, AsBytes(plain), frames));
    if (frames->size() > kMaxSavedLogBytes) co_return ResourceExhausted("its index exceeds 3 MiB after compression");
  }
  co_return OkStatus();
}

/// In the order in which readers need them: a record never refers to more than the later ones have.
std::vector<KeyRange> RangesToSave(LogId log) {
  std::vector<KeyRange> ranges = {IndexRangeOf(log)};
  for (const std::string& key : {TrimMarkerKey(log), LogStartKey(log), CleaningKey(log), LedgerKey(log)}) {
    ranges.push_back({Partition::OfLog(log), key, key + "!"});
  }
  ranges.push_back({Partition::OfLog(log), HiddenPageKey(log, 0), HiddenPageKey(log, kMaxSerials)});
  return ranges;
}

Task<Status> SaveMarkedLog(CatalogAccess access, OpContext context, LogId log) {
  MetadataStore& meta = access.meta();
  const Partition partition = Partition::OfLog(log);
  LS_CO_ASSIGN(const ReadAnswer wanted, co_await meta.Get(context, partition, DropMarkerKey(log)));
  if (!wanted) co_return OkStatus();
  std::string frames;
  const std::vector<KeyRange> ranges = RangesToSave(log);
  for (const KeyRange& range : ranges) LS_CO_TRY(co_await AppendSavedRange(meta, context, range, &frames));
  // Another purge deletes the ledger before the index, which would expose aborted records. The marker is deleted with
  // the ledger, and one that is older than the fence cannot have been written again since.
  LS_CO_ASSIGN(const ReadAnswer marker, co_await meta.Get(context, partition, DropMarkerKey(log)));
  LS_CO_ASSIGN(const ReadAnswer fence, co_await meta.Get(context, partition, WriteFenceKey(log)));
  if (!marker || !fence || marker->version >= fence->version) co_return OkStatus();
  std::string value;
  AppendInt32(value, kSavedLogVersion);
  AppendInt32(value, static_cast<std::int32_t>(Crc32c(AsBytes(frames))));
  co_return (co_await access.CreateOrRead(context, DroppedHome(), SavedLogKey(log), value + frames)).status();
}

Status VisitSavedLog(const MetadataRecord& saved, const SavedRecordVisitor& visit) {
  ByteReader header(saved.value.span(), saved.key);
  LS_ASSIGN(const std::int32_t version, header.ReadInt32("version"));
  if (version != kSavedLogVersion) return Unimplemented("a later release has saved the log").With("object", saved.key);
  LS_ASSIGN(const std::int32_t checksum, header.ReadInt32("checksum"));
  LS_ASSIGN(const ByteSpan frames, header.ReadBytes(header.remaining(), "records"));
  if (static_cast<std::int32_t>(Crc32c(frames)) != checksum) return header.Fail("wrong checksum", "checksum");
  if (frames.empty()) return OkStatus();
  LS_ASSIGN(const Buffer plain, Decompress(Compression::kZstd, frames, kMaxLoadedLogBytes));
  for (ByteReader records(plain.span(), saved.key); !records.done();) {
    LS_ASSIGN(const std::uint64_t key_size, records.ReadVarint64("key_size"));
    LS_ASSIGN(const ByteSpan key, records.ReadBytes(key_size, "key"));
    LS_ASSIGN(const std::uint64_t value_size, records.ReadVarint64("value_size"));
    LS_ASSIGN(const ByteSpan value, records.ReadBytes(value_size, "value"));
    visit(AsText(key), AsText(value));
  }
  return OkStatus();
}

}  // namespace

Task<void> SaveDroppedTopic(CatalogAccess access, OpContext context, StreamIdentifier id) {
  const Status saved = co_await SaveTopicAndMarkLogs(access, std::move(context), id);
  if (saved.ok()) co_return;
  LogMessage(LogLevel::kWarning, "the topic may not be recoverable after its drop",
             saved.With("stream", id.ToString()));
}

Task<void> SaveDroppedLog(CatalogAccess access, OpContext context, LogId log) {
  const Status saved = co_await SaveMarkedLog(access, std::move(context), log);
  if (saved.ok()) co_return;
  LogMessage(LogLevel::kWarning, "a dropped partition may not be recoverable", saved.With("log", log.value()));
}

Task<Result<std::vector<DroppedTopic>>> ListDroppedTopics(MetadataStore& meta, OpContext context) {
  std::vector<DroppedTopic> topics;
  const KeyRange range = DroppedRange(kDroppedTopicPrefix);
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, context, range, kDroppedTopicsPerPage)) {
    DroppedTopic& topic = topics.emplace_back();
    topic.key = record.key;
    topic.since_ms = record.created_ms;
    Result<StreamMetadata> stream = DecodeDroppedTopic(record);
    if (!stream.ok()) {
      LogMessage(LogLevel::kWarning, "a dropped topic cannot be recovered", stream.status());
      continue;
    }
    topic.stream = *std::move(stream);
    const std::string key = StreamTombstoneKey(topic.stream.id.ns, topic.stream.id.name);
    LS_CO_ASSIGN(const ReadAnswer tombstone, co_await meta.Get(context, CatalogPartition(key), key));
    topic.dropped = tombstone.has_value();
    if (tombstone) topic.since_ms = tombstone->created_ms;
  }
  std::ranges::stable_sort(topics, std::less(), &DroppedTopic::since_ms);
  co_return topics;
}

Task<Status> LoadDroppedLog(MetadataStore& meta, OpContext context, LogId log, SavedRecordVisitor visit) {
  LS_CO_ASSIGN(const ReadAnswer saved, co_await meta.Get(std::move(context), DroppedHome(), SavedLogKey(log)));
  co_return saved ? VisitSavedLog(*saved, visit) : NotFound("the drop did not save the partition");
}

Task<Result<std::vector<DroppedTopic>>> RemoveDroppedTopics(CatalogAccess access, OpContext context,
                                                            std::function<bool(const DroppedTopic&)> chosen) {
  std::vector<DroppedTopic> removed;
  // A topic is saved before its logs, so a log that is listed before its topic is found missing is an orphan.
  auto listing = IterateKeys(access.meta(), context, DroppedRange(kDroppedPartition));
  LS_CO_ASSIGN(const std::vector<std::string> listed, co_await listing.Collect());
  if (listed.empty()) co_return removed;
  std::set<std::string> logs;
  for (const std::string& key : listed) {
    if (key.starts_with(kDroppedLogPrefix)) logs.insert(key);
  }
  LS_CO_ASSIGN(std::vector<DroppedTopic> topics, co_await ListDroppedTopics(access.meta(), context));
  std::vector<std::string> keys;
  for (DroppedTopic& topic : topics) {
    if (chosen(topic)) {
      keys.push_back(topic.key);
      removed.push_back(std::move(topic));
      continue;
    }
    for (const LogId log : topic.stream.logs) logs.erase(SavedLogKey(log));
  }
  const std::function<Task<Status>(std::size_t)> remove = [&](std::size_t i) {
    return access.Remove(context, DroppedHome(), keys[i]);
  };
  // The topics first, so that none is listed with only some of its partitions.
  LS_CO_TRY(co_await RunDropSteps(access.runtime(), keys.size(), remove));
  keys.assign(logs.begin(), logs.end());
  LS_CO_TRY(co_await RunDropSteps(access.runtime(), keys.size(), remove));
  co_return removed;
}

}  // namespace lakestream

#include "log/catalog/stream_drop.h"

#include <algorithm>
#include <utility>

#include "base/half_done.h"
#include "base/invariant.h"
#include "base/try.h"
#include "log/catalog/binding.h"
#include "log/catalog/dropped_topics.h"
#include "log/isolation/isolation.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

/// The owner that Ursa assumes for a mapping in the older, decimal form. Its parser requires an owner.
constexpr std::string_view kLegacyOwner = "__legacy__";

StreamConfigRecord Tombstone() {
  StreamConfigRecord record;
  record.SetPartitions(0);
  record.state = ProvisioningState::kDropped;
  record.purge_requested = true;
  return record;
}

/// The config under a new owner, so that nobody who read it before can go on with what he does. A growth that is
/// under way counts as done: its logs may be there.
StreamConfigRecord TakenOver(StreamConfigRecord record, Random& random) {
  // If Ursa began the drop, the source already identifies the owner of the partitions.
  if (record.state != ProvisioningState::kAborting) {
    record.metadata_source_owner_token = record.owner_token;
    record.metadata_source_generation = record.owner_generation;
  }
  // Ursa rejects an owner without an incarnation.
  if (!record.incarnation_id) record.incarnation_id = kLegacyOwner;
  record.owner_token = random.Uuid();
  record.owner_generation = record.owner_generation.value_or(0) + 1;
  if (record.pending_expansion) {
    record.SetPartitions(std::max(record.partitions, record.pending_expansion->target_partitions));
  }
  record.pending_expansion.reset();
  record.state = ProvisioningState::kAborting;
  record.purge_requested = true;
  return record;
}

/// Release 646c76b marked a drop in progress as DROPPED.
bool IsTakenOver(const StreamConfigRecord& record) {
  if (record.state == ProvisioningState::kDropped) return true;
  return record.state == ProvisioningState::kAborting && record.purge_requested && !record.pending_expansion;
}

}  // namespace

Task<Result<StreamDropped>> StreamDrop::Run(OpContext context) {
  if (IsTopicStreamName(id_.name)) co_await SaveDroppedTopic(access_, context, id_);
  Task<Status> put = PutTombstone(context);
  LS_CO_TRY(co_await put);
  Task<Result<StreamDropped>> finish = Finish(context);
  Result<StreamDropped> finished = co_await finish;
  if (finished.ok()) co_return finished;
  co_return HalfDone(finished.status()).With("dropped", id_.ToString());
}

Task<Status> StreamDrop::PutTombstone(OpContext context) {
  const std::string key = StreamTombstoneKey(id_.ns, id_.name);
  for (int attempt = 0; attempt < kMaxCatalogAttempts; ++attempt) {
    Task<Status> pause = PauseBefore(access_.runtime(), context, attempt);
    LS_CO_TRY(co_await pause);
    LS_CO_ASSIGN(std::string value, EncodeStreamConfig(Tombstone()));
    Task<Result<std::string>> put = access_.CreateOrRead(context, CatalogPartition(key), key, std::move(value));
    LS_CO_ASSIGN(const std::string stored, co_await put);
    LS_CO_ASSIGN(StreamConfigRecord record, DecodeStreamConfig(stored, key));
    if (record.purge_requested) co_return OkStatus();
    // Another program dropped it and left its records.
    LS_CO_ASSIGN(const ReadAnswer now, co_await access_.meta().Get(context, CatalogPartition(key), key));
    if (!now || now->value.text() != stored) continue;
    record.purge_requested = true;
    LS_CO_ASSIGN(std::string purged, EncodeStreamConfig(record));
    Task<Result<SwapOutcome>> swap =
        access_.Swap(context, CatalogPartition(key), key, std::move(purged), now->version);
    LS_CO_ASSIGN(const SwapOutcome swapped, co_await swap);
    if (swapped == SwapOutcome::kUnknown) {
      co_return Indeterminate("the outcome is unknown, and the tombstone has been changed since")
          .With("stream", id_.ToString());
    }
  }
  co_return Unavailable("the stream is being dropped concurrently; try again").With("stream", id_.ToString());
}

Task<Result<StreamDropped>> StreamDrop::Finish(OpContext context) {
  StreamDropped dropped;
  for (int attempt = 0; attempt < kMaxCatalogAttempts; ++attempt) {
    Task<Status> pause = PauseBefore(access_.runtime(), context, attempt);
    LS_CO_TRY(co_await pause);
    Task<Result<std::optional<StoredConfig>>> read = access_.ReadConfig(context, id_);
    LS_CO_ASSIGN(std::optional<StoredConfig> config, co_await read);
    if (!config) co_return dropped;
    dropped.found = true;
    if (!IsTakenOver(config->record)) {
      Task<Result<SwapOutcome>> mark = MarkDropped(context, &*config);
      LS_CO_ASSIGN(const SwapOutcome marked, co_await mark);
      if (marked != SwapOutcome::kDone) continue;
    }
    LS_INVARIANT(IsTakenOver(config->record), "a stream is marked as dropped before its logs are deleted");
    dropped.partitions = config->record.partitions;
    const std::string key = StreamConfigKey(id_.ns, id_.name);
    Task<Status> deletion = DeleteLogs(context, config->record.partitions);
    const Status deleted = co_await deletion;
    LS_CO_TRY(deleted);
    Task<Status> removal = access_.Remove(context, CatalogPartition(key), key);
    LS_CO_TRY(co_await removal);
    co_return dropped;
  }
  co_return Unavailable("the stream is being changed concurrently; try again").With("stream", id_.ToString());
}

Task<Result<SwapOutcome>> StreamDrop::MarkDropped(OpContext context, StoredConfig* config) {
  config->record = TakenOver(std::move(config->record), access_.runtime().random);
  Task<Result<SwapOutcome>> swap = access_.SwapConfig(std::move(context), id_, config->record, config->version);
  co_return co_await swap;
}

/// Fences all logs before it waits for the first: their holders notice side by side. What fails of one partition keeps
/// none of the others.
Task<Status> StreamDrop::DeleteLogs(OpContext context, std::int32_t partitions) {
  for (std::int32_t from = 0; from < partitions; from += kPartitionsAtOnce) {
    std::vector<Task<Status>> tasks;
    for (std::int32_t i = from; i < std::min(partitions, from + kPartitionsAtOnce); ++i) {
      tasks.push_back(FencePartition(context, i));
    }
    const std::vector<Status> fenced = co_await WhenAll(access_.runtime(), std::move(tasks));
    for (const Status& status : fenced) LS_CO_TRY(status);
  }
  Status first;
  for (std::int32_t from = 0; from < partitions; from += kPartitionsAtOnce) {
    std::vector<Task<Result<Found>>> tasks;
    for (std::int32_t i = from; i < std::min(partitions, from + kPartitionsAtOnce); ++i) {
      tasks.push_back(DropPartition(context, i));
    }
    const std::vector<Result<Found>> gone = co_await WhenAll(access_.runtime(), std::move(tasks));
    for (const Result<Found>& one : gone) {
      if (first.ok()) first = one.status();
    }
  }
  co_return first;
}

Task<Status> StreamDrop::FencePartition(OpContext context, std::int32_t partition) {
  Task<Result<Names>> read = ReadNames(context, partition);
  LS_CO_ASSIGN(const Names names, co_await read);
  for (const LogId log : names.logs) {
    LogDeletion deletion(access_, log);
    Task<Status> fence = deletion.Fence(context);
    LS_CO_TRY(co_await fence);
  }
  co_return OkStatus();
}

/// By the mapping of its name, and by its record: either may be missing, of a creation or a drop that was cut short.
Task<Result<StreamDrop::Names>> StreamDrop::ReadNames(OpContext context, std::int32_t partition) {
  const std::string record_key = PartitionKeyOf(id_.ns, id_.name, partition);
  Names names;
  LS_CO_ASSIGN(const std::vector<ReadAnswer> mappings, co_await access_.meta().Read(context, MappingReads(id_, partition)));
  LS_CO_ASSIGN(names.record, co_await access_.meta().Get(context, CatalogPartition(record_key), record_key));
  for (const ReadAnswer& mapping : mappings) {
    if (!mapping) continue;
    LS_CO_ASSIGN(const LogMappingRecord decoded, DecodeLogMapping(mapping->value.text(), mapping->key));
    names.mappings.push_back(Mapping{*mapping, decoded});
    if (decoded.log.value() >= 0) names.logs.push_back(decoded.log);
  }
  if (names.record) {
    LS_CO_ASSIGN(const LogMetadataRecord record, DecodeLogMetadata(names.record->value.text(), record_key));
    if (record.log && std::find(names.logs.begin(), names.logs.end(), *record.log) == names.logs.end()) {
      names.logs.push_back(*record.log);
    }
  }
  co_return names;
}

Task<Result<StreamDrop::Found>> StreamDrop::DropPartition(OpContext context, std::int32_t partition) {
  Task<Result<Names>> read = ReadNames(context, partition);
  LS_CO_ASSIGN(Names names, co_await read);
  Task<Result<Found>> deletion = DeleteNamed(context, names);
  LS_CO_ASSIGN(const Found found, co_await deletion);
  // The mapping says from now on that the log's records were deleted: whatever is there later came late.
  for (const Mapping& mapping : names.mappings) LS_CO_TRY(co_await ForgetMapping(context, mapping));
  if (!names.record) co_return found;
  const std::string key = PartitionKeyOf(id_.ns, id_.name, partition);
  Task<Status> removal = access_.Remove(context, CatalogPartition(key), key);
  LS_CO_TRY(co_await removal);
  co_return found == Found::kNothing ? Found::kRest : found;
}

Task<Result<StreamDrop::Found>> StreamDrop::DeleteNamed(OpContext context, Names names) {
  Found found = Found::kNothing;
  for (const LogId log : names.logs) {
    const auto is_forgotten = [log](const Mapping& one) { return one.decoded.tombstone && one.decoded.log == log; };
    bool late = false;
    if (std::ranges::any_of(names.mappings, is_forgotten)) {
      LogDeletion deletion(access_, log);
      Task<Result<bool>> look = deletion.Indexed(context);
      LS_CO_ASSIGN(late, co_await look);
      const std::string registration = LogRegistrationKey(log);
      LS_CO_ASSIGN(const ReadAnswer registered,
                   co_await access_.meta().Get(context, CatalogPartition(registration), registration));
      if (!late && !registered) continue;
    }
    found = std::max(found, late ? Found::kLate : Found::kRest);
    Task<Status> deletion = DeleteLog(context, log);
    LS_CO_TRY(co_await deletion);
  }
  co_return found;
}

Task<Status> StreamDrop::DeleteLog(OpContext context, LogId log) {
  LogDeletion deletion(access_, log);
  Task<Status> fence = deletion.Fence(context);
  LS_CO_TRY(co_await fence);
  Task<Status> drain = deletion.Drain(context, drain_);
  LS_CO_TRY(co_await drain);
  if (IsTopicStreamName(id_.name)) co_await SaveDroppedLog(access_, context, log);
  Task<Status> index = deletion.DeleteIndex(context);
  LS_CO_TRY(co_await index);
  Task<Result<bool>> together = EndIsolation(access_.meta(), context, log);
  LS_CO_TRY((co_await together).status());
  const std::string registration = LogRegistrationKey(log);
  Task<Status> removal = access_.Remove(context, CatalogPartition(registration), registration);
  co_return co_await removal;
}

Task<Status> StreamDrop::ForgetMapping(OpContext context, Mapping bound) {
  LogMappingRecord& mapping = bound.decoded;
  if (mapping.tombstone) co_return OkStatus();
  mapping.tombstone = true;
  if (!mapping.incarnation_id) mapping.incarnation_id = kLegacyOwner;
  if (!mapping.owner_token) mapping.owner_token = kLegacyOwner;
  if (!mapping.owner_generation) mapping.owner_generation = 0;
  LS_CO_ASSIGN(std::string value, EncodeLogMapping(mapping));
  Task<Result<SwapOutcome>> swap =
      access_.Swap(std::move(context), MappingPartition(), bound.stored.key, std::move(value), bound.stored.version);
  // Whoever changed it meanwhile drops the same stream.
  co_return (co_await swap).status();
}

}  // namespace lakestream

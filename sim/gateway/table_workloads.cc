#include "sim/gateway/table_workloads.h"

#include <fmt/format.h>

#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "export/table/column_rewrite.h"
#include "iceberg/admin/table_admin.h"
#include "kafka/protocol/messages/create_topics.h"
#include "log/backup/transaction_repair.h"
#include "log/holds/holds.h"
#include "runtime/wait.h"
#include "sim/gateway/broker.h"
#include "sim/gateway/rows/table_rows.h"
#include "sim/world.h"

namespace lakestream::sim {
namespace tabled {
namespace {

using Restored = TableHistory::Restored;

constexpr Duration kPoll = std::chrono::milliseconds(200);

/// Nothing until the table has had its first commit.
Task<std::optional<iceberg::TableRecord>> FindTable(World& world) {
  const Result<iceberg::TableRecord> record =
      co_await iceberg::FindTableRecord(world.far().meta, OpContext(), kKafkaTopic);
  if (!record.ok() || record->state != iceberg::TableRecord::State::kActive) co_return std::nullopt;
  co_return *record;
}

std::map<std::string, double> WideningFields(std::int64_t place) {
  const std::int64_t field = place / 16;
  const auto number = static_cast<double>(place);
  return {{fmt::format("n{}", field + 1), number}, {fmt::format("n{}", field), number + 0.5}};
}

/// Engines find a column in a file by its ID, and would miss a value under any other.
Status CheckNumbers(World& world, const JsonValue& schema, const TableRow& row, const RowNumbers& numbers) {
  std::map<std::string, double> found;
  for (const auto& [id, number] : numbers) {
    const JsonValue* const field = iceberg::FindStructField(schema, id);
    if (field != nullptr) found[iceberg::Member(*field, "name").text] = number;
  }
  const bool tombstone = world.evidence().kafka.keys.written.at(static_cast<std::size_t>(row.place)).tombstone;
  if (tombstone ? found.empty() : found == WideningFields(row.place)) return OkStatus();
  return Corrupt("a row does not have the values of its record").With("record", row.place);
}

/// Applies position deletes by the rules of Iceberg's specification, and not with the product's reader. Blocks.
Status ReadLiveRows(const iceberg::Table& table, const std::vector<iceberg::ManifestFile>& manifests,
                    std::vector<TableRow>& rows, std::vector<RowNumbers>& numbers) {
  std::vector<iceberg::ManifestEntry> files;
  for (const iceberg::ManifestFile& manifest : manifests) {
    LS_TRY(table.ReadManifest(manifest, [&files](const iceberg::ManifestEntry& entry) {
      if (entry.status != iceberg::ManifestEntry::State::kDeleted) files.push_back(entry);
    }));
  }
  std::ranges::stable_partition(files, &iceberg::ManifestEntry::deletes);
  std::set<std::tuple<std::int64_t, PartitionKey, std::string, std::int64_t>> deleted;
  for (const iceberg::ManifestEntry& file : files) {
    LS_ASSIGN(const Buffer bytes, Wait(table.Read(file.path)));
    if (file.deletes) {
      const auto note = [&](std::string_view path, std::int64_t row) {
        deleted.emplace(file.spec_id, file.partition, path, row);
      };
      LS_TRY(ReadTableFile(bytes, [&note](const RowBlock& block) { return ReadPositionDeletes(block, note); }));
      continue;
    }
    std::vector<TableRow> all;
    std::vector<RowNumbers> all_numbers;
    LS_TRY(DecodeTableRows(bytes, all, all_numbers));
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (deleted.contains({file.spec_id, file.partition, file.path, static_cast<std::int64_t>(i)})) continue;
      rows.push_back(all[i]);
      numbers.push_back(all_numbers[i]);
    }
  }
  return OkStatus();
}

/// A run is too short for any to expire. Blocks.
Status ReadEverySnapshot(const iceberg::Table& table, std::vector<UpsertSnapshot>& snapshots) {
  for (const JsonValue& json : table.metadata().snapshots()) {
    LS_ASSIGN(const iceberg::ManifestList list, Wait(table.ReadManifestList(json)));
    LS_ASSIGN(const ExportCheckpoint checkpoint,
              DecodeExportCheckpoint(iceberg::Member(list.header, iceberg::kCheckpointProperty).text, "list"));
    UpsertSnapshot& snapshot = snapshots.emplace_back();
    for (const PartitionProgress& partition : checkpoint.partitions) snapshot.next.push_back(partition.next.value());
    const auto total = [&json](const char* name) {
      return iceberg::NumberIn(iceberg::Member(json, "summary"), name).value_or(-1);
    };
    snapshot.counted_rows = total("total-records") - total("total-position-deletes");
    std::vector<RowNumbers> numbers;
    LS_TRY(ReadLiveRows(table, list.manifests, snapshot.rows, numbers));
  }
  return OkStatus();
}

/// Blocks.
Status ReadRows(World& world, iceberg::TopicTables& tables, const iceberg::TableRecord& record, TableReading& reading) {
  LS_ASSIGN(const std::unique_ptr<iceberg::Table> table, tables.Open(record, OpContext()));
  LS_TRY(Wait(table->Refresh()));
  if (!table->exists()) return NotFound("the table is missing");
  reading.missing = iceberg::NumberIn(table->metadata().properties(), iceberg::kMissingProperty).value_or(0);
  LS_ASSIGN(const std::vector<iceberg::ManifestFile> manifests, Wait(table->CurrentManifests()));
  std::vector<RowNumbers> numbers;
  LS_TRY(ReadLiveRows(*table, manifests, reading.rows, numbers));
  TableHistory& history = world.evidence().kafka.table;
  if (reading.at_rest && history.upserts) LS_TRY(ReadEverySnapshot(*table, history.snapshots));
  for (std::size_t i = 0; world.plan().table_widens && i < numbers.size(); ++i) {
    LS_TRY(CheckNumbers(world, table->metadata().schema(), reading.rows[i], numbers[i]));
  }
  return OkStatus();
}

/// Runs blocking calls on the table, as a command does, but without faults.
template <class Call>
Task<Status> WithTable(World& world, Call call) {
  Runtime& runtime = world.far().runtime;
  const std::optional<iceberg::TableRecord> record = co_await FindTable(world);
  if (!record) co_return NotFound("the table has no record");
  iceberg::TopicTables tables(runtime, DeploymentOptions(), TableBucket(runtime, world.far().tables, false));
  LockstepThreads threads(runtime.executor);
  Runtime blocking{runtime.executor, runtime.clock, runtime.random, threads};
  const auto run = [&]() -> Status { return call(tables, *record); };
  co_return co_await RunBlocking(blocking, run);
}

Task<void> ReadTable(World& world, TableReading reading) {
  const auto read = [&](iceberg::TopicTables& tables, const iceberg::TableRecord& record) {
    return ReadRows(world, tables, record, reading);
  };
  const Status status = co_await WithTable(world, read);
  if (!status.ok()) reading.error = status.ToString();
  KafkaHistory& history = world.evidence().kafka;
  const Place place = world.NextPlace();
  history.trace.push_back({place, fmt::format("the table has {} rows and lacks {}; diverged: {} {}",
                                              reading.rows.size(), reading.missing, reading.diverged, reading.error)});
  history.table.readings.push_back(std::move(reading));
}

Restored FateInBackup(const KeyedRecord& record) {
  if (record.fate == KeyedRecord::Fate::kCommitted) return Restored::kKept;
  return record.open ? Restored::kLost : Restored::kEither;
}

}  // namespace
}  // namespace tabled

std::shared_ptr<ExportStore> TableBucket(Runtime& runtime, ObjectStore& objects, bool retries) {
  std::unique_ptr<ObjectStore> view = std::make_unique<ForwardingObjectStore>(objects);
  if (retries) view = std::make_unique<RetryObjectStore>(runtime, objects, RetryOptions());
  return ExportStore::OfBucket(runtime, std::move(view), "tables");
}

Task<void> CreateTopicWithTable(KafkaClient& client) {
  const Plan& plan = client.world().plan();
  client.history().table.may_have_gaps = plan.table_wait < plan.time;
  wire::CreateTopicsRequest request;
  wire::CreateTopicsRequest::CreatableTopic& topic = request.topics.emplace_back();
  topic.name = kKafkaTopic;
  topic.num_partitions = plan.logs;
  topic.replication_factor = 1;
  topic.configs = {
      {"cleanup.policy", "compact,delete"},
      {"segment.ms", "1000"},
      {"max.compaction.lag.ms", "2000"},
      {"retention.ms", "8000"},
      {"lakestream.table", plan.table_widens ? "json" : "binary"},
      {"lakestream.table.commit.interval.ms", std::to_string(ToMillis(plan.table_interval.value_or(plan.time)))},
      {"lakestream.table.max.wait.ms", std::to_string(ToMillis(plan.table_wait))}};
  client.history().table.upserts = plan.table_upserts;
  if (plan.table_upserts) {
    topic.configs.push_back({"lakestream.table.write", "upsert"});
    topic.configs.push_back(
        {"lakestream.table.partitioning", client.random().Below(2) == 0 ? "none" : "bucket(2, offset)"});
    topic.configs.push_back({"lakestream.table.purge.ms", client.random().Below(2) == 0 ? "100000" : "10000000"});
    topic.configs.push_back({"delete.retention.ms", "3000"});
  }
  // What is deleted before a table begins is no gap in it, so the writers wait for it.
  for (std::optional<iceberg::TableRecord> record; !record;) {
    co_await client.Pause();
    wire::CreateTopicsResponse response;
    (void)co_await client.Call(client.AnyHost(), request, 7, response);
    record = co_await tabled::FindTable(client.world());
  }
}

std::string WideningValue(std::int64_t place) {
  std::string text;
  for (const auto& [name, number] : tabled::WideningFields(place)) {
    text += fmt::format("{}\"{}\":{}", text.empty() ? '{' : ',', name, number);
  }
  return text + '}';
}

Task<void> QueryTable(World& world) {
  while (world.goes_on()) {
    co_await tabled::ReadTable(world, TableReading());
    (void)co_await SleepFor(world.far().runtime, OpContext(), std::chrono::seconds(10));
  }
}

Task<std::function<void()>> BackUpMetadata(World& world) {
  KafkaHistory& history = world.evidence().kafka;
  Far& far = world.far();
  // It stands for the pin of the backup, and for the hold that a restore sets.
  const Status held = co_await AddHold(far.runtime, far.meta, OpContext(), "backup", "it will be restored");
  LS_INVARIANT(held.ok(), "the store itself has no faults");
  while (world.goes_on() && history.keys.written.size() < world.plan().backup_after) {
    (void)co_await SleepFor(far.runtime, OpContext(), tabled::kPoll);
  }
  for (const KeyedRecord& record : history.keys.written) {
    history.table.before_restore.push_back(tabled::FateInBackup(record));
  }
  history.trace.push_back({world.NextPlace(), fmt::format("backup after {} records", history.keys.written.size())});
  co_return far.backend->Backup();
}

Task<void> RestoreMetadata(World& world, std::function<void()> put_back) {
  co_await tabled::ReadTable(world, TableReading());
  KafkaHistory& history = world.evidence().kafka;
  history.table.restored = true;
  history.table.before_restore.resize(history.keys.written.size(), TableHistory::Restored::kLost);
  history.trace.push_back({world.NextPlace(), fmt::format("restore after {} records", history.keys.written.size())});
  Far& far = world.far();
  // The properties of the engine hold for one history of the store, so theirs ends here.
  far.backend->Observe(nullptr);
  put_back();
  const Status fenced = co_await FenceProducers(far.runtime, far.meta, OpContext());
  LS_INVARIANT(fenced.ok(), "the store itself has no faults");
}

Task<void> ReadTableAtRest(World& world, const Broker& broker) {
  TableReading reading;
  reading.at_rest = true;
  std::optional<std::int64_t> lag;
  const auto summarize = [&](iceberg::TopicTables& tables, const iceberg::TableRecord& record) -> Status {
    LS_ASSIGN(const iceberg::TableSummary summary, iceberg::SummarizeTable(tables, broker.catalog(), record));
    reading.diverged = !summary.divergence.ok();
    reading.stopped = !record.stopped.empty();
    lag = summary.lag;
    return OkStatus();
  };
  for (int settled = 0; settled < 2; settled = reading.diverged || reading.stopped || lag == 0 ? settled + 1 : 0) {
    (void)co_await SleepFor(world.far().runtime, OpContext(), std::chrono::seconds(15));
    if (broker.serving()) (void)co_await tabled::WithTable(world, summarize);
  }
  co_await tabled::ReadTable(world, std::move(reading));
}

}  // namespace lakestream::sim

// Situations that need another load than a story has, or finer steps. The seed varies only the schedule.

#include "sim/progress/situations.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/try.h"
#include "kafka/records/batch_builder.h"
#include "log/holds/holds.h"
#include "log/obstacles/obstacle_records.h"
#include "log/trim/table_offset.h"
#include "log/upkeep/rounds.h"
#include "log/writer/testing/append.h"
#include "runtime/when_all.h"
#include "sim/progress/process.h"

namespace lakestream::progress {
namespace {

/// Each public method is a situation, and returns the promise that was broken.
class Scene {
 public:
  Scene(std::uint64_t seed, const Story& story) : sim_(seed, SimLimits{INT64_MAX / 2, 1000h}), story_(story) {}

  /// Quiet partitions share objects with a little purged data, and others with a lot.
  Status PurgedNeighbor() {
    Logs quiet = Create("quiet", 20);
    Logs busy = Create("busy", 4);
    quiet.push_back(Create("small", 1).front());
    busy.push_back(Create("large", 1).front());
    gateway_.Maintain();
    for (int step = 0; step < 60; ++step) {
      LS_TRY(Append(quiet, 100));
      LS_TRY(Append(busy, 10'000));
      LS_TRY(Trim(quiet.back(), step));
      LS_TRY(Trim(busy.back(), step));
      LS_TRY(sim_.RunFor(30s));
    }
    LS_TRY(AtMost("files of 20 quiet partitions", Files("quiet"), 140));
    LS_TRY(sim_.RunFor(5min));
    return AtMost("WAL bytes", WalBytes(), 400'000);
  }

  /// As `compact --now` beside a producer.
  Status MovingEnd() {
    const Logs logs = Create("busy", 20);
    for (int i = 0; i < 5; ++i) LS_TRY(Append(logs, 100));
    SimNode& producer = sim_.AddNode("producer");
    bool producing = true;
    producer.Spawn(Produce(logs, &producing));
    const Status repacked = RepackNow("busy");
    producing = false;
    LS_TRY(sim_.RunFor(1min));
    LS_TRY(repacked);
    for (const MetadataRecord& record : stores_.meta.backend()->Dump()) {
      const Result<StoredIndex> stored = StoredIndex::Decode(record);
      if (stored.ok() && stored->key.end <= Offset(5) && stored->index.file_type == FileType::kRaw) {
        return Unavailable("an earlier record was not repacked").With("key", record.key);
      }
    }
    return AtMost("files of 20 partitions", Files("busy"), 80);
  }

  /// A file that cannot be deleted keeps no later record of its topic, and none of another.
  Status LockedFile() {
    Logs logs = Create("locked", 1, {{"retention.ms", "20000"}});
    LS_TRY(Append(logs, 100));
    LS_TRY(RepackNow("locked"));
    LS_ASSIGN(const ListPage page, sim_.Run(stores_.compacted.List(OpContext(), "default/", "", 10)));
    for (const ObjectInfo& object : page.objects) {
      if (object.key.ends_with(".parquet")) facts_.locked_file = object.key;
    }
    logs.push_back(Create("other", 1, {{"retention.ms", "20000"}}).front());
    for (int i = 0; i < 20; ++i) LS_TRY(Append(logs, 1000));
    gateway_.Maintain();
    LS_TRY(sim_.RunFor(6min));
    LS_TRY(AtMost("WAL bytes, with the last records", WalBytes(), 3000));
    LS_TRY(ExpectReport("collection failed", facts_.locked_file));
    const std::string file = std::exchange(facts_.locked_file, "");
    LS_TRY(sim_.RunFor(5min));
    if (sim_.Run(stores_.compacted.Head(OpContext(), file)).ok()) return Unavailable("the unlocked file is kept");
    return ExpectNoReport();
  }

  /// One log's trim marker and another's start lie beyond their ends, until an operator repairs them.
  Status ImpossibleOffsets() {
    const Logs logs = Create("damaged", 2, {{"lakestream.binding", "kafka"}});
    const Logs other = Create("other", 1, {{"retention.ms", "20000"}});
    for (int i = 0; i < 4; ++i) LS_TRY(Append({logs[0], logs[1], other[0]}, 100));
    for (const char* topic : {"damaged", "other"}) LS_TRY(RepackNow(topic));
    const auto store = [&](std::string_view text) -> Status {
      const Buffer value = Buffer::CopyOf(text);
      LS_TRY(sim_.Run(stores_.meta.Put({}, Partition::OfLog(logs[0]), TrimMarkerKey(logs[0]), value, {})).status());
      return sim_.Run(stores_.meta.Put({}, Partition::OfLog(logs[1]), LogStartKey(logs[1]), value, {})).status();
    };
    LS_TRY(store("90"));
    gateway_.Maintain();
    LS_TRY(sim_.RunFor(10min));
    LS_TRY(AtMost("deleted files of the damaged logs", 4 - Files("damaged"), 0));
    LS_TRY(AtMost("files of expired records, with the last", Files("other"), 1));
    LS_TRY(ExpectReport("retention damaged", TrimMarkerKey(logs[0])));
    LS_TRY(ExpectReport("retention damaged", LogStartKey(logs[1])));
    for (const LogId log : logs) LS_TRY(AtMost("appends to a damaged log", Append({log}, 100).ok() ? 1 : 0, 0));
    LS_TRY(store("0"));
    LS_TRY(Append(logs, 100));
    LS_TRY(sim_.RunFor(15min));
    return ExpectNoReport();
  }

  Status EmptyDatabase() {
    LS_TRY(FenceBeforeExpiry());
    facts_.schema_missing = false;
    LS_TRY(sim_.RunFor(10min));
    LS_TRY(AtMost("files of expired records, with the last", Files("expires"), 1));
    return ExpectNoReport();
  }

  /// The database that comes back has been restored.
  Status RestoredDatabase() {
    LS_TRY(FenceBeforeExpiry());
    DeploymentRecord record = client_.deployment().record();
    ++record.epoch;
    const std::string key(kDeploymentKey);
    const Buffer value(*EncodeDeploymentRecord(record));
    LS_TRY(sim_.Run(stores_.meta.Put(OpContext(), Partition::OfKey(key), key, value, WriteGuard())).status());
    facts_.schema_missing = false;
    const std::int64_t wal_bytes = WalBytes();
    LS_TRY(sim_.RunFor(1h));
    LS_TRY(AtMost("WAL bytes that a fenced process has deleted", wal_bytes - WalBytes(), 0));
    return AtMost("files that a fenced process has deleted", 2 - Files("expires"), 0);
  }

  Status StalledWriter() {
    const Logs logs = Create("deleted", 1);
    LS_TRY(Append(logs, 100));
    LS_ASSIGN(const auto session, sim_.Run(stores_.meta.OpenSession(OpContext(), 30s)));
    const std::string lease = WriteLeaseKey(logs[0], sim_.runtime().random.Uuid());
    LS_TRY(sim_.Run(stores_.meta.CreateEphemeral(OpContext(), Partition::OfLog(logs[0]), lease, Buffer(), session))
               .status());
    (void)sim_.Run(client_.deployment().catalog().DropStream(OpContext(), {"default", "deleted"}));
    gateway_.Maintain();
    LS_TRY(sim_.RunFor(30s));
    LS_TRY(ExpectNoReport());
    const Duration noticed_within = story_.disk ? 4min : 12min;
    LS_TRY(sim_.RunFor(noticed_within));
    LS_TRY(ExpectReport("collection late", "stream=deleted"));
    LS_TRY(sim_.Run(session->Close(OpContext())));
    LS_TRY(sim_.RunFor(noticed_within));
    if (story_.disk) LS_TRY(AtMost("WAL bytes", WalBytes(), 0));
    return ExpectNoReport();
  }

  Status UnwrittenTable() {
    for (const std::string limit : {"retention.ms", "retention.bytes"}) {
      const Logs logs = Create(limit, 1, {{"lakestream.binding", "kafka"}, {"lakestream.table", "json"}, {limit, "1"}});
      for (int i = 0; i < 3; ++i) LS_TRY(Append(logs, 100));
      if (limit == "retention.ms") gateway_.Maintain();
      LS_TRY(sim_.RunFor(4min));
      LS_TRY(ExpectNoReport());
      LS_TRY(sim_.RunFor(3min));
      LS_TRY(ExpectReport("retention late", limit));
      LS_TRY(sim_.Run(SetTableOffset(stores_.meta, OpContext(), logs[0], Offset(3))));
      LS_TRY(sim_.RunFor(90s));
      LS_TRY(ExpectNoReport());
    }
    return OkStatus();
  }

  /// Among so many logs, the visits in rotation come too late.
  Status ReleasedHold() {
    Create("idle", 1000);
    const Logs logs = Create("held", 1);
    for (int i = 0; i < 4; ++i) LS_TRY(Append(logs, 100));
    LS_TRY(RepackNow("held"));
    LS_TRY(Append(logs, 100));
    LS_TRY(sim_.Run(AddHold(sim_.runtime(), stores_.meta, OpContext(), "audit", "an audit")));
    LS_TRY(Trim(logs[0], 3));
    gateway_.Maintain();
    LS_TRY(sim_.RunFor(4min));
    LS_TRY(ExpectReport("retention held", "held"));
    LS_TRY(sim_.Run(ReleaseHold(stores_.meta, OpContext(), "audit")));
    LS_TRY(sim_.RunFor(2min));
    LS_TRY(AtMost("trimmed files", Files("held"), 0));
    return ExpectNoReport();
  }

 private:
  using Logs = std::vector<LogId>;

  static Status AtMost(std::string_view what, std::int64_t found, std::int64_t limit) {
    return found <= limit ? OkStatus() : Unavailable(fmt::format("{}: {}, with a limit of {}", what, found, limit));
  }

  Logs Create(const std::string& topic, int partitions, const std::map<std::string, std::string>& properties = {}) {
    return sim_
        .Run(client_.deployment().catalog().CreateStream(OpContext(), {"default", topic}, partitions, properties))
        ->logs;
  }

  /// Makes one WAL object, with an entry of each log.
  Task<Status> AppendTogether(Logs logs, std::size_t bytes) {
    std::vector<Task<Result<LogEntryHeader>>> appends;
    for (const LogId log : logs) {
      kafka::BatchBuilder batch(Compression::kNone);
      LS_CO_TRY(batch.Append(0, "key", std::string(bytes, 'x')));
      appends.push_back(
          AppendEntry(client_.deployment().writer(), OpContext(), AppendRequest{log, 1, *batch.Finish()}));
    }
    const std::vector<Result<LogEntryHeader>> appended = co_await WhenAll(sim_.runtime(), std::move(appends));
    for (const Result<LogEntryHeader>& one : appended) LS_CO_TRY(one.status());
    co_return OkStatus();
  }
  Status Append(const Logs& logs, std::size_t bytes) { return sim_.Run(AppendTogether(logs, bytes)); }

  Task<void> Produce(Logs logs, const bool* producing) {
    Status status;
    while (*producing && status.ok()) {
      status = co_await AppendTogether(logs, 100);
      (void)co_await SleepFor(sim_.runtime(), OpContext(), 500ms);
    }
  }

  Status Trim(LogId log, std::int64_t through) {
    return sim_.Run(client_.deployment().SoftTrim(OpContext(), log, Offset(through))).status();
  }

  Status RepackNow(const std::string& topic) {
    CompactorOptions options = client_.deployment().DefaultCompactorOptions();
    options.plan.small_range_cost = 0;
    options.plan.settle_time = 0s;
    LS_ASSIGN(const auto compactor, client_.deployment().MakeCompactor(options));
    LogGroups groups(client_.deployment().catalog(), {{"default", topic}}, [](const Status&) {});
    const CompactionTold ignore = [](const NamedLog&, const CompactionOutcome&) {};
    CompactionRound round;
    const OpContext context = OpContext().WithDeadline(sim_.Now() + 3min);
    const Status status = sim_.Run(CompactAll(*compactor, context, std::move(groups), true, ignore, round));
    LS_TRY(sim_.Run(compactor->Stop(OpContext())));
    return status;
  }

  /// The topic has two files, whose records expire five minutes after this returns.
  Status FenceBeforeExpiry() {
    const Logs logs = Create("expires", 1, {{"retention.ms", "440000"}});
    gateway_.Maintain();
    for (int i = 0; i < 3; ++i) LS_TRY(Append(logs, 100));
    LS_TRY(RepackNow("expires"));
    LS_TRY(sim_.RunFor(20s));
    facts_.schema_missing = true;
    return sim_.RunFor(2min);
  }

  std::int64_t Files(const std::string& topic) {
    const Result<ListPage> page = sim_.Run(stores_.compacted.List(OpContext(), "default/", "", 10'000));
    return std::ranges::count_if(page->objects, [&topic](const ObjectInfo& object) {
      return object.key.starts_with("default/" + topic) && object.key.ends_with(".parquet");
    });
  }

  std::int64_t WalBytes() {
    const Result<ListPage> page = sim_.Run(stores_.wal.List(OpContext(), "", "", 10'000));
    std::uint64_t bytes = 0;
    for (const ObjectInfo& object : page->objects) bytes += object.key.starts_with('2') ? object.size : 0;
    return static_cast<std::int64_t>(bytes);
  }

  /// As doctor would read them.
  std::vector<ObstacleGroup> Reports() {
    return *sim_.Run(ListObstacles(stores_.meta, OpContext(), sim_.runtime().clock.Wall()));
  }

  Status ExpectNoReport() {
    const std::vector<ObstacleGroup> groups = Reports();
    return groups.empty() ? OkStatus() : Unavailable("a report has no cause: " + groups.front().Describe());
  }

  Status ExpectReport(std::string_view kind, std::string_view name) {
    const bool found = std::ranges::any_of(Reports(), [&](const ObstacleGroup& group) {
      return fmt::format("{} {}", group.job, group.cause_name()) == kind &&
             group.Describe().find(name) != std::string::npos;
    });
    return found ? OkStatus() : Unavailable(fmt::format("no report of the kind \"{}\" names {}", kind, name));
  }

  SimScheduler sim_;
  Story story_;
  Facts facts_;
  Stores stores_{sim_.runtime()};
  Process client_{sim_, stores_, story_, facts_};
  Process gateway_{sim_, stores_, story_, facts_};
};

struct Situation {
  std::string_view name;
  Status (Scene::*run)();
  bool also_in_bucket;
};

constexpr Situation kSituations[] = {
    {"purged_neighbor", &Scene::PurgedNeighbor, false}, {"moving_end", &Scene::MovingEnd, true},
    {"locked_file", &Scene::LockedFile, false},         {"impossible_offsets", &Scene::ImpossibleOffsets, true},
    {"empty_database", &Scene::EmptyDatabase, true},    {"restored_database", &Scene::RestoredDatabase, true},
    {"stalled_writer", &Scene::StalledWriter, true},    {"unwritten_table", &Scene::UnwrittenTable, true},
    {"released_hold", &Scene::ReleasedHold, true},
};

}  // namespace

bool RunSituations(std::uint64_t seed, std::string_view only) {
  int tried = 0;
  int kept = 0;
  for (const Situation& situation : kSituations) {
    for (const bool disk : {true, false}) {
      if ((!only.empty() && only != situation.name) || (!disk && !situation.also_in_bucket)) continue;
      Story story;
      story.disk = disk;
      Scene scene(seed, story);
      const Status status = (scene.*situation.run)();
      fmt::print("{} {}: {}{}\n", situation.name, disk ? "on a disk" : "in a bucket", status.ok() ? "kept" : "BROKEN ",
                 status.message());
      ++tried;
      kept += status.ok() ? 1 : 0;
    }
  }
  if (tried == 0) fmt::print(stderr, "there is no situation named {}\n", only);
  return tried > 0 && kept == tried;
}

}  // namespace lakestream::progress

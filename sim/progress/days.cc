#include "sim/progress/days.h"

#include <algorithm>
#include <unordered_map>

#include "base/invariant.h"
#include "format/log_records.h"
#include "kafka/records/batch_builder.h"
#include "log/backup/automatic_backups.h"
#include "log/backup/snapshot_pin.h"
#include "log/holds/holds.h"
#include "log/holds/pins.h"
#include "log/obstacles/obstacle_records.h"
#include "log/writer/testing/append.h"
#include "runtime/when_all.h"
#include "sim/progress/process.h"
#include "sim/progress/promises.h"

namespace lakestream::progress {
namespace {

class Days {
 public:
  explicit Days(const Trial& trial) : trial_(trial) {
    story_.sabotage = trial.sabotage;
    story_.sparse = trial.sparse;
    if (trial.adjust != nullptr) trial.adjust(story_);
  }

  Outcome Run() {
    Begin();
    Promises promises(story_, facts_);
    while (facts_.now < story_.length && !promises.broken().contains(trial_.until)) {
      Disturb();
      Write();
      Must(sim_.RunFor(start_ + facts_.now + kStep - sim_.Now()));
      facts_.now += kStep;
      facts_.obstacles = *sim_.Run(ListObstacles(stores_.meta, OpContext(), sim_.runtime().clock.Wall()));
      BeginBackup();
      ReadMetadata();
      DiscountHungReads();
      promises.Check();
      facts_.deleted.clear();
      if (running_) facts_.backups[running_->name] = {facts_.now, facts_.referenced};
      if (running_ && !story_.slow_backups) CompleteBackup();
      ReleaseOldBackups();
      Restart();
    }
    promises.CheckCoverage();
    return Outcome{story_.ToString() + "\n  limits used:" + promises.Margins(), promises.broken()};
  }

 private:
  struct Decoded {
    std::int64_t version = -1;
    std::vector<std::uint64_t> hashes;
    std::optional<StoredIndex> index;
    std::int64_t number = 0;
  };

  static void Must(const Status& status) {
    if (!status.ok()) DieInvariant("the world's own calls succeed", status.ToString().c_str());
  }
  Duration Elapsed() const { return sim_.Now() - start_; }
  bool IsNow(const std::vector<Duration>& times) const { return std::ranges::count(times, facts_.now) > 0; }

  void Begin() {
    Watch(stores_.wal, "wal/");
    Watch(stores_.compacted, "compacted/");
    const std::string retention = std::to_string(ToMillis(story_.retention));
    Create("busy", 5, {{"retention.ms", retention}});
    Create("steady", 4, {{"retention.ms", retention}});
    Create("daily", 3, {});
    Create("weekly", 2, {});
    Create(doomed_, 2, {});
    Create("keyed", 2,
           {{"lakestream.binding", "kafka"},
            {"cleanup.policy", "compact"},
            {"lakestream.cleaning", "true"},
            {"max.compaction.lag.ms", std::to_string(ToMillis(Duration(story_.disk ? 2h : 24h)))}});
    Create("damaged", 1, {});
    facts_.damaged_log = facts_.logs.rbegin()->first;
    processes_.resize(static_cast<std::size_t>(story_.processes));
    for (std::unique_ptr<Process>& process : processes_) Start(process);
  }

  void Watch(MemoryObjectStore& store, const std::string& root) {
    store.Observe([this, root](const std::string& key, const Buffer* bytes) {
      const std::string name = root + key;
      if (bytes == nullptr) {
        facts_.objects.erase(name);
        facts_.deleted.push_back(name);
        return;
      }
      facts_.objects[name] = {static_cast<std::int64_t>(bytes->size()), Elapsed(), PinHashOf(name)};
      const bool locks = facts_.locked_object.empty() && story_.lock.Covers(facts_.now) && name.starts_with("wal/2");
      if (locks) facts_.locked_object = name;
    });
  }

  void Create(const std::string& topic, int partitions, const std::map<std::string, std::string>& properties) {
    const StreamMetadata stream =
        *sim_.Run(client_.deployment().catalog().CreateStream(OpContext(), {"default", topic}, partitions, properties));
    for (const LogId log : stream.logs) {
      facts_.logs[log] = {topic, properties.contains("retention.ms"), properties.contains("cleanup.policy"), {}, 0};
      next_append_[log] = kStep * static_cast<std::int64_t>(random_.Below(24h / kStep));
    }
  }

  /// Each call makes one WAL object, with an entry of each log.
  void Append(const std::vector<LogId>& logs, std::size_t busy_bytes) {
    std::vector<Task<Result<LogEntryHeader>>> appends;
    for (const LogId id : logs) {
      Facts::Log& log = facts_.logs.at(id);
      const std::string value(log.topic == "busy" ? busy_bytes : 100, 'x');
      kafka::BatchBuilder batch(Compression::kNone);
      Must(batch.Append(0, std::to_string(random_.Below(10)), value));
      AppendRequest request{id, 1, *batch.Finish()};
      log.bytes += static_cast<std::int64_t>(request.payload.size());
      facts_.appended_bytes += static_cast<std::int64_t>(request.payload.size());
      appends.push_back(AppendEntry(client_.deployment().writer(), OpContext(), std::move(request)));
    }
    const auto appended = *sim_.Run(WhenAll(sim_.runtime(), std::move(appends)));
    for (const Result<LogEntryHeader>& one : appended) Must(one.status());
    for (const LogId id : logs) facts_.logs.at(id).appends.push_back(Elapsed());
  }

  void Write() {
    std::vector<LogId> busy;
    std::vector<LogId> due;
    for (const auto& [id, log] : facts_.logs) {
      if (log.topic == "busy") busy.push_back(id);
      if (log.topic == "daily" || log.topic == "weekly") {
        if (facts_.now < next_append_[id]) continue;
        next_append_[id] += log.topic == "daily" ? 24h : 7 * 24h;
      } else if (log.topic != "busy" && random_.Below(4) != 0) {
        continue;
      }
      due.push_back(id);
    }
    for (int second = 0; facts_.now == story_.burst && second < 240; ++second) {
      Append(busy, (5 << 20) / kShrink);
      Must(sim_.RunFor(1s));
    }
    // At any time of the step, so that records expire at any time too.
    if (facts_.now != story_.burst) Must(sim_.RunFor(std::chrono::seconds(random_.Below(kStep / 1s - 30))));
    Append(due, story_.busy_bytes);
  }

  void Disturb() {
    if (IsNow(story_.drops)) {
      Must(sim_.Run(client_.deployment().catalog().DropStream(OpContext(), {"default", doomed_})).status());
      std::erase_if(facts_.logs, [this](const auto& log) { return log.second.topic == doomed_; });
      doomed_ = "deleted-" + std::to_string(facts_.now / kStep);
      Create(doomed_, 2, {});
    }
    if (facts_.now == story_.hold.from)
      Must(sim_.Run(AddHold(sim_.runtime(), stores_.meta, OpContext(), "audit", "an audit")));
    if (facts_.now == story_.hold.to) Must(sim_.Run(ReleaseHold(stores_.meta, OpContext(), "audit")));
    const Partition home = Partition::OfLog(facts_.damaged_log);
    if (facts_.now == story_.damage.from) {
      Append({facts_.damaged_log}, 0);
      const ReadAnswer last = *sim_.Run(stores_.meta.Floor(OpContext(), home, LastIndexKey(facts_.damaged_log)));
      facts_.damaged_key = last->key;
      undamaged_ = last->value;
      Append({facts_.damaged_log}, 0);
    }
    if (facts_.now == story_.damage.from || facts_.now == story_.damage.to) {
      const Buffer value = facts_.now == story_.damage.to ? undamaged_ : Buffer::CopyOf("?");
      Must(sim_.Run(stores_.meta.Put(OpContext(), home, facts_.damaged_key, value, WriteGuard())).status());
    }
  }

  void ReadMetadata() {
    facts_.index.clear();
    facts_.referenced.clear();
    for (const MetadataRecord& record : stores_.meta.backend()->Dump()) {
      Decoded& decoded = decoded_[record.key];
      if (decoded.version != record.version) decoded = Decode(record);
      if (decoded.index) facts_.index.push_back(&*decoded.index);
      for (const std::uint64_t hash : decoded.hashes) facts_.referenced.push_back(hash);
    }
    std::ranges::sort(facts_.referenced);
    facts_.referenced.erase(std::ranges::unique(facts_.referenced).begin(), facts_.referenced.end());
    for (auto& [id, log] : facts_.logs) log.trim_marker = decoded_[TrimMarkerKey(id)].number;
  }

  Decoded Decode(MetadataRecord record) const {
    if (record.key == facts_.damaged_key && record.value.text() == "?") record.value = undamaged_;
    ReferenceCollector references;
    references.Add(record.key, record.value.text());
    Decoded decoded{record.version, references.Finish(), std::nullopt, ParseDecimal(record.value.text()).value_or(0)};
    if (IndexKey::Decode(record.key).ok()) decoded.index = *StoredIndex::Decode(record);
    return decoded;
  }

  /// Pins as a backup does, but copies nothing: in each step on a bucket, and every three hours on a disk.
  void BeginBackup() {
    if (running_) CompleteBackup();
    if (story_.disk && facts_.now % 3h != 0h) return;
    running_ = NewPin(sim_.runtime(), "", "backup", 2 * kMinPinLifetime);
    session_ = *sim_.Run(stores_.meta.OpenSession(OpContext(), 30s));
    Must(sim_.Run(BeginPin(stores_.meta, OpContext(), session_, *running_)));
  }

  void ReleaseOldBackups() {
    const std::int64_t id = ToMillis(facts_.now);
    std::vector<std::int64_t> complete;
    for (const auto& backup : facts_.backups) complete.push_back(ToMillis(backup.second.made));
    std::ranges::sort(complete);
    const BackupRetention retention(complete, id);
    std::erase_if(facts_.backups, [&](const auto& backup) {
      const Duration made = backup.second.made;
      if (story_.disk ? facts_.now - made < 1h : retention.Retains(ToMillis(made))) return false;
      Must(sim_.Run(ReleasePin(stores_.meta, OpContext(), backup.first)));
      return true;
    });
  }

  void CompleteBackup() {
    std::vector<std::uint64_t> hashes = facts_.backups.at(running_->name).hashes;
    if (story_.sabotage == Sabotage::kPins) hashes.clear();
    Must(sim_.Run(CompletePin(stores_.meta, OpContext(), *running_, std::move(hashes))));
    Must(sim_.Run(session_->Close(OpContext())));
    running_.reset();
  }

  void Start(std::unique_ptr<Process>& process) {
    if (process && story_.slow_backups && facts_.now - process->collected() <= kStep) {
      facts_.interrupted_collections.push_back(facts_.now);
    }
    process.reset();
    process = std::make_unique<Process>(sim_, stores_, story_, facts_);
    process->Maintain();
    facts_.restarted = facts_.now;
  }

  /// The limit on reads is for passes that finish. A hung pass is killed, and the next one reads its objects again.
  void DiscountHungReads() {
    for (const std::unique_ptr<Process>& process : processes_) {
      const std::int64_t read_in_step = process->TakeWalBytesRead();
      if (process->hangs()) facts_.wal_bytes_read -= read_in_step;
    }
  }

  void Restart() {
    for (std::unique_ptr<Process>& process : processes_) {
      if (process->hangs()) Start(process);
    }
    if (!IsNow(story_.restarts)) return;
    std::unique_ptr<Process>& victim = processes_[random_.Below(processes_.size())];
    if (random_.Below(2) == 0) return Start(victim);
    victim->HangInRepacking();
  }

  const Trial trial_;
  SimScheduler sim_{trial_.seed, SimLimits{INT64_MAX / 2, 24h * 1000}};
  const MonotonicTime start_ = sim_.Now();
  Random& random_ = sim_.Stream("story");
  Story story_ = DrawStory(trial_.seed, trial_.days, random_);
  Facts facts_;
  Stores stores_{sim_.runtime()};
  Process client_{sim_, stores_, story_, facts_};
  std::vector<std::unique_ptr<Process>> processes_;
  std::map<LogId, Duration> next_append_;             ///< of daily and weekly partitions
  std::string doomed_ = "deleted";                    ///< the topic that is deleted next
  std::unordered_map<std::string, Decoded> decoded_;  ///< by key, since few records change in a step
  Buffer undamaged_;
  std::optional<BackupPin> running_;
  std::shared_ptr<MetadataSession> session_;
};

}  // namespace

Outcome RunDays(const Trial& trial) { return Days(trial).Run(); }

}  // namespace lakestream::progress

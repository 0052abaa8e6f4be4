#pragma once

#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "meta/journal/holder_lease.h"
#include "meta/journal/snapshots.h"
#include "objstore/memory/memory_object_store.h"
#include "objstore/wrap/fault_object_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {

using RecordMap = std::map<std::string, RecordEffect>;

/// A working copy in memory, with the locking of LMDB's writer. It is its own pending file.
class MemoryWorkingCopy final : public WorkingCopy, public PendingEntry {
 public:
  MemoryWorkingCopy(Journal& journal, std::string id)
      : writer_(journal, *this, std::move(id), 0), write_lock_(journal.runtime()) {}

  JournalWriter& writer() { return writer_; }
  const RecordMap& records() const { return records_; }
  const JournalHead& head() const { return head_; }

  Task<Result<JournalHead>> Head(OpContext /*context*/) override { co_return head_; }
  std::uint64_t indeterminate_writes() const override { return indeterminate_; }

  Task<Status> Advance(OpContext context, Step step) override {
    const Result<AsyncMutex::Lock> lock = co_await write_lock_.Acquire(context);
    LS_CO_TRY(lock.status());
    LS_CO_ASSIGN(const JournalUpdate recovered, co_await writer_.Recover(context, head_));
    Install(recovered);
    const Result<JournalUpdate> update = co_await step(head_);
    if (update.status().code() == StatusCode::kIndeterminate) ++indeterminate_;
    if (update.ok()) Install(*update);
    co_return update.status();
  }

  Task<Status> Put(OpContext context, std::string key, std::string value) {
    const Step put = [&](const JournalHead& head) {
      const RecordEffect change{RecordEffect::Kind::kPut, key, Buffer::CopyOf(value), head.next_version};
      JournalEntry entry = NextEntry(head, {change});
      ++entry.head.next_version;
      return writer_.Append(context, head, std::move(entry));
    };
    co_return co_await Advance(context, put);
  }

  Task<Result<std::unique_ptr<RecordCursor>>> OpenCursor(OpContext /*context*/) override {
    co_return std::unique_ptr<RecordCursor>(std::make_unique<Cursor>(head_, records_));
  }

  Status Save(std::int64_t number, const Buffer& bytes) override {
    pending_ = {number, bytes};
    return OkStatus();
  }
  Result<std::optional<Buffer>> Load(std::int64_t number) override {
    return pending_.first == number ? std::optional(pending_.second) : std::nullopt;
  }

 private:
  class Cursor final : public RecordCursor {
   public:
    Cursor(JournalHead head, RecordMap records) : head_(std::move(head)), records_(std::move(records)) {}
    const JournalHead& head() const override { return head_; }
    Task<Result<std::vector<RecordEffect>>> Next() override {
      constexpr std::size_t kBlockRecords = 50;
      std::vector<RecordEffect> block;
      while (!records_.empty() && block.size() < kBlockRecords) {
        block.push_back(std::move(records_.extract(records_.begin()).mapped()));
      }
      co_return block;
    }

   private:
    const JournalHead head_;
    RecordMap records_;
  };

  void Install(const JournalUpdate& update) {
    if (!update) return;
    for (const RecordEffect& change : update->changes) {
      if (change == RecordEffect::DeleteAll()) {
        records_.clear();
      } else {
        records_[change.key] = change;
      }
    }
    head_ = update->head;
  }

  JournalWriter writer_;
  AsyncMutex write_lock_;
  RecordMap records_;
  JournalHead head_;
  std::pair<std::int64_t, Buffer> pending_{-1, Buffer()};
  std::uint64_t indeterminate_ = 0;
};

/// The bucket of a simulation. Requests that their sender has given up reach it even after the sender's death.
struct SimulatedBucket {
  explicit SimulatedBucket(std::uint64_t seed) : scheduler(seed), objects(scheduler.runtime()) {}
  SimScheduler scheduler;
  MemoryObjectStore objects;
};

/// One life of one machine: the journal's own code on a simulated node, behind a network with faults.
struct SimulatedMachine {
  SimulatedMachine(SimulatedBucket& bucket, const std::string& name, std::int64_t snapshot_entries = 3000)
      : node(bucket.scheduler.AddNode(name)),
        faults(bucket.scheduler.runtime()),
        view(node.runtime(), bucket.objects),
        journal(node.runtime(),
                std::make_unique<FaultObjectStore>(node.runtime(), view, faults, bucket.scheduler.runtime(),
                                                   bucket.objects),
                RemoteStoreOptions()),
        self{node.runtime().random.Uuid(), name, name + ":9092"},
        copy(journal, self.id),
        lease(journal, copy, copy.writer()),
        snapshots(journal, copy, snapshot_entries) {}
  SimulatedMachine(const SimulatedMachine&) = delete;
  SimulatedMachine& operator=(const SimulatedMachine&) = delete;
  ~SimulatedMachine() { node.Kill(); }

  SimNode& node;
  FaultPlan faults;
  MemoryObjectStore view;
  Journal journal;
  JournalHolder self;
  MemoryWorkingCopy copy;
  HolderLease lease;
  SnapshotKeeper snapshots;
};

}  // namespace lakestream

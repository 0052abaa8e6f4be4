#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <unordered_map>
#include <vector>

#include "lakestream/log_storage.h"
#include "meta/metadata_store.h"
#include "runtime/gate.h"
#include "runtime/runtime.h"

namespace lakestream::server {

/// The offsets of a partition as Kafka's clients see them.
struct PartitionRange {
  Offset start;  ///< the log start offset
  Offset end;    ///< the high watermark
  std::int64_t cumulative_size = 0;
  friend bool operator==(const PartitionRange&, const PartitionRange&) = default;
};

/// Knows the ranges of the partitions that clients read. A range is looked up again only when the log's change hint
/// moves, and every few seconds in case a hint was lost. All requests share the lookups, which are batched by shard, so
/// an idle long poll makes no store call and a failed shard delays only its own logs. Thread safety: any thread.
class RangeTracker {
 public:
  /// A point in the order of lookups.
  using Ticket = std::uint64_t;

  RangeTracker(Runtime& runtime, MetadataStore& metadata, LogStorage storage);

  /// Take it when a request arrives: later lookups reflect everything that was acknowledged before the request.
  Ticket Now() const { return last_ticket_; }

  /// The range of each log. A range that ends before the position's offset was looked up after `since`; so was every
  /// range if `fresh` is set. Errors: fenced (deleted), corrupt, and the store's.
  Task<std::vector<Result<PartitionRange>>> Ranges(OpContext context, const std::vector<StreamPosition>* positions,
                                                   Ticket since, bool fresh);
  /// Waits until a range that was returned without error differs, until the context ends, or until Interrupt.
  Task<void> AwaitChange(OpContext context, const std::vector<StreamPosition>* positions,
                         const std::vector<Result<PartitionRange>>* seen);

  /// Makes the next request look the log up again. For a log whose read failed.
  void Distrust(LogId log);
  /// Ends all current and future calls of AwaitChange.
  void Interrupt();
  bool interrupted() const { return interrupted_; }
  std::int64_t lookups() const { return lookups_; }

  void Start();
  Task<void> Stop();

 private:
  struct Waiter {
    Waiter(Executor& executor, bool any) : event(executor), any_result(any) {}
    Event event;
    const bool any_result;  ///< wakes for every lookup, not only for a changed range
  };
  using WaiterPtr = std::shared_ptr<Waiter>;

  struct Entry {
    explicit Entry(LogId log) : partition(Partition::OfLog(log)) {}
    const Partition partition;
    std::optional<PartitionRange> range;  ///< of the last lookup that succeeded
    Status status;                        ///< of the last lookup
    Ticket ticket = 0;                    ///< of the last lookup; 0 if there was none
    std::uint64_t hint = 0;               ///< taken before the last lookup
    MonotonicTime checked_at;
    MonotonicTime used_at;
    std::optional<MonotonicTime> lookup_since;  ///< set while a lookup is queued or in flight
    bool watched = false;
    std::vector<WaiterPtr> waiters;
  };

  Entry& UseLocked(LogId log, MonotonicTime now);
  void QueueLookupLocked(LogId log, Entry& entry, MonotonicTime now);
  static void AddWaiter(Entry& entry, const WaiterPtr& waiter);
  void RemoveWaiter(const std::vector<LogId>& logs, const WaiterPtr& waiter);
  /// When to stop waiting for the `pending` positions: never, unless another shard has answered.
  MonotonicTime GiveUpTimeLocked(const std::vector<StreamPosition>& positions, const std::vector<std::size_t>& pending);
  Task<void> StartLookups();
  Task<void> LookUp(std::vector<LogId> logs);
  Task<std::vector<Result<PartitionRange>>> ReadFromStore(OpContext context, const std::vector<LogId>* logs);
  Task<void> Watch(LogId log, std::uint64_t hint);
  Task<void> Sweep();

  Runtime& runtime_;
  MetadataStore& metadata_;
  const LogStorage storage_;
  std::stop_source stop_;
  std::atomic<Ticket> last_ticket_ = 0;
  std::atomic<bool> interrupted_ = false;
  std::atomic<std::int64_t> lookups_ = 0;
  std::mutex mutex_;
  std::unordered_map<LogId, Entry> entries_;  ///< guarded by mutex_
  std::vector<LogId> queued_;                 ///< guarded by mutex_
  Gate gate_;
};

}  // namespace lakestream::server

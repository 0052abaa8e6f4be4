#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "meta/oxia/shard_directory.h"
#include "meta/oxia/witness.h"
#include "runtime/event.h"

namespace lakestream::oxia {

struct WriteOp {
  WriteKind kind = WriteKind::kNoop;
  std::string encoded;
  /// Points into the caller's frame. It is not used once `result` is set.
  const std::function<Status()>* admit = nullptr;
  bool sent = false;
  std::optional<Result<WriteResult>> result;
};

/// The writes of one call to one shard, which are sent in order. Guarded by the client's mutex until `done` is set.
struct WriteGroup {
  explicit WriteGroup(Executor& executor) : done(executor) {}

  /// Ignored if the write has its result already.
  void Complete(std::size_t index, Result<WriteResult> result);
  /// Fails the writes that were not sent with `why`, and makes the others indeterminate.
  void Abandon(const Status& why);

  std::vector<WriteOp> ops;
  bool probe = false;  ///< the writes leave no record behind, so a reader may send them
  std::size_t completed = 0;
  Event done;
};

/// The write stream of one shard. It batches and pipelines writes, and never sends one twice.
///
/// A stream begins with an empty write. Its commit confirms the server as the leader, so real writes wait through an
/// election instead of becoming indeterminate. docs/adr/0016-oxia-client.md explains when a lost write is settled.
/// A server that contradicts the witness is never confirmed, so the shard is down while it leads.
///
/// Thread safety: requires the client's mutex.
class ShardWriter {
 public:
  ShardWriter(Runtime& runtime, GrpcTransport& transport, ShardDirectory& directory, const OxiaOptions& options,
              ShardId shard);

  void Submit(const std::shared_ptr<WriteGroup>& group);
  /// Commits a write soon, an empty one if there is no other. From then on the stream is kept open.
  void Ping();
  /// The directory reports another leader. Either it is stale or the stream's server is deposed; a write shows which.
  void OnLeaderChange();
  void Tick();
  /// Fails every write, for a shard that was split or a client that stops.
  void Close(const Status& why);
  /// Takes over the unsettled writes of the shard that this one was split from.
  void InheritDoubts(const ShardWriter& parent);

  /// The server of the stream if it is confirmed, else the directory's candidate, which may be empty.
  const std::string& leader() const { return confirmed_at_ ? server_ : directory_.Leader(shard_); }
  /// When the latest committed write of the open stream was sent. leader() was the leader at or after that time.
  std::optional<BootTime> confirmed_at() const { return confirmed_at_; }
  /// Whether leader() holds everything that a client could have written or read before `called_at`.
  bool HasReadLease(BootTime called_at) const;
  /// Whether the leader is refused, or nothing has committed for failover_timeout. Queued writes then fail at once.
  bool IsDown() const;
  /// Whether a write on an earlier stream could still be applied after a write that commits now.
  bool HasDoubts() const { return !doubts_.empty(); }
  /// Why there is no confirmed leader.
  const Status& last_error() const { return last_error_; }
  /// The result of the last comparison with the witness.
  const Status& divergence() const { return divergence_; }

 private:
  struct Entry {
    std::shared_ptr<WriteGroup> group;
    std::size_t index = 0;
    WriteOp& op() const { return group->ops[index]; }
  };
  struct Batch {
    std::vector<Entry> entries;
    std::size_t writes = 0;  ///< other than no-ops
    Witness::Put witness = Witness::Put::kNone;
    MonotonicTime sent_at;
    BootTime sent_at_boot;
  };

  void Connect();
  void Pump();
  Batch TakeBatch(std::string& request);
  void MarkSent(Batch batch);
  void OnResponse(std::string_view message);
  void ReadWitness();
  void OnWitness();
  /// Completes the oldest request in flight.
  void OnCommit(WriteResults results);
  void OnEnd(const GrpcStatus& status);
  /// `head_consumed`: the server has processed the oldest unanswered request.
  void DropStream(const Status& why, bool head_consumed);
  /// Requires: the stream is confirmed.
  void SettleDoubtsOfOtherServers();
  void FailQueued(const Status& why);
  void Supervise(MonotonicTime now);

  Runtime& runtime_;
  GrpcTransport& transport_;
  ShardDirectory& directory_;
  const OxiaOptions& options_;
  const ShardId shard_;

  std::deque<Entry> queue_;
  std::size_t queued_writes_ = 0;  ///< other than no-ops, which every read adds and which take no room in a request
  bool active_ = false;
  bool ping_ = false;
  bool writer_ = false;  ///< a write other than a probe was submitted

  Witness witness_;
  Call witness_read_;
  std::string witness_reply_;
  Status divergence_;

  Call stream_;
  std::string server_;  ///< of the stream
  std::deque<Batch> in_flight_;
  bool sending_ = false;
  std::optional<BootTime> confirmed_at_;  ///< set while the stream is confirmed
  BootTime usable_at_;                    ///< when no client has a read lease on an earlier leader any more
  std::string confirmed_leader_;          ///< the last one, for the log

  MonotonicTime down_since_;
  MonotonicTime retry_at_;
  int failures_ = 0;
  Status last_error_;
  /// The servers that may not have processed the writes of a lost stream yet, each with the time at which it is assumed
  /// to have. That time is set only when the server commits again, since it may be paused until then.
  std::map<std::string, MonotonicTime> doubts_;
};

}  // namespace lakestream::oxia

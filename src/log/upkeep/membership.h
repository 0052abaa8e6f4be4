#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/time.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "lakestream/types.h"
#include "log/compactor/claim_keeper.h"
#include "log/upkeep/job_health.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// The logs of one job that fall to this process, by rendezvous hashing: when a process joins or leaves, only its own
/// logs move.
class LogShare {
 public:
  LogShare(std::uint64_t self, std::vector<std::uint64_t> peers) : self_(self), peers_(std::move(peers)) {}
  bool Contains(LogId log) const;

 private:
  std::uint64_t self_;
  std::vector<std::uint64_t> peers_;
};

/// The logs that this process sweeps. One process takes all of them, unless it has asked for help. Then each takes
/// those that it writes itself, which lie in its own WAL objects.
class SweepShare {
 public:
  struct Sweeper {
    std::uint64_t id = 0;
    std::int64_t writer = -1;  ///< the tag in the names of its objects
  };

  /// Everything.
  SweepShare() = default;
  SweepShare(Sweeper self, std::vector<Sweeper> peers, bool divided)
      : self_(self), peers_(std::move(peers)), divided_(divided) {}

  /// Whether this process is the one that takes all logs while they are not divided.
  bool is_first() const { return Wins(0); }
  bool takes_any() const { return divided_ || is_first(); }
  /// `writer`: of the log's first record that awaits compaction.
  bool Takes(std::uint16_t writer) const;
  std::size_t sweepers() const { return divided_ ? peers_.size() + 1 : 1; }

 private:
  bool Wins(std::uint16_t writer) const;

  Sweeper self_;
  std::vector<Sweeper> peers_;
  bool divided_ = false;
};

/// Announces this process to the others that maintain the deployment (docs/format/maintenance-member.md). It only
/// avoids duplicate work: every job is safe on any log at any time, so a process in doubt takes more logs, never fewer.
/// Thread safety: the shares and the Note methods from any thread; the rest from one caller at a time.
class Membership {
 public:
  /// The stores outlive this. `sessions`: where sessions are opened.
  Membership(Runtime& runtime, MetadataStore& meta, MetadataStore& sessions, Duration compact_every,
             Duration retain_every, std::uint16_t writer = 0);

  /// Creates or renews this process's record if necessary, and reads the others'. Returns within a few seconds.
  Task<void> Refresh(OpContext context);
  /// Refreshes until the context is cancelled.
  Task<Status> Run(OpContext context);
  /// Hands this process's logs to the others at once.
  Task<Status> Leave(OpContext context) { return session_.Close(std::move(context)); }

  LogShare CompactionShare() const { return ShareOf(&Member::compact_ms); }
  LogShare RetentionShare() const { return ShareOf(&Member::retain_ms); }

  SweepShare ShareOfSweeps() const;
  /// While this is set in the process that would sweep all logs, the processes divide them.
  void AskForHelp(bool asks) { asks_for_help_ = asks; }

  /// As JobHealth::NotePass. While a job keeps failing, this process withdraws from it: the others cover its share, on
  /// which it continues to try.
  void NoteCompactionPass(std::int64_t succeeded, std::int64_t failed);
  void NoteRetentionPass(std::int64_t succeeded, std::int64_t failed);

 private:
  struct Member {
    std::uint64_t id = 0;
    std::int64_t compact_ms = 0;
    std::int64_t retain_ms = 0;
    std::int64_t renewed_ms = 0;  ///< by the store's clock
    std::int64_t writer = -1;     ///< -1 for a release without sweeps
    bool asks_for_help = false;
  };

  /// This process as the others should see it.
  Member Advertised() const;
  Task<Status> Announce(OpContext context);
  Task<Status> ReadMembers(OpContext context);
  LogShare ShareOf(std::int64_t Member::* interval) const;

  Runtime& runtime_;
  MetadataStore& meta_;
  const Member self_;
  ClaimKeeper session_;
  ClaimKeeper::SessionPtr announced_in_;
  MonotonicTime announced_at_{};
  Member announced_;
  std::int64_t generation_ = 0;
  std::atomic<bool> asks_for_help_ = false;

  mutable Mutex mutex_;
  std::vector<Member> peers_ LS_GUARDED_BY(mutex_);
  MonotonicTime read_at_ LS_GUARDED_BY(mutex_){};
  JobHealth compaction_ LS_GUARDED_BY(mutex_);
  JobHealth retention_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream

#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "log/gc/adopted_files.h"
#include "log/gc/candidate_list.h"
#include "log/gc/collector.h"
#include "log/gc/object_names.h"
#include "log/gc/object_table.h"
#include "log/holds/pin_checker.h"

namespace lakestream {

/// One pass, from its start to its end. Thread safety: none.
class CollectionPass {
 public:
  CollectionPass(CollectorParts parts, const CollectorOptions& options, OpContext context, CollectionObserver observer,
                 bool dry_run)
      : parts_(parts),
        options_(options),
        context_(std::move(context)),
        observer_(std::move(observer)),
        dry_run_(dry_run) {}

  /// Makes Run fail, and lost_claim true, if a pass with a number above `last` has been started.
  void OnlyAfter(std::int64_t last) { only_after_ = last; }
  /// Checks only the dropped streams that `schedule`, which outlives this, finds due.
  void SweepBy(SweepSchedule* schedule) { sweeps_ = schedule; }
  /// Leaves the compacted root out, unless it has candidates, which would otherwise wait anew.
  void PreferWalOnly() { report_.wal_only = true; }

  Task<Result<CollectionReport>> Run();
  bool lost_claim() const { return lost_claim_; }
  /// 0 until the pass has its record.
  std::int64_t number() const { return report_.pass; }

 private:
  struct Page {
    ObjectRoot root;
    std::vector<ObjectInfo> objects;
  };
  using Visit = Task<Status> (CollectionPass::*)(Page page);

  // Before the pass: what drops have left.
  Task<Status> FinishDrops();

  // The steps, in their order.
  Task<Status> Begin();
  Task<Status> FindWhatIsNamed();
  Task<Status> Publish();
  Task<Status> Reclaim();

  Task<Status> DeleteGarbage();
  Task<Status> Tidy();
  Task<Status> RemoveLeftovers();

  Task<Status> ReadClocks();
  Task<Result<WallTime>> AskClock(ObjectRoot root);
  Task<Status> CreatePassRecord();
  Task<Status> ReadHolds();
  Task<Status> EndExpiredPins();

  /// All objects, root after root, each in order.
  Task<Status> ListAll(Visit visit);
  Task<Status> TakeListed(Page page);
  Task<Status> Choose();
  Task<Status> ChooseFrom(Page page);
  /// The candidate of the base that this object is; goes past those before it, which are there no more.
  Task<Result<std::optional<CollectionCandidate>>> BaseCandidate(std::string object);
  Task<Status> AdvanceBase();
  Task<Status> GiveWay();
  Task<Status> Weigh(ObjectRoot root, const ObjectInfo& info, std::uint64_t reference,
                     std::optional<CollectionCandidate> known);

  Task<Status> AwaitBackups();
  Task<Status> NoteFailedDeletion(ObjectRoot root, Status failure);
  Task<Status> DeleteBatch(ObjectRoot root, std::vector<CollectionCandidate> batch);
  Status CheckDeletion(ObjectRoot root, const CollectionCandidate& candidate);
  void Tell(const CollectionCandidate& candidate, CollectedOutcome outcome) const;
  /// Notes how a step ended that a pass is incomplete without, and says whether to go on.
  Status Take(const Status& step, bool model::PassFacts::*fact);

  ObjectStore& Store(ObjectRoot root) { return root == ObjectRoot::kWal ? parts_.wal : parts_.compacted; }
  CollectedRoot& Found(ObjectRoot root) { return root == ObjectRoot::kWal ? report_.wal : report_.compacted; }
  ObjectTable& Table(ObjectRoot root) { return tables_[static_cast<std::size_t>(root)]; }
  Duration TimeResolution(ObjectRoot root) const {
    return (root == ObjectRoot::kWal ? parts_.wal : parts_.compacted).capabilities().time_resolution;
  }
  Duration FullGrace() const { return options_.full_grace.value_or(options_.grace); }
  Duration AgeOf(ObjectRoot root, const ObjectInfo& info) const;
  Duration WaitedSince(WallTime since) const;
  std::optional<BootStamp> StampNow() const;

  const CollectorParts parts_;
  const CollectorOptions& options_;
  const OpContext context_;
  const CollectionObserver observer_;
  const bool dry_run_;

  std::optional<std::int64_t> only_after_;
  SweepSchedule* sweeps_ = nullptr;
  bool lost_claim_ = false;
  PinChecker pins_{parts_.meta};  ///< as of the last ReadHolds
  AdoptedFiles adopted_{parts_.runtime, parts_.meta};
  CollectionReport report_;
  model::PassFacts facts_;
  Status first_flaw_;
  std::array<WallTime, kObjectRoots> object_clocks_{};
  BootTime boot_{};        ///< when it started
  CandidateBase base_;     ///< read at the start
  std::array<ObjectTable, kObjectRoots> tables_;
  std::vector<std::uint64_t> referenced_segments_;
  std::size_t steps_ = 0;  ///< objects and candidates handled on the event loop

  // While candidates are chosen.
  std::optional<CandidateReader> reader_;
  std::optional<CandidateWriter> writer_;  ///< none in a dry run
  Duration ran_ahead_{};
  std::int64_t first_found_ms_ = 0;  ///< the time of the last pass's new candidates, before `ran_ahead_` is added
  CandidatePlace known_place_;  ///< of what BaseCandidate found last

  MonotonicTime next_delete_{};
  bool stopped_by_hold_ = false;
  bool awaited_backups_ = false;
  bool deleted_probes_ = true;  ///< this process can delete from both roots
  Status failed_deletion_;      ///< the most serious
  std::array<bool, kObjectRoots> unreachable_{};
};

}  // namespace lakestream

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/engine_access.h"
#include "base/try.h"
#include "bench/api_load.h"
#include "bench/benchmark.h"
#include "bench/commit_peer.h"
#include "bench/disk_peer.h"
#include "bench/folder.h"
#include "bench/payloads.h"
#include "bench/rounds.h"
#include "bench/surroundings.h"
#include "lakestream/lakestream.h"
#include "log/deployment/deployment.h"

namespace lakestream::bench {
namespace {

/// A loop of blocking appends, and a plain loop that asks the same of the disk.
class BlockingLoops {
 public:
  BlockingLoops(const StreamCatalog& catalog, const Log& log, std::string directory, std::int64_t count)
      : catalog_(catalog), log_(log), directory_(std::move(directory)), count_(count) {}

  /// Returns appends per second, and notes what an average one wrote.
  Result<double> Append() {
    LS_ASSIGN(const Totals before, TotalsSoFar());
    const MonotonicTime began = RuntimeOf(catalog_).Now();
    for (std::int64_t i = 0; i < count_; ++i) {
      LS_TRY(log_.Append(1, source_.Make(log_.id(), appended_++)).Get().status());
    }
    const double rate = RateSince(began);
    LS_ASSIGN(const Totals after, TotalsSoFar());
    object_bytes_ = (after.object_bytes - before.object_bytes) / count_;
    // The other two writes are the object and LMDB's root page.
    commit_writes_ = (after.writes - before.writes) / count_ - 2;
    commit_bytes_ = (after.bytes - before.bytes) / count_ - object_bytes_;
    return rate;
  }

  /// Requires: Append has run.
  Result<double> WritePlainly() {
    LS_ASSIGN(Folder folder, Folder::Make(directory_, "peer-" + std::to_string(peer_folders_.size())));
    LS_ASSIGN(DiskPeer objects, DiskPeer::Open(folder.path()));
    LS_ASSIGN(CommitPeer index, CommitPeer::Open(folder.path(), commit_writes_, commit_bytes_));
    // Deleting files now would slow the next round down.
    peer_folders_.push_back(std::move(folder));
    const MonotonicTime began = RuntimeOf(catalog_).Now();
    for (std::int64_t i = 0; i < count_; ++i) {
      LS_TRY(objects.WriteObject(static_cast<std::size_t>(object_bytes_)));
      LS_TRY(index.Commit());
    }
    return RateSince(began);
  }

  std::int64_t appended() const { return appended_; }

 private:
  struct Totals {
    std::int64_t writes = 0;
    std::int64_t bytes = 0;
    std::int64_t object_bytes = 0;
  };

  Result<Totals> TotalsSoFar() const {
    Totals totals;
    LS_ASSIGN(totals.writes, ProcessNumber("io", "syscw"));
    LS_ASSIGN(totals.bytes, ProcessNumber("io", "wchar"));
    totals.object_bytes = DeploymentOf(catalog_).writer().stats().object_bytes;
    return totals;
  }
  double RateSince(MonotonicTime began) const {
    return static_cast<double>(count_) / Seconds(RuntimeOf(catalog_).Now() - began);
  }

  const StreamCatalog catalog_;
  const Log log_;
  const std::string directory_;
  const std::int64_t count_;
  PayloadSource source_{kPayloadBytes};
  std::vector<Folder> peer_folders_;
  std::int64_t appended_ = 0;
  std::int64_t object_bytes_ = 0;
  std::int64_t commit_writes_ = 0;
  std::int64_t commit_bytes_ = 0;
};

Status RunBlockingAppends(const BenchOptions& options, BenchReport* report) {
  LS_ASSIGN(const Folder folder, Folder::Make(options.directory, "blocking-appends"));
  LS_ASSIGN(const StreamCatalog catalog, StreamCatalog::Open(folder.path(), {.create_if_missing = true}));
  LS_ASSIGN(const StreamMetadata stream, catalog.CreateStream("bench").Get());
  LS_ASSIGN(const Log log, catalog.OpenLog(stream, 0));
  BlockingLoops loops(catalog, log, options.directory, Scaled(options, 2000, 4));
  // Takes the lease, and uses up what a PUT budget would have saved.
  LS_TRY(loops.Append().status());
  const Side library = [&loops] { return loops.Append(); };
  const Side plain = [&loops] { return loops.WritePlainly(); };
  LS_ASSIGN(const Compared compared, Compare(options, library, plain));
  LS_TRY(ReadThroughApi(log, loops.appended() + (options.damage ? 1 : 0), true));
  report->Checked(loops.appended());
  report->Add("Log::Append", compared.ours, "appends/s");
  report->Add("plain program", compared.peer, "appends/s");
  report->AtLeast("Log::Append / plain program", compared.ratio(), 0.8, "");
  report->Note("1 KiB entries, default settings; the plain program writes the same files and commits from one thread");
  return OkStatus();
}

const Registration kBlockingAppends({"blocking-appends", "a loop of blocking Log::Append calls, beside the disk alone",
                                     RunBlockingAppends});

}  // namespace
}  // namespace lakestream::bench

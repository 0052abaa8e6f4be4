#include "server/monitor/readiness.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "format/collection_records.h"
#include "log/deployment/deployment.h"
#include "log/space/reserve.h"

namespace lakestream::server {
namespace {

using namespace std::chrono_literals;

constexpr Duration kWriterPoll = 1s;
constexpr Duration kStalledAfter = 5s;
constexpr Duration kProbeTimeout = 5s;
constexpr Duration kBacklogTimeout = 1s;
constexpr Duration kWriteWarningInterval = 30s;
/// A batch of the default maximum size, and the room to compact it.
constexpr std::int64_t kMinRoomBytes = std::int64_t{2} << 20;

/// Compares the writer's counters from one poll to the next.
class WriterWatch {
 public:
  struct News {
    bool put_succeeded = false;
    bool put_failed = false;  ///< and none succeeded
    bool stalled = false;
  };

  explicit WriterWatch(MonotonicTime now) : progressed_(now), warn_at_(now) {}

  News Update(const WriterStats& stats, MonotonicTime now) {
    if (stats.entries > last_.entries || last_.queued_bytes == 0 || stats.queued_bytes == 0) progressed_ = now;
    News news;
    news.put_succeeded = stats.objects > last_.objects;
    news.put_failed = !news.put_succeeded && stats.object_retries > last_.object_retries;
    news.stalled = now - progressed_ >= kStalledAfter;
    if ((news.put_failed || news.stalled) && now >= warn_at_) {
      warn_at_ = now + kWriteWarningInterval;
      const Status line = Unavailable(news.put_failed ? "writes to the object store are failing" : "writes are stalled")
                              .With("failed_puts", stats.object_retries - last_.object_retries)
                              .With("puts_in_flight", stats.puts_in_flight)
                              .With("queued_bytes", stats.queued_bytes);
      LogMessage(LogLevel::kWarning, line.message());
    }
    last_ = stats;
    return news;
  }

 private:
  WriterStats last_;
  MonotonicTime progressed_;
  MonotonicTime warn_at_;
};

}  // namespace

bool Readiness::failing() const {
  const MutexLock lock(mutex_);
  return !verdict_.ok();
}

Task<Status> Readiness::Check(OpContext op) {
  Signal::Ticket concluded;
  {
    const MutexLock lock(mutex_);
    if (!verdict_.ok() || runtime_.Now() < valid_until_) co_return verdict_;
    concluded = concluded_.Next();
    asked_ = true;
    wake_.Set();
  }
  LS_CO_TRY(co_await concluded.WaitFor(op));
  const MutexLock lock(mutex_);
  co_return verdict_;
}

void Readiness::Conclude(const Status& verdict) {
  bool changed = false;
  {
    const MutexLock lock(mutex_);
    changed = std::exchange(verdict_, verdict).ok() != verdict.ok();
    valid_until_ = runtime_.Now() + max_age_;
    asked_ = false;
    concluded_.Set();
  }
  if (!changed || verdict.code() == StatusCode::kCancelled) return;
  if (verdict.ok()) return LogMessage(LogLevel::kInfo, "records can be stored again");
  LogMessage(LogLevel::kWarning, "records cannot be stored", verdict);
}

Task<void> Readiness::Run(OpContext op) {
  WriterWatch watch(runtime_.Now());
  while (true) {
    const Signal::Ticket woken = wake_.Next();
    if (!asked_) (void)co_await woken.WaitFor(op.WithDeadline(runtime_.Now() + kWriterPoll));
    if (op.cancel.stop_requested()) break;
    const WriterWatch::News news = watch.Update(deployment_.writer().stats(), runtime_.Now());
    const bool suspect = news.put_failed || news.stalled || failing();
    if (news.put_succeeded) {
      Conclude(OkStatus());
    } else if (suspect || asked_) {
      Status verdict = co_await ProbeDisk(op, suspect, news.put_failed);
      if (verdict.ok()) verdict = co_await ProbeObjectStore(runtime_, deployment_, op);
      if (!op.cancel.stop_requested()) Conclude(verdict);
    }
  }
  Conclude(Cancelled("the gateway is stopping"));
}

Task<Status> Readiness::ProbeDisk(OpContext op, bool suspect, bool put_failed) {
  Task<DiskStats> reading = RunBlocking(runtime_, [this] { return deployment_.stats().disk; });
  const DiskStats disk = co_await reading;
  if (std::exchange(refused_puts_, disk.refused_puts) < disk.refused_puts && put_failed) co_return ReserveRefusal();
  // The reserve grows with the backlog, which takes a scan to measure.
  Backlog backlog = kMaxBacklog;
  const auto is_full = [&backlog](const Volume& volume) {
    const Room room = RoomBeyond(volume, ReserveOf(volume, backlog));
    return room.bytes < kMinRoomBytes || room.inodes < 1;
  };
  if (deployment_.options().read_only || std::ranges::none_of(disk.volumes, is_full)) co_return OkStatus();
  backlog = Backlog();
  if (suspect)
    backlog = co_await MeasureBacklog(deployment_.metadata(), op.WithDeadline(runtime_.Now() + kBacklogTimeout));
  const auto full = std::ranges::find_if(disk.volumes, is_full);
  if (full == disk.volumes.end()) co_return OkStatus();
  co_return ReserveRefusal().With("store", full->name()).With("free_bytes", full->free_bytes);
}

Task<Status> ProbeObjectStore(Runtime& runtime, Deployment& deployment, OpContext op) {
  op = op.WithDeadline(runtime.Now() + kProbeTimeout);
  ObjectStore& wal = deployment.wal();
  // Garbage collection knows this kind of name, and removes a probe that is left behind.
  const std::vector<std::string> keys(1, CollectionProbeName(runtime.random.Uuid()));
  Status probed;
  if (deployment.options().read_only || !deployment.CheckMaintenanceAllowed().ok()) {
    // A probe could not be deleted here.
    const Result<ListPage> listed = co_await wal.List(op, keys.front(), std::string(), 1);
    probed = listed.status();
  } else {
    probed = co_await wal.Put(op, keys.front(), BufferChain(Buffer::CopyOf("ready?\n")), PutMode::kCreate);
    if (probed.ok()) (void)co_await wal.Delete(op, keys);
  }
  if (probed.ok()) co_return probed;
  co_return Unavailable("the object store failed a probe").With("why", probed.ToString());
}

}  // namespace lakestream::server

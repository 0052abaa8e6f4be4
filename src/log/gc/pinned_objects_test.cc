#include <gtest/gtest.h>

#include "log/gc/testing/gc_world.h"
#include "log/holds/pins.h"

namespace lakestream {
namespace {

enum class BackupState : std::uint8_t { kNone, kRunning, kComplete };

/// While a pass is paused, a backup sees an object, which then loses its reference and waits for the grace period.
class PausedPass : public GcWorld {
 public:
  PausedPass(int at, BackupState backup) : backup_(backup), key_(Entry(a, 1)) {
    Age(kGrace + kTick);
    hook.before = [this, at](int call) { return MaybeInterrupt(call == at); };
    (void)Pass();
    hook.before = nullptr;
  }

  bool interrupted = false;
  BackupPin pin = NewPin(sim.runtime(), "", "backup", kMinPinLifetime);

 private:
  Task<Status> MaybeInterrupt(bool now) {
    if (!now) co_return OkStatus();
    interrupted = true;
    const Status status = co_await Interrupt();
    EXPECT_TRUE(status.ok()) << status.ToString();
    co_return status;
  }

  Task<Status> Interrupt() {
    if (backup_ != BackupState::kNone) {
      LS_CO_ASSIGN(session_, co_await memory_meta.OpenSession(OpContext(), std::chrono::seconds(30)));
      LS_CO_TRY(co_await BeginPin(memory_meta, OpContext(), session_, pin));
    }
    LS_CO_TRY(co_await memory_meta.Delete(OpContext(), Partition::OfLog(a), key_, WriteGuard()));
    Collector other(CollectorParts{sim.runtime(), memory_meta, memory_objects, memory_compacted, catalog}, options);
    const CollectionObserver ignore = [](const CollectedObject&) {};
    LS_CO_TRY((co_await other.Pass(OpContext(), ignore)).status());
    LS_CO_TRY(co_await SleepFor(sim.runtime(), OpContext(), kGrace + kTick));
    if (backup_ != BackupState::kComplete) co_return OkStatus();
    const std::vector<std::uint64_t> hashes(1, PinHashOf("wal/" + Wal(1)));
    co_return co_await CompletePin(memory_meta, OpContext(), pin, hashes);
  }

  const BackupState backup_;
  const std::string key_;
  std::shared_ptr<MetadataSession> session_;
};

TEST(PinnedObjects, SurviveAPassThatWasPausedAtAnyCall) {
  int lost_without_a_pin = 0;
  for (int at = 1;; ++at) {
    PausedPass unpinned(at, BackupState::kNone);
    if (!unpinned.interrupted) break;
    // The first call reads the pins.
    if (at > 1 && !unpinned.HasWal(1)) ++lost_without_a_pin;
    EXPECT_TRUE(PausedPass(at, BackupState::kRunning).HasWal(1)) << "at call " << at;
    EXPECT_TRUE(PausedPass(at, BackupState::kComplete).HasWal(1)) << "at call " << at;
  }
  EXPECT_GT(lost_without_a_pin, 0);
}

TEST(PinnedObjects, AreDeletedByTheFirstPassAfterThePinHasExpired) {
  PausedPass world(1, BackupState::kComplete);
  world.Orphan(2);
  world.PassUntilClean();
  EXPECT_FALSE(world.HasWal(2));
  world.Age(WallTimeFromMillis(world.pin.until_ms) - world.sim.runtime().clock.Wall() - std::chrono::minutes(1));
  EXPECT_EQ(world.PassText(), "waiting 0, garbage 0, deleted 0");
  world.Age(std::chrono::minutes(1));
  EXPECT_EQ(world.PassText(), "waiting 0, garbage 1, deleted 1");
  EXPECT_FALSE(world.HasWal(1));
}

}  // namespace
}  // namespace lakestream

#include "log/holds/pins.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "format/key_bounds.h"
#include "log/holds/holds.h"
#include "log/holds/pin_checker.h"
#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

class SettableClock final : public Clock {
 public:
  WallTime Wall() const override { return wall; }
  MonotonicTime Monotonic() const override { return {}; }
  BootTime Boot() const override { return boot; }

  WallTime wall = WallTimeFromMillis(1'800'000'000'000);
  BootTime boot = BootTime(1h);
};

/// Runs `before` once, ahead of the first read of a liveness record.
class InterruptedStore final : public ForwardingMetadataStore {
 public:
  InterruptedStore(MetadataStore& inner, std::function<Task<Status>()> before)
      : ForwardingMetadataStore(inner), before_(std::move(before)) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    if (requests[0].key.ends_with(".running") && !std::exchange(interrupted_, true)) {
      const Status done = co_await before_();
      EXPECT_TRUE(done.ok()) << done.ToString();
    }
    co_return co_await inner().Read(std::move(context), std::move(requests));
  }

 private:
  std::function<Task<Status>()> before_;
  bool interrupted_ = false;
};

class PinsTest : public testing::Test {
 protected:
  static std::vector<std::uint64_t> Hashes(const std::vector<std::string>& objects) {
    std::vector<std::uint64_t> hashes;
    for (const std::string& object : objects) hashes.push_back(PinHashOf(object));
    std::ranges::sort(hashes);
    return hashes;
  }

  BackupPin Begin() {
    BackupPin pin = NewPin(runtime_, "boot 1", "/backups/monday", kMinPinLifetime);
    session_ = *sim_.Run(meta_.OpenSession(OpContext(), 30s));
    begun_ = sim_.Run(BeginPin(meta_, OpContext(), session_, pin));
    return pin;
  }
  Status Complete(const BackupPin& pin, const std::vector<std::string>& objects) {
    return sim_.Run(CompletePin(meta_, OpContext(), pin, Hashes(objects)));
  }
  BackupPin Pin(const std::vector<std::string>& objects) {
    BackupPin pin = Begin();
    EXPECT_TRUE(Complete(pin, objects).ok());
    EndBackup();
    return pin;
  }
  void EndBackup() { EXPECT_TRUE(sim_.Run(session_->Close(OpContext())).ok()); }
  void Expire(const std::string& boot_id = "boot 1") {
    EXPECT_TRUE(sim_.Run(ExpirePins(runtime_, meta_, OpContext(), boot_id)).ok());
  }
  /// The name of the pin on the object, or "".
  std::string PinOn(const std::string& object) {
    EXPECT_TRUE(sim_.Run(checker_.Refresh(OpContext())).ok());
    const BackupPin* pin = *sim_.Run(checker_.Find(OpContext(), object));
    return pin != nullptr ? pin->name : "";
  }
  std::vector<MetadataRecord> Records() {
    const std::string prefix(kPinPartition);
    const KeyRange range{Partition::Named(prefix), prefix, prefix + std::string(kAfterNames)};
    return sim_.Run(meta_.Scan(OpContext(), range, "", 1000))->records;
  }

  SimScheduler sim_{1};
  SettableClock clock_;
  Runtime runtime_{sim_.runtime().executor, clock_, sim_.runtime().random, sim_.runtime().blocking};
  MemoryMetadataStore meta_{sim_.runtime(), MemoryMetadataOptions()};
  PinChecker checker_{meta_};
  std::shared_ptr<MetadataSession> session_;
  Status begun_;
};

TEST_F(PinsTest, StoredBytes) {
  // The test vectors of FNV-1a.
  EXPECT_EQ(PinHashOf("foobar"), 0x85944171f73967e8U);
  EXPECT_EQ(PinHashOf("compacted/ns/s/a.parquet"), 0xaf63dc4c8601ec8cU);
  EXPECT_EQ(PinHashOf("compacted/a.index"), 0xaf63dc4c8601ec8cU);
  EXPECT_EQ(PinBucketOf(0xaf63dc4c8601ec8c, 10), 6);
  EXPECT_EQ(PinBucketKey("backup-1", 6), "/lakestream/pins/backup-1.0000000006");
  const std::vector<std::uint64_t> hashes = {0x85944171f73967e8, 0xaf63dc4c8601ec8c};
  const std::string bucket = "\x01\x85\x94\x41\x71\xf7\x39\x67\xe8\xaf\x63\xdc\x4c\x86\x01\xec\x8c";
  EXPECT_EQ(EncodePinBucket(hashes), bucket);
  EXPECT_EQ(*DecodePinBucket(bucket, "k"), hashes);
  for (const std::string& bad : {std::string(), bucket.substr(1), "\x02" + bucket.substr(1), bucket + "12345678"}) {
    EXPECT_EQ(DecodePinBucket(bad, "k").status().code(), StatusCode::kCorrupt);
  }
  const std::string record =
      R"({"holds":[],"pins":[{"name":"backup-3f2b8f5e1c2d","folder":"/backups/monday","made_ms":1796032943954,)"
      R"("until_ms":1796119343954,"boot_id":"b1","until_boot_ms":90000000,"buckets":1,"objects":2,"bytes":4096}]})";
  const Result<CollectionHolds> decoded = DecodeCollectionHolds(record, "k");
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(decoded->pins.at(0).until_boot->ms, 90'000'000);
  EXPECT_EQ(EncodeCollectionHolds(*decoded), record);
}

TEST_F(PinsTest, PinsEverythingWhileRunningAndThenOnlyItsObjects) {
  EXPECT_EQ(PinOn("wal/b"), "");
  const BackupPin pin = Begin();
  Expire();
  EXPECT_EQ(PinOn("wal/b"), pin.name);
  ASSERT_TRUE(Complete(pin, {"wal/a", "compacted/f.parquet"}).ok());
  EndBackup();
  ASSERT_TRUE(sim_.Run(AddHold(runtime_, meta_, OpContext(), "h", "reason")).ok());
  ASSERT_TRUE(sim_.Run(ReleaseHold(meta_, OpContext(), "h")).ok());
  Expire();
  EXPECT_EQ(PinOn("wal/a"), pin.name);
  EXPECT_EQ(PinOn("compacted/ns/s/f.index"), pin.name);
  EXPECT_EQ(PinOn("wal/b"), "");
  ASSERT_TRUE(sim_.Run(ReleasePin(meta_, OpContext(), pin.name)).ok());
  EXPECT_EQ(PinOn("wal/a"), "");
  EXPECT_TRUE(Records().empty());
  EXPECT_EQ(sim_.Run(ReleasePin(meta_, OpContext(), pin.name)).code(), StatusCode::kNotFound);
}

TEST_F(PinsTest, ThePinOfADeadBackupEndsAndCannotBeCompleted) {
  const BackupPin pin = Begin();
  EndBackup();
  Expire();
  EXPECT_EQ(PinOn("wal/a"), "");
  EXPECT_EQ(Complete(pin, {"wal/a"}).code(), StatusCode::kPreconditionFailed);
  EXPECT_EQ(Records().size(), 1U);
  Expire();
  EXPECT_TRUE(Records().empty());
}

TEST_F(PinsTest, ABackupThatFinishesDuringTheLivenessCheckKeepsItsPin) {
  const BackupPin pin = Begin();
  const std::vector<std::uint64_t> hashes = Hashes({"wal/a"});
  InterruptedStore store(meta_, [&]() -> Task<Status> {
    const Status completed = co_await CompletePin(meta_, OpContext(), pin, hashes);
    if (!completed.ok()) co_return completed;
    co_return co_await session_->Close(OpContext());
  });
  ASSERT_TRUE(sim_.Run(ExpirePins(runtime_, store, OpContext(), "boot 1")).ok());
  EXPECT_EQ(PinOn("wal/a"), pin.name);
  EXPECT_EQ(PinOn("wal/b"), "");
}

TEST_F(PinsTest, ExpiresOnlyWhenBothClocksHavePassed) {
  const BackupPin pin = Pin({"wal/a"});
  const SettableClock start = clock_;
  for (const auto& [wall, boot] : {std::pair(1000h, 23h), std::pair(23h, 1000h), std::pair(24h, 24h)}) {
    EXPECT_EQ(PinOn("wal/a"), pin.name);
    clock_.wall = start.wall + wall;
    clock_.boot = start.boot + boot;
    Expire();
  }
  EXPECT_EQ(PinOn("wal/a"), "");
  EXPECT_TRUE(Records().empty());
}

TEST_F(PinsTest, TheRemainingTimeMovesToANewBoot) {
  const BackupPin pin = Pin({"wal/a"});
  clock_.wall += 20h;
  clock_.boot = BootTime(1min);
  Expire("boot 2");
  clock_.wall += 1000h;
  clock_.boot += 4h - 1ms;
  Expire("boot 2");
  EXPECT_EQ(PinOn("wal/a"), pin.name);
  clock_.boot += 1ms;
  Expire("boot 2");
  EXPECT_EQ(PinOn("wal/a"), "");
}

TEST_F(PinsTest, AnObjectOfTwoBackupsStaysUntilBothHaveEnded) {
  const BackupPin older = Pin({"wal/a", "wal/b"});
  clock_.wall += 1h;
  const BackupPin newer = Pin({"wal/b", "wal/c"});
  EXPECT_EQ(PinOn("wal/a"), older.name);
  EXPECT_EQ(PinOn("wal/b"), newer.name);
  ASSERT_TRUE(sim_.Run(ReleasePin(meta_, OpContext(), newer.name)).ok());
  EXPECT_EQ(PinOn("wal/b"), older.name);
  EXPECT_EQ(PinOn("wal/c"), "");
}

TEST_F(PinsTest, ManyObjectsTakeSmallRecords) {
  std::vector<std::string> objects;
  for (int i = 0; i < 200'000; ++i) objects.push_back("wal/" + sim_.runtime().random.Uuid());
  const BackupPin pin = Pin(objects);
  for (const MetadataRecord& record : Records()) EXPECT_LT(record.value.size(), 20'000U);
  for (std::size_t i = 0; i < objects.size(); i += 97) {
    ASSERT_EQ(PinOn(objects[i]), pin.name);
    ASSERT_EQ(PinOn(objects[i] + "x"), "");
  }
}

TEST_F(PinsTest, ALostBucketPinsWhateverItMightHaveHeld) {
  const BackupPin pin = Pin({"wal/a"});
  const Partition home = Partition::Named(kPinPartition);
  ASSERT_TRUE(sim_.Run(meta_.Delete(OpContext(), home, PinBucketKey(pin.name, 0), WriteGuard())).ok());
  EXPECT_EQ(PinOn("wal/b"), pin.name);
}

TEST_F(PinsTest, TheirNumberIsLimited) {
  for (std::size_t i = 0; i < kMaxBackupPins; ++i) Begin();
  EXPECT_TRUE(begun_.ok());
  Begin();
  EXPECT_EQ(begun_.code(), StatusCode::kResourceExhausted);
}

}  // namespace
}  // namespace lakestream

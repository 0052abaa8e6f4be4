#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "log/writer/log_writer.h"
#include "log/writer/testing/delayed_object_store.h"
#include "meta/memory/memory_metadata_store.h"
#include "meta/wrap/fault_metadata_store.h"
#include "objstore/memory/memory_object_store.h"
#include "objstore/wrap/fault_object_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {

/// A writer in virtual time, on a store with S3's latencies.
class WriterFixture : public ::testing::Test {
 protected:
  explicit WriterFixture(int shards = MemoryMetadataOptions().shards)
      : meta_store_(rt(), MemoryMetadataOptions{shards}) {}

  struct Submitted final : AppendCallback {
    void OnAppendDone(Result<LogEntryHeader> done) override {
      EXPECT_FALSE(result.has_value()) << "called twice";
      result.emplace(std::move(done));
      latency = fixture->rt().Now() - started;
      position = fixture->completed_++;
    }
    StatusCode code() const { return result ? result->status().code() : StatusCode::kInternal; }

    WriterFixture* fixture = nullptr;
    MonotonicTime started;
    AppendTicket ticket;
    Status refused;
    std::optional<Result<LogEntryHeader>> result;
    Duration latency{};
    std::int64_t position = 0;  ///< among all callbacks
  };
  using SubmittedPtr = std::shared_ptr<Submitted>;

  void Open(const WriterOptions& options, WriterHooks hooks = WriterHooks()) {
    leases_ = std::make_unique<LeaseKeeper>(rt(), meta_, options);
    leases_->Start();
    writer_ = *LogWriter::Open(rt(), meta_, wal_, *leases_, options, std::move(hooks));
    writer_->Start();
  }
  void TearDown() override {
    const OpContext soon = OpContext().WithDeadline(rt().Now() + std::chrono::minutes(10));
    EXPECT_TRUE(scheduler_.Run(writer_->Stop(soon)).ok());
    EXPECT_TRUE(scheduler_.Run(leases_->Stop(soon)).ok());
    EXPECT_TRUE(scheduler_.Run(wal_.Stop()).ok());
    EXPECT_TRUE(scheduler_.Run(meta_.Stop()).ok());
  }

  Runtime& rt() { return scheduler_.runtime(); }
  void RunFor(Duration time) { ASSERT_TRUE(scheduler_.RunFor(time).ok()); }
  void Drain(std::int64_t log) { ASSERT_TRUE(scheduler_.Run(writer_->Drain(OpContext(), LogId(log))).ok()); }

  SubmittedPtr Submit(std::int64_t log, Buffer payload, std::shared_ptr<AppendLane> lane = nullptr,
                      const OpContext& context = OpContext(), WhenFull when_full = WhenFull::kWait) {
    auto submitted = std::make_shared<Submitted>();
    submitted->fixture = this;
    submitted->started = rt().Now();
    AppendRequest request{LogId(log), 1, std::move(payload), 0, std::move(lane)};
    const Result<AppendTicket> ticket = writer_->Submit(context, std::move(request), submitted, when_full);
    submitted->refused = ticket.status();
    if (ticket.ok()) submitted->ticket = *ticket;
    return submitted;
  }
  static Buffer Bytes(std::size_t size) { return Buffer(std::string(size, 'x')); }

  SimScheduler scheduler_{11};
  MemoryMetadataStore meta_store_;
  MetadataFaultPlan meta_faults_{rt()};
  FaultMetadataStore meta_{rt(), meta_store_, meta_faults_};
  MemoryObjectStore objects_{rt()};
  DelayedObjectStore s3_{rt(), objects_};
  FaultPlan faults_{rt()};
  FaultObjectStore wal_{rt(), s3_, faults_};
  std::unique_ptr<LeaseKeeper> leases_;
  std::unique_ptr<LogWriter> writer_;
  std::int64_t completed_ = 0;
};

}  // namespace lakestream

#pragma once

#include <cstdint>
#include <memory>

#include "log/deployment/deployment.h"
#include "meta/memory/memory_metadata_store.h"
#include "objstore/memory/memory_object_store.h"
#include "runtime/sim/sim_runtime.h"
#include "sim/progress/facts.h"

namespace lakestream::progress {

struct Stores {
  explicit Stores(Runtime& runtime) : meta(runtime), wal(runtime), compacted(runtime) {}

  MemoryMetadataStore meta;
  MemoryObjectStore wal;
  MemoryObjectStore compacted;
};

/// A process that has opened the deployment. Destroying it kills it.
class Process {
 public:
  Process(SimScheduler& sim, Stores& stores, const Story& story, Facts& facts);
  ~Process();

  Deployment& deployment();
  /// Starts all jobs, with their default intervals.
  void Maintain();
  /// Its next upload of a compacted file hangs, so that a kill leaves unfinished work.
  void HangInRepacking();
  bool hangs() const;
  /// Since the previous call.
  std::int64_t TakeWalBytesRead();
  /// When it last began a garbage collection.
  Duration collected() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::progress

#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <vector>

#include "base/mutex.h"
#include "format/pack.h"
#include "log/writer_options.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"
#include "runtime/gate.h"
#include "runtime/runtime.h"

namespace lakestream {

struct PackerStats {
  std::int64_t packs = 0;
  std::int64_t pack_bytes = 0;
  std::int64_t retries = 0;
  std::int64_t unpacked_bytes = 0;  ///< right now
};

/// Gives staged objects their places in packs, and writes each pack once it is old or full (docs/adr/0054).
/// Thread safety: any thread.
class Packer {
 public:
  /// The packs of one session, which must guard every commit that stages one of their members.
  struct Owner;
  struct Pack;
  struct Slot {
    std::shared_ptr<Pack> pack;
    PackMember member;
  };

  /// Packs are written by tasks in `gate`, which end when `stop` is requested.
  Packer(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, const WriterOptions& options, Gate& gate,
         std::stop_token stop);

  /// Records, once for each session, that maintenance must leave its packs alone.
  Task<Result<std::shared_ptr<Owner>>> OwnerFor(OpContext context, std::shared_ptr<MetadataSession> session);
  /// False while too much awaits packing.
  bool HasRoom() const;
  /// The pack is not written before Finish is called for the slot.
  Slot Reserve(const std::shared_ptr<Owner>& owner, std::uint64_t member_bytes);
  void Finish(const Slot& slot, Buffer frame, bool may_be_stored);
  /// Writes all packs now. What is not written when the context ends stays staged, for maintenance.
  Task<void> Drain(OpContext context);
  PackerStats stats() const;

 private:
  Task<void> Run(std::shared_ptr<Pack> pack);
  Task<Status> Attempt(OpContext context, Pack* pack);

  Runtime& runtime_;
  MetadataStore& meta_;
  ObjectStore& wal_;
  const StagingOptions options_;
  const bool embedded_names_;
  Gate& gate_;
  const OpContext until_stopped_;

  mutable Mutex mutex_;  ///< also guards every Owner, and every Pack until it is quiet
  std::shared_ptr<Owner> owner_ LS_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<Pack>> packs_ LS_GUARDED_BY(mutex_);
  PackerStats stats_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream

#include "log/writer/packer.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "log/staging/pack_store.h"
#include "log/staging/staged_keys.h"
#include "log/writer/wal_name.h"
#include "runtime/backoff.h"
#include "runtime/event.h"

namespace lakestream {
namespace {

constexpr Backoff kPackBackoff{std::chrono::milliseconds(50), std::chrono::seconds(2)};
/// Doubles with each failure, so that a slow link gets a full pack through.
constexpr Duration kFirstPackTimeout = std::chrono::seconds(5);
constexpr int kMaxPackTimeoutDoublings = 4;
constexpr int kPackFailuresPerWarning = 32;

}  // namespace

struct Packer::Owner {
  std::shared_ptr<MetadataSession> session;
  std::string id;
  std::uint64_t packs = 0;
  std::weak_ptr<Pack> open;
};

struct Packer::Pack {
  explicit Pack(Executor& executor) : due(executor), quiet(executor), done(executor) {}

  std::shared_ptr<MetadataSession> session;
  std::string name;
  std::uint64_t bytes = 0;
  /// Also those of failed commits, like the sections of an ordinary object that no index record references.
  PackFrames frames;
  int commits_in_flight = 0;
  bool sealed = false;
  bool any_stored = false;
  bool written = false;
  Event due;
  Event quiet;  ///< sealed, and no commit is in flight
  Event done;
};

Packer::Packer(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, const WriterOptions& options, Gate& gate,
               std::stop_token stop)
    : runtime_(runtime),
      meta_(meta),
      wal_(wal),
      options_(options.staging),
      embedded_names_(options.embedded_names),
      gate_(gate),
      until_stopped_(OpContext().WithCancel(std::move(stop))) {}

Task<Result<std::shared_ptr<Packer::Owner>>> Packer::OwnerFor(OpContext context,
                                                              std::shared_ptr<MetadataSession> session) {
  {
    const MutexLock lock(mutex_);
    if (owner_ != nullptr && owner_->session == session) co_return owner_;
  }
  auto owner = std::make_shared<Owner>();
  owner->session = session;
  owner->id = runtime_.random.Uuid().substr(0, kPackOwnerIdBytes);
  const Result<WriteAnswer> created = co_await meta_.CreateEphemeral(
      std::move(context), StagedPartition(), PackOwnerKey(owner->id), Buffer(), std::move(session));
  LS_CO_TRY(created.status());
  const MutexLock lock(mutex_);
  owner_ = owner;
  co_return owner;
}

bool Packer::HasRoom() const {
  const MutexLock lock(mutex_);
  return stats_.unpacked_bytes < options_.max_unpacked_bytes;
}

Packer::Slot Packer::Reserve(const std::shared_ptr<Owner>& owner, std::uint64_t member_bytes) {
  const MutexLock lock(mutex_);
  std::shared_ptr<Pack> pack = owner->open.lock();
  if (pack == nullptr || pack->sealed) {
    pack = std::make_shared<Pack>(runtime_.executor);
    pack->session = owner->session;
    const std::string uuid = fmt::format("{}{:012x}", owner->id, ++owner->packs);
    pack->name = WalObjectName(runtime_.clock.Wall(), uuid, embedded_names_).append(kPackSuffix);
    owner->open = pack;
    packs_.push_back(pack);
    gate_.Spawn(Run(pack));
  }
  Slot slot{pack, PackMember{pack->name, pack->bytes + kPackFrameBytes, member_bytes}};
  pack->bytes = slot.member.end();
  ++pack->commits_in_flight;
  stats_.unpacked_bytes += static_cast<std::int64_t>(kPackFrameBytes + member_bytes);
  if (std::cmp_greater_equal(pack->bytes, options_.pack_bytes)) {
    pack->sealed = true;
    pack->due.Set();
  }
  return slot;
}

void Packer::Finish(const Slot& slot, Buffer frame, bool may_be_stored) {
  const MutexLock lock(mutex_);
  Pack& pack = *slot.pack;
  pack.frames.emplace(slot.member.frame_offset(), std::move(frame));
  pack.any_stored |= may_be_stored;
  if (--pack.commits_in_flight == 0 && pack.sealed) pack.quiet.Set();
}

Task<Status> Packer::Attempt(OpContext context, Pack* pack) {
  if (!pack->written) {
    const Status written = co_await WritePack(wal_, context, pack->name, pack->frames);
    const MutexLock lock(mutex_);
    stats_.retries += written.ok() ? 0 : 1;
    LS_CO_TRY(written);
    pack->written = true;
    ++stats_.packs;
    stats_.pack_bytes += static_cast<std::int64_t>(pack->bytes);
  }
  // With guarded writes, a commit that is in doubt is final before this takes effect.
  co_return co_await DeleteStagedRecords(meta_, std::move(context), pack->name, pack->session);
}

Task<void> Packer::Run(std::shared_ptr<Pack> pack) {
  (void)co_await pack->due.WaitFor(until_stopped_.WithDeadline(runtime_.Now() + options_.pack_age));
  {
    const MutexLock lock(mutex_);
    pack->sealed = true;
    if (pack->commits_in_flight == 0) pack->quiet.Set();
  }
  Status running = co_await pack->quiet.WaitFor(until_stopped_);
  for (int retry = 0; running.ok() && pack->any_stored; ++retry) {
    const Duration timeout = kFirstPackTimeout * (1 << std::min(retry, kMaxPackTimeoutDoublings));
    const Status status = co_await Attempt(until_stopped_.WithDeadline(runtime_.Now() + timeout), pack.get());
    // Maintenance finishes for a session that has ended. Its pack lacks the frames of failed commits.
    const bool taken_over = status.code() == StatusCode::kFenced ||
                            (status.code() == StatusCode::kCorrupt && !pack->session->ProvablyAlive());
    if (status.ok() || taken_over || until_stopped_.cancel.stop_requested()) break;
    if (retry % kPackFailuresPerWarning == 1) {
      LogMessage(LogLevel::kWarning, "a pack cannot be written; its records stay in the metadata store", status);
    }
    running = co_await kPackBackoff.Sleep(runtime_, until_stopped_, retry);
  }
  const MutexLock lock(mutex_);
  stats_.unpacked_bytes -= static_cast<std::int64_t>(pack->bytes);
  std::erase(packs_, pack);
  pack->done.Set();
}

Task<void> Packer::Drain(OpContext context) {
  std::vector<std::shared_ptr<Pack>> packs;
  {
    const MutexLock lock(mutex_);
    packs = packs_;
  }
  for (const std::shared_ptr<Pack>& pack : packs) pack->due.Set();
  for (const std::shared_ptr<Pack>& pack : packs) (void)co_await pack->done.WaitFor(context);
}

PackerStats Packer::stats() const {
  const MutexLock lock(mutex_);
  return stats_;
}

}  // namespace lakestream

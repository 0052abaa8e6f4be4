#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "log/deployment/root.h"
#include "objstore/object_store.h"
#include "runtime/semaphore.h"

namespace lakestream {

/// `restore --latest` takes a deployment for dead if its bucket shows no sign of life for this long. An idle gateway
/// writes nothing but a backup every five minutes, and one of those may fail.
inline constexpr Duration kSignOfLife = std::chrono::minutes(11);

/// Guards a root by its owner markers, and hides them from listings. A write needs the deployment's marker, which is
/// looked up before the first write and then once a minute. A deletion needs that marker to be the only one, and looks
/// every time. Refusals are precondition_failed. Thread safety: any thread.
class OwnedObjectStore final : public ForwardingObjectStore {
 public:
  /// Returns the key of the deployment's marker, or the reason why the deployment may not be changed.
  using MarkerSource = std::function<Task<Result<std::string>>(OpContext)>;

  /// `inner` is a view of `root`. Both outlive this.
  OwnedObjectStore(Runtime& runtime, ObjectStore& inner, Root& root, MarkerSource own_marker);

  /// Makes every deletion ask `permit` first, and fail with any error that it returns. Call it before the store is
  /// used.
  void GuardDeletions(std::function<Task<Status>(OpContext)> permit) { permit_deletion_ = std::move(permit); }

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override;
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override {
    return inner().GetTail(std::move(context), std::move(key), length);
  }
  Task<Result<ListPage>> List(OpContext context, std::string prefix, std::string start_after, int limit) override;
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override;
  Task<Result<std::unique_ptr<ObjectUpload>>> StartUpload(OpContext context, std::string key, PutMode mode) override;
  Task<Result<ObjectLeftovers>> RemoveLeftovers(OpContext context, WallTime before) override;

  /// Succeeds if objects may be deleted now.
  Task<Status> CheckSoleOwner(OpContext context);

  /// Succeeds if an append may be acknowledged now, although its object will be written later (docs/adr/0054).
  Task<Status> AdmitStaged(OpContext context);
  /// Looks for the marker now, with one cheap request.
  Task<Status> Confirm(OpContext context);
  /// Something that a restore takes for a sign of life was written with this time.
  void NoteSignOfLife(WallTime time);
  /// Why writes are refused, if the last lookup has found the marker missing.
  Status refusal() const;
  /// Whether it has found another deployment's marker instead.
  bool replaced() const { return replaced_; }

 private:
  Status CheckRidingOutOutage() const;
  Task<Status> CheckOwner(OpContext context);
  void NoteLookup(BootTime began, Status refusal, bool replaced);
  /// Returns the other deployments' markers; fails if `own_key` is missing.
  Task<Result<std::vector<std::string>>> ListOtherMarkers(OpContext context, std::string own_key);
  Task<Status> CheckNoNesting(OpContext context, std::string own_key);
  bool IsRecent(std::optional<BootTime> OwnedObjectStore::* check) const;
  bool IsWithin(std::optional<BootTime> OwnedObjectStore::* time, Duration age) const;

  Runtime& runtime_;
  Root& root_;
  const MarkerSource own_marker_;
  std::function<Task<Status>(OpContext)> permit_deletion_;
  AsyncMutex write_check_;  ///< lets concurrent writes share one lookup
  std::atomic<bool> replaced_{false};

  mutable Mutex mutex_;
  // Each of these is the time at which a request began, by the clock that also counts a suspension.
  std::optional<BootTime> marker_seen_ LS_GUARDED_BY(mutex_);
  std::optional<BootTime> marker_missed_ LS_GUARDED_BY(mutex_);
  std::optional<BootTime> unreachable_ LS_GUARDED_BY(mutex_);
  std::optional<BootTime> sign_of_life_ LS_GUARDED_BY(mutex_);
  std::optional<BootTime> parents_checked_ LS_GUARDED_BY(mutex_);
  Status refusal_ LS_GUARDED_BY(mutex_);
  std::string nested_marker_ LS_GUARDED_BY(mutex_);  // the last one that a listing returned
};

}  // namespace lakestream

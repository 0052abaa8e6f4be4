#include "log/deployment/owned_object_store.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "log/deployment/root_witnesses.h"
#include "log/writer/wal_name.h"

namespace lakestream {

namespace {

constexpr Duration kOwnerRecheckInterval = std::chrono::minutes(1);
constexpr Duration kOwnerCheckPatience = std::chrono::seconds(1);
/// A lookup that has failed shows an outage for this long.
constexpr Duration kOutageEvidenceAge = std::chrono::seconds(20);
/// The rest is for clocks that differ, and for the time between admission and commit.
constexpr Duration kMaxRideOut = kSignOfLife - std::chrono::minutes(1);

}  // namespace

OwnedObjectStore::OwnedObjectStore(Runtime& runtime, ObjectStore& inner, Root& root, MarkerSource own_marker)
    : ForwardingObjectStore(inner),
      runtime_(runtime),
      root_(root),
      own_marker_(std::move(own_marker)),
      write_check_(runtime) {}

Task<Status> OwnedObjectStore::Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) {
  if (!IsRecent(&OwnedObjectStore::marker_seen_)) LS_CO_TRY(co_await CheckOwner(context));
  const std::optional<WallTime> begun = TimeOfWalName(key);
  LS_CO_TRY(co_await inner().Put(std::move(context), std::move(key), std::move(bytes), mode));
  if (begun) NoteSignOfLife(*begun);
  co_return OkStatus();
}

Task<Status> OwnedObjectStore::AdmitStaged(OpContext context) {
  if (IsRecent(&OwnedObjectStore::marker_seen_)) co_return OkStatus();
  if (!IsWithin(&OwnedObjectStore::unreachable_, kOutageEvidenceAge)) {
    const Status confirmed = co_await Confirm(context.WithDeadline(runtime_.Now() + 2 * kOwnerCheckPatience));
    if (confirmed.ok() || !IsWithin(&OwnedObjectStore::unreachable_, kOutageEvidenceAge)) co_return confirmed;
  }
  co_return CheckRidingOutOutage();
}

Status OwnedObjectStore::CheckRidingOutOutage() const {
  LS_TRY(refusal());
  if (IsWithin(&OwnedObjectStore::sign_of_life_, kMaxRideOut)) return OkStatus();
  return Unavailable("the WAL root is unreachable, and a restore could take this deployment for dead");
}

Task<Status> OwnedObjectStore::Confirm(OpContext context) {
  LS_CO_ASSIGN(const std::string own_key, co_await own_marker_(context));
  const BootTime began = runtime_.clock.Boot();
  if (root_.url().kind == StoreUrl::Kind::kMemory) {
    NoteLookup(began, OkStatus(), false);
    co_return OkStatus();
  }
  const Result<ObjectInfo> marker = co_await inner().Head(context, own_key);
  const StatusCode code = marker.status().code();
  if (code == StatusCode::kNotFound || code == StatusCode::kCorrupt) {
    co_return (co_await ListOtherMarkers(std::move(context), own_key)).status();
  }
  if (marker.ok()) {
    NoteLookup(began, OkStatus(), false);
    NoteSignOfLife(marker->modified);
  } else if (code != StatusCode::kCancelled) {
    const MutexLock lock(mutex_);
    unreachable_ = began;
  }
  co_return marker.status();
}

void OwnedObjectStore::NoteSignOfLife(WallTime time) {
  const Duration age = runtime_.clock.Wall() - time;
  // A time from the future says that the clocks differ, and nothing about what a restore will think.
  if (age < -(kSignOfLife - kMaxRideOut) / 2 || age > kSignOfLife) return;
  const std::optional<BootTime> at = runtime_.clock.Boot() - std::max(age, Duration::zero());
  const MutexLock lock(mutex_);
  sign_of_life_ = std::max(sign_of_life_, at);
}

void OwnedObjectStore::NoteLookup(BootTime began, Status refusal, bool replaced) {
  const MutexLock lock(mutex_);
  // A slow response must not undo a later one.
  if (began < std::max(marker_seen_, marker_missed_)) return;
  (refusal.ok() ? marker_seen_ : marker_missed_) = began;
  if (!refusal.ok()) marker_seen_.reset();
  unreachable_.reset();
  refusal_ = std::move(refusal);
  replaced_ = replaced;
}

Status OwnedObjectStore::refusal() const {
  const MutexLock lock(mutex_);
  return refusal_;
}

Task<Result<std::unique_ptr<ObjectUpload>>> OwnedObjectStore::StartUpload(OpContext context, std::string key,
                                                                          PutMode mode) {
  if (!IsRecent(&OwnedObjectStore::marker_seen_)) LS_CO_TRY(co_await CheckOwner(context));
  co_return co_await inner().StartUpload(std::move(context), std::move(key), mode);
}

Task<Status> OwnedObjectStore::Delete(OpContext context, std::vector<std::string> keys) {
  LS_CO_TRY(co_await CheckSoleOwner(context));
  co_return co_await inner().Delete(std::move(context), std::move(keys));
}

Task<Result<ObjectLeftovers>> OwnedObjectStore::RemoveLeftovers(OpContext context, WallTime before) {
  LS_CO_TRY(co_await CheckSoleOwner(context));
  co_return co_await inner().RemoveLeftovers(std::move(context), before);
}

Task<Result<ListPage>> OwnedObjectStore::List(OpContext context, std::string prefix, std::string start_after,
                                              int limit) {
  while (true) {
    LS_CO_ASSIGN(ListPage page, co_await inner().List(context, prefix, start_after, limit));
    std::erase_if(page.objects, [this](const ObjectInfo& info) {
      if (!IsOwnerMarkerKey(info.key)) return IsWitnessKey(info.key);
      if (info.key.find('/') == std::string::npos) return true;
      const MutexLock lock(mutex_);
      nested_marker_ = info.key;
      return true;
    });
    if (!page.objects.empty() || !page.next) co_return page;
    start_after = std::move(*page.next);
  }
}

bool OwnedObjectStore::IsRecent(std::optional<BootTime> OwnedObjectStore::* check) const {
  return IsWithin(check, kOwnerRecheckInterval);
}

bool OwnedObjectStore::IsWithin(std::optional<BootTime> OwnedObjectStore::* time, Duration age) const {
  const MutexLock lock(mutex_);
  const std::optional<BootTime> at = this->*time;
  return at && runtime_.clock.Boot() - *at < age;
}

Task<Status> OwnedObjectStore::CheckOwner(OpContext context) {
  // The lookup in flight may be that of background work, in a long backoff.
  const OpContext brief = context.WithDeadline(runtime_.Now() + kOwnerCheckPatience);
  const Result<AsyncMutex::Lock> turn = co_await write_check_.Acquire(brief);
  if (!turn.ok()) LS_CO_TRY(context.Check(runtime_.Now()));
  if (IsRecent(&OwnedObjectStore::marker_seen_)) co_return OkStatus();
  LS_CO_ASSIGN(const std::string own_key, co_await own_marker_(context));
  co_return (co_await ListOtherMarkers(context, own_key)).status();
}

Task<Status> OwnedObjectStore::CheckSoleOwner(OpContext context) {
  LS_CO_ASSIGN(const std::string own_key, co_await own_marker_(context));
  if (permit_deletion_) LS_CO_TRY(co_await permit_deletion_(context));
  LS_CO_ASSIGN(const std::vector<std::string> others, co_await ListOtherMarkers(context, own_key));
  if (others.empty()) co_return co_await CheckNoNesting(context, own_key);
  const Status shared = PreconditionFailed(
      "the root is shared with another deployment, so nothing is deleted from it; separate the two with "
      "\"lakestream move\", or delete the marker if the other deployment no longer exists, after which its objects are "
      "deleted");
  co_return co_await root_.Blame(context, shared, others.front());
}

Task<Result<std::vector<std::string>>> OwnedObjectStore::ListOtherMarkers(OpContext context, std::string own_key) {
  const BootTime began = runtime_.clock.Boot();
  LS_CO_ASSIGN(std::vector<std::string> keys, co_await root_.ListMarkers(context));
  // A root in memory is private to this process, and empty again after every restart.
  const bool marked = std::erase(keys, own_key) > 0 || root_.url().kind == StoreUrl::Kind::kMemory;
  Status refusal;
  if (!marked && !keys.empty()) {
    const Status taken = PreconditionFailed(
        "the root now belongs to another deployment, as after a restore or a migration; check the configured URLs");
    refusal = co_await root_.Blame(context, taken, keys.front());
  } else if (!marked) {
    refusal = PreconditionFailed(
                  "the root has no owner marker; check that it is mounted, was copied completely and was not left by a "
                  "move, and if it is the right root, create the marker as an empty object")
                  .With("root", root_.url().Location())
                  .With("marker", own_key);
  }
  NoteLookup(began, refusal, !marked && !keys.empty());
  LS_CO_TRY(refusal);
  co_return keys;
}

Task<Status> OwnedObjectStore::CheckNoNesting(OpContext context, std::string own_key) {
  std::string nested;
  {
    const MutexLock lock(mutex_);
    nested = nested_marker_;
  }
  if (!nested.empty()) {
    const Status head = (co_await root_.unguarded().Head(context, nested)).status();
    if (head.ok()) {
      const Status outer = PreconditionFailed(
          "the root contains another deployment's root, so nothing is deleted from it; separate the two with "
          "\"lakestream move\"");
      co_return co_await root_.Blame(context, outer, nested);
    }
    if (head.code() != StatusCode::kNotFound) co_return head;
  }
  if (IsRecent(&OwnedObjectStore::parents_checked_)) co_return OkStatus();
  LS_CO_TRY(co_await root_.CheckNotNested(context, own_key));
  const MutexLock lock(mutex_);
  parents_checked_ = runtime_.clock.Boot();
  co_return OkStatus();
}

}  // namespace lakestream

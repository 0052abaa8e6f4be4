#include "objstore/local/local_object_store.h"

#include <fcntl.h>

#include <mutex>
#include <optional>
#include <utility>

#include "base/try.h"
#include "objstore/local/empty_directories.h"
#include "runtime/posix/disk_turns.h"
#include "runtime/semaphore.h"

namespace lakestream {
namespace {

StillWanted WantedBy(Runtime& runtime, OpContext context) {
  return [clock = &runtime.clock, context = std::move(context)] { return context.Check(clock->Monotonic()); };
}

/// Runs `work` on the pool if the call is still wanted when its turn comes.
template <class R>
Task<R> Blocking(Runtime& runtime, OpContext context, std::function<R()> work) {
  LS_CO_TRY(context.Check(runtime.Now()));
  auto job = [clock = &runtime.clock, context = std::move(context), work = std::move(work)]() -> R {
    LS_TRY(context.Check(clock->Monotonic()));
    return work();
  };
  auto run = RunBlocking(runtime, std::move(job));
  co_return co_await run;
}

/// One call transfers while the other computes checksums.
constexpr std::int64_t kPacedCallsAtOnce = 2;

bool IsPaced(const DiskTurns* turns) { return turns != nullptr && turns->paced(); }
void ReleaseCallSlot(AsyncSemaphore* slots) { slots->Release(1); }

/// As Blocking. Calls that wait for turns must not take all threads of the pool, which commits need too.
template <class R>
Task<R> BlockingInSlot(Runtime& runtime, OpContext context, std::shared_ptr<AsyncSemaphore> slots,
                       std::function<R()> work) {
  LS_CO_TRY(co_await slots->Acquire(context, 1));
  const std::unique_ptr<AsyncSemaphore, void (*)(AsyncSemaphore*)> slot(slots.get(), ReleaseCallSlot);
  co_return co_await Blocking<R>(runtime, std::move(context), std::move(work));
}

template <class R>
Task<R> BlockingTransfer(Runtime& runtime, OpContext context, const DiskTurns* turns,
                         const std::shared_ptr<AsyncSemaphore>& slots, std::function<R()> work) {
  if (IsPaced(turns)) return BlockingInSlot<R>(runtime, std::move(context), slots, std::move(work));
  return Blocking<R>(runtime, std::move(context), std::move(work));
}

Status CheckWrite(const std::string& key, PutMode mode) {
  LS_TRY(CheckObjectKey(key));
  if (LocalFiles::IsReserved(key)) {
    return InvalidArgument("the key is reserved by the store").With("key", key);
  }
  if (mode == PutMode::kCreate) return OkStatus();
  return Unimplemented("a local store cannot overwrite objects").With("key", key);
}

}  // namespace

/// A file that is written part by part. What the pool works with is shared, so that destroying the upload
/// does not take it away.
class LocalObjectStore::Upload final : public ObjectUpload {
 public:
  struct Shared {
    Shared(std::shared_ptr<LocalFiles> f, std::string k, LocalFiles::Draft d)
        : files(std::move(f)), key(std::move(k)), draft(std::move(d)) {}
    const std::shared_ptr<LocalFiles> files;
    const std::string key;
    std::mutex mutex;  // a call that a fault wrapper let go on late may meet another
    std::optional<LocalFiles::Draft> draft;  // none once the upload has ended
    Status failure;                          // what ended it, where something did

    Status Ended() const {
      return failure.ok() ? InvalidArgument("the upload has ended").With("key", key) : failure;
    }
    Status Complete(const StillWanted& wanted) {
      const std::lock_guard lock(mutex);
      if (!draft) return Ended();
      Status done = draft->file.Touch();
      if (done.ok()) done = files->Publish(*draft, key, wanted);
      const StatusCode code = done.code();
      const bool repeatable = code == StatusCode::kAlreadyExists || code == StatusCode::kCancelled ||
                              code == StatusCode::kDeadlineExceeded;
      if (repeatable) return done;
      failure = done;
      draft.reset();
      return done;
    }
  };

  Upload(Runtime& runtime, std::shared_ptr<Shared> shared, std::shared_ptr<AsyncSemaphore> slots)
      : runtime_(runtime), shared_(std::move(shared)), slots_(std::move(slots)) {}

  Task<Status> Append(OpContext context, BufferChain bytes) override {
    DiskTurns* const turns = shared_->files->TurnsFor(bytes.size());
    std::function<Status()> work = [shared = shared_, bytes = std::move(bytes), turns] {
      const std::lock_guard lock(shared->mutex);
      if (!shared->draft) return shared->Ended();
      const Status appended = shared->files->Append(*shared->draft, bytes, turns);
      // Starts write-back, so that the sync in Complete has little left to do. That sync reports any error.
      if (shared->files->syncs()) (void)::sync_file_range(shared->draft->file.fd(), 0, 0, SYNC_FILE_RANGE_WRITE);
      return appended;
    };
    return BlockingTransfer<Status>(runtime_, std::move(context), turns, slots_, std::move(work));
  }

  Task<Status> Complete(OpContext context) override {
    std::function<Status()> work = [shared = shared_, wanted = WantedBy(runtime_, context)] {
      return shared->Complete(wanted);
    };
    return Blocking<Status>(runtime_, std::move(context), std::move(work));
  }

  Task<Status> Abort(OpContext context) override {
    std::function<Status()> work = [shared = shared_] {
      const std::lock_guard lock(shared->mutex);
      shared->draft.reset();
      return OkStatus();
    };
    return Blocking<Status>(runtime_, std::move(context), std::move(work));
  }

 private:
  Runtime& runtime_;
  const std::shared_ptr<Shared> shared_;
  const std::shared_ptr<AsyncSemaphore> slots_;
};

LocalObjectStore::LocalObjectStore(Runtime& runtime, std::shared_ptr<LocalFiles> files)
    : runtime_(runtime),
      files_(std::move(files)),
      read_slots_(std::make_shared<AsyncSemaphore>(runtime, kPacedCallsAtOnce)),
      write_slots_(std::make_shared<AsyncSemaphore>(runtime, kPacedCallsAtOnce)) {}
LocalObjectStore::~LocalObjectStore() = default;

Result<std::unique_ptr<LocalObjectStore>> LocalObjectStore::Open(Runtime& runtime, LocalObjectStoreOptions options) {
  LS_ASSIGN(std::shared_ptr<LocalFiles> files, LocalFiles::Open(options, runtime.clock.Wall()));
  return std::unique_ptr<LocalObjectStore>(new LocalObjectStore(runtime, std::move(files)));
}

Task<Status> LocalObjectStore::Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) {
  LS_CO_TRY(CheckWrite(key, mode));
  DiskTurns* const turns = files_->IsCommit(key) ? nullptr : files_->TurnsFor(bytes.size());
  std::function<Status()> work = [files = files_, key = std::move(key), bytes = std::move(bytes), turns,
                                  temp_name = runtime_.random.Uuid(),
                                  wanted = WantedBy(runtime_, context)]() -> Status {
    LS_ASSIGN(LocalFiles::Draft draft, files->Begin(key, temp_name));
    LS_TRY(files->Append(draft, bytes, turns));
    return files->Publish(draft, key, wanted);
  };
  Task<Status> run = BlockingTransfer<Status>(runtime_, std::move(context), turns, write_slots_, std::move(work));
  co_return co_await run;
}

Task<Result<Buffer>> LocalObjectStore::Get(OpContext context, std::string key, ByteRange range) {
  LS_CO_TRY(CheckObjectKey(key));
  const DiskTurns* turns = files_->TurnsFor(range.length.value_or(UINT64_MAX));
  if (!range.length && IsPaced(turns)) {
    // A small object, as at the tail of a log, must not wait behind read-ahead.
    LS_CO_ASSIGN(const ObjectInfo info, co_await Head(context, key));
    turns = files_->TurnsFor(info.size);
  }
  std::function<Result<Buffer>()> work = [files = files_, key = std::move(key), range] {
    return files->Get(key, range);
  };
  Task<Result<Buffer>> run =
      BlockingTransfer<Result<Buffer>>(runtime_, std::move(context), turns, read_slots_, std::move(work));
  co_return co_await run;
}

Task<Result<ObjectInfo>> LocalObjectStore::Head(OpContext context, std::string key) {
  LS_CO_TRY(CheckObjectKey(key));
  std::function<Result<ObjectInfo>()> work = [files = files_, key = std::move(key)] { return files->Head(key); };
  Task<Result<ObjectInfo>> run = Blocking<Result<ObjectInfo>>(runtime_, std::move(context), std::move(work));
  co_return co_await run;
}

Task<Result<ListPage>> LocalObjectStore::List(OpContext context, std::string prefix, std::string start_after,
                                              int limit) {
  LS_CO_TRY(CheckListLimit(limit));
  std::function<Result<ListPage>()> work = [files = files_, prefix = std::move(prefix),
                                            start_after = std::move(start_after), limit] {
    return files->List(prefix, start_after, limit);
  };
  Task<Result<ListPage>> run = Blocking<Result<ListPage>>(runtime_, std::move(context), std::move(work));
  co_return co_await run;
}

Task<Status> LocalObjectStore::Delete(OpContext context, std::vector<std::string> keys) {
  for (const std::string& key : keys) LS_CO_TRY(CheckObjectKey(key));
  std::function<Status()> work = [files = files_, keys = std::move(keys)] { return files->Delete(keys); };
  Task<Status> run = Blocking<Status>(runtime_, std::move(context), std::move(work));
  co_return co_await run;
}

Task<Result<std::unique_ptr<ObjectUpload>>> LocalObjectStore::StartUpload(OpContext context, std::string key,
                                                                          PutMode mode) {
  LS_CO_TRY(CheckWrite(key, mode));
  std::function<Result<LocalFiles::Draft>()> work = [files = files_, key, temp_name = runtime_.random.Uuid()] {
    return files->Begin(key, temp_name);
  };
  Task<Result<LocalFiles::Draft>> run =
      Blocking<Result<LocalFiles::Draft>>(runtime_, std::move(context), std::move(work));
  LS_CO_ASSIGN(LocalFiles::Draft draft, co_await run);
  auto shared = std::make_shared<Upload::Shared>(files_, std::move(key), std::move(draft));
  std::unique_ptr<ObjectUpload> upload = std::make_unique<Upload>(runtime_, std::move(shared), write_slots_);
  co_return upload;
}

Task<Result<ObjectLeftovers>> LocalObjectStore::RemoveLeftovers(OpContext context, WallTime before) {
  std::function<Result<ObjectLeftovers>()> work = [files = files_, before, now = runtime_.clock.Wall()] {
    // After an hour without a change, no writer names its objects after that directory's hour any more.
    RemoveEmptyDatedDirectories(files->root(), now - std::chrono::hours(1));
    if (files->prunes_directories()) RemoveEmptyStreamDirectories(files->root(), now - std::chrono::minutes(1));
    return files->RemoveLeftovers(before);
  };
  Task<Result<ObjectLeftovers>> run =
      Blocking<Result<ObjectLeftovers>>(runtime_, std::move(context), std::move(work));
  co_return co_await run;
}

ObjectStoreCapabilities LocalObjectStore::capabilities() const {
  ObjectStoreCapabilities capabilities;
  capabilities.keeps_crc32c = true;
  capabilities.create_only = true;
  capabilities.keys_are_paths = true;
  capabilities.read_block_bytes = ObjectChecksum::kMinBlockBytes;
  return capabilities;
}

}  // namespace lakestream

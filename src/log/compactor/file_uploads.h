#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "lakestream/buffer.h"
#include "objstore/object_store.h"
#include "runtime/gate.h"
#include "runtime/runtime.h"
#include "runtime/signal.h"

namespace lakestream {

/// Uploads compacted files in the background, so that encoding continues meanwhile. Callers wait only when the window
/// is full. Thread safety: any thread; one caller at a time for each File.
class FileUploads {
 public:
  struct Limits {
    std::int64_t bytes = 0;  ///< queued, in flight, or possibly still buffered by the store
    int files = 0;           ///< fully encoded and not yet durable
  };

  /// One Parquet file on its way to the store.
  struct File {
    std::string key;
    std::string companion_key;
    std::optional<Future<Status>> last_part;  ///< none: the file is small so far, and will be a single PUT
    std::unique_ptr<ObjectUpload> multipart;  ///< used by one part after another
    std::int64_t buffered = 0;                ///< of the window, for parts that the store may still hold
  };
  using FilePtr = std::shared_ptr<File>;

  /// The store outlives this.
  FileUploads(Runtime& runtime, ObjectStore& store, Limits limits)
      : runtime_(runtime), store_(store), limits_(limits), last_few_(runtime.executor), gate_(runtime) {}

  /// Queues the file's next part. Errors: of an earlier part, cancelled, deadline_exceeded; Abandon must follow.
  Task<Status> SendPart(OpContext context, FilePtr file, Buffer part);
  /// Queues the rest of the file and its companion. The future is ok once both are durable. Errors: as SendPart.
  Task<Result<Future<Status>>> Finish(OpContext context, FilePtr file, Buffer rest, Buffer companion);
  /// Removes the parts of an unfinished file. What remains is left to the garbage collector.
  Task<void> Abandon(OpContext context, FilePtr file);
  /// Waits for all uploads. Call it before destroying this.
  Task<void> Close();

 private:
  Task<Status> Reserve(OpContext context, std::int64_t bytes, int files);
  void Release(std::int64_t bytes, int files, int tasks);
  Task<Status> AppendPart(OpContext context, FilePtr file, std::optional<Future<Status>> previous, Buffer part);
  Task<void> RunPart(OpContext context, FilePtr file, std::optional<Future<Status>> previous, Buffer part,
                     Future<Status> done);
  struct HedgedPut;
  Task<Status> Put(OpContext context, std::string key, Buffer bytes);
  Task<Status> PutFirst(HedgedPut* put);
  Task<Status> PutAgainIfSlow(HedgedPut* put, MonotonicTime slow_at);
  Task<Status> CompleteFile(OpContext context, FilePtr file, Buffer rest);
  Task<void> RunFinish(OpContext context, FilePtr file, Buffer rest, Buffer companion, Future<Status> done);

  Runtime& runtime_;
  ObjectStore& store_;
  const Limits limits_;

  Mutex mutex_;
  std::int64_t bytes_ LS_GUARDED_BY(mutex_) = 0;
  int files_ LS_GUARDED_BY(mutex_) = 0;
  int tasks_ LS_GUARDED_BY(mutex_) = 0;
  bool closing_ LS_GUARDED_BY(mutex_) = false;

  Signal released_{runtime_.executor};
  Event last_few_;  ///< set once Close waits for only a few files

  Gate gate_;  ///< last: its tasks use everything above
};

}  // namespace lakestream

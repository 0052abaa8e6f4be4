#include "log/compactor/file_uploads.h"

#include <algorithm>
#include <stop_token>
#include <utility>
#include <vector>

#include "base/try.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// A store that buffers uploads keeps about this many parts of each in flight after Append has returned.
constexpr std::int64_t kPartsBufferedByStore = 4;

/// Earlier, a slow PUT costs nothing because others proceed. With so few files left, it delays the whole group.
constexpr int kHedgedLastFiles = 16;
constexpr Duration kSlowPut = std::chrono::milliseconds(300);
constexpr Duration kSlowPutPerMiB = std::chrono::milliseconds(25);

std::int64_t SizeOf(const Buffer& buffer) { return static_cast<std::int64_t>(buffer.size()); }

Status FailureSoFar(const FileUploads::File& file) {
  return file.last_part && file.last_part->IsSet() ? file.last_part->value() : OkStatus();
}

}  // namespace

Task<Status> FileUploads::Reserve(OpContext context, std::int64_t bytes, int files) {
  while (true) {
    Signal::Ticket released;
    {
      const MutexLock lock(mutex_);
      // With no task running, waiting would free nothing.
      if (tasks_ == 0 || (bytes_ + bytes <= limits_.bytes && files_ + files <= limits_.files)) {
        bytes_ += bytes;
        files_ += files;
        ++tasks_;
        co_return OkStatus();
      }
      released = released_.Next();
    }
    LS_CO_TRY(co_await released.WaitFor(context));
  }
}

void FileUploads::Release(std::int64_t bytes, int files, int tasks) {
  const MutexLock lock(mutex_);
  bytes_ -= bytes;
  files_ -= files;
  tasks_ -= tasks;
  released_.Set();
  if (closing_ && tasks_ <= kHedgedLastFiles) last_few_.Set();
}

Task<void> FileUploads::Close() {
  {
    const MutexLock lock(mutex_);
    closing_ = true;
  }
  Release(0, 0, 0);
  return gate_.Close();
}

struct FileUploads::HedgedPut {
  OpContext context;  ///< cancelled by `stored`
  std::string key;
  Buffer bytes;
  std::stop_source stored;
  std::stop_source first_ended;
};

Task<Status> FileUploads::PutFirst(HedgedPut* put) {
  const Status status = co_await store_.Put(put->context, put->key, BufferChain(put->bytes), PutMode::kCreate);
  put->first_ended.request_stop();
  if (status.ok()) put->stored.request_stop();
  co_return status;
}

Task<Status> FileUploads::PutAgainIfSlow(HedgedPut* put, MonotonicTime slow_at) {
  const OpContext waiting = put->context.WithCancel(put->first_ended.get_token());
  LS_CO_TRY(co_await last_few_.WaitFor(waiting));
  LS_CO_TRY(co_await SleepUntil(runtime_, waiting, slow_at));
  const Status status = co_await store_.Put(put->context, put->key, BufferChain(put->bytes), PutMode::kCreate);
  if (status.ok()) put->stored.request_stop();
  co_return status;
}

/// Both requests create the same bytes under a name that nobody else uses, so it does not matter which one succeeds.
Task<Status> FileUploads::Put(OpContext context, std::string key, Buffer bytes) {
  const bool remote = store_.capabilities().buffers_uploads;
  if (!remote)
    co_return co_await store_.Put(std::move(context), std::move(key), BufferChain(std::move(bytes)), PutMode::kCreate);
  const MonotonicTime slow_at = runtime_.Now() + kSlowPut + kSlowPutPerMiB * (SizeOf(bytes) >> 20);
  HedgedPut put;
  put.context = context.WithCancel(put.stored.get_token());
  put.key = std::move(key);
  put.bytes = std::move(bytes);
  const auto cancel = [&put] { put.stored.request_stop(); };
  const std::stop_callback by_caller(context.cancel, cancel);
  std::vector<Task<Status>> attempts;
  attempts.push_back(PutFirst(&put));
  attempts.push_back(PutAgainIfSlow(&put, slow_at));
  const std::vector<Status> ended = co_await WhenAll(runtime_, std::move(attempts));
  co_return ended[1].ok() ? ended[1] : ended[0];
}

Task<Status> FileUploads::AppendPart(OpContext context, FilePtr file, std::optional<Future<Status>> previous,
                                     Buffer part) {
  if (previous) {
    co_await previous->Ready();
    LS_CO_TRY(previous->value());
  } else {
    LS_CO_ASSIGN(file->multipart, co_await store_.StartUpload(context, file->key, PutMode::kCreate));
  }
  BufferChain chain(std::move(part));
  co_return co_await file->multipart->Append(std::move(context), std::move(chain));
}

Task<void> FileUploads::RunPart(OpContext context, FilePtr file, std::optional<Future<Status>> previous, Buffer part,
                                Future<Status> done) {
  const std::int64_t size = SizeOf(part);
  const Status appended = co_await AppendPart(std::move(context), file, std::move(previous), std::move(part));
  const std::int64_t counted = file->buffered + size;
  file->buffered = store_.capabilities().buffers_uploads ? std::min(counted, kPartsBufferedByStore * size) : 0;
  Release(counted - file->buffered, 0, 1);
  done.Set(appended);
}

Task<Status> FileUploads::SendPart(OpContext context, FilePtr file, Buffer part) {
  LS_CO_TRY(FailureSoFar(*file));
  LS_CO_TRY(co_await Reserve(context, SizeOf(part), 0));
  const Future<Status> done(runtime_.executor);
  std::optional<Future<Status>> previous = std::exchange(file->last_part, done);
  gate_.Spawn(RunPart(std::move(context), std::move(file), std::move(previous), std::move(part), done));
  co_return OkStatus();
}

Task<Status> FileUploads::CompleteFile(OpContext context, FilePtr file, Buffer rest) {
  if (!file->last_part) co_return co_await Put(std::move(context), file->key, std::move(rest));
  LS_CO_TRY(co_await AppendPart(context, file, file->last_part, std::move(rest)));
  LS_CO_TRY(co_await file->multipart->Complete(std::move(context)));
  file->multipart = nullptr;
  co_return OkStatus();
}

Task<void> FileUploads::RunFinish(OpContext context, FilePtr file, Buffer rest, Buffer companion, Future<Status> done) {
  const std::int64_t size = SizeOf(rest) + SizeOf(companion);
  // Nothing references either object before both are durable, so their order does not matter.
  std::vector<Task<Status>> writes;
  writes.push_back(CompleteFile(context, file, std::move(rest)));
  writes.push_back(Put(context, file->companion_key, std::move(companion)));
  const std::vector<Status> written = co_await WhenAll(runtime_, std::move(writes));
  co_await Abandon(std::move(context), file);
  Release(size, 1, 1);
  done.Set(written[0].ok() ? written[1] : written[0]);
}

Task<Result<Future<Status>>> FileUploads::Finish(OpContext context, FilePtr file, Buffer rest, Buffer companion) {
  LS_CO_TRY(FailureSoFar(*file));
  LS_CO_TRY(co_await Reserve(context, SizeOf(rest) + SizeOf(companion), 1));
  Future<Status> done(runtime_.executor);
  gate_.Spawn(RunFinish(std::move(context), std::move(file), std::move(rest), std::move(companion), done));
  co_return done;
}

Task<void> FileUploads::Abandon(OpContext context, FilePtr file) {
  if (file->last_part) co_await file->last_part->Ready();
  if (file->multipart != nullptr) (void)co_await file->multipart->Abort(std::move(context));
  file->multipart = nullptr;
  Release(std::exchange(file->buffered, 0), 0, 0);
}

}  // namespace lakestream

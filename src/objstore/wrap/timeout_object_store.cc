#include "objstore/wrap/timeout_object_store.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "objstore/wrap/call_status.h"

namespace lakestream {

TimeoutObjectStore::TimeoutObjectStore(Runtime& runtime, ObjectStore& inner, TimeoutOptions options)
    : ForwardingObjectStore(inner), runtime_(runtime), options_(options) {
  LS_INVARIANT(options.min_bytes_per_second > 0, "the minimum transfer rate is positive");
}

Duration TimeoutObjectStore::TimeoutFor(std::uint64_t bytes) const {
  // Callers may ask for far more bytes than an object has.
  const auto capped = static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, std::uint64_t{1} << 32));
  return options_.request + std::chrono::milliseconds(capped * 1000 / options_.min_bytes_per_second);
}

template <class R, class Call>
Task<R> TimeoutObjectStore::Run(OpContext context, Duration timeout, Call call) {
  const MonotonicTime deadline = runtime_.Now() + timeout;
  R result = co_await call(context.WithDeadline(deadline));
  const Status status = CallStatus(result);
  if (status.code() != StatusCode::kDeadlineExceeded || context.deadline <= deadline) co_return result;
  co_return Unavailable("object store did not respond in time")
      .With("timeout", FormatDuration(timeout))
      .With("cause", status.message());
}

Task<Status> TimeoutObjectStore::Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) {
  const Duration timeout = TimeoutFor(bytes.size());
  return Run<Status>(std::move(context), timeout,
                     [this, key = std::move(key), bytes = std::move(bytes), mode](OpContext c) mutable {
                       return inner().Put(std::move(c), std::move(key), std::move(bytes), mode);
                     });
}

Task<Result<Buffer>> TimeoutObjectStore::Get(OpContext context, std::string key, ByteRange range) {
  return Run<Result<Buffer>>(
      std::move(context), range.length ? TimeoutFor(*range.length) : options_.bulk,
      [this, key = std::move(key), range](OpContext c) { return inner().Get(std::move(c), key, range); });
}

Task<Result<ObjectTail>> TimeoutObjectStore::GetTail(OpContext context, std::string key, std::uint64_t length) {
  return Run<Result<ObjectTail>>(
      std::move(context), TimeoutFor(length),
      [this, key = std::move(key), length](OpContext c) { return inner().GetTail(std::move(c), key, length); });
}

Task<Result<ObjectInfo>> TimeoutObjectStore::Head(OpContext context, std::string key) {
  return Run<Result<ObjectInfo>>(std::move(context), options_.request,
                                 [this, key = std::move(key)](OpContext c) { return inner().Head(std::move(c), key); });
}

Task<Status> TimeoutObjectStore::Delete(OpContext context, std::vector<std::string> keys) {
  const Duration timeout = keys.size() <= 1 ? options_.request : options_.bulk;
  return Run<Status>(std::move(context), timeout, [this, keys = std::move(keys)](OpContext c) mutable {
    return inner().Delete(std::move(c), std::move(keys));
  });
}

Task<Result<ObjectLeftovers>> TimeoutObjectStore::RemoveLeftovers(OpContext context, WallTime before) {
  return Run<Result<ObjectLeftovers>>(std::move(context), options_.bulk, [this, before](OpContext c) {
    return inner().RemoveLeftovers(std::move(c), before);
  });
}

class TimeoutObjectStore::Upload final : public ObjectUpload {
 public:
  Upload(TimeoutObjectStore& store, std::unique_ptr<ObjectUpload> inner) : store_(store), inner_(std::move(inner)) {}

  // Append and Complete may wait for parts that earlier calls have buffered.
  Task<Status> Append(OpContext context, BufferChain bytes) override {
    return store_.Run<Status>(std::move(context), store_.options_.bulk,
                              [this, bytes = std::move(bytes)](OpContext c) mutable {
                                return inner_->Append(std::move(c), std::move(bytes));
                              });
  }
  Task<Status> Complete(OpContext context) override {
    return store_.Run<Status>(std::move(context), store_.options_.completion,
                              [this](OpContext c) { return inner_->Complete(std::move(c)); });
  }
  Task<Status> Abort(OpContext context) override {
    return store_.Run<Status>(std::move(context), store_.options_.request,
                              [this](OpContext c) { return inner_->Abort(std::move(c)); });
  }

 private:
  TimeoutObjectStore& store_;
  const std::unique_ptr<ObjectUpload> inner_;
};

Task<Result<std::unique_ptr<ObjectUpload>>> TimeoutObjectStore::StartUpload(OpContext context, std::string key,
                                                                            PutMode mode) {
  using Started = Result<std::unique_ptr<ObjectUpload>>;
  Task<Started> run = Run<Started>(std::move(context), options_.request, [this, key, mode](OpContext c) {
    return inner().StartUpload(std::move(c), key, mode);
  });
  LS_CO_ASSIGN(std::unique_ptr<ObjectUpload> upload, co_await run);
  std::unique_ptr<ObjectUpload> wrapped = std::make_unique<Upload>(*this, std::move(upload));
  co_return wrapped;
}

}  // namespace lakestream

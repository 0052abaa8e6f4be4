#pragma once

#include <memory>

#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

struct TimeoutOptions {
  /// The time for a request without a payload. It is above the S3 client's connect timeout, so that an unreachable
  /// server is reported as such.
  Duration request = std::chrono::seconds(6);
  /// A payload adds the time to transfer it at this rate. Must be positive.
  std::int64_t min_bytes_per_second = 256 << 10;
  /// The time for calls that may take several requests or move an unknown number of bytes.
  Duration bulk = std::chrono::minutes(2);
  /// The time to complete an upload, for which S3 can need several minutes.
  Duration completion = std::chrono::minutes(15);
};

/// Gives each call a deadline of its own. A call that misses it is unavailable, so that it can be retried, or
/// indeterminate if the inner store says so. List is exempt: it can take any number of requests, so the inner store
/// must time each of them. Outlives the uploads it started. Thread safety: any thread.
class TimeoutObjectStore final : public ForwardingObjectStore {
 public:
  /// `inner` outlives this.
  TimeoutObjectStore(Runtime& runtime, ObjectStore& inner, TimeoutOptions options);

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override;
  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override;
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override;
  Task<Result<ObjectInfo>> Head(OpContext context, std::string key) override;
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override;
  Task<Result<std::unique_ptr<ObjectUpload>>> StartUpload(OpContext context, std::string key, PutMode mode) override;
  Task<Result<ObjectLeftovers>> RemoveLeftovers(OpContext context, WallTime before) override;

 private:
  class Upload;

  Duration TimeoutFor(std::uint64_t bytes) const;
  /// `call` takes the shortened context and returns a Task<R>.
  template <class R, class Call>
  Task<R> Run(OpContext context, Duration timeout, Call call);

  Runtime& runtime_;
  const TimeoutOptions options_;
};

}  // namespace lakestream

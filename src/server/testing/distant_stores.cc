#include "server/testing/distant_stores.h"

#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "log/deployment/deployment_config.h"
#include "log/deployment/root.h"
#include "objstore/wrap/remote_object_store.h"

namespace lakestream::sim {
namespace {

constexpr Duration kDatabaseRoundTrip = std::chrono::milliseconds(2);
constexpr Duration kBucketReadTime = std::chrono::milliseconds(30);
constexpr Duration kBucketWriteTime = std::chrono::milliseconds(100);
constexpr std::int64_t kBucketBytesPerSecond = std::int64_t{90} << 20;

Duration TransferTime(std::size_t bytes) {
  return std::chrono::microseconds(static_cast<std::int64_t>(bytes) * 1'000'000 / kBucketBytesPerSecond);
}

/// The call takes effect halfway. The store checks the call's context then, so no outcome is unknown.
template <class T>
Task<T> RoundTrip(Runtime& runtime, TripCounter& counter, Duration time, Task<T> call) {
  const std::int64_t place = counter.Begin();
  (void)co_await SleepFor(runtime, OpContext(), time / 2);
  T result = co_await call;
  (void)co_await SleepFor(runtime, OpContext(), time / 2);
  counter.End(place);
  co_return result;
}

class DistantDatabase final : public ForwardingMetadataStore {
 public:
  DistantDatabase(Runtime& runtime, MetadataStore& inner, CostMeter& meter)
      : ForwardingMetadataStore(inner), runtime_(runtime), meter_(meter) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    const bool empty = requests.empty();  // PostgreSQL's client sends nothing then
    auto call = inner().Read(std::move(context), std::move(requests));
    return empty ? std::move(call) : Send(std::move(call));
  }
  Task<Result<WriteAnswer>> Put(OpContext context, Partition partition, std::string key, Buffer value,
                                WriteGuard guard) override {
    return Send(inner().Put(context, partition, key, value, guard));
  }
  Task<Result<WriteAnswer>> CreateIfAbsent(OpContext context, Partition partition, std::string key, Buffer value,
                                           WriteGuard guard) override {
    return Send(inner().CreateIfAbsent(context, partition, key, value, guard));
  }
  Task<Result<WriteAnswer>> CreateEphemeral(OpContext context, Partition partition, std::string key, Buffer value,
                                            std::shared_ptr<MetadataSession> session) override {
    return Send(inner().CreateEphemeral(context, partition, key, value, session));
  }
  Task<Result<WriteAnswer>> CompareAndSet(OpContext context, Partition partition, std::string key, Buffer value,
                                          std::int64_t version, WriteGuard guard) override {
    return Send(inner().CompareAndSet(context, partition, key, value, version, guard));
  }
  Task<Status> Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) override {
    return Send(inner().Delete(context, partition, key, guard));
  }
  Task<Status> DeleteRange(OpContext context, Partition partition, std::string from, std::string to,
                           WriteGuard guard) override {
    return Send(inner().DeleteRange(context, partition, from, to, guard));
  }
  Task<Result<KeyPage>> List(OpContext context, KeyRange range, std::string cursor, int limit) override {
    return Send(inner().List(context, range, cursor, limit));
  }
  Task<Result<ScanPage>> Scan(OpContext context, KeyRange range, std::string cursor, int limit) override {
    return Send(inner().Scan(context, range, cursor, limit));
  }
  Task<std::vector<Result<SequencedPutAnswer>>> SequencedPut(OpContext context,
                                                             std::vector<SequencedPutRequest> requests) override {
    return Send(inner().SequencedPut(context, std::move(requests)));
  }
  Task<Result<std::shared_ptr<MetadataSession>>> OpenSession(OpContext context, Duration timeout) override {
    return Send(inner().OpenSession(context, timeout));
  }

  MetadataCapabilities capabilities() const override {
    return {.guarded_writes = true,
            .max_clock_skew = std::chrono::seconds(5),
            .staging = true,
            .complete_hints = true,
            .counted_hints = true};
  }

 private:
  template <class T>
  Task<T> Send(Task<T> call) {
    ++meter_.metadata_calls;
    return RoundTrip(runtime_, meter_.metadata, kDatabaseRoundTrip, std::move(call));
  }

  Runtime& runtime_;
  CostMeter& meter_;
};

class DistantBucket final : public ForwardingObjectStore {
 public:
  DistantBucket(Runtime& runtime, ObjectStore& inner, CostMeter& meter)
      : ForwardingObjectStore(inner), runtime_(runtime), meter_(meter) {}

  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override {
    const Result<Buffer> got = co_await inner().Get(context, std::move(key), range);
    const std::size_t bytes = got.ok() ? got->size() : 0;
    LS_CO_TRY(co_await Download(std::move(context), bytes));
    co_return got;
  }
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override {
    const Result<ObjectTail> got = co_await inner().GetTail(context, std::move(key), length);
    const std::size_t bytes = got.ok() ? got->bytes.size() : 0;
    LS_CO_TRY(co_await Download(std::move(context), bytes));
    co_return got;
  }
  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override {
    return Send(kBucketWriteTime + TransferTime(bytes.size()), inner().Put(context, key, bytes, mode));
  }
  Task<Result<ObjectInfo>> Head(OpContext context, std::string key) override {
    return Send(kBucketReadTime, inner().Head(context, key));
  }
  Task<Result<ListPage>> List(OpContext context, std::string prefix, std::string start_after, int limit) override {
    return Send(kBucketReadTime, inner().List(context, prefix, start_after, limit));
  }
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override {
    return Send(kBucketWriteTime, inner().Delete(context, std::move(keys)));
  }
  /// An upload counts as one request, whatever its size.
  Task<Result<std::unique_ptr<ObjectUpload>>> StartUpload(OpContext context, std::string key, PutMode mode) override {
    return Send(kBucketWriteTime, inner().StartUpload(context, key, mode));
  }

  ObjectStoreCapabilities capabilities() const override {
    return {.keeps_crc32c = true,
            .unverified_ranges = true,
            .lists_without_crc32c = true,
            .buffers_uploads = true,
            .time_resolution = std::chrono::seconds(1)};
  }

 private:
  Task<Status> Download(OpContext context, std::size_t bytes) {
    ++meter_.gets;
    meter_.fetched_bytes += static_cast<std::int64_t>(bytes);
    const std::int64_t place = meter_.bucket.Begin();
    LS_CO_TRY(co_await SleepFor(runtime_, std::move(context), kBucketReadTime + TransferTime(bytes)));
    meter_.bucket.End(place);
    co_return OkStatus();
  }

  template <class T>
  Task<T> Send(Duration time, Task<T> call) {
    ++meter_.other_requests;
    return RoundTrip(runtime_, meter_.bucket, time, std::move(call));
  }

  Runtime& runtime_;
  CostMeter& meter_;
};

/// The wrappers that a deployment adds only for a bucket's URL. With such a URL it would also open the real bucket.
class BucketAccess final : public ForwardingObjectStore {
 public:
  BucketAccess(std::unique_ptr<ObjectStore> bucket, std::unique_ptr<RemoteObjectStore> remote)
      : ForwardingObjectStore(static_cast<ObjectStore&>(*remote)),
        bucket_(std::move(bucket)),
        remote_(std::move(remote)) {}

  /// The writer's PUTs do not queue behind reads.
  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override {
    return remote_->single_attempt().Put(std::move(context), std::move(key), std::move(bytes), mode);
  }
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override {
    return remote_->GetTail(std::move(context), std::move(key), length);
  }

 private:
  const std::unique_ptr<ObjectStore> bucket_;
  const std::unique_ptr<RemoteObjectStore> remote_;
};

}  // namespace

DeploymentOptions DistantStoreDefaults() {
  DeploymentOptions options = DeploymentAt("postgres://localhost/db", "s3://bucket/wal", "s3://bucket/compacted");
  options.metadata_url = options.wal_url = options.compacted_url = "memory:";
  return options;
}

std::unique_ptr<MetadataStore> AsDistantDatabase(Runtime& runtime, MetadataStore& inner, CostMeter& meter) {
  return std::make_unique<DistantDatabase>(runtime, inner, meter);
}

std::unique_ptr<ObjectStore> AsDistantBucket(Runtime& runtime, ObjectStore& inner, CostMeter& meter) {
  auto bucket = std::make_unique<DistantBucket>(runtime, inner, meter);
  auto remote = std::make_unique<RemoteObjectStore>(runtime, *bucket, RemoteStoreOptionsOf(RemoteOptions()));
  return std::make_unique<BucketAccess>(std::move(bucket), std::move(remote));
}

}  // namespace lakestream::sim

#pragma once

#include <memory>
#include <string>

#include "objstore/object_store.h"
#include "objstore/s3/aws_config.h"
#include "objstore/s3/s3_url.h"
#include "runtime/runtime.h"

namespace lakestream {

namespace s3 {
class S3Client;
}

/// Objects under a prefix of an S3 bucket. Each call but List makes one attempt: wrap the store in RemoteObjectStore
/// for timeouts, retries and hedging. The prefix counts towards the key limit of 1,024 bytes.
///
/// Needs a runtime with real threads. Destroy it after its calls and uploads, and before the runtime.
/// Thread safety: any thread.
class S3ObjectStore final : public ObjectStore {
 public:
  /// Reads the AWS profile files, but makes no request: credentials are fetched by the first call.
  /// Errors: invalid_argument.
  static Result<std::unique_ptr<S3ObjectStore>> Open(Runtime& runtime, S3Url url,
                                                     const s3::Environment& environment = s3::ProcessEnvironment());
  ~S3ObjectStore() override;

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override;
  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override;
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override;
  Task<Result<ObjectInfo>> Head(OpContext context, std::string key) override;
  /// Leaves out objects whose keys CheckObjectKey rejects, such as the folder markers of the S3 console.
  Task<Result<ListPage>> List(OpContext context, std::string prefix, std::string start_after, int limit) override;
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override;
  Task<Result<std::unique_ptr<ObjectUpload>>> StartUpload(OpContext context, std::string key, PutMode mode) override;
  Task<Result<ObjectLeftovers>> RemoveLeftovers(OpContext context, WallTime before) override;
  ObjectStoreCapabilities capabilities() const override;

  /// For the probes in s3_probe.h.
  s3::S3Client& client() { return *client_; }

 private:
  explicit S3ObjectStore(std::unique_ptr<s3::S3Client> client);

  /// Validates the key and adds the prefix.
  Result<std::string> FullKey(std::string_view key) const;

  const std::unique_ptr<s3::S3Client> client_;
};

}  // namespace lakestream

#include "objstore/s3/s3_object_store.h"
#include "objstore/s3/testing/test_server.h"
#include "objstore/testing/object_store_conformance.h"

namespace lakestream::s3 {
namespace {

/// MinIO and versitygw store objects as files, so unlike on AWS the keys "a" and "a/b" cannot both be used. The client
/// cannot know that; this wrapper declares it, so that the suite does not try.
class FileBackedServer final : public OpenObjectStore, public ForwardingObjectStore {
 public:
  explicit FileBackedServer(std::unique_ptr<S3ObjectStore> store)
      : ForwardingObjectStore(*store), store_(std::move(store)) {}

  ObjectStore& store() override { return *this; }
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override {
    return store_->GetTail(std::move(context), std::move(key), length);
  }
  ObjectStoreCapabilities capabilities() const override {
    ObjectStoreCapabilities capabilities = store_->capabilities();
    capabilities.keys_are_paths = true;
    return capabilities;
  }

 private:
  const std::unique_ptr<S3ObjectStore> store_;
};

ObjectStoreBackend ServerBackend() {
  return {"s3", 0, [](Runtime& runtime) {
            S3Url url;
            url.bucket = MakeTestBucket(runtime);
            url.endpoint = TestServerVariable("ENDPOINT");
            url.list_timeout = std::chrono::minutes(1);
            return std::make_unique<FileBackedServer>(S3ObjectStore::Open(runtime, url).value());
          }};
}

/// Without PathsExcludeEachOther, which tests how the local store refuses such keys; each server has its own way.
std::vector<ObjectStoreCaseParam> ServerCases() {
  std::vector<ObjectStoreCaseParam> cases = ObjectStoreParams(ServerBackend());
  std::erase_if(cases, [](const ObjectStoreCaseParam& param) { return param.contract.needs == CaseNeeds::kPathKeys; });
  return cases;
}

INSTANTIATE_TEST_SUITE_P(S3, ObjectStoreConformance, testing::ValuesIn(ServerCases()), ObjectStoreCaseName);

TEST(ObjectStoreSkips, OfS3) {
  const std::vector<std::string> expected = {"OverwriteIsRefused: create_only=false",
                                             "AKeyMayContinueAnother: keys_are_paths=true"};
  EXPECT_EQ(CasesSkippedBy(ServerBackend()), expected);
}

}  // namespace
}  // namespace lakestream::s3

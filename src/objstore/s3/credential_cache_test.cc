#include "objstore/s3/credential_cache.h"

#include <semaphore>

#include "objstore/s3/credential_process.h"
#include "objstore/s3/testing/s3_test_util.h"
#include "runtime/wait.h"
#include "runtime/when_all.h"

namespace lakestream::s3 {
namespace {

using std::chrono::minutes;

class CredentialCacheTest : public testing::Test {
 protected:
  ~CredentialCacheTest() override { permits_.release(100); }

  Result<Credentials> Fetch() {
    permits_.acquire();
    const int number = ++fetches_;
    if (failing_) return PermissionDenied("source failed");
    return Credentials{
        std::to_string(number), "secret", "", world_.Wall() + minutes(lifetime_minutes_), "test", instance_};
  }
  std::string KeyId() {
    const Result<CredentialsPtr> credentials = Wait(cache_.Get(OpContext()));
    return credentials.ok() ? (*credentials)->access_key_id : credentials.status().ToString();
  }

  ShiftedClockWorld world_;
  std::counting_semaphore<> permits_{0};  // a fetch blocks until it gets one
  std::atomic<int> fetches_ = 0;
  std::atomic<int> lifetime_minutes_ = 60;
  std::atomic<bool> failing_ = false;
  std::atomic<bool> instance_ = false;
  CredentialCache cache_{world_.runtime, [this](const std::stop_token&) { return Fetch(); }};
};

TEST_F(CredentialCacheTest, ConcurrentCallersShareOneFetch) {
  // A caller that gives up does not end the fetch.
  const OpContext brief = OpContext().WithDeadline(world_.runtime.Now() + std::chrono::milliseconds(10));
  EXPECT_TRUE(FailsWith(Wait(cache_.Get(brief)).status(), StatusCode::kDeadlineExceeded, "credentials"));
  std::vector<Task<Result<CredentialsPtr>>> calls;
  calls.reserve(50);
  for (int i = 0; i < 50; ++i) calls.push_back(cache_.Get(OpContext()));
  permits_.release(50);
  for (const auto& result : Wait(WhenAll(world_.runtime, std::move(calls)))) EXPECT_EQ((*result)->access_key_id, "1");
  EXPECT_EQ(fetches_, 1);
}

TEST_F(CredentialCacheTest, RefreshesBeforeExpiryWithoutBlockingCallers) {
  permits_.release();
  EXPECT_EQ(KeyId(), "1");
  world_.Advance(minutes(56));
  EXPECT_EQ(KeyId(), "1");  // the refresh has started, and is blocked
  permits_.release();
  for (int polls = 0; polls < 60'000 && KeyId() == "1"; ++polls)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  EXPECT_EQ(KeyId(), "2");
  EXPECT_EQ(fetches_, 2);
}

TEST_F(CredentialCacheTest, FailedRefreshKeepsValidCredentialsButNotExpiredOnes) {
  permits_.release(100);
  const CredentialsPtr first = Wait(cache_.Get(OpContext())).value();
  failing_ = true;
  world_.Advance(minutes(56));
  EXPECT_EQ(Wait(cache_.Replace(OpContext(), first)), nullptr);
  EXPECT_EQ(fetches_, 2);
  EXPECT_EQ(KeyId(), "1");
  world_.Advance(minutes(5));
  EXPECT_EQ(KeyId(), "unavailable: source failed");
  failing_ = false;
  world_.Advance(minutes(1));
  EXPECT_EQ(KeyId(), "4");
}

TEST_F(CredentialCacheTest, ExpiredInstanceCredentialsAreUsedOnlyIfRenewalFails) {
  permits_.release(100);
  instance_ = true;
  EXPECT_EQ(KeyId(), "1");
  world_.Advance(minutes(61));
  EXPECT_EQ(KeyId(), "2");
  failing_ = true;
  world_.Advance(minutes(61));
  EXPECT_EQ(KeyId(), "2");
  EXPECT_EQ(fetches_, 3);
}

TEST_F(CredentialCacheTest, FailingSourceIsNotCalledForEveryRequest) {
  permits_.release(1000);
  lifetime_minutes_ = -1;
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(KeyId().starts_with("permission_denied: AWS credentials have expired"));
  EXPECT_LT(fetches_, 50);
}

TEST(CredentialProcess, IsKilledOnTimeoutCancellationAndEndlessOutput) {
  const std::stop_token never;
  EXPECT_TRUE(FailsWith(RunCredentialProcess("sleep 100", std::chrono::milliseconds(50), never).status(),
                        StatusCode::kPermissionDenied, "timed out"));
  EXPECT_TRUE(FailsWith(RunCredentialProcess("yes", minutes(1), never).status(), StatusCode::kPermissionDenied, "MiB"));
  std::stop_source cancel;
  cancel.request_stop();
  EXPECT_TRUE(
      FailsWith(RunCredentialProcess("sleep 100", minutes(1), cancel.get_token()).status(), StatusCode::kCancelled));
}

}  // namespace
}  // namespace lakestream::s3

#include "server/net/output_queue.h"

#include <gtest/gtest.h>

#include <string>

namespace lakestream::server {
namespace {

/// Takes three bytes at a time.
class SlowTransport final : public Transport {
 public:
  IoResult Read(std::span<iovec> /*buffers*/) override { return {}; }
  IoResult Write(std::span<iovec> buffers) override {
    written.append(static_cast<const char*>(buffers[0].iov_base), 3);
    return {.bytes = 3};
  }
  void EndOutput() override {}

  std::string written;
};

TEST(OutputQueue, AStalledResponseReleasesTheObjectThatItIsPartOf) {
  const auto object = std::make_shared<const std::string>("..abcdef..");
  const MonotonicTime queued;
  OutputQueue queue;
  queue.Push({Buffer::Share(object, AsBytes(*object)).Slice(2, 6)}, std::make_shared<int>(), queued);
  SlowTransport transport;
  std::vector<std::shared_ptr<void>> released;
  queue.Write(transport, released);
  queue.Unshare(queued);
  EXPECT_EQ(object.use_count(), 2);
  queue.Unshare(queued + std::chrono::seconds(1));
  EXPECT_EQ(object.use_count(), 1);
  queue.Write(transport, released);
  EXPECT_EQ(transport.written, "abcdef");
  EXPECT_EQ(released.size(), 1U);
}

}  // namespace
}  // namespace lakestream::server

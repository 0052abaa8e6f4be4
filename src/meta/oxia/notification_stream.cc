#include "meta/oxia/notification_stream.h"

#include "base/logging.h"

namespace lakestream::oxia {
namespace {

// Oxia before 0.18 can miss the wake-up of its dispatcher, and then holds a notification until the shard's next commit.
constexpr Duration kMaxQuietTime = std::chrono::seconds(5);

}  // namespace

void NotificationStream::Tick(ShardWriter& writer) {
  if (stream_ && positioned_ && runtime_.Now() >= ping_at_) {
    ping_at_ = runtime_.Now() + kMaxQuietTime;
    writer.Ping();
  }
  const std::string& leader = writer.leader();
  if (!hints_.wanted() || leader.empty() || (stream_ && leader == server_) || runtime_.Now() < retry_at_) return;
  server_ = leader;
  positioned_ = false;
  CallSpec spec;
  spec.address = leader;
  spec.method = kNotificationsMethod;
  spec.request = EncodeShard(shard_);
  spec.on_message = [this](const std::string& message) { OnMessage(message); };
  spec.on_end = [this](const GrpcStatus& status) { OnEnd(status); };
  stream_ = transport_.Start(std::move(spec));
}

void NotificationStream::OnMessage(std::string_view message) {
  ping_at_ = runtime_.Now() + kMaxQuietTime;
  const Result<std::vector<std::string_view>> keys = DecodeChangedKeys(message);
  // The stream starts at the current offset. Resuming at an old one could skip expired notifications silently.
  if (!std::exchange(positioned_, true) || !keys.ok()) return hints_.Invalidate();
  if (!keys->empty()) hints_.Notified(*keys);
}

void NotificationStream::OnEnd(const GrpcStatus& status) {
  stream_.Reset();
  const RpcError error = ClassifyRpcError(status, server_);
  retry_at_ = runtime_.Now() + std::chrono::milliseconds(error.retryable() ? 100 : 1000);
  if (error.retryable()) return;
  // Without notifications, every retry makes readers poll.
  hints_.Invalidate();
  if (!std::exchange(warned_, true)) {
    LogMessage(LogLevel::kWarning, "polling Oxia every second instead of watching it",
               error.status.With("shard", shard_));
  }
}

}  // namespace lakestream::oxia

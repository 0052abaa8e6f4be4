#include "meta/oxia/shard_directory.h"

#include <algorithm>

#include "base/logging.h"
#include "base/try.h"
#include "meta/oxia/oxia_url.h"
#include "runtime/backoff.h"

namespace lakestream::oxia {
namespace {

// How long the directory stays with a source that does not help.
constexpr Duration kSourceTimeWhenSuspected = std::chrono::seconds(1);
constexpr Duration kSourceTimeWhenOpening = std::chrono::seconds(2);

constexpr Backoff kSubscribeBackoff{std::chrono::milliseconds(10), std::chrono::milliseconds(400)};
constexpr std::size_t kMaxLearnedServers = 64;

std::string_view WithoutScheme(std::string_view address) {
  return address.starts_with("tls://") ? address.substr(6) : address;
}

bool IsLeaderAddress(std::string_view address) {
  address = WithoutScheme(address);
  const Result<std::string> parsed = ParseOxiaServer(address);
  return parsed.ok() && *parsed == address;
}

}  // namespace

ShardDirectory::ShardDirectory(Runtime& runtime, GrpcTransport& transport, const OxiaOptions& options,
                               Listener listener)
    : runtime_(runtime),
      transport_(transport),
      options_(options),
      listener_(std::move(listener)),
      servers_(options.servers),
      last_error_(Unavailable("Oxia did not respond").With("server", options.servers.front())) {}

void ShardDirectory::Tick() {
  const MonotonicTime now = runtime_.Now();
  const Duration age = now - subscribed_at_;
  const bool unhelpful = map_ ? suspected_ && age >= kSourceTimeWhenSuspected : age >= kSourceTimeWhenOpening;
  if (stream_ ? unhelpful && servers_.size() > 1 : now >= retry_at_) Subscribe();
}

void ShardDirectory::Subscribe() {
  suspected_ = false;
  subscribed_at_ = runtime_.Now();
  CallSpec spec;
  spec.address = servers_[next_server_++ % servers_.size()];
  spec.method = kAssignmentsMethod;
  spec.request = EncodeAssignmentsRequest(options_.name_space);
  spec.on_message = [this, address = spec.address](const std::string& message) {
    const Status applied = Apply(address, message);
    if (!applied.ok()) Fail(applied, applied.code() != StatusCode::kUnavailable);
  };
  spec.on_end = [this, address = spec.address](const GrpcStatus& status) {
    const RpcError error = ClassifyRpcError(status, address);
    if (!error.tls_failure) return Fail(error.status, !error.retryable());
    Fail(PermissionDenied("TLS handshake with Oxia failed; check the certificates and that the server uses TLS")
             .With("server", address)
             .With("why", status.message),
         true);
  };
  stream_ = transport_.Start(std::move(spec));
}

void ShardDirectory::Fail(const Status& why, bool lasting) {
  stream_.Reset();
  last_error_ = why.With("namespace", options_.name_space);
  retry_at_ = runtime_.Now() + kSubscribeBackoff.Delay(runtime_.random, std::min(failures_++, 10));
  rejections_ = lasting ? rejections_ + 1 : 0;
  if (rejections_ != servers_.size()) return;
  if (map_) return LogMessage(LogLevel::kWarning, "cannot refresh the Oxia shard assignments", last_error_);
  listener_.on_rejected(last_error_);
}

Status ShardDirectory::Apply(std::string_view source, std::string_view message) {
  LS_ASSIGN(const std::vector<Assignment> assignments, DecodeAssignments(message, options_.name_space));
  if (assignments.empty()) return Unavailable("Oxia reports no shards for the namespace");
  // A namespace that is being created or split may be listed in part.
  LS_ASSIGN(std::vector<ShardMap::Shard> shards, ShardMap::ShardsOf(assignments));
  for (const Assignment& assignment : assignments) {
    if (!assignment.leader.empty() && !IsLeaderAddress(assignment.leader)) {
      return PreconditionFailed("Oxia reports an invalid leader address").With("leader", assignment.leader);
    }
  }
  if (!map_ || map_->shards() != shards) {
    // Shard IDs only grow, so a map without a new one predates a split that is already known.
    const auto newest = [](const auto& list) { return std::ranges::max(list, {}, &ShardMap::Shard::id).id; };
    if (map_ && newest(shards) <= newest(map_->shards())) return Unavailable("Oxia reports outdated shards");
    map_ = std::make_shared<const ShardMap>(std::move(shards), map_ ? map_->epoch() + 1 : 0);
    std::erase_if(leaders_, [this](const auto& entry) { return map_->Find(entry.first) == nullptr; });
    listener_.on_shards(map_);
  }
  failures_ = 0;
  rejections_ = 0;
  for (const Assignment& assignment : assignments) {
    coordinated_ = coordinated_ || WithoutScheme(assignment.leader) != WithoutScheme(source);
    SetLeader(assignment.shard, assignment.leader);
  }
  return OkStatus();
}

void ShardDirectory::SetLeader(ShardId shard, const std::string& address) {
  LeaderEntry& entry = leaders_[shard];
  entry.current = address;
  if (address.empty() || address == entry.last) return;
  if (std::ranges::find(servers_, address) == servers_.end()) {
    const auto configured = static_cast<std::ptrdiff_t>(options_.servers.size());
    if (servers_.size() == options_.servers.size() + kMaxLearnedServers) servers_.erase(servers_.begin() + configured);
    servers_.push_back(address);
  }
  if (!std::exchange(entry.last, address).empty()) listener_.on_leader(shard);
}

const std::string& ShardDirectory::Leader(ShardId shard) const {
  static const std::string none;
  const auto found = leaders_.find(shard);
  return found == leaders_.end() ? none : found->second.current;
}

void ShardDirectory::ReportError(ShardId shard, const RpcError& error) {
  if (!error.retryable()) return;
  Suspect();
  const ErrorDetails& details = error.details;
  if (details.hinted_shard == shard && leaders_.contains(shard) && IsLeaderAddress(details.hinted_leader)) {
    SetLeader(shard, details.hinted_leader);
  }
}

}  // namespace lakestream::oxia

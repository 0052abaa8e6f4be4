#include "server/topics/partition_quota.h"

#include <algorithm>
#include <map>

#include "base/mutex.h"
#include "server/core/limits.h"
#include "server/core/request_context.h"
#include "server/core/service.h"
#include "server/core/settings.h"
#include "server/topics/topic_cache.h"
#include "server/topics/topic_configs.h"

namespace lakestream::server {
namespace {

constexpr const char* kQuotaSetting = "max.partitions";

// Nothing records who created a topic, so a user answers for all that it could have enlarged.
bool MayEnlarge(const RequestContext& request, std::string_view topic) {
  return request.Allowed(AclOperation::kCreate, ResourceType::kTopic, topic) ||
         request.Allowed(AclOperation::kAlter, ResourceType::kTopic, topic) ||
         request.Allowed(AclOperation::kAlterConfigs, ResourceType::kTopic, topic);
}

}  // namespace

struct PartitionQuota::State {
  /// A topic that claims allow to grow.
  struct Growth {
    std::int64_t target = 0;
    std::int64_t unseen = 0;  ///< the part of `target` that the cache does not show yet
    int claims = 0;
  };

  State(GatewayContext& gateway, const TopicCache& topic_cache)
      : cache(topic_cache),
        limit(gateway.settings.Int(kQuotaSetting)),
        reached(gateway.limits.Add("partitions", kQuotaSetting)) {}

  void SetUnseenLocked(Growth& growth, std::int64_t amount) LS_REQUIRES(mutex) {
    unseen += amount - std::exchange(growth.unseen, amount);
  }

  /// Stops counting above the reserve's size, where the user can get no part of it.
  std::int64_t HeldLocked(const RequestContext& request) const LS_REQUIRES(mutex) {
    std::int64_t held = 0;
    for (const TopicPtr& topic : cache.List()) {
      if (held <= reserve() && MayEnlarge(request, topic->name)) held += TopicWeight(topic);
    }
    for (const auto& [name, growth] : growing) {
      if (held <= reserve() && MayEnlarge(request, name)) held += growth.unseen;
    }
    return held;
  }
  std::int64_t reserve() const { return limit / 10; }

  const TopicCache& cache;
  const std::int64_t limit;
  Limit& reached;
  Mutex mutex;
  std::map<std::string, Growth> growing LS_GUARDED_BY(mutex);
  std::int64_t unseen LS_GUARDED_BY(mutex) = 0;  ///< the sum over `growing`
};

PartitionQuota::PartitionQuota(GatewayContext& gateway, TopicCache& cache)
    : state_(std::make_shared<State>(gateway, cache)) {
  cache.OnChange([state = state_](const TopicPtr& /*before*/, const TopicPtr& after) {
    if (after == nullptr) return;
    const MutexLock lock(state->mutex);
    const auto found = state->growing.find(after->name);
    if (found == state->growing.end()) return;
    State::Growth& growth = found->second;
    state->SetUnseenLocked(growth, std::max<std::int64_t>(growth.target - TopicWeight(after), 0));
  });
}

PartitionQuota::Claim::~Claim() {
  const MutexLock lock(state_->mutex);
  for (const std::string& topic : topics_) {
    const auto found = state_->growing.find(topic);
    if (--found->second.claims > 0) continue;
    state_->SetUnseenLocked(found->second, 0);
    state_->growing.erase(found);
  }
}

Status PartitionQuota::Claim::Add(const RequestContext& request, const std::string& topic, std::int64_t weight) {
  State& state = *state_;
  const MutexLock lock(state.mutex);
  const std::int64_t shown = TopicWeight(state.cache.Find(topic));
  if (weight <= shown) return OkStatus();
  const auto found = state.growing.find(topic);
  const std::int64_t more = weight - shown - (found == state.growing.end() ? 0 : found->second.unseen);
  const std::int64_t left = state.limit - state.cache.weight() - state.unseen - more;
  const auto refuse = [&](const char* why) {
    state.reached.Reached(request.session().client->user);
    return ResourceExhausted("The deployment is limited to " + std::to_string(state.limit) + " partitions" + why +
                             ". Raise the gateways' max.partitions, or delete topics with their records.");
  };
  if (more > 0 && left < 0) return refuse(", and large topic configs count as partitions");
  if (more > 0 && left < state.reserve() && !request.AllowedOnCluster(AclOperation::kCreate)) {
    if (!held_) held_ = state.HeldLocked(request);
    if (*held_ + more > left) return refuse(", and the last tenth is kept for users that have few");
  }
  State::Growth& growth = state.growing[topic];
  ++growth.claims;
  topics_.push_back(topic);
  if (more <= 0) return OkStatus();
  if (held_) *held_ += more;
  growth.target = weight;
  state.SetUnseenLocked(growth, weight - shown);
  return OkStatus();
}

}  // namespace lakestream::server

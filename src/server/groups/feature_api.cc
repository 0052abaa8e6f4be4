// UpdateFeatures. Each feature has one level, so a valid update changes nothing.

#include <array>
#include <utility>

#include "kafka/protocol/messages/update_features.h"
#include "server/groups/handlers.h"

namespace lakestream::server::groups {
namespace {

// Web consoles take the cluster's version from metadata.version. Level 25 is 4.0-IV3, the release that finalized the
// consumer protocol.
constexpr std::array<std::pair<std::string_view, std::int16_t>, 4> kFeatures = {
    {{"group.version", 1}, {"metadata.version", 25}, {"share.version", 2}, {"transaction.version", 2}}};

// Why the update is refused, or an empty string.
std::string FeatureUpdateError(const wire::UpdateFeaturesRequest::FeatureUpdateKey& update) {
  if (update.upgrade_type < 1 || update.upgrade_type > 3) return "The upgrade type is unknown.";
  // Level 0 means that a feature is off.
  int level = 0;
  for (const auto& feature : kFeatures) {
    if (feature.first == update.feature) level = feature.second;
  }
  if (update.max_version_level == level) return "";
  if (level == 0) return "Gateways do not support this feature.";
  return "Gateways support only level " + std::to_string(level) + ".";
}

Task<wire::UpdateFeaturesResponse> UpdateFeatures(RequestContext& context, wire::UpdateFeaturesRequest request) {
  wire::UpdateFeaturesResponse response;
  if (!context.AllowedOnCluster(AclOperation::kAlter)) {
    response.error_code = ErrorCode::kClusterAuthorizationFailed;
    co_return response;
  }
  // As in Kafka 4, one invalid update fails the request.
  for (const auto& update : request.feature_updates) {
    const std::string error = FeatureUpdateError(update);
    response.results.emplace_back().feature = update.feature;
    if (error.empty()) continue;
    response.error_code = ErrorCode::kInvalidUpdateVersion;
    response.error_message = "Invalid update version " + std::to_string(update.max_version_level) + " for feature " +
                             update.feature + ". " + error;
    response.results.clear();
    break;
  }
  co_return response;
}

}  // namespace

void AddFeatureApi(Router& router) {
  for (const auto& [name, level] : kFeatures) router.AddFeature(std::string(name), level);
  router.Add<wire::UpdateFeaturesRequest>(UpdateFeatures);
}

}  // namespace lakestream::server::groups

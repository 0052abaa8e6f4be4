// UpdateFeatures. The only feature is group.version, which has one level, so a valid update changes nothing.

#include "kafka/protocol/messages/update_features.h"
#include "server/groups/handlers.h"

namespace lakestream::server::groups {
namespace {

constexpr std::string_view kGroupFeature = "group.version";
constexpr std::int16_t kGroupFeatureLevel = 1;

// Why the update is refused, or an empty string.
std::string FeatureUpdateError(const wire::UpdateFeaturesRequest::FeatureUpdateKey& update) {
  if (update.upgrade_type < 1 || update.upgrade_type > 3) return "The upgrade type is unknown.";
  // Level 0 means that a feature is off.
  const int level = update.feature == kGroupFeature ? kGroupFeatureLevel : 0;
  if (update.max_version_level == level) return "";
  return level == 0 ? "Gateways do not support this feature." : "Gateways support only level 1.";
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
  router.AddFeature(std::string(kGroupFeature), kGroupFeatureLevel);
  router.Add<wire::UpdateFeaturesRequest>(UpdateFeatures);
}

}  // namespace lakestream::server::groups

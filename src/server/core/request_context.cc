#include "server/core/request_context.h"

#include <vector>

namespace lakestream::server {
namespace {

std::vector<AclOperation> OperationsOn(ResourceType type) {
  using enum AclOperation;
  switch (type) {
    case ResourceType::kTopic:
      return {kRead, kWrite, kCreate, kDescribe, kDelete, kAlter, kDescribeConfigs, kAlterConfigs};
    case ResourceType::kGroup: return {kRead, kDescribe, kDelete, kDescribeConfigs, kAlterConfigs};
    case ResourceType::kCluster:
      return {kCreate, kClusterAction, kDescribeConfigs, kAlterConfigs, kIdempotentWrite, kAlter, kDescribe};
    default: return {};
  }
}

}  // namespace

std::int32_t RequestContext::AuthorizedOperations(ResourceType type, std::string_view name) const {
  std::int32_t bits = 0;
  for (const AclOperation operation : OperationsOn(type)) {
    if (Allowed(operation, type, name)) bits |= 1 << static_cast<int>(operation);
  }
  return bits;
}

}  // namespace lakestream::server

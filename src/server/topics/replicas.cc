#include "server/topics/replicas.h"

#include <algorithm>
#include <string>

#include "base/parse_number.h"
#include "server/cluster/cluster_view.h"
#include "server/core/request_context.h"

namespace lakestream::server {

void DeclareReplicationFactor(std::int64_t factor, Properties& properties) {
  const std::string name(kReplicationFactorProperty);
  properties.erase(name);
  if (factor > 1) properties[name] = std::to_string(factor);
}

std::size_t ReplicationFactorOf(const Topic& topic) {
  std::size_t factor = 1;
  for (const auto& [name, value] : topic.stream.properties) {
    if (name == kReplicationFactorProperty) factor = LeadingNumber(value, factor);
  }
  return factor;
}

std::vector<std::int32_t> ReachableGateways(const ClusterView& view, const ClientSession& client) {
  std::vector<std::int32_t> gateways;
  for (const Node& node : view.nodes) {
    if (node.EndpointFor(client.protocol) != nullptr) gateways.push_back(node.id);
  }
  return gateways;
}

void AddDeclaredReplicas(const std::vector<std::int32_t>& gateways, std::size_t factor,
                         std::vector<std::int32_t>& replicas) {
  if (replicas.empty() || replicas.size() >= factor) return;
  const auto first = static_cast<std::size_t>(std::ranges::upper_bound(gateways, replicas.front()) - gateways.begin());
  for (std::size_t i = 0; i < gateways.size() && replicas.size() < factor; ++i) {
    const std::int32_t next = gateways[(first + i) % gateways.size()];
    if (std::ranges::find(replicas, next) == replicas.end()) replicas.push_back(next);
  }
}

}  // namespace lakestream::server

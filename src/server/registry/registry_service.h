#pragma once

#include <memory>
#include <string>

#include "server/core/service.h"
#include "server/registry/subject_access.h"

namespace lakestream::server {

class TopicsService;

/// The schema registry, with Confluent's REST API at the root of the HTTP address (docs/reference/schema-registry.md).
/// It keeps no state of its own: every request starts from the metadata store's current one.
class RegistryService final : public Service {
 public:
  /// Without `topic_exists`, only a subject's name says whether it belongs to a topic.
  RegistryService(Runtime& runtime, MetadataStore& metadata, std::string cluster_id = std::string(),
                  TopicTest topic_exists = nullptr);
  explicit RegistryService(GatewayContext& context)
      : RegistryService(context.runtime, context.metadata, context.cluster_id) {}
  RegistryService(GatewayContext& context, TopicsService& topics);
  ~RegistryService() override;

  void RegisterHttp(HttpRouter& router) override;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::server

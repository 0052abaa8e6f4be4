#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "lakestream/catalog.h"
#include "server/cluster/membership.h"
#include "server/cluster/recent_members.h"
#include "server/core/limits.h"
#include "server/core/router.h"
#include "server/core/service.h"
#include "server/http/http_router.h"
#include "server/net/server.h"

namespace lakestream::server {

struct HolderRole;
class HttpAccess;
class HttpServer;
class MonitorService;
class ShareService;
class SecurityService;
struct TableBackends;

/// A Kafka broker on a Lakestream deployment: the services behind one router, with their listeners.
class Gateway {
 public:
  /// `advertised`: one endpoint for each listener. The catalog and the settings outlive the gateway.
  Gateway(const StreamCatalog& catalog, Settings& settings, std::vector<std::unique_ptr<Listener>> listeners,
          std::vector<Endpoint> advertised, const TableBackends* tables = nullptr);
  ~Gateway();

  /// Reports what would keep a gateway with these settings from starting. Blocks. Errors: invalid_argument.
  static Status Check(const Settings& settings);
  /// Checks the settings and loads the TLS files. Blocks. Errors: invalid_argument.
  Status Prepare();
  /// Also serves the services' HTTP routes, on `listener`. Call it before Start. `scrape` returns this process's
  /// metrics as text, for the console, and may block.
  void ServeHttp(std::unique_ptr<Listener> listener, std::function<std::string()> scrape);
  /// For a deployment that is only a bucket. Call it before Start.
  void ServeAsHolder(HolderRole role);
  /// Joins the cluster and accepts clients.
  Task<Status> Start();
  /// Leaves the cluster and hands this gateway's partitions and groups to the others. Requires: Start succeeded.
  Task<void> Drain();
  /// Finishes running requests and closes all connections.
  /// Required before destruction, even if Start failed or was not called.
  Task<void> Stop();

  // These may be called on any thread between Start and Stop.
  std::int32_t node_id() const { return membership_.view()->self_id; }
  Status Health() const;
  /// ok if it is healthy and can store records.
  Task<Status> Ready(OpContext context) const;
  /// The metrics of topics and groups have their names, and are measured only while they are collected.
  void Collect(MetricSink& sink, bool with_topics_and_groups = true) const;
  /// For clients in this process. Their requests must end before Stop.
  Router& router() { return router_; }
  const HttpRouter& http_router() const { return http_router_; }

 private:
  template <class S, class... Others>
  S& Add(Others&... others);

  const std::vector<Endpoint> advertised_;
  RecentMembers recent_members_;
  Membership membership_;
  Limits limits_;
  GatewayContext context_;
  Router router_;
  HttpRouter http_router_;
  std::function<std::string()> scrape_;
  std::vector<std::unique_ptr<Service>> services_;
  ShareService* shares_ = nullptr;
  MonitorService* monitor_ = nullptr;  ///< one of services_
  Server server_;
  SecurityService& security_;
  std::unique_ptr<HttpAccess> http_access_;
  std::unique_ptr<HttpServer> http_server_;
};

}  // namespace lakestream::server

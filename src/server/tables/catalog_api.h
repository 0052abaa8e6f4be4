#pragma once

#include "iceberg/admin/topic_tables.h"
#include "server/core/service.h"
#include "server/http/http_router.h"

namespace lakestream::server {

/// Serves the tables of topics as a read-only Iceberg REST catalog at /iceberg. `gateway` and `tables` outlive the
/// router. `root` is the setting table.root.
void AddCatalogApi(HttpRouter& router, GatewayContext& gateway, iceberg::TopicTables& tables, const std::string& root);

}  // namespace lakestream::server

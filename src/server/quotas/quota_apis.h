#pragma once

#include <vector>

#include "kafka/protocol/messages/describe_client_quotas.h"
#include "runtime/runtime.h"
#include "server/quotas/quota_table.h"

namespace lakestream::server {

class QuotaStore;
class Router;

/// Adds the quotas of one entity as another cluster describes them. Returns an error for each that is invalid here.
std::vector<Status> AddDescribedQuotas(const kafka::protocol::DescribeClientQuotasResponse::EntryData& entry,
                                       QuotaTable& table);

/// DescribeClientQuotas and AlterClientQuotas. `store` outlives the router.
void AddQuotaApis(Router& router, Runtime& runtime, QuotaStore& store);

}  // namespace lakestream::server

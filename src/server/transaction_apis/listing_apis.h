#pragma once

#include "server/core/service.h"

namespace lakestream::server {
class TopicCache;
}

namespace lakestream::server::txn {

class TransactionStore;

/// ListTransactions and DescribeTransactions. The arguments outlive the router.
void AddListingApis(Router& router, GatewayContext& gateway, TopicCache& topics, TransactionStore& store);

}  // namespace lakestream::server::txn

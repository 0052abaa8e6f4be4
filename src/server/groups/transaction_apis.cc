// ListTransactions. Transactions are refused, so the list is empty.

#include <set>
#include <utility>

#include "kafka/protocol/messages/list_transactions.h"
#include "server/groups/cached_topics.h"
#include "server/groups/handlers.h"

namespace lakestream::server::groups {
namespace {

Task<wire::ListTransactionsResponse> ListTransactions(RequestContext& /*context*/,
                                                      wire::ListTransactionsRequest request) {
  const std::set<std::string_view> states = {"Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
                                             "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};
  wire::ListTransactionsResponse response;
  for (std::string& state : request.state_filters) {
    if (!states.contains(state)) response.unknown_state_filters.push_back(std::move(state));
  }
  if (RegexError(request.transactional_id_pattern.value_or(""))) {
    response.error_code = ErrorCode::kInvalidRegularExpression;
  }
  co_return response;
}

}  // namespace

void AddTransactionApis(Router& router) { router.Add<wire::ListTransactionsRequest>(ListTransactions); }

}  // namespace lakestream::server::groups

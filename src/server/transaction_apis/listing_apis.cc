#include "server/transaction_apis/listing_apis.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "kafka/protocol/messages/describe_transactions.h"
#include "kafka/protocol/messages/list_transactions.h"
#include "server/cluster/membership.h"
#include "server/core/router.h"
#include "server/groups/cached_topics.h"
#include "server/topics/topic_cache.h"
#include "server/transactions/keys.h"
#include "server/transactions/transaction_store.h"

namespace lakestream::server::txn {
namespace {

using kafka::protocol::DescribeTransactionsRequest;
using kafka::protocol::DescribeTransactionsResponse;
using kafka::protocol::ListTransactionsRequest;
using kafka::protocol::ListTransactionsResponse;

constexpr std::size_t kListedTransactionBytes = 128;
constexpr std::size_t kDescribedLogBytes = 64;
// Not a state of Kafka. A client that asks only one gateway adds it to its filter to get the IDs of all.
constexpr std::string_view kAllCoordinators = "AllCoordinators";

bool MayDescribe(const RequestContext& context, std::string_view id) {
  return context.Allowed(AclOperation::kDescribe, ResourceType::kTransactionalId, id);
}

// Clients ask every gateway, so each lists only the slots that it coordinates.
Task<ListTransactionsResponse> ListTransactions(GatewayContext& gateway, TransactionStore& store,
                                                RequestContext& context, ListTransactionsRequest request) {
  const std::set<std::string_view> known = {"Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
                                            "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};
  const bool everywhere = std::erase(request.state_filters, kAllCoordinators) > 0;
  ListTransactionsResponse response;
  for (const std::string& state : request.state_filters) {
    if (!known.contains(state)) response.unknown_state_filters.push_back(state);
  }
  const std::string pattern = request.transactional_id_pattern.value_or("");
  if (groups::RegexError(pattern)) {
    response.error_code = ErrorCode::kInvalidRegularExpression;
    co_return response;
  }
  const std::function<bool(const std::string&)> matches = groups::RegexMatcher(pattern);
  const std::set<std::string_view> states(request.state_filters.begin(), request.state_filters.end());
  const std::set<std::int64_t> producers(request.producer_id_filters.begin(), request.producer_id_filters.end());
  const std::int64_t now_ms = gateway.membership.clock().NowMs();
  bool complete = true;
  const TransactionStore::Visitor add = [&](StoredTransaction stored) {
    context.ChargeWork(kScannedRecordWork);
    TransactionRecord& record = stored.record;
    const bool running = record.state != TransactionState::kIdle;
    if (!states.empty() && !states.contains(record.StateName())) return;
    if (!producers.empty() && !producers.contains(record.producer.id)) return;
    if (request.duration_filter >= 0 && (!running || now_ms - record.started_ms <= request.duration_filter)) return;
    if (!MayDescribe(context, record.id) || (!pattern.empty() && !matches(record.id))) return;
    complete = complete && context.TryCharge(kListedTransactionBytes + 2 * record.id.size());
    if (!complete) return;
    response.transaction_states.push_back({std::move(record.id), record.producer.id, std::string(record.StateName())});
  };
  const std::shared_ptr<const ClusterView> view = gateway.membership.view();
  for (int slot = 0; slot < kSlots && complete; ++slot) {
    if (!everywhere && !view->IsSelf(view->CoordinatorOf(slot))) continue;
    context.ChargeWork(kLookupWork);
    const Status scanned = co_await store.Scan(context.op(), slot, add);
    complete = complete && scanned.ok();
  }
  if (complete) co_return response;
  response.transaction_states.clear();
  response.error_code = ErrorCode::kCoordinatorLoadInProgress;
  co_return response;
}

Task<DescribeTransactionsResponse> DescribeTransactions(GatewayContext& gateway, TopicCache& topics,
                                                        TransactionStore& store, RequestContext& context,
                                                        DescribeTransactionsRequest request) {
  const OpContext op = context.op().WithDeadline(gateway.runtime.Now() + kStepTimeout);
  const Status refreshed = co_await topics.Refresh(op);
  DescribeTransactionsResponse response;
  std::multimap<LogId, std::size_t> enlisted;  // and the index of the result
  for (std::string& id : request.transactional_ids) {
    auto& out = response.transaction_states.emplace_back();
    out.transactional_id = std::move(id);
    out.error_code = ErrorCode::kTransactionalIdAuthorizationFailed;
    if (!MayDescribe(context, out.transactional_id)) continue;
    context.ChargeWork(kLookupWork);
    const Result<StoredTransaction> stored = co_await store.Read(op, DigestOf(out.transactional_id));
    co_await Yield(gateway.runtime);
    out.error_code = ErrorCode::kCoordinatorLoadInProgress;
    if (!refreshed.ok() || !stored.ok()) continue;
    const TransactionRecord& record = stored->record;
    if (!context.TryCharge(record.logs.size() * kDescribedLogBytes)) continue;
    out.error_code = record.exists() ? ErrorCode::kNone : ErrorCode::kTransactionalIdNotFound;
    if (!record.exists()) continue;
    out.transaction_state = record.StateName();
    out.transaction_timeout_ms = record.timeout_ms;
    out.transaction_start_time_ms = record.state == TransactionState::kIdle ? -1 : record.started_ms;
    out.producer_id = record.producer.id;
    out.producer_epoch = record.producer.epoch;
    for (const LogId log : record.logs) enlisted.emplace(log, response.transaction_states.size() - 1);
  }
  if (enlisted.empty()) co_return response;
  for (const TopicPtr& topic : topics.List()) {
    if (!context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, topic->name)) continue;
    context.ChargeWork(kItemWork, topic->stream.logs.size());
    for (std::size_t index = 0; index < topic->stream.logs.size(); ++index) {
      for (auto [at, end] = enlisted.equal_range(topic->stream.logs[index]); at != end; ++at) {
        auto& listed = response.transaction_states[at->second].topics;
        if (listed.empty() || listed.back().topic != topic->name) listed.emplace_back().topic = topic->name;
        listed.back().partitions.push_back(static_cast<std::int32_t>(index));
      }
    }
  }
  co_return response;
}

}  // namespace

void AddListingApis(Router& router, GatewayContext& gateway, TopicCache& topics, TransactionStore& store) {
  router.Add<ListTransactionsRequest>(std::bind_front(ListTransactions, std::ref(gateway), std::ref(store)));
  router.Add<DescribeTransactionsRequest>(
      std::bind_front(DescribeTransactions, std::ref(gateway), std::ref(topics), std::ref(store)));
}

}  // namespace lakestream::server::txn

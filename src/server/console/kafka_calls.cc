// The Kafka APIs that the console's scripts call in JSON. Every change that the console makes is one of them.

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/try.h"
#include "kafka/protocol/messages/alter_client_quotas.h"
#include "kafka/protocol/messages/alter_share_group_offsets.h"
#include "kafka/protocol/messages/alter_user_scram_credentials.h"
#include "kafka/protocol/messages/create_acls.h"
#include "kafka/protocol/messages/create_partitions.h"
#include "kafka/protocol/messages/create_topics.h"
#include "kafka/protocol/messages/delete_acls.h"
#include "kafka/protocol/messages/delete_groups.h"
#include "kafka/protocol/messages/delete_records.h"
#include "kafka/protocol/messages/delete_topics.h"
#include "kafka/protocol/messages/describe_acls.h"
#include "kafka/protocol/messages/describe_client_quotas.h"
#include "kafka/protocol/messages/describe_configs.h"
#include "kafka/protocol/messages/describe_transactions.h"
#include "kafka/protocol/messages/describe_user_scram_credentials.h"
#include "kafka/protocol/messages/incremental_alter_configs.h"
#include "kafka/protocol/messages/list_offsets.h"
#include "kafka/protocol/messages/list_transactions.h"
#include "kafka/protocol/messages/offset_commit.h"
#include "kafka/protocol/messages/offset_fetch.h"
#include "kafka/protocol/messages/produce.h"
#include "server/console/console_call.h"
#include "server/console/kafka_json.h"
#include "server/core/admin_log.h"
#include "server/groups/groups_service.h"

namespace lakestream::server::console {
namespace {

namespace wire = kafka::protocol;

template <class Request, std::int16_t kVersion>
std::shared_ptr<KafkaExchange> NewExchange() {
  struct Messages {
    Request request;
    typename Request::Response response;
    KafkaExchange exchange{kVersion, request, response};
  };
  const auto messages = std::make_shared<Messages>();
  return {messages, &messages->exchange};
}

struct ConsoleApi {
  std::string_view name;
  std::shared_ptr<KafkaExchange> (*make)();
  bool changes;
};

// These versions identify topics by name.
constexpr ConsoleApi kConsoleApis[] = {
    {"DescribeAcls", NewExchange<wire::DescribeAclsRequest, 3>, false},
    {"DescribeClientQuotas", NewExchange<wire::DescribeClientQuotasRequest, 1>, false},
    {"DescribeConfigs", NewExchange<wire::DescribeConfigsRequest, 4>, false},
    {"DescribeTransactions", NewExchange<wire::DescribeTransactionsRequest, 0>, false},
    {"DescribeUserScramCredentials", NewExchange<wire::DescribeUserScramCredentialsRequest, 0>, false},
    {"ListOffsets", NewExchange<wire::ListOffsetsRequest, 10>, false},
    {"ListTransactions", NewExchange<wire::ListTransactionsRequest, 0>, false},
    {"AlterClientQuotas", NewExchange<wire::AlterClientQuotasRequest, 1>, true},
    {"AlterShareGroupOffsets", NewExchange<wire::AlterShareGroupOffsetsRequest, 0>, true},
    {"AlterUserScramCredentials", NewExchange<wire::AlterUserScramCredentialsRequest, 0>, true},
    {"CreateAcls", NewExchange<wire::CreateAclsRequest, 3>, true},
    {"CreatePartitions", NewExchange<wire::CreatePartitionsRequest, 3>, true},
    {"CreateTopics", NewExchange<wire::CreateTopicsRequest, 6>, true},
    {"DeleteAcls", NewExchange<wire::DeleteAclsRequest, 3>, true},
    {"DeleteGroups", NewExchange<wire::DeleteGroupsRequest, 2>, true},
    {"DeleteRecords", NewExchange<wire::DeleteRecordsRequest, 2>, true},
    {"DeleteTopics", NewExchange<wire::DeleteTopicsRequest, 5>, true},
    {"IncrementalAlterConfigs", NewExchange<wire::IncrementalAlterConfigsRequest, 1>, true},
    {"OffsetCommit", NewExchange<wire::OffsetCommitRequest, 9>, true},
    {"Produce", NewExchange<wire::ProduceRequest, 9>, true},
};

/// Whether OffsetCommit would accept any of the offsets.
bool MayCommitAny(const ConsoleCall& call, const wire::OffsetCommitRequest& request) {
  if (!call.context.Allowed(AclOperation::kRead, ResourceType::kGroup, request.group_id)) return false;
  for (const auto& wanted : request.topics) {
    const TopicPtr topic = call.state.topics.Find(wanted.name);
    if (topic == nullptr || !call.context.Allowed(AclOperation::kRead, ResourceType::kTopic, wanted.name)) continue;
    for (const auto& partition : wanted.partitions) {
      if (topic->LogOf(partition.partition_index)) return true;
    }
  }
  return false;
}

/// Both responses list the partitions in the order of the request.
Task<Status> CommitAndLog(const ConsoleCall& call, KafkaExchange& exchange) {
  const auto& request = *static_cast<const wire::OffsetCommitRequest*>(exchange.request);
  wire::OffsetFetchRequest ask;
  ask.group_id = request.group_id;
  ask.topics.emplace();
  for (const auto& topic : request.topics) {
    ask.topics->emplace_back().name = topic.name;
    for (const auto& partition : topic.partitions)
      ask.topics->back().partition_indexes.push_back(partition.partition_index);
  }
  wire::OffsetFetchResponse old;
  KafkaExchange lookup(7, ask, old);
  const Status read = co_await Exchange(call, lookup);
  if (!read.ok() || old.topics.size() != request.topics.size()) {
    co_return Unavailable("The group's offsets cannot be read. Nothing was reset.");
  }
  const Status sent = co_await Exchange(call, exchange);
  const auto& response = *static_cast<const wire::OffsetCommitResponse*>(exchange.response);
  std::vector<OffsetReset> resets;
  bool in_doubt = false;
  for (std::size_t t = 0; t < request.topics.size(); ++t) {
    for (std::size_t p = 0; p < request.topics[t].partitions.size(); ++p) {
      using enum wire::ErrorCode;
      const wire::ErrorCode error = sent.ok() ? response.topics[t].partitions[p].error_code : kCoordinatorNotAvailable;
      if (error != kNone && error != kCoordinatorNotAvailable && error != kNotCoordinator) continue;
      in_doubt = in_doubt || error != kNone;
      const auto& wanted = request.topics[t].partitions[p];
      resets.push_back({request.topics[t].name, wanted.partition_index, old.topics[t].partitions[p].committed_offset,
                        wanted.committed_offset});
    }
  }
  LogOffsetResets(call.context, request.group_id, resets, in_doubt);
  co_return sent;
}

/// A Kafka client would turn to the group's coordinator, which a browser cannot reach.
Task<Status> ResetOffsets(const ConsoleCall& call, KafkaExchange& exchange) {
  const auto& request = *static_cast<const wire::OffsetCommitRequest*>(exchange.request);
  const std::string& group = request.group_id;
  LS_CO_TRY(co_await call.state.topics.Refresh(call.op));
  if (!MayCommitAny(call, request)) co_return co_await Exchange(call, exchange);
  co_return co_await call.state.groups.Coordinate(call.context, group, CommitAndLog(call, exchange));
}

Task<Status> DeleteGroup(const ConsoleCall& call, KafkaExchange& exchange) {
  const auto& names = static_cast<const wire::DeleteGroupsRequest*>(exchange.request)->groups_names;
  if (names.size() != 1) co_return InvalidArgument("The console deletes one group at a time.");
  if (!call.context.Allowed(AclOperation::kDelete, ResourceType::kGroup, names[0])) {
    co_return co_await Exchange(call, exchange);
  }
  co_return co_await call.state.groups.Coordinate(call.context, names[0], Exchange(call, exchange));
}

Task<Status> ResetShareOffsets(const ConsoleCall& call, KafkaExchange& exchange) {
  const std::string& group = static_cast<const wire::AlterShareGroupOffsetsRequest*>(exchange.request)->group_id;
  if (!call.context.Allowed(AclOperation::kRead, ResourceType::kGroup, group)) return Exchange(call, exchange);
  return call.state.groups.Coordinate(call.context, group, Exchange(call, exchange));
}

Task<Status> Send(const ConsoleCall& call, KafkaExchange& exchange) {
  if (exchange.key == wire::ApiKey::kAlterShareGroupOffsets) return ResetShareOffsets(call, exchange);
  if (exchange.key == wire::ApiKey::kOffsetCommit) return ResetOffsets(call, exchange);
  return exchange.key == wire::ApiKey::kDeleteGroups ? DeleteGroup(call, exchange) : Exchange(call, exchange);
}

}  // namespace

Task<Result<JsonValue>> CallKafka(const ConsoleCall& call) {
  const ConsoleApi* const api = std::ranges::find(kConsoleApis, std::string_view(call.name), &ConsoleApi::name);
  if (api == std::end(kConsoleApis)) co_return NotFound("The console has no such call.");
  if (api->changes && call.state.read_only) {
    co_return PermissionDenied("This console is read-only, because console.read.only is set.");
  }
  const std::shared_ptr<KafkaExchange> exchange = api->make();
  const std::int64_t now_ms = ToMillis(call.runtime().clock.Wall());
  LS_CO_TRY(MessageFromJson(call.arguments.object, exchange->request_layout.fields, now_ms, exchange->request));
  // Each resource adds about 30 KiB to the response.
  if (exchange->key == wire::ApiKey::kDescribeConfigs &&
      static_cast<const wire::DescribeConfigsRequest*>(exchange->request)->resources.size() > 1) {
    co_return InvalidArgument("The console describes one resource at a time.");
  }
  LS_CO_TRY(co_await Send(call, *exchange));
  co_return MessageToJson(exchange->response_layout.fields, exchange->response);
}

}  // namespace lakestream::server::console

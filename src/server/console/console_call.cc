#include "server/console/console_call.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/try.h"
#include "codec/utf8.h"
#include "kafka/protocol/layout.h"
#include "server/partition/partition_set.h"

namespace lakestream::server::console {

std::string Arguments::Text(std::string_view name) const {
  const JsonValue* const value = object.Find(name);
  return value != nullptr ? value->text : std::string();
}

std::int64_t Arguments::Int(std::string_view name, std::int64_t min, std::int64_t max) const {
  const JsonValue* const value = object.Find(name);
  return value != nullptr ? std::clamp(value->integer, min, max) : min;
}

bool Arguments::Flag(std::string_view name) const {
  const JsonValue* const value = object.Find(name);
  return value != nullptr && value->boolean;
}

bool ConsoleCall::MayDescribe(const Topic& topic) const {
  return context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, topic.name);
}

Page ConsoleCall::PageOf(std::size_t rows, std::int64_t max_limit) const {
  const auto begin = static_cast<std::size_t>(arguments.Int("offset", 0, static_cast<std::int64_t>(rows)));
  return {begin, std::min(rows, begin + static_cast<std::size_t>(arguments.Int("limit", 0, max_limit)))};
}

bool ConsoleCall::MatchesSearch(std::string_view candidate) const {
  const JsonValue* const search = arguments.object.Find("search");
  if (search == nullptr || search->text.empty()) return true;
  const std::string_view wanted = std::string_view(search->text).substr(0, 256);
  const auto same = [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); };
  return std::search(candidate.begin(), candidate.end(), wanted.begin(), wanted.end(), same) != candidate.end();
}

Task<Result<TopicPtr>> ConsoleCall::FindTopic(AclOperation operation) const {
  const std::string wanted = arguments.Text("topic");
  if (!context.Allowed(operation, ResourceType::kTopic, wanted)) {
    if (operation == AclOperation::kAlterConfigs)
      co_return PermissionDenied("Your ACLs do not allow changing this topic's configs.");
    co_return PermissionDenied(operation == AclOperation::kRead ? "Your ACLs do not allow reading this topic."
                                                                : "Your ACLs do not allow describing this topic.");
  }
  LS_CO_TRY(co_await state.topics.Refresh(op));
  LS_CO_ASSIGN(TopicPtr topic, state.topics.Lookup(wanted));
  if (topic == nullptr) co_return NotFound("There is no such topic.");
  co_return topic;
}

Task<std::vector<Result<PartitionRange>>> ConsoleCall::ReadRanges(const std::vector<TopicLog>& logs) const {
  constexpr std::size_t kLogsPerLookup = 1000;
  std::vector<Result<PartitionRange>> ranges;
  while (ranges.size() < logs.size()) {
    const std::size_t count = std::min(logs.size() - ranges.size(), kLogsPerLookup);
    PartitionSet set(state.partitions, count);
    for (std::size_t i = ranges.size(); i < ranges.size() + count; ++i) set.Add(logs[i].topic, logs[i].log);
    co_await set.LookUp(op, true);
    for (const KafkaPartition& partition : set.all()) {
      if (partition.status().ok()) {
        ranges.emplace_back(partition.range());
      } else {
        ranges.emplace_back(partition.status());
      }
    }
    co_await Yield(runtime());
  }
  co_return ranges;
}

std::string ConsoleCall::Explain(const Status& error) const {
  const std::string code(StatusCodeName(error.code()));
  if (!context.AllowedOnCluster(AclOperation::kDescribe)) return code;
  return code + ": " + Printable(error.message().substr(0, 500));
}

Task<Status> Exchange(const ConsoleCall& call, KafkaExchange& exchange) {
  constexpr std::string_view kClientId = "lakestream-console";
  const bool flexible = exchange.version >= exchange.request_layout.first_flexible_version;
  kafka::protocol::Encoder out;
  out.Int16(static_cast<std::int16_t>(exchange.key));
  out.Int16(exchange.version);
  out.Int32(0);  // the correlation ID
  out.Int16(static_cast<std::int16_t>(kClientId.size()));
  out.Raw(AsBytes(kClientId));
  if (flexible) out.UnsignedVarint(0);
  kafka::protocol::internal::EncodeMessage(exchange.request_layout, exchange.request, exchange.version, out);
  BufferChain request;
  for (Buffer& part : out.Finish()) request.Append(std::move(part));

  ClientSession& http = call.context.session();
  // An HTTP session expires when its password is due to be checked again, which does not end an admitted request.
  ClientSession session = http;
  session.expires_at = MonotonicTime::max();
  RequestContext context(session, call.state.router.authorizer(), call.context.op(), nullptr);
  exchange.reply = co_await call.state.router.Handle(context, request.Flatten());
  http.muted_until = session.muted_until;
  if (exchange.reply.frame.empty()) co_return Indeterminate("the Kafka request got no response");

  BufferChain parts;
  for (Buffer& part : std::exchange(exchange.reply.frame, std::vector<Buffer>())) parts.Append(std::move(part));
  const Buffer frame = parts.Flatten();
  const std::size_t header = flexible ? 9 : 8;  // the size, the correlation ID and the count of tagged fields
  co_return kafka::protocol::internal::DecodeMessage(
      exchange.response_layout, frame.Slice(header, frame.size() - header), exchange.version, exchange.response);
}

}  // namespace lakestream::server::console

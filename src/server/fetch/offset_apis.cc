// ListOffsets, OffsetForLeaderEpoch and DeleteRecords.

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <utility>

#include "kafka/protocol/messages/delete_records.h"
#include "kafka/protocol/messages/list_offsets.h"
#include "kafka/protocol/messages/offset_for_leader_epoch.h"
#include "runtime/when_all.h"
#include "server/core/admin_log.h"
#include "server/core/kafka_errors.h"
#include "server/core/router.h"
#include "server/fetch/fetch_state.h"
#include "server/partition/partition_set.h"

namespace lakestream::server {
namespace {

using namespace kafka::protocol;

// Timestamps with a special meaning in ListOffsets.
constexpr std::int64_t kLatestOffset = -1;
constexpr std::int64_t kEarliestOffset = -2;
constexpr std::int64_t kMaxTimestamp = -3;
constexpr std::int64_t kEarliestLocalOffset = -4;
constexpr std::int64_t kLatestTieredOffset = -5;
constexpr std::int64_t kEarliestPendingUpload = -6;

/// Below the request timeouts of clients. A search that runs out of time continues from the index when it is retried.
constexpr std::int32_t kOffsetTimeoutMs = 20'000;

/// A partition that a request names.
struct NamedPartition {
  const std::string* name = nullptr;
  std::int32_t index = 0;
  ErrorCode error = ErrorCode::kNone;
  const KafkaPartition* found = nullptr;  ///< set unless there is an error
};

OpContext WithRequestTimeout(FetchState& state, const RequestContext& context, std::int32_t timeout_ms) {
  const std::chrono::milliseconds timeout(timeout_ms > 0 ? std::clamp(timeout_ms, 1000, 300'000) : kOffsetTimeoutMs);
  return context.op().WithDeadline(state.gateway.runtime.Now() + timeout);
}

ErrorCode OffsetError(FetchState& state, const Status& status) {
  if (status.code() != StatusCode::kFenced && status.code() != StatusCode::kCancelled) state.ReportFailure(status);
  return LogOffsetsError(status);
}

/// Finds each partition that has no error yet, with its current range. The result owns what was found.
Task<PartitionSet> LookUpPartitions(FetchState& state, OpContext op, std::vector<NamedPartition>* partitions,
                                    bool refresh, bool committed = false) {
  const auto wanted = std::ranges::count(*partitions, ErrorCode::kNone, &NamedPartition::error);
  PartitionSet set(state.partitions, static_cast<std::size_t>(wanted), committed);
  TopicCache& cache = state.topics.cache();
  const auto missing = [&cache](const NamedPartition& one) {
    const TopicPtr topic = cache.Find(*one.name);
    return one.error == ErrorCode::kNone && (topic == nullptr || !topic->LogOf(one.index));
  };
  Status refreshed;
  if (refresh || std::ranges::any_of(*partitions, missing)) refreshed = co_await cache.Refresh(op);
  // A request may name a partition many times.
  std::map<LogId, const KafkaPartition*> added;
  for (NamedPartition& one : *partitions) {
    if (one.error != ErrorCode::kNone) continue;
    const Result<TopicPtr> topic = cache.Lookup(*one.name);
    const std::optional<LogId> log = topic.ok() && *topic != nullptr ? (*topic)->LogOf(one.index) : std::nullopt;
    if (!log || (refresh && !refreshed.ok())) {
      one.error = refreshed.ok() && topic.ok() ? ErrorCode::kUnknownTopicOrPartition : ErrorCode::kLeaderNotAvailable;
      continue;
    }
    const KafkaPartition*& partition = added[*log];
    if (partition == nullptr) partition = &set.Add(*topic, *log);
    one.found = partition;
  }
  co_await set.LookUp(op, true);
  for (NamedPartition& one : *partitions) {
    if (one.found != nullptr && !one.found->status().ok()) one.error = OffsetError(state, one.found->status());
  }
  co_return set;
}

/// librdkafka sends a request for each partition, when it starts and whenever the gateways change. Handled in turn,
/// each would take a round trip to the metadata store. Wider requests are not pipelined, so that a quota stops them in
/// time.
void ShareLookupWithNext(RequestContext& context, const std::vector<NamedPartition>& partitions) {
  if (partitions.size() == 1) context.Proceed();
}

bool IsTimeSearch(std::int64_t timestamp) { return timestamp >= 0 || timestamp == kMaxTimestamp; }

/// Adds a result for each partition of the request, and calls `fill(wanted, partition, result)`. A result stays in
/// place, so that a task can complete it later.
template <class Request, class Response, class Fill>
void FillResults(const Request& request, const std::vector<NamedPartition>& partitions, Response& response, Fill fill) {
  response.topics.reserve(request.topics.size());
  const NamedPartition* next = partitions.data();
  for (const auto& topic : request.topics) {
    auto& outs = response.topics.emplace_back();
    outs.name = topic.name;
    outs.partitions.reserve(topic.partitions.size());
    for (const auto& wanted : topic.partitions) {
      const NamedPartition& partition = *next++;
      auto& out = outs.partitions.emplace_back();
      out.partition_index = partition.index;
      out.error_code = partition.error;
      fill(wanted, partition, out);
    }
  }
}

Task<Status> RunSome(std::vector<Task<void>>* tasks, std::atomic<std::size_t>* next, Runtime& runtime) {
  for (std::size_t i = (*next)++; i < tasks->size(); i = (*next)++) {
    Task<void> task = std::move((*tasks)[i]);
    co_await task;
    co_await Yield(runtime);
  }
  co_return OkStatus();
}

Task<void> RunConcurrently(Runtime& runtime, std::vector<Task<void>> tasks, std::size_t limit) {
  std::atomic<std::size_t> next = 0;
  std::vector<Task<Status>> workers;
  for (std::size_t i = 0; i < std::min(limit, tasks.size()); ++i) workers.push_back(RunSome(&tasks, &next, runtime));
  co_await WhenAll(runtime, std::move(workers));
}

bool IsSupportedTimestamp(std::int64_t timestamp, int version) {
  switch (timestamp) {
    case kMaxTimestamp: return version >= 7;
    case kEarliestLocalOffset: return version >= 8;
    case kLatestTieredOffset: return version >= 9;
    case kEarliestPendingUpload: return version >= 11;
    default: return timestamp >= kEarliestOffset;
  }
}

void SetFoundTime(FetchState& state, const KafkaPartition* partition, const FoundTime& found,
                  ListOffsetsResponse::ListOffsetsPartitionResponse* out) {
  if (!found.ok()) {
    out->error_code = OffsetError(state, found.status());
  } else if (const std::optional<TimedOffset>& record = *found; record && record->offset < partition->limit()) {
    out->offset = record->offset.value();
    out->timestamp = record->timestamp;
    out->leader_epoch = partition->epochs().At(record->offset);
  }
}

Task<ListOffsetsResponse> HandleListOffsets(FetchState& state, RequestContext& context, ListOffsetsRequest request) {
  const OpContext op = WithRequestTimeout(state, context, request.timeout_ms);
  std::map<std::string_view, std::map<std::int32_t, int>> counts;
  for (const auto& topic : request.topics) {
    auto& of_topic = counts[topic.name];
    for (const auto& partition : topic.partitions) ++of_topic[partition.partition_index];
  }
  std::vector<NamedPartition> partitions;
  bool searches = false;
  for (const auto& topic : request.topics) {
    const bool allowed = context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, topic.name);
    auto& of_topic = counts[topic.name];
    for (const auto& wanted : topic.partitions) {
      ErrorCode error = ErrorCode::kNone;
      if (!IsSupportedTimestamp(wanted.timestamp, context.version())) error = ErrorCode::kUnsupportedVersion;
      if (of_topic[wanted.partition_index] > 1) error = ErrorCode::kInvalidRequest;
      if (!allowed) error = ErrorCode::kTopicAuthorizationFailed;
      partitions.push_back(NamedPartition{&topic.name, wanted.partition_index, error});
      searches = searches || IsTimeSearch(wanted.timestamp);
    }
  }
  if (!searches) ShareLookupWithNext(context, partitions);
  const PartitionSet set = co_await LookUpPartitions(state, op, &partitions, false, request.isolation_level != 0);

  ListOffsetsResponse response;
  std::vector<TimeQuery> queries;
  std::vector<ListOffsetsResponse::ListOffsetsPartitionResponse*> searched;
  FillResults(request, partitions, response, [&](const auto& wanted, const NamedPartition& partition, auto& out) {
    if (partition.error != ErrorCode::kNone) return;
    if (IsTimeSearch(wanted.timestamp)) {
      context.ChargeWork(kTimeSearchWork);
      queries.push_back({partition.found, wanted.timestamp >= 0 ? std::optional(wanted.timestamp) : std::nullopt});
      searched.push_back(&out);
    } else if (wanted.timestamp >= kEarliestLocalOffset) {
      const KafkaPartition& found = *partition.found;
      out.offset = (wanted.timestamp == kLatestOffset ? found.limit() : found.range().start).value();
      out.leader_epoch = found.epochs().At(Offset(out.offset));
    }
  });
  SharedPool::Lease turn(state.searches, context.session().client);
  const std::vector<FoundTime> found = co_await set.FindTimes(op, std::move(turn), queries);
  for (std::size_t i = 0; i < found.size(); ++i) SetFoundTime(state, queries[i].partition, found[i], searched[i]);
  co_return response;
}

Task<OffsetForLeaderEpochResponse> HandleOffsetForLeaderEpoch(FetchState& state, RequestContext& context,
                                                              OffsetForLeaderEpochRequest request) {
  const bool on_cluster = context.AllowedOnCluster(AclOperation::kClusterAction);
  std::vector<NamedPartition> partitions;
  for (const auto& topic : request.topics) {
    const bool allowed = on_cluster || context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, topic.topic);
    for (const auto& wanted : topic.partitions) {
      const ErrorCode error = allowed ? ErrorCode::kNone : ErrorCode::kTopicAuthorizationFailed;
      partitions.push_back(NamedPartition{&topic.topic, wanted.partition, error});
    }
  }
  ShareLookupWithNext(context, partitions);
  const PartitionSet set = co_await LookUpPartitions(state, WithRequestTimeout(state, context, 0), &partitions, false);
  OffsetForLeaderEpochResponse response;
  const NamedPartition* next = partitions.data();
  for (const auto& topic : request.topics) {
    auto& outs = response.topics.emplace_back();
    outs.topic = topic.topic;
    for (const auto& wanted : topic.partitions) {
      const NamedPartition& partition = *next++;
      auto& out = outs.partitions.emplace_back();
      out.partition = partition.index;
      out.error_code = partition.error;
      if (partition.error != ErrorCode::kNone || wanted.leader_epoch < 0) continue;
      // Also for an epoch that another cluster assigned: "undefined" would make the client assume truncation.
      out.leader_epoch = partition.found->epochs().Floor(wanted.leader_epoch);
      out.end_offset = partition.found->EndOfEpoch(wanted.leader_epoch).value();
      // Before 3.0.6, it validates again instead of fetching until the response has the leader's epoch.
      if (context.software() == ClientSoftware::kKafkaPython) {
        out.leader_epoch = std::max(out.leader_epoch, wanted.current_leader_epoch);
      }
    }
  }
  co_return response;
}

/// All entries of a request for one partition.
struct Truncation {
  const KafkaPartition* partition = nullptr;
  Offset offset = Offset(0);  ///< the highest
  std::vector<DeleteRecordsResponse::DeleteRecordsPartitionResult*> results;
};

Task<void> Truncate(FetchState& state, OpContext op, const Truncation* truncation) {
  const Result<Offset> start = co_await truncation->partition->DeleteBefore(std::move(op), truncation->offset);
  ErrorCode error = start.ok() ? ErrorCode::kNone : OffsetError(state, start.status());
  // The deletion may have happened.
  if (error == ErrorCode::kLeaderNotAvailable) error = ErrorCode::kRequestTimedOut;
  for (auto* result : truncation->results) {
    result->error_code = error;
    if (start.ok()) result->low_watermark = start->value();
  }
}

void LogDeletions(const RequestContext& context, const DeleteRecordsResponse& response) {
  for (const auto& topic : response.topics) {
    std::string starts;
    bool in_doubt = false;
    for (const auto& partition : topic.partitions) {
      const bool unknown = partition.error_code == ErrorCode::kRequestTimedOut;
      if (partition.error_code != ErrorCode::kNone && !unknown) continue;
      in_doubt = in_doubt || unknown;
      starts.append(starts.empty() ? "" : ",").append(std::to_string(partition.partition_index)).append(":");
      starts += unknown ? "?" : std::to_string(partition.low_watermark);
    }
    if (!starts.empty())
      LogAdminChange(context, {"delete_records", "Topic", topic.name, in_doubt}, {{"before", starts}});
  }
}

Task<DeleteRecordsResponse> HandleDeleteRecords(FetchState& state, RequestContext& context,
                                                DeleteRecordsRequest request) {
  const OpContext op = WithRequestTimeout(state, context, request.timeout_ms);
  std::vector<NamedPartition> partitions;
  for (const auto& topic : request.topics) {
    const bool allowed = context.Allowed(AclOperation::kDelete, ResourceType::kTopic, topic.name);
    for (const auto& wanted : topic.partitions) {
      const ErrorCode error = allowed ? ErrorCode::kNone : ErrorCode::kTopicAuthorizationFailed;
      partitions.push_back(NamedPartition{&topic.name, wanted.partition_index, error});
    }
  }
  const PartitionSet set = co_await LookUpPartitions(state, op, &partitions, true);

  DeleteRecordsResponse response;
  std::map<LogId, Truncation> truncations;
  FillResults(request, partitions, response, [&](const auto& wanted, const NamedPartition& partition, auto& out) {
    out.low_watermark = -1;
    if (partition.error != ErrorCode::kNone) return;
    const PartitionRange& range = partition.found->range();
    const Offset offset = wanted.offset == kLatestOffset ? range.end : Offset(wanted.offset);
    if (!partition.found->topic().config.deletes) {
      out.error_code = ErrorCode::kPolicyViolation;
    } else if (offset < Offset(0) || offset > range.end) {
      out.error_code = ErrorCode::kOffsetOutOfRange;
    } else if (offset <= range.start) {
      out.low_watermark = range.start.value();
    } else {
      Truncation& truncation = truncations[partition.found->log()];
      truncation.partition = partition.found;
      truncation.offset = std::max(truncation.offset, offset);
      truncation.results.push_back(&out);
    }
  });
  std::vector<Task<void>> deletions;
  for (const auto& [log, truncation] : truncations) deletions.push_back(Truncate(state, op, &truncation));
  constexpr std::size_t kDeletionsPerRequest = 64;
  co_await RunConcurrently(state.gateway.runtime, std::move(deletions), kDeletionsPerRequest);
  LogDeletions(context, response);
  co_return response;
}

}  // namespace

void AddOffsetApis(Router& router, FetchState& state) {
  router.Add<ListOffsetsRequest>(std::bind_front(HandleListOffsets, std::ref(state)));
  router.Add<OffsetForLeaderEpochRequest>(std::bind_front(HandleOffsetForLeaderEpoch, std::ref(state)));
  router.Add<DeleteRecordsRequest>(std::bind_front(HandleDeleteRecords, std::ref(state)));
}

}  // namespace lakestream::server

#include <algorithm>
#include <atomic>
#include <limits>
#include <map>
#include <set>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/try.h"
#include "kafka/protocol/messages/offset_commit.h"
#include "kafka/protocol/messages/offset_delete.h"
#include "kafka/protocol/messages/offset_fetch.h"
#include "kafka/protocol/messages/txn_offset_commit.h"
#include "runtime/when_both.h"
#include "server/cluster/membership.h"
#include "server/core/admin_log.h"
#include "server/group_state/group_bytes.h"
#include "server/groups/commit_batch.h"
#include "server/groups/handlers.h"
#include "server/topics/partition_epochs.h"
#include "server/topics/topic_cache.h"
#include "server/transactions/keys.h"

// Offsets are kept by topic ID, so each request refreshes the topic cache. With a stale ID, a commit to a topic
// that was created again would be lost, and a fetch would return the offsets of the old topic.

namespace lakestream::server::groups {
namespace {

using FetchGroupRequest = wire::OffsetFetchRequest::OffsetFetchRequestGroup;
using FetchGroupResponse = wire::OffsetFetchResponse::OffsetFetchResponseGroup;
using FetchedPartition = wire::OffsetFetchResponse::OffsetFetchResponsePartitions;

// Every client retries this. Without an offset, a consumer would reset its position.
constexpr ErrorCode kTopicUnreadable = ErrorCode::kCoordinatorLoadInProgress;

struct RequestedTopic {
  TopicPtr topic;  ///< null if there is an error
  ErrorCode error = ErrorCode::kNone;

  ErrorCode ErrorOf(std::int32_t partition) const {
    return !topic || topic->LogOf(partition) ? error : ErrorCode::kUnknownTopicOrPartition;
  }
};

// Version 10 of OffsetCommit and OffsetFetch identifies topics by ID.
RequestedTopic FindTopic(Coordinator& coordinator, const RequestContext& context, AclOperation operation,
                         const std::string& name, const Uuid& id) {
  const bool by_id = context.version() >= 10;
  const Result<TopicPtr> found = by_id ? coordinator.topics().Lookup(id) : coordinator.topics().Lookup(name);
  TopicPtr topic = found.ok() ? *found : nullptr;
  if (by_id && !topic) return {nullptr, found.ok() ? ErrorCode::kUnknownTopicId : kTopicUnreadable};
  if (!AllowedOnTopic(context, operation, by_id ? topic->name : name)) {
    return {nullptr, ErrorCode::kTopicAuthorizationFailed};
  }
  if (!found.ok()) return {nullptr, kTopicUnreadable};
  if (!topic) return {nullptr, ErrorCode::kUnknownTopicOrPartition};
  return {std::move(topic)};
}

Task<ErrorCode> AuthorizeAndRefresh(Coordinator& coordinator, const RequestContext& context, AclOperation operation,
                                    const std::string& group_id) {
  if (!AllowedOnGroup(context, operation, group_id)) co_return ErrorCode::kGroupAuthorizationFailed;
  const Status refreshed = co_await coordinator.topics().Refresh(context.op());
  co_return refreshed.ok() ? ErrorCode::kNone : ErrorCode::kCoordinatorNotAvailable;
}

// Despite the setting's name, Kafka counts UTF-16 code units.
bool MetadataTooLong(std::string_view metadata, std::size_t limit) {
  if (metadata.size() <= limit) return false;
  std::size_t units = 0;
  for (const unsigned char byte : AsBytes(metadata))
    units += ((byte & 0xc0U) != 0x80 ? 1U : 0U) + (byte >= 0xf0 ? 1U : 0U);
  return units > limit || metadata.size() > OffsetTable::kMaxMetadataBytes;
}

// One OffsetCommit or TxnOffsetCommit. If its partitions are cached, it stores their offsets while it refreshes the
// cache. Nobody can fetch what it stores under the ID of a deleted topic, and it handles such a topic a second time.
template <class Request>
class CommitCall {
 public:
  using Response = typename Request::Response;

  CommitCall(Coordinator& coordinator, RequestContext& context, const Request& request)
      : coordinator_(coordinator), context_(context), request_(request) {
    for (const auto& topic : request.topics) {
      due_.push_back({response_.topics.size()});
      auto& out = response_.topics.emplace_back();
      out.name = topic.name;
      if constexpr (!kTransactional) out.topic_id = topic.topic_id;
      for (const auto& partition : topic.partitions) out.partitions.push_back({partition.partition_index});
    }
  }

  Response Refuse(ErrorCode error) {
    for (auto& topic : response_.topics) {
      for (auto& partition : topic.partitions) partition.error_code = error;
    }
    return std::move(response_);
  }

  Task<Response> Run() {
    if (!AllowedOnGroup(context_, AclOperation::kRead, request_.group_id)) {
      co_return Refuse(ErrorCode::kGroupAuthorizationFailed);
    }
    Status refreshed;
    if (LookUpTopics()) {
      Task<ErrorCode> storing = Store(due_);
      const auto results = co_await WhenBoth(coordinator_.gateway().runtime, ConfirmTopics(), std::move(storing));
      refreshed = results.first;
    } else {
      refreshed = co_await coordinator_.topics().Refresh(context_.op());
    }
    if (!refreshed.ok()) co_return Refuse(ErrorCode::kCoordinatorNotAvailable);
    if (!due_.empty()) {
      steps_before_next_ = 1;
      LookUpTopics();
      co_await Store(due_);
    }
    co_return std::move(response_);
  }

 private:
  static constexpr bool kTransactional = std::is_same_v<Request, wire::TxnOffsetCommitRequest>;

  struct DueTopic {
    std::size_t index = 0;  ///< in the request and the response
    RequestedTopic found = {};
  };

  // Returns whether every partition was found.
  bool LookUpTopics() {
    bool all = true;
    for (DueTopic& due : due_) {
      const auto& topic = request_.topics[due.index];
      Uuid id;
      if constexpr (!kTransactional) id = topic.topic_id;
      due.found = FindTopic(coordinator_, context_, AclOperation::kRead, topic.name, id);
      all = all && due.found.topic != nullptr;
      for (const auto& partition : topic.partitions) {
        all = all && due.found.ErrorOf(partition.partition_index) == ErrorCode::kNone;
      }
    }
    return all;
  }

  // Leaves only the topics due that turn out to have been deleted.
  Task<Status> ConfirmTopics() {
    TopicCache& cache = coordinator_.topics();
    LS_CO_TRY(co_await cache.Refresh(context_.op()));
    std::erase_if(due_, [&cache](const DueTopic& due) { return cache.Find(due.found.topic->id) != nullptr; });
    if (due_.empty()) CountStep();
    co_return OkStatus();
  }

  // Commits that a client pipelines share a write. The next one starts once this one is applied and its topics are
  // confirmed, because a second attempt would overwrite it.
  void CountStep() {
    if (--steps_before_next_ == 0) context_.Proceed();
  }

  std::int64_t ExpiryMs() const {
    std::int64_t retention_ms = -1;
    if constexpr (!kTransactional) retention_ms = request_.retention_time_ms;
    if (retention_ms < 0) return -1;
    const std::int64_t now_ms = ToMillis(coordinator_.gateway().runtime.clock.Wall());
    return now_ms + std::min(retention_ms, std::numeric_limits<std::int64_t>::max() - now_ms);
  }

  // Fills the topics' part of the response, and returns the error that their partitions share.
  Task<ErrorCode> Store(std::vector<DueTopic> topics) {
    const std::int64_t expire_ms = ExpiryMs();
    CommitBatch batch(coordinator_, context_, request_.group_id, request_.member_id);
    for (const DueTopic& topic : topics) {
      auto out = response_.topics[topic.index].partitions.begin();
      for (const auto& partition : request_.topics[topic.index].partitions) {
        std::string metadata = partition.committed_metadata.value_or("");
        ErrorCode& own = (out++)->error_code;
        own = topic.found.ErrorOf(partition.partition_index);
        if (own == ErrorCode::kNone && MetadataTooLong(metadata, coordinator_.shared().config.max_metadata_bytes)) {
          own = ErrorCode::kOffsetMetadataTooLarge;
        }
        if (own != ErrorCode::kNone) continue;
        batch.Add(topic.found.topic, partition.partition_index,
                  {partition.committed_offset, partition.committed_leader_epoch, 0, expire_ms, std::move(metadata)});
      }
    }
    if (batch.commits().empty()) co_return ErrorCode::kNone;
    ErrorCode error = co_await batch.LowerOldPositions();
    if (error == ErrorCode::kNone) error = co_await Submit(request_, batch);
    for (const DueTopic& topic : topics) {
      for (auto& partition : response_.topics[topic.index].partitions) {
        if (partition.error_code == ErrorCode::kNone) partition.error_code = error;
      }
    }
    co_return error;
  }

  Task<ErrorCode> Submit(const wire::OffsetCommitRequest& request, CommitBatch& batch) {
    const MemberRef from{request.member_id, request.group_instance_id, request.generation_id_or_member_epoch};
    ErrorCode verdict = ErrorCode::kNone;
    GroupOperation operation;
    operation.by_consumer = operation.uses_offsets = true;
    operation.cost = [&](const Group& group) { return GrowthOf(group, batch.commits()); };
    operation.apply = [&](Group& group, Step& step) {
      verdict = group.Commit(step, from, context_.version() >= 9, std::move(batch.commits()));
    };
    operation.applied = [&] {
      if (verdict == ErrorCode::kNone) batch.ReportLowered();
      CountStep();
    };
    const ErrorCode error = co_await coordinator_.Run(context_, request.group_id, std::move(operation));
    co_return error != ErrorCode::kNone ? error : verdict;
  }

  Task<ErrorCode> Submit(const wire::TxnOffsetCommitRequest& request, CommitBatch& batch) {
    TransactionalCommit commit;
    commit.group_id = request.group_id;
    commit.from = {request.member_id, request.group_instance_id, request.generation_id_or_member_epoch};
    commit.transaction = txn::DigestOf(request.transactional_id);
    commit.producer = {request.producer_id, request.producer_epoch};
    commit.enlist = context_.version() >= 5;
    commit.commits = std::move(batch.commits());
    const ErrorCode error = co_await coordinator_.CommitInTransaction(context_, std::move(commit));
    if (error == ErrorCode::kNone) batch.ReportLowered();
    co_return error;
  }

  Coordinator& coordinator_;
  RequestContext& context_;
  const Request& request_;
  Response response_;
  std::vector<DueTopic> due_;  ///< those whose part of the response is not final
  std::atomic<int> steps_before_next_ = 2;
};

Task<wire::OffsetCommitResponse> OffsetCommit(Coordinator& coordinator, RequestContext& context,
                                              wire::OffsetCommitRequest request) {
  CommitCall call(coordinator, context, request);
  co_return co_await call.Run();
}

Task<wire::TxnOffsetCommitResponse> TxnOffsetCommit(Coordinator& coordinator, RequestContext& context,
                                                    wire::TxnOffsetCommitRequest request) {
  CommitCall call(coordinator, context, request);
  if (!context.Allowed(AclOperation::kWrite, ResourceType::kTransactionalId, request.transactional_id)) {
    co_return call.Refuse(ErrorCode::kTransactionalIdAuthorizationFailed);
  }
  co_return co_await call.Run();
}

// Fills the response for one group, under the slot's lock.
class OffsetReader {
 public:
  OffsetReader(Coordinator& coordinator, const RequestContext& context, FetchGroupResponse& out)
      : coordinator_(coordinator), context_(context), out_(out) {}

  std::set<TopicPartition>* unstable() { return &unstable_; }

  // The memory of what the group adds to the response. The rest is in proportion to the request.
  std::size_t Cost(const OffsetTable& offsets, const FetchGroupRequest& request) const {
    if (offsets.empty()) return 0;
    if (!request.topics) return (offsets.size() * sizeof(FetchedPartition)) + offsets.metadata_bytes();
    std::size_t bytes = 0;
    for (const auto& requested : *request.topics) {
      const TopicCache& cache = coordinator_.topics();
      const TopicPtr topic = context_.version() >= 10 ? cache.Find(requested.topic_id) : cache.Find(requested.name);
      if (!topic) continue;
      for (const std::int32_t index : requested.partition_indexes) {
        const CommittedOffset* const offset = offsets.Find({topic->id, index});
        if (offset != nullptr) bytes += sizeof(FetchedPartition) + offset->metadata.size();
      }
    }
    return bytes;
  }

  void Read(const Group& group, const FetchGroupRequest& request) {
    if (group.consumer() != nullptr && (request.member_id || request.member_epoch >= 0)) {
      out_.error_code = group.consumer()->CheckFetch({request.member_id.value_or(""), {}, request.member_epoch});
      if (out_.error_code != ErrorCode::kNone) return;
    }
    if (!request.topics) return ReadAll(group.offsets());
    for (const auto& topic : *request.topics) {
      const RequestedTopic found =
          FindTopic(coordinator_, context_, AclOperation::kDescribe, topic.name, topic.topic_id);
      // Clients do not retry it for a single partition.
      if (found.error == kTopicUnreadable) out_.error_code = found.error;
      AddTopic(topic.name, topic.topic_id);
      for (const std::int32_t index : topic.partition_indexes) {
        const TopicPartition at{found.topic ? found.topic->id : Uuid(), index};
        FetchedPartition& partition = Add(found.topic, at, group.offsets().Find(at));
        if (!found.topic && found.error != ErrorCode::kUnknownTopicOrPartition) partition.error_code = found.error;
      }
    }
  }

 private:
  void ReadAll(const OffsetTable& offsets) {
    std::optional<Uuid> current;
    TopicPtr topic;
    bool visible = false;
    offsets.ForEach([&](const TopicPartition& partition, const CommittedOffset& offset) {
      if (std::exchange(current, partition.topic) != partition.topic) {
        const Result<TopicPtr> found = coordinator_.topics().Lookup(partition.topic);
        if (!found.ok()) out_.error_code = kTopicUnreadable;
        topic = found.ok() ? *found : nullptr;
        visible = topic && AllowedOnTopic(context_, AclOperation::kDescribe, topic->name);
        if (visible) AddTopic(topic->name, topic->id);
      }
      if (visible) Add(topic, partition, &offset);
    });
  }

  void AddTopic(const std::string& name, const Uuid& id) {
    auto& topic = out_.topics.emplace_back();
    topic.name = name;
    topic.topic_id = id;
  }

  FetchedPartition& Add(const TopicPtr& topic, const TopicPartition& at, const CommittedOffset* offset) {
    FetchedPartition& partition = out_.topics.back().partitions.emplace_back();
    partition.partition_index = at.partition;
    partition.committed_offset = -1;
    if (unstable_.contains(at)) partition.error_code = ErrorCode::kUnstableOffsetCommit;
    if (offset == nullptr || partition.error_code != ErrorCode::kNone) return partition;
    partition.committed_offset = offset->offset;
    // With a higher epoch than the next batch's, clients stop committing. With a lower one, they go back.
    const std::optional<LogId> log = topic != nullptr ? topic->LogOf(at.partition) : std::nullopt;
    if (log && offset->leader_epoch >= 0) {
      const PartitionEpochs epochs(*topic, *log, coordinator_.gateway().membership);
      partition.committed_leader_epoch = epochs.At(Offset(offset->offset));
    }
    partition.metadata = offset->metadata;
    return partition;
  }

  Coordinator& coordinator_;
  const RequestContext& context_;
  FetchGroupResponse& out_;
  std::set<TopicPartition> unstable_;
};

// What the groups of one OffsetFetch request share.
struct OffsetFetchState {
  OffsetFetchState(Coordinator& coordinator, const RequestContext& context) : charge(coordinator, context) {}

  ResponseCharge charge;
  bool require_stable = false;
  std::optional<Status> refreshed;  // the topic cache, for the first group that is allowed
};

bool SameQuestion(const FetchGroupRequest& a, const FetchGroupRequest& b) {
  const auto same = [](const auto& x, const auto& y) {
    return x.name == y.name && x.topic_id == y.topic_id && x.partition_indexes == y.partition_indexes;
  };
  if (a.member_id != b.member_id || a.member_epoch != b.member_epoch) return false;
  return a.topics && b.topics ? std::ranges::equal(*a.topics, *b.topics, same) : !a.topics && !b.topics;
}

Task<FetchGroupResponse> FetchGroup(Coordinator& coordinator, RequestContext& context, const FetchGroupRequest& request,
                                    OffsetFetchState& state) {
  FetchGroupResponse response;
  response.group_id = request.group_id;
  NoteClientStart(coordinator, context, request.group_id, "", request.member_epoch < 0);
  ErrorCode error = ErrorCode::kGroupAuthorizationFailed;
  if (AllowedOnGroup(context, AclOperation::kDescribe, request.group_id)) {
    if (!state.refreshed) state.refreshed = co_await coordinator.topics().Refresh(context.op());
    error = state.refreshed->ok() ? ErrorCode::kNone : ErrorCode::kCoordinatorNotAvailable;
  }
  if (error == ErrorCode::kNone) {
    OffsetReader reader(coordinator, context, response);
    GroupOperation operation;
    operation.response = &state.charge;
    operation.uses_offsets = true;
    if (state.require_stable) operation.unstable = reader.unstable();
    operation.cost = [&](const Group& group) { return reader.Cost(group.offsets(), request); };
    operation.apply = [&](Group& group, Step&) { reader.Read(group, request); };
    error = co_await coordinator.Run(context, request.group_id, std::move(operation));
  }
  if (error == ErrorCode::kNone) error = response.error_code;
  if (error == ErrorCode::kNone) co_return response;
  response.error_code = error;
  response.topics.clear();
  co_return response;
}

Task<wire::OffsetFetchResponse> OffsetFetch(Coordinator& coordinator, RequestContext& context,
                                            wire::OffsetFetchRequest request) {
  wire::OffsetFetchResponse response;
  OffsetFetchState state(coordinator, context);
  state.require_stable = request.require_stable;
  std::map<std::string_view, const FetchGroupRequest*> latest;
  for (const FetchGroupRequest& group : request.groups) {
    if (context.op().cancel.stop_requested()) break;
    const FetchGroupRequest* const earlier = std::exchange(latest[group.group_id], &group);
    if (earlier != nullptr && SameQuestion(*earlier, group)) continue;
    FetchGroupResponse fetched = co_await FetchGroup(coordinator, context, group, state);
    response.groups.push_back(std::move(fetched));
    if (response.groups.size() % 64 == 0) co_await Yield(coordinator.gateway().runtime);
  }
  if (context.version() >= 8) co_return response;

  FetchGroupRequest single;
  single.group_id = request.group_id;
  single.topics.reset();
  if (request.topics) {
    single.topics.emplace();
    for (const auto& topic : *request.topics) single.topics->push_back({topic.name, Uuid(), topic.partition_indexes});
  }
  FetchGroupResponse fetched = co_await FetchGroup(coordinator, context, single, state);
  response.error_code = fetched.error_code;
  for (auto& topic : fetched.topics) {
    auto& out = response.topics.emplace_back();
    out.name = std::move(topic.name);
    for (FetchedPartition& p : topic.partitions) {
      out.partitions.push_back(
          {p.partition_index, p.committed_offset, p.committed_leader_epoch, std::move(p.metadata), p.error_code});
    }
  }
  // Version 1 has no error for the whole response.
  if (context.version() > 1 || fetched.error_code == ErrorCode::kNone || !request.topics) co_return response;
  for (const auto& topic : *request.topics) {
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    for (const std::int32_t index : topic.partition_indexes) {
      out.partitions.push_back({index, -1, -1, "", fetched.error_code});
    }
  }
  co_return response;
}

void DeleteOffsets(Coordinator& coordinator, const RequestContext& context, const wire::OffsetDeleteRequest& request,
                   Group& group, wire::OffsetDeleteResponse& response) {
  const std::optional<std::set<std::string>> subscribed = group.SubscribedTopics();
  if (!group.exists() || group.share() != nullptr) {
    response.error_code = ErrorCode::kGroupIdNotFound;
  } else if (group.size() != 0 && group.ProtocolType() != kConsumerProtocolType) {
    response.error_code = ErrorCode::kNonEmptyGroup;
  }
  if (response.error_code != ErrorCode::kNone) return;
  for (const auto& topic : request.topics) {
    const RequestedTopic found = FindTopic(coordinator, context, AclOperation::kRead, topic.name, Uuid());
    const bool in_use = !subscribed || subscribed->contains(topic.name);
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    for (const auto& partition : topic.partitions) {
      ErrorCode error = found.ErrorOf(partition.partition_index);
      if (error == ErrorCode::kNone && in_use) error = ErrorCode::kGroupSubscribedToTopic;
      if (error == ErrorCode::kNone) {
        const TopicPartition key{found.topic->id, partition.partition_index};
        // A commit with an unknown outcome may be about to add it.
        if (group.offsets().Find(key) == nullptr) group.offsets().RewriteRestored();
        group.offsets().Erase(key);
      }
      out.partitions.push_back({partition.partition_index, error});
    }
  }
}

Task<wire::OffsetDeleteResponse> OffsetDelete(Coordinator& coordinator, RequestContext& context,
                                              wire::OffsetDeleteRequest request) {
  wire::OffsetDeleteResponse response;
  ErrorCode error = co_await AuthorizeAndRefresh(coordinator, context, AclOperation::kDelete, request.group_id);
  if (error == ErrorCode::kNone && request.group_id.empty()) error = ErrorCode::kInvalidGroupId;
  if (error == ErrorCode::kNone) {
    GroupOperation operation;
    operation.uses_offsets = true;
    operation.apply = [&](Group& group, Step&) { DeleteOffsets(coordinator, context, request, group, response); };
    error = co_await coordinator.Run(context, request.group_id, std::move(operation));
  }
  for (const auto& topic : response.topics) {
    std::string deleted;
    for (const auto& partition : topic.partitions) {
      if (partition.error_code != ErrorCode::kNone) continue;
      deleted += (deleted.empty() ? "" : ",") + std::to_string(partition.partition_index);
    }
    if (deleted.empty()) continue;
    LogAdminChange(context, {"delete_offsets", "Group", request.group_id, error != ErrorCode::kNone},
                   {{"topic", topic.name}, {"partitions", deleted}});
  }
  if (error != ErrorCode::kNone) {
    response.error_code = error;
    response.topics.clear();
  }
  co_return response;
}

}  // namespace

void AddOffsetApis(Router& router, Coordinator& coordinator) {
  AddApi(router, coordinator, OffsetCommit);
  AddApi(router, coordinator, TxnOffsetCommit);
  AddApi(router, coordinator, OffsetFetch);
  AddApi(router, coordinator, OffsetDelete);
}

}  // namespace lakestream::server::groups

// Fetch.

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <utility>

#include "lakestream/catalog.h"
#include "server/cluster/membership.h"
#include "server/core/router.h"
#include "server/fetch/fetch_records.h"
#include "server/fetch/fetch_state.h"
#include "server/topics/await.h"

namespace lakestream::server {
namespace {

using namespace kafka::protocol;

/// Below the request timeouts of clients, so that they see an error instead of a dead connection.
constexpr Duration kFetchReadTimeout = std::chrono::seconds(15);
/// The limit for a read while partitions on other shards may be getting records. Its GETs continue into the cache.
constexpr Duration kSharedReadTimeout = std::chrono::seconds(2);
/// Clients retry a failed partition at once, so the response is delayed.
constexpr Duration kFailureDelay = std::chrono::milliseconds(500);
/// A request that is further behind than this uses the catch-up pool.
constexpr std::int64_t kTailLagBytes = std::int64_t{8} << 20;
/// Sizes are estimated from a log's average, so a read always asks for at least this much.
constexpr std::int64_t kMinReadBytes = std::int64_t{1} << 20;
/// A smaller first batch exceeds the smallest grant by too little to be charged before it is read.
constexpr std::int64_t kLargeBatchBytes = std::int64_t{2} << 20;

/// One Fetch request.
class FetchCall {
 public:
  FetchCall(FetchState& state, RequestContext& context, const FetchRequest& request, const FetchPlan& plan)
      : state_(state),
        runtime_(state.gateway.runtime),
        context_(context),
        request_(request),
        plan_(plan),
        max_bytes_(std::clamp<std::int64_t>(request.max_bytes, 1, state.max_response_bytes)),
        min_bytes_(std::min<std::int64_t>(request.min_bytes, max_bytes_)),
        wait_until_(runtime_.Now() + std::chrono::milliseconds(std::max(request.max_wait_ms, 0))),
        since_(state.ranges.Now()) {}

  Task<void> Run();
  FetchResponse TakeResponse();

 private:
  struct Item {
    ErrorCode error = ErrorCode::kNone;
    bool transient = false;  ///< the error does not end the wait for other partitions
    PartitionRange range;
    /// The log's cumulative size at the fetch offset. With it, the bytes available are known without a read.
    std::optional<std::int64_t> size_before;
    std::int32_t preferred_replica = -1;
    std::int32_t max_batch_bytes = 0;  ///< the topic's max.message.bytes
    BufferChain records;
  };

  /// Finds the logs, and returns whether all partitions exist.
  bool Resolve(bool fresh);
  void Classify(const std::vector<Result<PartitionRange>>& ranges);
  void Fail(Item& item, const Status& status);
  void Redirect();
  /// Whether the response is due, judging by the ranges.
  bool Satisfied() const;
  /// Returns whether the size limit of the whole response held back any records.
  Task<bool> Read();
  Duration ReadTimeout(const std::vector<LogReadRequest>& requests) const;
  std::int64_t TakeRecords(std::size_t k, const Result<ReadResult>& read, std::int64_t sent);

  // `k` is an index into positions_.
  Item& ItemAt(std::size_t k) { return items_[slots_[k]]; }
  const Item& ItemAt(std::size_t k) const { return items_[slots_[k]]; }
  std::int64_t LimitAt(std::size_t k) const { return std::max(plan_.slots[slots_[k]].wanted.partition_max_bytes, 1); }
  bool HasRecordsAt(std::size_t k) const {
    const Item& item = ItemAt(k);
    return item.error == ErrorCode::kNone && item.preferred_replica < 0 && positions_[k].offset < item.range.end;
  }
  std::int64_t EstimateLagAt(std::size_t k) const;
  std::int64_t LargestBatchAt(std::size_t k) const {
    const Item& item = ItemAt(k);
    return std::min<std::int64_t>({item.max_batch_bytes, item.range.cumulative_size - item.size_before.value_or(0),
                                   state_.gateway.catalog.max_entry_bytes()});
  }
  ErrorCode UnknownTopicError() const {
    return context_.version() >= 13 ? ErrorCode::kUnknownTopicId : ErrorCode::kUnknownTopicOrPartition;
  }

  FetchState& state_;
  Runtime& runtime_;
  RequestContext& context_;
  const FetchRequest& request_;
  const FetchPlan& plan_;
  const std::int64_t max_bytes_;
  const std::int64_t min_bytes_;
  const MonotonicTime wait_until_;
  const RangeTracker::Ticket since_;
  std::vector<Item> items_;                ///< one per slot of the plan
  std::vector<StreamPosition> positions_;  ///< of the slots that have a log
  std::vector<std::size_t> slots_;         ///< the slot of each position
  std::shared_ptr<FetchMemory::Grant> grant_;
};

bool FetchCall::Resolve(bool fresh) {
  items_.assign(plan_.slots.size(), Item());
  positions_.clear();
  slots_.clear();
  const bool by_id = context_.version() >= 13;
  struct Resolved {
    TopicPtr topic;
    bool readable = false;
    bool allowed = false;
  };
  std::unordered_map<const FetchTopicKey*, Resolved> topics;
  bool complete = true;
  for (std::size_t i = 0; i < plan_.slots.size(); ++i) {
    const FetchSlot& slot = plan_.slots[i];
    const auto [known, added] = topics.try_emplace(slot.topic.get());
    auto& [topic, readable, allowed] = known->second;
    if (added) {
      const TopicCache& cache = state_.topics.cache();
      Result<TopicPtr> found = by_id ? cache.Lookup(slot.topic->id) : cache.Lookup(slot.topic->name);
      readable = found.ok();
      if (readable) topic = *std::move(found);
      allowed = (by_id && topic == nullptr) ||
                context_.Allowed(AclOperation::kRead, ResourceType::kTopic, by_id ? topic->name : slot.topic->name);
    }
    const std::optional<LogId> log = topic != nullptr ? topic->LogOf(slot.wanted.partition) : std::nullopt;
    ErrorCode& error = items_[i].error;
    if (!allowed) {
      error = ErrorCode::kTopicAuthorizationFailed;
    } else if (!log) {
      complete = false;
      error = topic == nullptr ? UnknownTopicError() : ErrorCode::kUnknownTopicOrPartition;
      if (!fresh || !readable) error = ErrorCode::kNotLeaderOrFollower;
    } else if (error = CheckLeaderEpoch(slot.wanted.current_leader_epoch); error == ErrorCode::kNone) {
      positions_.push_back(StreamPosition{*log, Offset(slot.wanted.fetch_offset)});
      slots_.push_back(i);
      items_[i].max_batch_bytes = topic->config.max_message_bytes;
    }
  }
  return complete;
}

void FetchCall::Fail(Item& item, const Status& status) {
  if (status.code() == StatusCode::kFenced) {
    item.error = UnknownTopicError();
    return;
  }
  if (!context_.op().cancel.stop_requested()) state_.ReportFailure(status);
  item.transient = true;
  item.error = context_.version() >= 6 ? ErrorCode::kKafkaStorageError : ErrorCode::kNotLeaderOrFollower;
  if (status.code() == StatusCode::kCorrupt) item.error = ErrorCode::kCorruptMessage;
}

void FetchCall::Classify(const std::vector<Result<PartitionRange>>& ranges) {
  for (std::size_t k = 0; k < positions_.size(); ++k) {
    Item& item = ItemAt(k);
    item.error = ErrorCode::kNone;
    item.transient = false;
    item.preferred_replica = -1;
    item.records = BufferChain();
    if (state_.ranges.interrupted()) {
      item.error = ErrorCode::kNotLeaderOrFollower;  // this gateway is draining
    } else if (!ranges[k].ok()) {
      Fail(item, ranges[k].status());
    } else {
      item.range = *ranges[k];
      const Offset offset = positions_[k].offset;
      if (offset < item.range.start || offset > item.range.end) item.error = ErrorCode::kOffsetOutOfRange;
      if (offset == item.range.end) item.size_before = item.range.cumulative_size;
    }
  }
}

void FetchCall::Redirect() {
  if (request_.rack_id.empty()) return;
  const std::shared_ptr<const ClusterView> view = state_.gateway.membership.view();
  const Node* const self = view->Find(view->self_id);
  if (self == nullptr || self->zone == request_.rack_id) return;
  for (std::size_t k = 0; k < positions_.size(); ++k) {
    const Node* const replica = view->ReplicaOf(positions_[k].log, request_.rack_id);
    if (replica == nullptr || replica->EndpointFor(context_.session().protocol) == nullptr) continue;
    if (ItemAt(k).error == ErrorCode::kNone) ItemAt(k).preferred_replica = replica->id;
  }
}

bool FetchCall::Satisfied() const {
  const auto final = [](const Item& item) {
    return (item.error != ErrorCode::kNone && !item.transient) || item.preferred_replica >= 0;
  };
  if (positions_.empty() || std::ranges::any_of(items_, final)) return true;
  std::int64_t available = 0;
  bool all_full = true;
  for (std::size_t k = 0; k < positions_.size(); ++k) {
    const Item& item = ItemAt(k);
    std::int64_t bytes = 0;
    if (HasRecordsAt(k)) bytes = item.size_before ? item.range.cumulative_size - *item.size_before : 1;
    available += std::clamp<std::int64_t>(bytes, 0, LimitAt(k));
    all_full = all_full && bytes >= LimitAt(k);
  }
  return available >= min_bytes_ || all_full;
}

std::int64_t FetchCall::EstimateLagAt(std::size_t k) const {
  const Item& item = ItemAt(k);
  if (item.size_before) return std::max<std::int64_t>(item.range.cumulative_size - *item.size_before, 1);
  const double share =
      static_cast<double>(item.range.end - positions_[k].offset) / static_cast<double>(item.range.end.value());
  return 1 + static_cast<std::int64_t>(share * static_cast<double>(item.range.cumulative_size));
}

std::int64_t FetchCall::TakeRecords(std::size_t k, const Result<ReadResult>& read, std::int64_t sent) {
  Item& item = ItemAt(k);
  if (!read.ok()) {
    Fail(item, read.status());
    return 0;
  }
  const Offset offset = positions_[k].offset;
  item.range.start = std::max(item.range.start, read->first_offset);
  item.range.end = std::max(item.range.end, read->end_offset);
  // A read that starts below the trim marker skips ahead, which the client must not mistake for its next records.
  if (offset < item.range.start || (!read->entries.empty() && read->entries.front().header.offset > offset)) {
    item.error = ErrorCode::kOffsetOutOfRange;
    return 0;
  }
  if (read->entries.empty()) return 0;
  const LogEntryHeader& first = read->entries.front().header;
  item.size_before = first.cumulative_size - first.entry_size;
  item.range.cumulative_size = std::max(item.range.cumulative_size, read->entries.back().header.cumulative_size);
  Result<BufferChain> records =
      AssembleRecords(read->entries, offset, std::min(LimitAt(k), max_bytes_ - sent), sent == 0);
  if (!records.ok()) {
    Fail(item, records.status().With("log", positions_[k].log.value()));
    return 0;
  }
  item.records = *std::move(records);
  return static_cast<std::int64_t>(item.records.size());
}

Duration FetchCall::ReadTimeout(const std::vector<LogReadRequest>& requests) const {
  const auto shard_of = [this](const auto& one) {
    return state_.gateway.metadata.ShardIdOf(Partition::OfLog(one.log));
  };
  // The reader itself stops waiting for one silent shard among several.
  const bool one_shard = std::ranges::adjacent_find(requests, std::not_equal_to<>(), shard_of) == requests.end();
  const bool others = std::ranges::adjacent_find(positions_, std::not_equal_to<>(), shard_of) != positions_.end();
  return one_shard && others ? kSharedReadTimeout : kFetchReadTimeout;
}

Task<bool> FetchCall::Read() {
  std::vector<std::size_t> readable;
  std::int64_t lag = 0;
  std::int64_t largest = 0;
  std::int64_t expected = 0;
  for (std::size_t k = 0; k < positions_.size(); ++k) {
    if (!HasRecordsAt(k)) continue;
    readable.push_back(k);
    lag += EstimateLagAt(k);
    largest = std::max(largest, LargestBatchAt(k));
    expected += std::min(2 * EstimateLagAt(k), LimitAt(k));
  }
  if (readable.empty()) co_return false;
  FetchMemory& pool = lag > kTailLagBytes ? *state_.catch_up_memory : *state_.tail_memory;
  const OpContext patient = context_.op().WithDeadline(std::max(wait_until_, runtime_.Now() + kFailureDelay));
  SharedPool::Lease first_batch(state_.large_batches, context_.session().client);
  if (largest > kLargeBatchBytes) {
    const Status room = co_await first_batch.Grow(patient, largest);
    if (!room.ok()) co_return true;
  }
  grant_ = co_await pool.Acquire(patient, context_.session().client,
                                 std::min(max_bytes_, std::max(expected, kMinReadBytes)));
  if (grant_ == nullptr) co_return true;

  // Partitions that cannot get a share of the grant are not even looked up.
  std::vector<LogReadRequest> requests;
  expected = 0;
  for (const std::size_t k : readable) {
    if (expected >= 2 * grant_->bytes()) break;
    requests.push_back(LogReadRequest{positions_[k].log, positions_[k].offset, LimitAt(k)});
    expected += std::min(EstimateLagAt(k), LimitAt(k));
  }
  const std::size_t count = requests.size();
  ReadLimits limits;
  limits.max_bytes = grant_->bytes();
  const OpContext reading = context_.op().WithDeadline(runtime_.Now() + ReadTimeout(requests));
  const Result<std::vector<Result<ReadResult>>> reads =
      co_await AwaitOrCancel(runtime_, reading, state_.storage.ReadMany(std::move(requests), limits));
  std::int64_t sent = 0;
  bool limited = count < readable.size();
  for (std::size_t i = 0; i < count; ++i) {
    if (reads.ok()) {
      sent += TakeRecords(readable[i], (*reads)[i], sent);
      limited = limited || (HasRecordsAt(readable[i]) && !ItemAt(readable[i]).size_before);
    } else {
      Fail(ItemAt(readable[i]), reads.status());
    }
    if (ItemAt(readable[i]).transient) state_.ranges.Distrust(positions_[readable[i]].log);
  }
  grant_->Resize(sent);
  co_return limited;
}

Task<void> FetchCall::Run() {
  if (!Resolve(true)) {
    const Status refreshed = co_await state_.topics.cache().Refresh(context_.op());
    Resolve(refreshed.ok());
  }
  const OpContext waiting = context_.op().WithDeadline(wait_until_);
  while (true) {
    // A client that does not wait cannot benefit from a hint that is still on its way.
    const bool fresh = request_.max_wait_ms <= 0 || min_bytes_ <= 0;
    const std::vector<Result<PartitionRange>> ranges =
        co_await state_.ranges.Ranges(context_.op(), &positions_, since_, fresh);
    Classify(ranges);
    Redirect();
    const bool due = runtime_.Now() >= wait_until_ || context_.op().cancel.stop_requested() || Satisfied();
    bool unsized = false;
    for (std::size_t k = 0; k < positions_.size() && !due; ++k) unsized |= HasRecordsAt(k) && !ItemAt(k).size_before;
    if (due || unsized) {
      const bool limited = co_await Read();
      if (due || limited || Satisfied()) break;
      // Too little so far. It is read again later, so that a waiting request holds no memory.
      for (Item& item : items_) item.records = BufferChain();
      grant_ = nullptr;
    }
    ++state_.waiting_fetches;
    co_await state_.ranges.AwaitChange(waiting, &positions_, &ranges);
    --state_.waiting_fetches;
  }
  const std::int64_t bytes = grant_ != nullptr ? grant_->bytes() : 0;
  state_.fetched_bytes += bytes;
  if (bytes > 0) {
    context_.HoldUntilSent(std::move(grant_));
  } else if (std::ranges::any_of(items_, &Item::transient)) {
    (void)co_await SleepFor(runtime_, waiting, kFailureDelay);
  }
}

FetchResponse FetchCall::TakeResponse() {
  FetchResponse response;
  response.session_id = plan_.session_id;
  const FetchTopicKey* topic = nullptr;
  for (std::size_t i = 0; i < items_.size(); ++i) {
    const FetchSlot& slot = plan_.slots[i];
    Item& item = items_[i];
    const bool ok = item.error == ErrorCode::kNone;
    const bool unchanged = ok && item.records.size() == 0 && item.preferred_replica < 0 &&
                           item.range.end.value() == slot.sent_high_watermark &&
                           item.range.start.value() == slot.sent_log_start;
    if (plan_.incremental && unchanged) continue;
    if (std::exchange(topic, slot.topic.get()) != slot.topic.get()) {
      response.responses.push_back({slot.topic->name, slot.topic->id, {}});
    }
    FetchResponse::PartitionData& out = response.responses.back().partitions.emplace_back();
    out.partition_index = slot.wanted.partition;
    out.error_code = item.error;
    out.high_watermark = out.last_stable_offset = ok ? item.range.end.value() : -1;
    out.log_start_offset = ok ? item.range.start.value() : -1;
    if (request_.isolation_level == 0) out.aborted_transactions.reset();
    out.preferred_read_replica = item.preferred_replica;
    out.records = std::move(item.records);
  }
  return response;
}

bool MayReadAll(const FetchState& state, const RequestContext& context, const FetchRequest& request) {
  if (!context.AllowedOnAny(AclOperation::kRead, ResourceType::kTopic)) return false;
  return std::ranges::all_of(request.topics, [&](const FetchRequest::FetchTopic& wanted) {
    if (context.version() < 13) return context.Allowed(AclOperation::kRead, ResourceType::kTopic, wanted.topic);
    const TopicPtr topic = state.topics.cache().Find(wanted.topic_id);
    return topic == nullptr || context.Allowed(AclOperation::kRead, ResourceType::kTopic, topic->name);
  });
}

Task<FetchResponse> HandleFetch(FetchState& state, RequestContext& context, FetchRequest request) {
  // A request that is denied in any part ends its session, and gets no new one.
  const bool uses_session =
      request.session_epoch >= 0 && (request.topics.empty() || MayReadAll(state, context, request));
  const FetchPlan plan = state.sessions.Begin(request, context, uses_session);
  FetchResponse response;
  response.error_code = plan.error;
  if (plan.error != ErrorCode::kNone) co_return response;
  request.topics = {};
  FetchCall call(state, context, request, plan);
  co_await call.Run();
  response = call.TakeResponse();
  state.sessions.Finish(plan, response);
  co_return response;
}

}  // namespace

void AddFetchApi(Router& router, FetchState& state) {
  router.Add<FetchRequest>(std::bind_front(HandleFetch, std::ref(state)));
}

}  // namespace lakestream::server

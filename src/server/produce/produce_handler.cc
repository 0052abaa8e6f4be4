#include "server/produce/produce_handler.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/engine_access.h"
#include "base/try.h"
#include "format/mirror_marks.h"
#include "kafka/records/batch_header.h"
#include "server/cluster/membership.h"
#include "server/core/limits.h"
#include "server/core/settings.h"
#include "server/partition/partition.h"
#include "server/partition/partitions.h"
#include "server/produce/request_pace.h"
#include "server/sequencer/pending_batch.h"
#include "server/sequencer/produce_context.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server {
namespace {

using kafka::protocol::ErrorCode;
using kafka::protocol::ProduceRequest;
using kafka::protocol::ProduceResponse;
using PartitionResponse = ProduceResponse::PartitionProduceResponse;

constexpr std::int16_t kFirstProduceWithZstd = 7;
constexpr std::int16_t kFirstProduceWithTopicId = 13;

// Kafka applies the client's timeout only to replication, so clients may send one that is shorter than a flush.
constexpr Duration kMinProduceTimeout = std::chrono::seconds(5);
constexpr Duration kMaxProduceTimeout = std::chrono::minutes(5);
// Nothing cancels a request with acks=0, so this also bounds how long one can delay a shutdown.
constexpr Duration kMaxUnacknowledgedTimeout = std::chrono::seconds(10);

// Beyond this, a response has only error codes.
constexpr std::size_t kMaxErrorMessages = 10'000;

// Work below these sizes is cheaper than a hop to another thread, and holds up the executor for about a millisecond.
constexpr std::size_t kInlinePlainBytes = std::size_t{2} << 20;
constexpr std::size_t kInlineCompressedBytes = std::size_t{32} << 10;
constexpr std::uint64_t kInlineUncompressedBytes = std::uint64_t{256} << 10;
constexpr std::size_t kBytesBetweenYields = std::size_t{2} << 20;

// More than the writer charges for an append, so that its queue never refuses what the buffer has admitted.
constexpr std::int64_t kBatchOverheadBytes = 1024;

// The writer and the metadata store serve logs in order of arrival, so a burst of them delays every other producer. A
// batch is paced if its partition is not in use, which costs several writes, or if its request has more than this many.
constexpr std::int64_t kMaxUnpacedBatches = 10'000;
// Turns that a silent shard holds must not stop the partitions of other shards.
constexpr Duration kTurnPatience = std::chrono::seconds(1);

// A request that waits for its batches checks this often whether the gateway has withdrawn.
constexpr Duration kWithdrawalPoll = std::chrono::seconds(1);

constexpr KafkaError kProduceTimedOut{ErrorCode::kRequestTimedOut, "the batch was not stored in time, but may yet be"};
constexpr KafkaError kOlderConnection{ErrorCode::kNotLeaderOrFollower, "the producer has used a newer connection"};
// With this code librdkafka requires an abort and then raises its epoch, which fences all delayed requests.
constexpr KafkaError kSequenceReused{ErrorCode::kUnknownProducerId,
                                     "the transaction has other records with these sequence numbers; abort it"};

/// Counts a request's batches that have no outcome yet. Appends can outlive the handler.
class BatchCountdown {
 public:
  explicit BatchCountdown(Executor& executor) : complete_(executor) {}

  /// Keeps `memory`, and counts it in `total`, until the count reaches zero. Only the handler calls these two, before
  /// its own Done.
  void HoldMemory(SharedPool::Lease memory, std::atomic<std::int64_t>& total) {
    memory_ = std::move(memory);
    total_ = &total;
    total += memory_.amount();
  }
  bool has_memory() const { return total_ != nullptr; }

  void Add() { ++pending_; }
  /// Called once for each Add, and once by the handler when it adds no more.
  void Done() {
    if (--pending_ > 0) return;
    if (has_memory()) *total_ -= memory_.amount();
    memory_.Resize(0);
    complete_.Set();
  }
  Event& complete() { return complete_; }

 private:
  Event complete_;
  SharedPool::Lease memory_;
  std::atomic<std::int64_t>* total_ = nullptr;
  std::atomic<std::size_t> pending_ = 1;
};

class RequestBatch final : public PendingBatch {
 public:
  RequestBatch(ValidBatch valid, std::shared_ptr<BatchCountdown> countdown, SharedPool::Lease turn)
      : PendingBatch(valid.info, std::move(valid.bytes)), countdown_(std::move(countdown)), turn_(std::move(turn)) {
    countdown_->Add();
  }

  void OnOutcome(const AppendOutcome& outcome) override {
    outcome_ = outcome;
    has_outcome_ = true;
    turn_.Resize(0);
    countdown_->Done();
  }
  AppendOutcome outcome() const { return has_outcome_ ? outcome_ : AppendOutcome{kProduceTimedOut}; }

 private:
  const std::shared_ptr<BatchCountdown> countdown_;
  SharedPool::Lease turn_;
  AppendOutcome outcome_;
  std::atomic<bool> has_outcome_ = false;
};

void SetOutcome(const AppendOutcome& outcome, bool log_append_time, PartitionResponse& response) {
  response.error_code = outcome.error.code;
  if (outcome.error.message != nullptr) response.error_message = outcome.error.message;
  response.base_offset = outcome.base_offset;
  response.log_append_time_ms = log_append_time ? outcome.max_timestamp : -1;
  response.log_start_offset = outcome.log_start_offset;
}

bool HasPartitions(const TopicPtr& topic, const ProduceRequest::TopicProduceData& data) {
  return topic != nullptr && std::ranges::all_of(data.partition_data, [&topic](const auto& partition) {
           return partition.index < topic->partitions();
         });
}

// With its reserve, this is less than the writer's queue.
std::shared_ptr<SharedPool> AddWriteBuffer(GatewayContext& gateway) {
  const std::int64_t bytes = std::max<std::int64_t>(1, WriteBufferBytesOf(gateway.catalog) / 2);
  return gateway.limits.AddPool("write_buffer", "writer.max_queued_bytes", {.limit = bytes, .reserve = bytes / 4});
}

std::shared_ptr<SharedPool> AddValidators(GatewayContext& gateway) {
  constexpr const char* kSetting = "num.validation.threads";
  return gateway.limits.AddPool("validators", kSetting, {.limit = gateway.settings.Int(kSetting)});
}

std::shared_ptr<SharedPool> AddTurns(GatewayContext& gateway) {
  constexpr const char* kSetting = "max.paced.batches";
  const std::int64_t batches = gateway.settings.Int(kSetting);
  return gateway.limits.AddPool("paced_batches", kSetting, {.limit = batches, .reserve = batches / 4});
}

}  // namespace

/// One request.
class ProduceHandler::Call {
 public:
  Call(ProduceHandler& handler, RequestContext& request, const ProduceRequest& body);

  /// Hands each batch to its partition, or refuses it. Returns whether any was refused at once.
  Task<bool> SubmitAll(ProduceRequest& body);
  /// Completes the response. Returns the zone of an idempotent producer that was told to find another leader.
  Task<std::optional<ZoneId>> AwaitOutcomes();
  /// Other refusals do not count, because the rule for gaps in a sequence relies on the connection (docs/adr/0020).
  bool OnlyOtherLeaders() const { return !response_.responses.empty() && other_leaders_ == batches_; }
  ProduceResponse TakeResponse() { return std::move(response_); }

 private:
  struct Submitted {
    std::shared_ptr<RequestBatch> batch;
    PartitionResponse* response;
    bool log_append_time;
    std::optional<ZoneId> zone;  ///< of an idempotent batch's producer
    // Of a batch of the older transaction protocol.
    std::optional<LogId> log = std::nullopt;
    Buffer bytes = {};
  };

  bool by_id() const { return request_.version() >= kFirstProduceWithTopicId; }
  /// All its batches are paced.
  bool wide() const { return batches_ > kMaxUnpacedBatches; }
  bool MayWrite(std::string_view topic) const {
    return request_.Allowed(AclOperation::kWrite, ResourceType::kTopic, topic);
  }
  bool YieldIsDue();
  Task<Result<TopicPtr>> FindTopic(const ProduceRequest::TopicProduceData& data);
  /// The error of all the topic's batches, if any.
  KafkaError CheckTopic(const Result<TopicPtr>& topic, const ProduceRequest& body) const;
  Task<BatchVerdict> Validate(Buffer records, TopicConfig config);
  /// Empty if the batch goes without a turn.
  Task<SharedPool::Lease> AwaitTurn();
  Task<void> Submit(TopicPtr topic, ProduceRequest::PartitionProduceData data, PartitionResponse& response);
  Task<void> SubmitTransactional(std::optional<std::string> transactional_id);
  /// For a batch that did not reach its partition.
  void NoteRefused(const ProduceRequest::TopicProduceData& topic_data,
                   const ProduceRequest::PartitionProduceData& data);
  /// For a batch of the older transaction protocol that the sequencer took for a retry of `stored`.
  Task<KafkaError> ConfirmRetry(const Submitted& retry, AppendOutcome stored);

  ProduceHandler& handler_;
  ProduceContext& context_ = handler_.context_;
  RequestContext& request_;
  const bool acknowledged_;
  const std::shared_ptr<BatchCountdown> countdown_ = std::make_shared<BatchCountdown>(context_.runtime.executor);
  RequestPace pace_{context_, request_, acknowledged_};
  OpContext op_;
  ProduceResponse response_;
  std::int64_t batches_ = 0;
  std::int64_t other_leaders_ = 0;  ///< batches that got kOtherLeader
  std::vector<Submitted> submitted_;
  std::vector<TransactionalBatch> transactional_;  ///< they are submitted together
  std::vector<PartitionResponse*> transactional_responses_;
  std::optional<Status> refreshed_;
  std::int64_t free_turns_ = 0;  ///< left after a wait for a turn has timed out
  std::size_t messages_ = 0;
  std::size_t work_ = 0;  ///< bytes processed since the last yield
};

ProduceHandler::ProduceHandler(TopicCache& topics, Partitions& partitions)
    : context_(partitions.produce_context()),
      topics_(topics),
      partitions_(partitions),
      zones_(context_.gateway),
      max_uncompressed_bytes_(
          static_cast<std::uint64_t>(context_.gateway.settings.Int("max.uncompressed.batch.bytes"))),
      buffer_(AddWriteBuffer(context_.gateway)),
      validators_(AddValidators(context_.gateway)),
      turns_(AddTurns(context_.gateway)) {}

Task<ProduceResponse> ProduceHandler::Handle(RequestContext& request_context, ProduceRequest request) {
  Call call(*this, request_context, request);
  const bool refused = co_await call.SubmitAll(request);
  if (request.acks == 0) {
    request_context.SuppressResponse();
    // The only way to tell such a client that its metadata is out of date.
    if (refused) request_context.CloseConnection();
    co_return call.TakeResponse();
  }
  request_context.Proceed();
  const std::optional<ZoneId> refused_zone = co_await call.AwaitOutcomes();
  if (refused_zone) co_await zones_.Steer(request_context, *refused_zone);
  if (misdirection_.Note(request_context.session().connection_id, call.OnlyOtherLeaders(), context_.runtime.Now())) {
    request_context.CloseConnection();
  }
  co_return call.TakeResponse();
}

ProduceHandler::Call::Call(ProduceHandler& handler, RequestContext& request, const ProduceRequest& body)
    : handler_(handler), request_(request), acknowledged_(body.acks != 0) {
  const Duration timeout = std::clamp<Duration>(std::chrono::milliseconds(body.timeout_ms), kMinProduceTimeout,
                                                acknowledged_ ? kMaxProduceTimeout : kMaxUnacknowledgedTimeout);
  // With acks=0, a client may disconnect right after its last request.
  op_ = (acknowledged_ ? request.op() : OpContext()).WithDeadline(context_.runtime.Now() + timeout);
  for (const auto& topic : body.topic_data) batches_ += std::ssize(topic.partition_data);
}

Task<bool> ProduceHandler::Call::SubmitAll(ProduceRequest& body) {
  response_.responses.reserve(body.topic_data.size());
  bool refused = false;
  for (ProduceRequest::TopicProduceData& data : body.topic_data) {
    ProduceResponse::TopicProduceResponse& out = response_.responses.emplace_back();
    out.name = data.name;
    out.topic_id = data.topic_id;
    out.partition_responses.reserve(data.partition_data.size());
    if (YieldIsDue()) co_await Yield(context_.runtime);
    const Result<TopicPtr> topic = co_await FindTopic(data);
    const KafkaError refusal = CheckTopic(topic, body);
    if (refusal.other_leader) other_leaders_ += std::ssize(data.partition_data);
    for (ProduceRequest::PartitionProduceData& partition : data.partition_data) {
      PartitionResponse& result = out.partition_responses.emplace_back();
      result.index = partition.index;
      SetOutcome({refusal}, false, result);
      if (refusal.code == ErrorCode::kNone) co_await Submit(*topic, partition, result);
      if (result.error_code != ErrorCode::kNone) NoteRefused(data, partition);
      refused = refused || result.error_code != ErrorCode::kNone;
      if (YieldIsDue()) co_await Yield(context_.runtime);
    }
  }
  body.topic_data.clear();
  if (!transactional_.empty()) co_await SubmitTransactional(std::move(body.transactional_id));
  countdown_->Done();
  co_return refused;
}

KafkaError ProduceHandler::Call::CheckTopic(const Result<TopicPtr>& topic, const ProduceRequest& body) const {
  if (topic.status().code() == StatusCode::kPermissionDenied) {
    // Kafka checks the transactional ID first.
    const std::optional<std::string>& id = body.transactional_id;
    const bool id_denied = id && !request_.Allowed(AclOperation::kWrite, ResourceType::kTransactionalId, *id);
    return {id_denied ? ErrorCode::kTransactionalIdAuthorizationFailed : ErrorCode::kTopicAuthorizationFailed};
  }
  if (!topic.ok()) return ProduceError(topic.status());
  if (*topic == nullptr) return {by_id() ? ErrorCode::kUnknownTopicId : ErrorCode::kUnknownTopicOrPartition};
  if ((*topic)->internal()) return {ErrorCode::kInvalidTopicException, "clients cannot write to an internal topic"};
  if (IsMirror((*topic)->stream.properties)) return {ErrorCode::kPolicyViolation, kMirrorRefusal};
  if (body.acks < -1 || body.acks > 1) return {ErrorCode::kInvalidRequiredAcks};
  return context_.gateway.membership.withdrawn() ? kOtherLeader : KafkaError();
}

Task<std::optional<ZoneId>> ProduceHandler::Call::AwaitOutcomes() {
  Status waited;
  do {
    const OpContext slice = op_.WithDeadline(context_.runtime.Now() + kWithdrawalPoll);
    waited = co_await countdown_->complete().WaitFor(slice);
  } while (waited.code() == StatusCode::kDeadlineExceeded && context_.runtime.Now() < op_.deadline &&
           !context_.gateway.membership.withdrawn());
  std::optional<ZoneId> refused_zone;
  bool all_stored = std::ssize(submitted_) == batches_;
  for (const Submitted& submitted : submitted_) {
    // The client will retry, and nothing detects duplicates of plain batches.
    const bool withdrawn = waited.code() == StatusCode::kDeadlineExceeded && submitted.batch->Cancel();
    AppendOutcome outcome = withdrawn ? AppendOutcome{kProduceTimedOut} : submitted.batch->outcome();
    if (submitted.log && outcome.error.code == ErrorCode::kNone &&
        submitted.batch->repeats != Submission::Repeats::kNothing) {
      const KafkaError error = co_await ConfirmRetry(submitted, outcome);
      if (error.code != ErrorCode::kNone) outcome = AppendOutcome{error};
    }
    if (outcome.error.code != ErrorCode::kNone) ++context_.stats.failed;
    if (outcome.error.other_leader) ++other_leaders_;
    all_stored = all_stored && outcome.error.code == ErrorCode::kNone;
    SetOutcome(outcome, submitted.log_append_time, *submitted.response);
    if (outcome.error.code == ErrorCode::kNotLeaderOrFollower) refused_zone = submitted.zone;
  }
  if (all_stored) pace_.OnStored();
  co_return refused_zone;
}

Task<KafkaError> ProduceHandler::Call::ConfirmRetry(const Submitted& retry, AppendOutcome stored) {
  // Clients that set timestamps anew have one batch in flight. For others, equal records may still be those of an
  // aborted transaction, and the batches after them would be committed too.
  if (retry.batch->repeats == Submission::Repeats::kEarlierBatch && !retry.log_append_time &&
      retry.batch->batch.max_timestamp != stored.max_timestamp) {
    co_return kSequenceReused;
  }
  SharedPool::Lease validator(handler_.validators_, request_.session().client);
  const Status turn = co_await validator.Grow(op_, 1);
  Result<bool> same = false;
  if (turn.ok()) {
    same = co_await RepeatsStoredBatch(context_, op_, *retry.log, Offset(stored.base_offset), retry.bytes);
  } else {
    same = turn;
  }
  if (same.ok()) co_return *same ? KafkaError() : kSequenceReused;
  context_.ReportFailure(same.status().With("log", retry.log->value()));
  // librdkafka would take the success of its next batch as an acknowledgement of this one.
  request_.CloseConnection();
  co_return ProduceError(same.status());
}

// The sequencer must not take the producer's next batch for its earliest. Without a cached topic there is no sequencer.
void ProduceHandler::Call::NoteRefused(const ProduceRequest::TopicProduceData& topic_data,
                                       const ProduceRequest::PartitionProduceData& data) {
  const TopicPtr topic = by_id() ? handler_.topics_.Find(topic_data.topic_id) : handler_.topics_.Find(topic_data.name);
  const std::optional<LogId> log = topic != nullptr ? topic->LogOf(data.index) : std::nullopt;
  if (!log || topic->internal() || IsMirror(topic->stream.properties) || !MayWrite(topic->name)) return;
  const Result<kafka::BatchHeader> header = kafka::DecodeBatchHeader(data.records.span(), kafka::BatchSource());
  if (!header.ok() || header->producer_id < 0) return;
  KafkaPartition partition(handler_.partitions_, topic, *log);
  if (partition.OpenWriter(ZoneOfProducer(header->producer_id))) partition.NoteRefused(header->producer_id);
}

bool ProduceHandler::Call::YieldIsDue() {
  work_ += kBatchOverheadBytes;
  if (work_ < kBytesBetweenYields) return false;
  work_ = 0;
  return true;
}

// permission_denied is the ACL's verdict; null means that there is no such topic.
Task<Result<TopicPtr>> ProduceHandler::Call::FindTopic(const ProduceRequest::TopicProduceData& data) {
  if (!by_id() && !MayWrite(data.name)) co_return PermissionDenied("not authorized");
  TopicPtr topic = by_id() ? handler_.topics_.Find(data.topic_id) : handler_.topics_.Find(data.name);
  if (!HasPartitions(topic, data)) {
    if (!refreshed_) refreshed_ = co_await handler_.topics_.Refresh(op_);
    if (!refreshed_->ok()) co_return refreshed_->As(StatusCode::kUnavailable);
    LS_CO_ASSIGN(topic, by_id() ? handler_.topics_.Lookup(data.topic_id) : handler_.topics_.Lookup(data.name));
  }
  if (by_id() && topic != nullptr && !MayWrite(topic->name)) co_return PermissionDenied("not authorized");
  co_return topic;
}

Task<BatchVerdict> ProduceHandler::Call::Validate(Buffer records, TopicConfig config) {
  config.max_message_bytes = static_cast<std::int32_t>(
      std::min<std::int64_t>(config.max_message_bytes, context_.gateway.catalog.max_entry_bytes()));
  BatchRules rules{config, request_.version() >= kFirstProduceWithZstd, context_.NowMs(), kInlineUncompressedBytes};
  const bool compressed = LooksCompressed(records.span());
  if (records.size() <= (compressed ? kInlineCompressedBytes : kInlinePlainBytes)) {
    work_ += compressed ? kInlineUncompressedBytes : records.size();
    // The work of decompression does not follow from the size of the request.
    const MonotonicTime start = compressed ? context_.runtime.Now() : MonotonicTime();
    BatchVerdict verdict = ValidateBatch(records, rules);
    if (compressed) request_.ChargeWork(context_.runtime.Now() - start);
    if (!verdict.over_limit) co_return verdict;
  }
  SharedPool::Lease validator(handler_.validators_, request_.session().client);
  const Status turn = co_await validator.Grow(op_, 1);
  if (!turn.ok()) {
    BatchVerdict verdict;
    verdict.error = ErrorCode::kRequestTimedOut;
    verdict.message = "the batch was not validated in time";
    co_return verdict;
  }
  rules.max_uncompressed_bytes = handler_.max_uncompressed_bytes_;
  // Timed on the pool, so that the client is not charged for waiting there.
  auto validate = [records, rules, &clock = context_.runtime.clock] {
    const MonotonicTime start = clock.Monotonic();
    BatchVerdict verdict = ValidateBatch(records, rules);
    return std::pair(std::move(verdict), clock.Monotonic() - start);
  };
  Task<std::pair<BatchVerdict, Duration>> validation = RunBlocking(context_.runtime, std::move(validate));
  std::pair<BatchVerdict, Duration> validated = co_await validation;
  if (compressed) request_.ChargeWork(validated.second);
  co_return std::move(validated.first);
}

Task<SharedPool::Lease> ProduceHandler::Call::AwaitTurn() {
  SharedPool::Lease turn(handler_.turns_, request_.session().client);
  if (free_turns_ > 0 || context_.draining) {
    --free_turns_;
    co_return turn;
  }
  const MonotonicTime asked = context_.runtime.Now();
  const Status granted = co_await turn.Grow(OpContext().WithDeadline(asked + kTurnPatience), 1);
  // A client with acks=0 would not learn that pacing has made its last batches miss the deadline.
  if (!acknowledged_) op_.deadline += context_.runtime.Now() - asked;
  if (!granted.ok()) free_turns_ = handler_.turns_->limit();
  co_return turn;
}

Task<void> ProduceHandler::Call::Submit(TopicPtr topic, ProduceRequest::PartitionProduceData data,
                                        PartitionResponse& response) {
  const std::optional<LogId> log = topic->LogOf(data.index);
  KafkaPartition partition(handler_.partitions_, topic, log.value_or(LogId()));
  if (!log || !partition.OpenWriter()) {
    response.error_code = ErrorCode::kUnknownTopicOrPartition;
    co_return;
  }
  // Past the deadline, the rest of a request must not cost any more work.
  if (context_.runtime.Now() >= op_.deadline) {
    response.error_code = ErrorCode::kRequestTimedOut;
    co_return;
  }
  BatchVerdict verdict = co_await Validate(std::move(data.records), topic->config);
  if (verdict.error != ErrorCode::kNone) {
    ++context_.stats.invalid;
    response.error_code = verdict.error;
    if (messages_ >= kMaxErrorMessages) co_return;
    messages_ += 1 + verdict.record_errors.size();
    response.error_message = std::move(verdict.message);
    for (RecordError& error : verdict.record_errors) {
      response.record_errors.push_back({error.index, std::move(error.message)});
    }
    co_return;
  }

  std::optional<ZoneId> zone;
  if (verdict.batch.info.idempotent()) zone = ZoneOfProducer(verdict.batch.info.producer_id);
  if (zone && *zone != 0 && !partition.OpenWriter(*zone)) {
    response.error_code = ErrorCode::kUnknownTopicOrPartition;
    co_return;
  }

  if (!countdown_->has_memory()) {
    SharedPool::Lease memory(handler_.buffer_, request_.session().client);
    // Each batch keeps the whole request in memory.
    const std::int64_t bytes = static_cast<std::int64_t>(request_.request_bytes()) + kBatchOverheadBytes * batches_;
    const Status admitted = co_await memory.Grow(op_, std::min(bytes, handler_.buffer_->limit()));
    if (!admitted.ok()) {
      ++context_.stats.failed;
      response.error_code = ErrorCode::kRequestTimedOut;
      response.error_message = "the gateway's write buffer is full";
      co_return;
    }
    countdown_->HoldMemory(std::move(memory), context_.stats.buffered_bytes);
  }
  pace_.Add(topic, *log, verdict.batch);
  if (verdict.batch.transactional) {
    transactional_.push_back(TransactionalBatch{std::move(partition), std::move(verdict.batch)});
    transactional_responses_.push_back(&response);
    co_return;
  }
  const bool idle = partition.NoteUse(verdict.batch.info.idempotent());
  SharedPool::Lease turn;
  if (idle || wide()) turn = co_await AwaitTurn();
  auto batch = std::make_shared<RequestBatch>(std::move(verdict.batch), countdown_, std::move(turn));
  batch->connection = request_.session().connection_id;
  batch->connected_at = request_.session().accepted_at;
  batch->behind = pace_.behind();
  submitted_.push_back(Submitted{batch, &response, topic->config.log_append_time, zone});
  partition.Append(*request_.session().client, std::move(batch));
}

Task<void> ProduceHandler::Call::SubmitTransactional(std::optional<std::string> transactional_id) {
  const std::uint64_t connection = request_.session().connection_id;
  const auto submitted = std::make_shared<Event>(context_.runtime.executor);
  const std::vector<SubmissionOrder::EventPtr> earlier = handler_.order_.Enter(connection, transactional_, submitted);
  if (acknowledged_) request_.Proceed();
  for (const SubmissionOrder::EventPtr& event : earlier) co_await event->Wait();
  co_await JoinTransaction(context_, handler_.order_, request_, op_, std::move(transactional_id), transactional_);
  for (std::size_t i = 0; i < transactional_.size(); ++i) {
    TransactionalBatch& one = transactional_[i];
    const bool joined = one.error.code == ErrorCode::kNone;
    SharedPool::Lease turn;
    if (joined && (one.partition.NoteUse(true) || wide())) turn = co_await AwaitTurn();
    Buffer bytes = one.valid.bytes;
    auto batch = std::make_shared<RequestBatch>(std::move(one.valid), countdown_, std::move(turn));
    batch->transaction = one.entry;
    batch->connection = connection;
    batch->connected_at = request_.session().accepted_at;
    batch->behind = pace_.behind();
    submitted_.push_back(Submitted{batch, transactional_responses_[i], one.partition.topic().config.log_append_time,
                                   ZoneOfProducer(batch->batch.producer_id)});
    const auto append = [&] { one.partition.Append(*request_.session().client, batch); };
    if (joined && request_.version() >= kFirstProduceThatEnlists) {
      append();
    } else if (joined) {
      submitted_.back().log = one.partition.log();
      submitted_.back().bytes = std::move(bytes);
      if (!handler_.connections_.IfNewest(batch->batch.producer_id, connection, append)) {
        one.error = kOlderConnection;
        // A client that is still there gets a newer one.
        request_.CloseConnection();
      }
    }
    if (one.error.code != ErrorCode::kNone) {
      one.partition.NoteRefused(batch->batch.producer_id);
      batch->OnOutcome(AppendOutcome{one.error});
    }
    if (YieldIsDue()) co_await Yield(context_.runtime);
  }
  handler_.order_.Leave(connection, transactional_, submitted);
}

}  // namespace lakestream::server

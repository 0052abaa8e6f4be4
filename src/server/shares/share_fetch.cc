// ShareFetch and ShareAcknowledge.

#include <algorithm>
#include <map>
#include <utility>

#include "kafka/protocol/messages/share_acknowledge.h"
#include "kafka/protocol/messages/share_fetch.h"
#include "model/record_size.h"
#include "server/partition/partition_set.h"
#include "server/shares/batch_holes.h"
#include "server/shares/share_apis.h"
#include "server/shares/share_demand.h"
#include "server/shares/share_takeover.h"

namespace lakestream::server::shares {
namespace {

using groups::TopicPartition;

/// Below the request timeouts of clients, so that they see an error instead of a dead connection.
constexpr Duration kShareReadTimeout = std::chrono::seconds(15);
/// Clients retry a failed partition at once, so the response waits this long for records of the others.
constexpr Duration kShareErrorDelay = std::chrono::milliseconds(100);
constexpr Duration kMinWithheldDelay = std::chrono::milliseconds(2);
/// Well within the lifetime of a detour.
constexpr Duration kSteeringInterval = std::chrono::seconds(20);
constexpr std::size_t kMaxShareMemberId = 36;
constexpr std::int64_t kMinShareReadBytes = std::int64_t{1} << 20U;
/// The memory of a session's partition while a request reads it.
constexpr std::size_t kWantedShareBytes = 768;

/// The batches that have acquired records.
BufferChain KeepAcquired(const BufferChain& records, const BatchIndex& index, std::span<const AcquiredRange> acquired) {
  BufferChain kept;
  auto part = records.parts().begin();
  std::size_t used = 0;
  for (const BatchIndex::Batch& batch : index.batches) {
    while (!acquired.empty() && acquired.front().last < batch.first) acquired = acquired.subspan(1);
    if (acquired.empty()) break;
    for (auto left = static_cast<std::size_t>(batch.bytes); left > 0;) {
      const std::size_t size = std::min(left, part->size() - used);
      if (acquired.front().first < batch.end) kept.Append(part->Slice(used, size));
      left -= size;
      used = (used + size) % part->size();
      if (used == 0) ++part;
    }
  }
  return kept;
}

bool HasAckType(std::span<const Acknowledgement> acknowledgements, AckType type) {
  return std::ranges::any_of(acknowledgements, [type](const Acknowledgement& one) {
    return std::ranges::count(one.types, static_cast<std::int8_t>(type)) > 0;
  });
}

/// What a response says about one partition.
struct ShareOutcome {
  ErrorCode error = ErrorCode::kNone;
  std::variant<ErrorCode, Future<ErrorCode>> acknowledged = ErrorCode::kNone;
  BufferChain records = {};
  std::vector<AcquiredRange> acquired = {};
};

/// One request of a share session.
class ShareCall {
 public:
  ShareCall(ShareLeader& leader, RequestContext& request)
      : leader_(leader), context_(leader.context), runtime_(context_.runtime), request_(request) {}

  template <class Request>
  Task<ErrorCode> Begin(const Request& request);
  template <class Request>
  Task<void> Acknowledge(const Request& request);
  Task<void> Fetch(const wire::ShareFetchRequest& request);
  /// Waits until the acknowledgements are stored, and ends the use of the session.
  Task<void> Finish();

  std::map<TopicPartition, ShareOutcome>& outcomes() { return outcomes_; }
  std::int32_t lock_ms() const {
    const groups::GroupRulesPtr& rules = rules_ != nullptr ? rules_ : context_.coordinator.configs().defaults();
    return static_cast<std::int32_t>(ToMillis(rules->lock_duration));
  }

 private:
  struct Item : WantedShare {
    TopicPartition at;
    KafkaPartition* reader = nullptr;
    bool positioned = false;
    bool stalled = false;  ///< its read got nothing, so the others have their turn before it is read again
    Demand demand = {};
    Attempt attempt = Attempt::kFirst;
    BatchIndex index = {};
  };

  /// Sets the topic, the log or the error.
  WantedShare Resolve(const TopicPartition& at);
  void ListItems(const wire::ShareFetchRequest& request);
  Task<void> Prepare();
  std::vector<std::int64_t> Divide(const std::vector<Item*>& ready) const;
  /// The next partitions in turn that have enough records for the demand.
  std::vector<Item*> Choose(bool due, std::int64_t min_bytes);
  /// Returns whether it has read any partition.
  Task<bool> Deliver(OpContext patient, std::vector<Item*> chosen);
  /// Returns the bytes that it adds to the response.
  std::int64_t Acquire(Item& item, const BufferChain& records);
  /// False if the request must end, because they cannot be read or have another isolation level.
  Task<bool> RefreshRules();
  /// Drops the shares whose record another has taken, and fails the items if that cannot be told.
  Task<void> ConfirmHolders(OpContext op, const std::vector<Item*>& items);
  void Fail(Item& item, const Status& status);

  ShareLeader& leader_;
  ShareContext& context_;
  Runtime& runtime_;
  RequestContext& request_;
  ShareSessions::Use session_;
  groups::GroupRulesPtr rules_;  // null if the configs cannot be read
  std::map<TopicPartition, ShareOutcome> outcomes_;
  TopicPtr last_topic_;  // which the client may read
  bool fresh_topics_ = true;

  std::vector<Item> items_;
  std::optional<PartitionSet> set_;
  Demand demand_;
  std::int64_t max_bytes_ = 0;
  std::int64_t min_bytes_ = 0;
  bool withheld_ = false;  // records wait until the session holds no lock
};

template <class Request>
Task<ErrorCode> ShareCall::Begin(const Request& request) {
  if (!request.group_id) co_return ErrorCode::kInvalidRequest;
  if (!request_.Allowed(AclOperation::kRead, ResourceType::kGroup, *request.group_id)) {
    co_return ErrorCode::kGroupAuthorizationFailed;
  }
  const std::string member = request.member_id.value_or("");
  if (request.group_id->empty() || member.empty() || member.size() > kMaxShareMemberId) {
    co_return ErrorCode::kInvalidRequest;
  }
  auto begun = leader_.sessions.Begin(request_, *request.group_id, member, request.share_session_epoch);
  if (const ErrorCode* const error = std::get_if<ErrorCode>(&begun)) co_return *error;
  session_ = std::get<ShareSessions::Use>(std::move(begun));

  const OpContext call = request_.op().WithDeadline(runtime_.Now() + groups::kStoreTimeout);
  const Result<groups::GroupRulesPtr> rules = co_await context_.coordinator.configs().Rules(call, session_->group);
  if (rules.ok()) rules_ = *rules;
  const auto unknown = [this](const auto& wanted) {
    const TopicPtr topic = context_.topics.Find(wanted.topic_id);
    const auto lacks = [&topic](const auto& one) { return one.partition_index >= topic->partitions(); };
    return topic == nullptr || std::ranges::any_of(wanted.partitions, lacks);
  };
  if (std::ranges::any_of(request.topics, unknown)) {
    const Status refreshed = co_await context_.topics.Refresh(call);
    fresh_topics_ = refreshed.ok();
  }
  co_return ErrorCode::kNone;
}

WantedShare ShareCall::Resolve(const TopicPartition& at) {
  if (last_topic_ == nullptr || last_topic_->id != at.topic) {
    const Result<TopicPtr> topic = context_.topics.Lookup(at.topic);
    if (!topic.ok() || (*topic == nullptr && !fresh_topics_)) return {.error = ErrorCode::kNotLeaderOrFollower};
    if (*topic == nullptr) return {.error = ErrorCode::kUnknownTopicId};
    if (!request_.Allowed(AclOperation::kRead, ResourceType::kTopic, (*topic)->name)) {
      return {.error = ErrorCode::kTopicAuthorizationFailed};
    }
    last_topic_ = *topic;
  }
  const std::optional<LogId> log = last_topic_->LogOf(at.partition);
  if (!log) return {.error = ErrorCode::kUnknownTopicOrPartition};
  return {nullptr, last_topic_, at.partition, *log};
}

// A gateway that no longer leads still takes them while it holds the record, which spares a redelivery.
// It renews no lock, because its successor may deliver the record at any time.
template <class Request>
Task<void> ShareCall::Acknowledge(const Request& request) {
  std::map<TopicPartition, std::vector<Acknowledgement>> all;
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      for (const auto& batch : partition.acknowledgement_batches) {
        all[{topic.topic_id, partition.partition_index}].push_back(
            {batch.first_offset, batch.last_offset, batch.acknowledge_types});
      }
    }
  }
  std::vector<Item> unwritten;
  for (const auto& [at, acknowledgements] : all) {
    auto& result = outcomes_[at].acknowledged;
    WantedShare found = Resolve(at);
    if (const auto slot = session_->slots.find(at); slot != session_->slots.end()) found.slot = &slot->second;
    HeldShare* const share = found.slot != nullptr ? found.slot->share.get() : nullptr;
    const bool held = share != nullptr && !share->dropped();
    const bool renews = request.is_renew_ack && HasAckType(acknowledgements, AckType::kRenew);
    if (found.error != ErrorCode::kNone) {
      result = found.error;
    } else if ((renews || !held) && !context_.Leads(*found.topic, found.log)) {
      result = ErrorCode::kNotLeaderOrFollower;
    } else if (!held) {
      result = ErrorCode::kInvalidRecordState;
    } else if (rules_ == nullptr &&
               (HasAckType(acknowledgements, AckType::kRelease) || HasAckType(acknowledgements, AckType::kReject))) {
      // Outdated configs could give a record up too early, or without its dead letter.
      result = ErrorCode::kKafkaStorageError;
    } else {
      result = share->Acknowledge(session_->owner, acknowledgements, request.is_renew_ack, rules_);
      const ErrorCode* const immediate = std::get_if<ErrorCode>(&result);
      if (immediate != nullptr ? *immediate == ErrorCode::kNone : renews) unwritten.push_back(Item{found, at});
    }
  }
  if (unwritten.empty()) co_return;
  std::vector<Item*> items;
  items.reserve(unwritten.size());
  for (Item& item : unwritten) items.push_back(&item);
  co_await ConfirmHolders(request_.op().WithDeadline(runtime_.Now() + kShareReadTimeout), items);
  for (Item& item : unwritten) {
    if (item.slot->share->dropped()) item.error = ErrorCode::kNotLeaderOrFollower;
    if (item.error != ErrorCode::kNone) outcomes_[item.at].acknowledged = item.error;
  }
}

void ShareCall::ListItems(const wire::ShareFetchRequest& request) {
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      const TopicPartition at{topic.topic_id, partition.partition_index};
      if (request.share_session_epoch == kOpeningEpoch) outcomes_[at];
      const ErrorCode error = session_->Add(at) ? Resolve(at).error : ErrorCode::kKafkaStorageError;
      if (error != ErrorCode::kNone) outcomes_[at].error = error;
    }
  }
  for (const auto& topic : request.forgotten_topics_data) {
    for (const std::int32_t partition : topic.partitions) {
      const auto slot = session_->slots.find({topic.topic_id, partition});
      if (slot != session_->slots.end()) slot->second.fetching = false;
    }
  }
  session_->Prune();
  if (demand_.records <= 0 || max_bytes_ <= 0) return;
  const bool admitted = rules_ != nullptr && request_.TryCharge(session_->slots.size() * kWantedShareBytes);
  request_.ChargeWork(kScannedRecordWork, session_->slots.size());
  set_.emplace(context_.fetch.partitions, admitted ? session_->slots.size() : 0, admitted && rules_->read_committed);
  for (auto& [at, slot] : session_->slots) {
    if (!slot.fetching) continue;
    Item& item = items_.emplace_back(Item{Resolve(at), at});
    item.slot = &slot;
    if (item.error == ErrorCode::kNone && !admitted) item.error = ErrorCode::kKafkaStorageError;
    if (item.error == ErrorCode::kNone && !context_.Leads(*item.topic, item.log)) {
      item.error = ErrorCode::kNotLeaderOrFollower;
    }
    if (item.error == ErrorCode::kNone) item.reader = &set_->Add(item.topic, item.log);
  }
  std::ranges::rotate(items_, std::ranges::upper_bound(items_, session_->last_served, {}, &Item::at));
}

void ShareCall::Fail(Item& item, const Status& status) {
  item.error = FetchError(status, INT16_MAX);
  if (status.code() != StatusCode::kFenced && !request_.op().cancel.stop_requested())
    context_.fetch.ReportFailure(status);
}

Task<void> ShareCall::Prepare() {
  // The second pass takes what the first has found to be outdated.
  for (int pass = 0; pass < 2; ++pass) {
    std::vector<WantedShare*> unchecked;
    for (Item& item : items_) {
      if (item.error != ErrorCode::kNone || (item.slot->checked && !item.slot->share->dropped())) continue;
      // The partition may have moved during the wait, and its new leader must not be displaced.
      if (context_.Leads(*item.topic, item.log)) {
        unchecked.push_back(&item);
      } else {
        item.error = ErrorCode::kNotLeaderOrFollower;
      }
    }
    if (unchecked.empty()) break;
    co_await TakeShares(context_, leader_.shares, request_, *session_, unchecked);
  }
  for (Item& item : items_) {
    const bool usable = item.error == ErrorCode::kNone && item.slot->checked;
    const std::optional<std::int64_t> next = usable ? item.slot->share->Next(rules_) : std::nullopt;
    item.positioned = next.has_value();
    if (next) item.reader->Seek(Offset(*next), max_bytes_);
  }
}

std::vector<std::int64_t> ShareCall::Divide(const std::vector<Item*>& ready) const {
  // Partitions in files of their own share no objects, so dividing would only need more requests.
  if (session_->in_own_files) return std::vector<std::int64_t>(ready.size(), demand_.records);
  const std::int64_t now_ms = ToMillis(runtime_.clock.Wall());
  std::vector<ShareBacklog> backlogs;
  backlogs.reserve(ready.size());
  for (const Item* item : ready) {
    ShareBacklog& backlog = backlogs.emplace_back(ShareBacklog{item->reader->limit() - item->reader->position()});
    if (!item->slot->appended_ms) continue;
    backlog.age = std::chrono::milliseconds(now_ms - std::clamp<std::int64_t>(*item->slot->appended_ms, 0, now_ms));
    backlog.waited = runtime_.Now() - item->slot->served_at;
  }
  return DivideDemand(backlogs, demand_.records);
}

std::vector<ShareCall::Item*> ShareCall::Choose(bool due, std::int64_t min_bytes) {
  std::vector<Item*> chosen;
  std::int64_t records = 0;
  std::int64_t bytes = 0;
  bool complete = false;
  withheld_ = false;
  std::vector<Item*> ready;
  for (Item& item : items_) {
    if (item.error == ErrorCode::kNone && !item.reader->status().ok()) Fail(item, item.reader->status());
    if (item.error != ErrorCode::kNone || !item.positioned || item.stalled) continue;
    KafkaPartition& reader = *item.reader;
    if (reader.position() < reader.range().start) {
      item.slot->share->Trim(reader.range().start.value());
      const std::optional<std::int64_t> next = item.slot->share->Next(rules_);
      if (!next) continue;
      reader.Seek(Offset(*next), max_bytes_);
    }
    if (!reader.HasRecords()) continue;
    bytes += reader.EstimateBytesLeft();
    if (ready.size() < groups::kSharesAtOnce) ready.push_back(&item);
  }
  const std::vector<std::int64_t> shares = Divide(ready);
  const std::int64_t least_bytes =
      std::max(kMinShareReadBytes / std::max<std::int64_t>(std::ssize(ready), 1), kMinShareReadBytes / 16);
  for (std::size_t i = 0; i < shares.size() && !complete && records < demand_.records; ++i) {
    Item& item = *ready[i];
    KafkaPartition& reader = *item.reader;
    item.demand = demand_;
    item.demand.holds_none = false;
    item.attempt = item.slot->share->NextAttempt();
    if (item.attempt == Attempt::kLast || session_->has_last_attempt) {
      // A last attempt is alone in its session. Later partitions wait, or a session that prefetches would never be
      // empty.
      complete = true;
      if (!chosen.empty()) continue;
      withheld_ = session_->HoldsLocks();
      if (withheld_) continue;
      session_->has_last_attempt = false;
      item.demand.holds_none = true;
    }
    const std::int64_t share = std::min(complete ? demand_.records : shares[i], demand_.records - records);
    item.demand.records = std::min({share, reader.limit() - reader.position(), rules_->max_locks});
    records += item.demand.records;
    // The backlog may be far larger than what can be acquired, and would take memory from other readers.
    const PartitionRange& range = reader.range();
    const double each = model::EstimateRecordBytes(range.start, range.end, range.stored_size, range.cumulative_size);
    const std::int64_t average = static_cast<std::int64_t>(each) + 1;
    const std::int64_t expected = 2 * std::min(average, max_bytes_) * item.demand.records;
    reader.Seek(reader.position(), std::min(max_bytes_, std::max(expected, least_bytes)));
    chosen.push_back(&item);
  }
  if (!due && bytes < min_bytes) chosen.clear();
  return chosen;
}

// Acquiring and renewing write nothing. Without this read, a gateway that does not know that it has been replaced would
// hand out locks on records that its successor has delivered or finished.
Task<void> ShareCall::ConfirmHolders(OpContext op, const std::vector<Item*>& items) {
  std::vector<LogId> logs;
  logs.reserve(items.size());
  for (const Item* item : items) logs.push_back(item->log);
  const groups::ShareStore store(runtime_, context_.gateway.metadata, session_->digest);
  const Result<std::vector<groups::StoredShare>> stored = co_await store.Read(op, std::move(logs));
  for (std::size_t i = 0; i < items.size(); ++i) {
    HeldShare& share = *items[i]->slot->share;
    if (!stored.ok()) Fail(*items[i], stored.status().As(StatusCode::kUnavailable));
    if (stored.ok() && !(*stored)[i].HeldBy(share.holder())) share.Drop();
  }
}

std::int64_t ShareCall::Acquire(Item& item, const BufferChain& records) {
  // With read_uncommitted, no offset is missing because it was aborted.
  const std::int64_t compacted = rules_->read_committed ? item.reader->range().covered.value() : INT64_MAX;
  Demand demand = item.demand;
  const std::int64_t wanted = demand.records = std::min(demand.records, demand_.records);
  demand.has_none = demand_.has_none;
  std::vector<AcquiredRange> acquired =
      item.slot->share->Acquire(session_->owner, item.reader->position().value(), item.index, compacted, demand);
  if (acquired.empty()) return 0;
  demand_.records = demand.isolates ? 0 : demand_.records - (wanted - demand.records);
  demand_.has_none = false;
  session_->has_last_attempt = demand.has_last_attempt;
  session_->delivered_at = runtime_.Now();
  ShareOutcome& outcome = outcomes_[item.at];
  outcome.records = KeepAcquired(records, item.index, acquired);
  outcome.acquired = std::move(acquired);
  return static_cast<std::int64_t>(outcome.records.size());
}

Task<bool> ShareCall::Deliver(OpContext patient, std::vector<Item*> chosen) {
  std::vector<KafkaPartition*> readers;
  readers.reserve(chosen.size());
  for (const Item* item : chosen) readers.push_back(item->reader);
  ReadRoom room = co_await context_.fetch.Reserve(patient, request_.session().client, readers, max_bytes_);
  if (room.grant == nullptr) co_return false;

  readers.clear();
  // Partitions stay level only if each reads about its share: a quiet one no more, and a busy one no less.
  const bool level = chosen.size() > 1 && !session_->in_own_files;
  std::erase_if(chosen, [&](Item* item) {
    if (!item->slot->share->Claim(session_->owner, item->reader->position().value(), item->demand)) return true;
    item->index = BatchIndex();
    // The margin is for the batch that is acquired to its end.
    const std::int64_t margin = std::max<std::int64_t>(item->demand.records / 4, level ? 0 : 64);
    item->reader->ReadInto(&item->index, item->demand.records + margin);
    readers.push_back(item->reader);
    return false;
  });
  if (chosen.empty()) co_return false;
  const OpContext reading = request_.op().WithDeadline(runtime_.Now() + kShareReadTimeout);
  const ReadPace pace = {.min_bytes = level ? max_bytes_ : min_bytes_, .impatient = items_.size() > 1};
  co_await set_->Read(reading, readers, room.grant->bytes(), max_bytes_, pace);
  co_await ConfirmHolders(reading, chosen);

  bool passed_over = false;
  std::optional<bool> in_own_files;
  std::int64_t bytes = 0;
  for (Item* const item : chosen) {
    KafkaPartition& reader = *item->reader;
    if (!reader.status().ok()) Fail(*item, reader.status());
    if (item->error != ErrorCode::kNone) item->index = BatchIndex();
    const BufferChain records = reader.TakeRecords();
    // Clients report the holes of a first delivery. A retry could have nothing but holes, which librdkafka ignores.
    if (item->attempt != Attempt::kFirst && HasHoles(item->index)) {
      auto finding = RunBlocking(runtime_, [&] { return FindHoles(records, item->index, reader.position().value()); });
      const std::vector<Hole> holes = co_await finding;
      item->slot->share->SkipHoles(holes);
    }
    const std::int64_t added = Acquire(*item, records);
    if (!item->index.batches.empty()) {
      in_own_files = in_own_files.value_or(true) && item->index.in_own_files;
      item->slot->appended_ms = item->index.appended_ms;
      item->slot->served_at = runtime_.Now();
    }
    item->stalled = item->index.end <= reader.position().value() && reader.InRange();
    bytes += added;
    // Isolated records and large batches fit only into an empty response, so their partition comes first in the next.
    passed_over = passed_over || (added == 0 && bytes > 0);
    if (!passed_over) session_->last_served = item->at;
  }
  session_->in_own_files = in_own_files.value_or(session_->in_own_files);
  room.grant->Resize(bytes);
  context_.fetch.fetched_bytes += bytes;
  if (bytes > 0) request_.HoldUntilSent(std::move(room.grant));
  co_return true;
}

Task<bool> ShareCall::RefreshRules() {
  const OpContext call = request_.op().WithDeadline(runtime_.Now() + groups::kStoreTimeout);
  const Result<groups::GroupRulesPtr> rules = co_await context_.coordinator.configs().Rules(call, session_->group);
  if (!rules.ok() || (*rules)->read_committed != rules_->read_committed) co_return false;
  rules_ = *rules;
  co_return true;
}

Task<void> ShareCall::Fetch(const wire::ShareFetchRequest& request) {
  request_.session().has_fetched = true;
  demand_ = {request.max_records, request.share_acquire_mode != 0};
  max_bytes_ = std::min<std::int64_t>(request.max_bytes, context_.fetch.max_response_bytes);
  min_bytes_ = std::min<std::int64_t>(request.min_bytes, max_bytes_);
  ListItems(request);
  if (!set_) co_return;
  if (runtime_.Now() >= session_->steer_at) {
    session_->steer_at = runtime_.Now() + kSteeringInterval;
    co_await context_.zones.Steer(request_, 0, true);
  }
  const MonotonicTime began = runtime_.Now();
  MonotonicTime until = began + std::chrono::milliseconds(std::max(request.max_wait_ms, 0));
  const std::stop_callback on_cancel(request_.op().cancel, [waker = session_->waker] { waker->Set(); });
  const auto failed = [](const Item& item) { return item.error != ErrorCode::kNone; };
  for (std::stop_token woken = session_->waker->NextToken(); !request_.op().cancel.stop_requested();
       woken = session_->waker->NextToken()) {
    co_await Prepare();
    // A client that does not wait cannot benefit from a hint that is still in flight.
    co_await set_->LookUp(request_.op(), request.max_wait_ms <= 0);
    const bool due = runtime_.Now() >= until || context_.fetch.partitions.draining();
    std::vector<Item*> chosen = Choose(due, min_bytes_);
    bool has_read = false;
    if (!chosen.empty()) {
      has_read =
          co_await Deliver(request_.op().WithDeadline(std::max(until, runtime_.Now() + kShareErrorDelay)), chosen);
    }
    if (!demand_.has_none || due) break;
    if (std::ranges::any_of(items_, failed)) until = std::min(until, began + kShareErrorDelay);
    // The session cannot acknowledge during this request, so the wait is a fraction of what its work has taken so far.
    if (withheld_) until = std::min(until, began + std::max((began - session_->delivered_at) / 4, kMinWithheldDelay));
    if (has_read) {
      co_await Yield(runtime_);
      continue;
    }
    MonotonicTime check_at = until;
    for (Item& item : items_) {
      if (std::exchange(item.stalled, false)) check_at = std::min(until, runtime_.Now() + kSlowPartitionRetry);
    }
    ++context_.fetch.waiting_fetches;
    (void)co_await set_->AwaitChange(OpContext().WithCancel(woken).WithDeadline(check_at));
    --context_.fetch.waiting_fetches;
    if (rules_ == nullptr) continue;
    const bool goes_on = co_await RefreshRules();
    if (!goes_on) break;
  }
  bool misdirected = false;
  for (const Item& item : items_) {
    if (failed(item)) outcomes_[item.at].error = item.error;
    misdirected = misdirected || item.error == ErrorCode::kNotLeaderOrFollower;
  }
  if (misdirected) co_await context_.zones.Steer(request_, 0);
}

Task<void> ShareCall::Finish() {
  for (auto& [at, outcome] : outcomes_) {
    const auto* const stored = std::get_if<Future<ErrorCode>>(&outcome.acknowledged);
    if (stored == nullptr) continue;
    co_await stored->Ready();
    const ErrorCode error = stored->value();
    outcome.acknowledged = error;
  }
  session_ = nullptr;
}

template <class Response>
auto& AddSharePartition(Response& response, const TopicPartition& at) {
  if (response.responses.empty() || response.responses.back().topic_id != at.topic) {
    response.responses.emplace_back().topic_id = at.topic;
  }
  auto& partition = response.responses.back().partitions.emplace_back();
  partition.partition_index = at.partition;
  return partition;
}

const char* InvalidShareFetchField(const wire::ShareFetchRequest& request) {
  const auto acknowledges = [](const auto& topic) {
    return std::ranges::any_of(topic.partitions, [](const auto& one) { return !one.acknowledgement_batches.empty(); });
  };
  if (request.share_session_epoch == kOpeningEpoch && std::ranges::any_of(request.topics, acknowledges)) {
    return "The first request of a share session cannot have acknowledgements.";
  }
  if (request.share_acquire_mode != 0 && request.share_acquire_mode != 1) return "ShareAcquireMode must be 0 or 1.";
  const bool fetches =
      request.max_bytes != 0 || request.min_bytes != 0 || request.max_records != 0 || request.max_wait_ms != 0;
  return request.is_renew_ack && fetches ? "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0."
                                         : nullptr;
}

Task<wire::ShareFetchResponse> HandleShareFetch(ShareLeader& leader, RequestContext& context,
                                                wire::ShareFetchRequest request) {
  wire::ShareFetchResponse response;
  if (const char* const why = InvalidShareFetchField(request)) {
    response.error_code = ErrorCode::kInvalidRequest;
    response.error_message = why;
    co_return response;
  }
  ShareCall call(leader, context);
  response.error_code = co_await call.Begin(request);
  if (response.error_code == ErrorCode::kShareSessionLimitReached) {
    // Clients retry at once.
    (void)co_await SleepFor(leader.context.runtime, context.op(), std::chrono::milliseconds(request.max_wait_ms));
  }
  if (response.error_code != ErrorCode::kNone) co_return response;
  co_await call.Acknowledge(request);
  if (request.share_session_epoch != kClosingEpoch) co_await call.Fetch(request);
  co_await call.Finish();
  response.acquisition_lock_timeout_ms = call.lock_ms();
  for (auto& [at, outcome] : call.outcomes()) {
    auto& partition = AddSharePartition(response, at);
    partition.error_code = outcome.error;
    partition.acknowledge_error_code = std::get<ErrorCode>(outcome.acknowledged);
    partition.records = std::move(outcome.records);
    for (const AcquiredRange& range : outcome.acquired) {
      partition.acquired_records.push_back({range.first, range.last, range.deliveries});
    }
  }
  co_return response;
}

Task<wire::ShareAcknowledgeResponse> HandleShareAcknowledge(ShareLeader& leader, RequestContext& context,
                                                            wire::ShareAcknowledgeRequest request) {
  wire::ShareAcknowledgeResponse response;
  ShareCall call(leader, context);
  response.error_code = ErrorCode::kInvalidShareSessionEpoch;
  if (request.share_session_epoch != kOpeningEpoch) response.error_code = co_await call.Begin(request);
  if (response.error_code != ErrorCode::kNone) co_return response;
  co_await call.Acknowledge(request);
  co_await call.Finish();
  response.acquisition_lock_timeout_ms = call.lock_ms();
  for (const auto& [at, outcome] : call.outcomes()) {
    AddSharePartition(response, at).error_code = std::get<ErrorCode>(outcome.acknowledged);
  }
  co_return response;
}

}  // namespace

void AddShareFetchApis(Router& router, ShareLeader& leader) {
  router.Add<wire::ShareFetchRequest>(std::bind_front(HandleShareFetch, std::ref(leader)));
  router.Add<wire::ShareAcknowledgeRequest>(std::bind_front(HandleShareAcknowledge, std::ref(leader)));
}

}  // namespace lakestream::server::shares

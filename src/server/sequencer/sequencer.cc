#include "server/sequencer/sequencer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/invariant.h"

namespace lakestream::server {
namespace {

using kafka::protocol::ErrorCode;
using Repeats = Submission::Repeats;

constexpr Duration kFirstAttemptLifetime = std::chrono::seconds(30);

constexpr KafkaError kUnknownProducer{ErrorCode::kNotLeaderOrFollower,
                                      "the producer is new to the partition; retry from its earliest batch"};
constexpr KafkaError kTooManyProducers{ErrorCode::kNotLeaderOrFollower,
                                       "there are too many active producers for a new one; retry later"};
constexpr KafkaError kOutOfOrder{ErrorCode::kOutOfOrderSequenceNumber,
                                 "the batch does not follow the producer's previous batch"};
constexpr KafkaError kEarlierBatchMissing{ErrorCode::kNotLeaderOrFollower,
                                          "an earlier batch is missing; retry from the producer's earliest batch"};
constexpr KafkaError kStaleEntry{ErrorCode::kNotLeaderOrFollower, "the partition was claimed again; retry"};
constexpr KafkaError kUntraceable{ErrorCode::kInvalidTxnState,
                                  "the transaction's earlier batches cannot be read; abort it"};
constexpr KafkaError kOldEpoch{ErrorCode::kInvalidProducerEpoch, "the producer has used a later epoch"};

KafkaError CheckSequence(const ProducerBatch& last, const ProducerBatch& batch) {
  if (batch.epoch < last.epoch) return kOldEpoch;
  const std::int32_t expected = batch.epoch == last.epoch ? last.next_sequence() : 0;
  return batch.first_sequence == expected ? KafkaError() : kOutOfOrder;
}

AppendOutcome StoredAt(const ProducerBatch& batch) { return {KafkaError(), batch.base_offset, batch.max_timestamp}; }

}  // namespace

void Sequencer::Submit(SequencerStep& step, SubmissionPtr submission) {
  if (submission->barrier) return AwaitEarlier(step, std::move(submission));
  const std::optional<TransactionEntry>& transaction = submission->transaction;
  if (transaction && transaction->incarnation != incarnation_) {
    NoteRefused(submission->batch.producer_id);
    return step.Refuse(std::move(submission), kStaleEntry);
  }
  // A batch of an earlier transaction, which may have been aborted, cannot stand for this one.
  const std::int64_t first_offset = transaction ? transaction->begin.value() : 0;
  const ProducerBatch& batch = submission->batch;
  const ProducerBatch* last = nullptr;
  for (auto [pending, end] = by_producer_.equal_range(batch.producer_id); pending != end; ++pending) {
    last = &pending->second->batch;
    if (!batch.IsRetryOf(*last)) continue;
    ++step.signals.duplicates;
    submission->repeats = std::next(pending) == end ? Repeats::kLastBatch : Repeats::kEarlierBatch;
    pending->second->retries.push_back(std::move(submission));
    return;
  }
  if (last == nullptr) table_.Expire(batch.producer_id, step.config.ExpiryCutoffMs(step.wall_ms));
  if (const ProducerTable::Producer* producer = table_.Find(batch.producer_id)) {
    for (const ProducerBatch& stored : producer->batches) {
      if (!batch.IsRetryOf(stored) || stored.base_offset < first_offset) continue;
      ++step.signals.duplicates;
      const bool is_last = last == nullptr && &stored == &producer->batches.back();
      submission->repeats = is_last ? Repeats::kLastBatch : Repeats::kEarlierBatch;
      step.replies.emplace_back(std::move(submission), StoredAt(stored));
      return;
    }
    if (last == nullptr) last = &producer->batches.back();
  }
  const KafkaError error = Check(step, last, *submission);
  if (error.code != ErrorCode::kNone) return step.Refuse(std::move(submission), error);
  first_attempts_.erase(batch.producer_id);
  submission->new_producer = last == nullptr;
  new_producers_ += submission->new_producer ? 1 : 0;
  by_producer_.emplace(batch.producer_id, submission.get());
  in_flight_.push_back(submission);
  step.appends.push_back(std::move(submission));
}

void Sequencer::AwaitEarlier(SequencerStep& step, SubmissionPtr barrier) {
  const auto [first, end] = by_producer_.equal_range(barrier->batch.producer_id);
  if (first == end) {
    step.replies.emplace_back(std::move(barrier), AppendOutcome());
  } else {
    std::prev(end)->second->retries.push_back(std::move(barrier));
  }
}

// A replay cannot tell whose the batches of ended transactions were, so an inherited `last` may be out of date when a
// transaction begins. A producer that is ahead of it counts as unknown. After such a replay even the expected batch may
// be a delayed copy of one of those. It is refused, and accepted when its connection repeats it. A client does that
// only after it has read the refusal, and so after those transactions ended: it sends other copies on new connections.
KafkaError Sequencer::Check(SequencerStep& step, const ProducerBatch* last, const Submission& submission) {
  const ProducerBatch& batch = submission.batch;
  const std::optional<TransactionEntry>& transaction = submission.transaction;
  const bool inherited = transaction && !by_producer_.contains(batch.producer_id) &&
                         (last == nullptr || last->base_offset < std::min(opened_at_, transaction->begin).value());
  const ProducerTable::Producer* const doubt = inherited ? table_.Find(kDoubtProducerId) : nullptr;
  const bool suspect = doubt != nullptr;
  if (suspect && transaction && transaction->begin.value() < doubt->batches.back().base_offset) return kUntraceable;
  if (last == nullptr) return AdmitProducer(step, submission, suspect);
  const KafkaError error = CheckSequence(*last, batch);
  const bool behind = batch.epoch == last->epoch
                          ? ((batch.first_sequence - last->next_sequence()) & INT32_MAX) >= 1 << 30
                          : batch.epoch < last->epoch;
  if (behind || (error.code == ErrorCode::kNone && !suspect)) return error;
  if (inherited) return StartsAtEarliestBatch(step, submission, suspect) ? KafkaError() : kUnknownProducer;
  // Most gaps are left by a batch that failed and will be retried. If it is told of one, librdkafka raises its epoch
  // for all partitions, and sends their unacknowledged batches again as new ones.
  return RepeatsEarliestBatch(step, submission, true) ? error : kEarlierBatchMissing;
}

// Evicting a recent producer to make room would store its retries twice.
KafkaError Sequencer::AdmitProducer(SequencerStep& step, const Submission& submission, bool suspect) {
  TrimProducers(step);
  const bool table_full = table_.producers().size() + new_producers_ >= ProducerTable::kMaxProducers;
  step.signals.table_full |= table_full;
  if (table_full || !step.host.TryChargeProducer()) {
    // Otherwise a later batch could pass as the producer's earliest.
    first_attempts_.erase(submission.batch.producer_id);
    return kTooManyProducers;
  }
  return StartsAtEarliestBatch(step, submission, suspect) ? KafkaError() : kUnknownProducer;
}

// A producer that starts above sequence 0 has expired, has outlived a deleted topic, or has an earlier batch that
// failed. Accepting the last kind would reorder its batches.
bool Sequencer::StartsAtEarliestBatch(const SequencerStep& step, const Submission& submission, bool suspect) {
  return (submission.batch.first_sequence == 0 && !suspect) || RepeatsEarliestBatch(step, submission, suspect);
}

// Clients retry from their earliest batch. So that is the lowest sequence, if it arrives for the second time and no
// batch of the producer was refused elsewhere in between. Another connection counts only if it was accepted after the
// first attempt. On an older one, an earlier batch may have failed before that attempt.
bool Sequencer::RepeatsEarliestBatch(const SequencerStep& step, const Submission& submission, bool on_one_connection) {
  const ProducerBatch& batch = submission.batch;
  const auto found = first_attempts_.find(batch.producer_id);
  const bool seen = found != first_attempts_.end() && found->second.batch.epoch == batch.epoch &&
                    step.now - found->second.at < kFirstAttemptLifetime &&
                    (found->second.connection == submission.connection ||
                     (!on_one_connection && submission.connected_at > found->second.at));
  if (seen && batch.first_sequence == found->second.batch.first_sequence) return true;
  if (seen && batch.first_sequence > found->second.batch.first_sequence) return false;
  if (first_attempts_.size() >= step.config.max_producers) first_attempts_.clear();
  first_attempts_[batch.producer_id] = FirstAttempt{batch, step.now, submission.connection};
  last_first_attempt_ = step.now;
  return false;
}

void Sequencer::TrimProducers(SequencerStep& step) {
  table_.Evict(step.host.MemoryIsFull() ? 1 : step.config.max_producers, step.config.EvictionCutoffMs(step.wall_ms));
  if (step.now - last_first_attempt_ > kFirstAttemptLifetime) first_attempts_.clear();
  step.host.ChargeProducers(table_.producers().size() + new_producers_ + first_attempts_.size());
}

void Sequencer::OnAppended(SequencerStep& step, Submission& submission, const Result<LogEntryHeader>& header) {
  submission.result = header.status();
  if (header.ok()) submission.batch.base_offset = header->offset.value();
  for (; !in_flight_.empty(); in_flight_.pop_front()) {
    Submission& first = *in_flight_.front();
    if (!first.result) break;
    const auto own = by_producer_.lower_bound(first.batch.producer_id);
    LS_INVARIANT(own != by_producer_.end(), "every batch in flight is listed under its producer");
    by_producer_.erase(own);
    new_producers_ -= first.new_producer ? 1 : 0;
    const AppendOutcome outcome =
        first.result->ok() ? StoredAt(first.batch) : AppendOutcome{ProduceError(*first.result)};
    if (first.result->ok()) {
      // So that a producer is not forgotten while its transaction is open.
      table_.Add(first.batch, std::max(step.wall_ms, first.transaction ? first.transaction->deadline_ms : 0));
      TrimProducers(step);
      position_ = std::max(position_, Offset(first.batch.base_offset) + first.batch.records);
    }
    step.replies.emplace_back(in_flight_.front(), outcome);
    for (SubmissionPtr& retry : first.retries) step.replies.emplace_back(std::move(retry), outcome);
  }
}

// Spares a successor from replaying plain batches and those of other zones.
bool Sequencer::SkipTo(Offset end) {
  if (!in_flight_.empty() || end <= position_) return false;
  position_ = end;
  return true;
}

void Sequencer::Resume(SequencerStep& step) {
  first_attempts_.clear();
  TrimProducers(step);
}

const ProducerTable& Sequencer::Producers(const SequencerStep& step) {
  table_.Expire(step.config.ExpiryCutoffMs(step.wall_ms));
  return table_;
}

}  // namespace lakestream::server

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>

#include "lakestream/entry.h"
#include "server/sequencer/sequencer_step.h"

namespace lakestream::server {

/// Decides for each idempotent batch of one partition whether it is new, a duplicate or out of order. It is right only
/// while nobody else appends such batches, which Claim ensures.
class Sequencer {
 public:
  /// `table` reflects every batch below `position`.
  Sequencer(ProducerTable table, Offset position) : table_(std::move(table)), position_(position) {}

  /// Appends the batch, replies to it, or attaches it to the append that it retries.
  void Submit(SequencerStep& step, SubmissionPtr submission);
  /// Results may come in any order; replies follow the order of the appends. After a failure, submit nothing until no
  /// append is in flight, so that new batches are checked against what was stored.
  void OnAppended(SequencerStep& step, Submission& submission, const Result<LogEntryHeader>& header);
  /// A batch without a producer ID was stored.
  void OnPlainStored(const LogEntryHeader& header);
  /// Batches were refused for a while, so the next one of an unknown producer may not be its earliest.
  void Resume(SequencerStep& step);

  bool in_flight() const { return !in_flight_.empty(); }
  Offset position() const { return position_; }
  std::int64_t producer_count() const { return std::ssize(table_.producers()); }
  /// Drops the expired producers first.
  const ProducerTable& Producers(const SequencerStep& step);

 private:
  /// The lowest sequence that an unknown producer has sent.
  struct FirstAttempt {
    ProducerBatch batch;
    MonotonicTime at;
  };

  KafkaError AdmitProducer(SequencerStep& step, const ProducerBatch& batch);
  bool StartsAtEarliestBatch(const SequencerStep& step, const ProducerBatch& batch);
  /// Forgets idle producers if there are too many, and charges the memory of the rest.
  void TrimProducers(SequencerStep& step);

  ProducerTable table_;
  Offset position_;
  std::deque<SubmissionPtr> in_flight_;                   ///< in append order
  std::multimap<std::int64_t, Submission*> by_producer_;  ///< the same
  std::size_t new_producers_ = 0;                         ///< in flight, but not in table_
  std::map<std::int64_t, FirstAttempt> first_attempts_;
  MonotonicTime last_first_attempt_;
};

}  // namespace lakestream::server

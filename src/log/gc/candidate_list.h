#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "format/collection_records.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// The candidates of the last complete pass, as the metadata store has them.
struct CandidateBase {
  std::int64_t number = 0;  ///< of the result; 0: there is none yet
  std::optional<CollectionResultRecord> result;  ///< none also where it cannot be read: waiting starts again
  std::int64_t ended_ms = 0;  ///< when that pass ended, by the metadata store
};
Task<Result<CandidateBase>> ReadCandidateBase(MetadataStore& meta, OpContext context);

/// Where a candidate is stored.
struct CandidatePlace {
  ReusedCandidates record;  ///< a run of one record; `ended_ms` is 0 for a result's own
  std::size_t index = 0;
  std::size_t record_size = 0;
};

/// Reads the candidates of one result in order, a record at a time. Those of reused records come with their time
/// filled in. Thread safety: none.
class CandidateReader {
 public:
  CandidateReader(MetadataStore& meta, OpContext context, CollectionResultRecord result)
      : meta_(meta), context_(std::move(context)), result_(std::move(result)) {}

  /// Goes to the first one, or the next one. Errors: not_found (another collector has removed them), corrupt.
  Task<Status> Advance();
  /// Null at the end, and before the first Advance.
  const CollectionCandidate* current() const { return at_ < page_.size() ? &page_[at_] : nullptr; }
  /// Of current().
  CandidatePlace place() const { return CandidatePlace{record_, at_, page_.size()}; }

 private:
  bool NextRecord();

  MetadataStore& meta_;
  const OpContext context_;
  const CollectionResultRecord result_;
  std::int32_t next_ = 0;  ///< of the result's own records
  std::size_t next_run_ = 0;
  std::int32_t next_in_run_ = 0;
  ReusedCandidates record_;
  std::vector<CollectionCandidate> page_;
  std::size_t at_ = 0;
};

/// Writes the candidates of one pass, a record at a time. They count for nobody before Publish. Thread safety: none.
class CandidateWriter {
 public:
  CandidateWriter(MetadataStore& meta, OpContext context, std::int64_t pass)
      : meta_(meta), context_(std::move(context)) {
    result_.pass = pass;
  }

  /// In ascending order. `stored`: where an earlier pass has this candidate, with the times that make it equal to this
  /// one. A record whose candidates are all added again, and no other between them, is referenced and not rewritten.
  Task<Status> Add(CollectionCandidate candidate, std::optional<CandidatePlace> stored = std::nullopt);
  /// Ends the pass: what was added is what counts from now on. False where another collector was first with a result of
  /// this number.
  Task<Result<bool>> Publish(std::int64_t number, std::optional<BootStamp> boot,
                             std::optional<std::int64_t> booted_ms = std::nullopt);
  /// Takes back what was added.
  Task<Status> Discard();

  const CollectionResultRecord& result() const { return result_; }

 private:
  Task<Status> Write(CollectionCandidate candidate);
  Task<Status> WriteUnchanged();
  Task<Status> Reuse(ReusedCandidates record);
  Task<Status> Flush();

  MetadataStore& meta_;
  const OpContext context_;
  CollectionResultRecord result_;
  std::vector<CollectionCandidate> page_;
  std::vector<CollectionCandidate> unchanged_;  ///< the first ones of `unchanged_record_`, not written so far
  ReusedCandidates unchanged_record_;
};

/// Deletes the candidate records from `from` up to `to`, except those that `kept` reuses.
Task<Status> DeleteCandidates(MetadataStore& meta, OpContext context, std::string from, std::string to,
                              const CollectionResultRecord* kept);

/// The partition of all records of passes.
inline Partition CollectionHome() { return Partition::Named(kCollectionPartition); }

}  // namespace lakestream

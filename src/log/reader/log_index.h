#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "format/entry_index.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "lakestream/types.h"
#include "log/reader/index_record.h"
#include "log/reader/log_reader.h"
#include "log/reader/tracked_log.h"
#include "log/reader_options.h"
#include "meta/metadata_store.h"
#include "model/read_plan.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Where a read starts.
struct FoundRecord {
  Offset wanted;          ///< the greater of the offset asked for and the trim marker
  IndexRecordPtr record;  ///< holds `wanted`; null where `wanted` is at or past the end of the log
  Offset marker = Offset(0);  ///< set only by FindTrimmed
};

/// What LogIndex::Ends looks up besides the extent.
struct EndsQuery {
  bool fences = false;  ///< a log that has no records and a write fence is reported as fenced
  bool log_start = false;  ///< and the ledger
};

/// Looks index records up by steps R1 and R2 (specification, "Reading"), and keeps those it saw for
/// ReaderOptions::index_cache_age. The trim marker is read anew at every Find. Thread safety: any thread.
class LogIndex {
 public:
  LogIndex(Runtime& runtime, MetadataStore& meta, const ReaderOptions& options);

  /// `fresh`: the record comes from the store, not from the cache.
  /// Errors: corrupt (a gap, a damaged record or marker), unavailable.
  Task<Result<FoundRecord>> Find(OpContext context, LogId log, Offset from, bool fresh);

  /// As Find, but also finds a record below the trim marker: the first that still exists at or after `from`.
  Task<Result<FoundRecord>> FindTrimmed(OpContext context, LogId log, Offset from);

  /// The stored record with the smallest end above `at`, not decoded; the trim marker is ignored.
  Task<Result<ReadAnswer>> Probe(OpContext context, LogId log, Offset at);
  Result<IndexRecordPtr> Decode(const MetadataRecord& record) const {
    return DecodeIndexRecord(record, options_.format_version);
  }

  /// As LogReader::ReadIndexRange.
  Task<Result<std::vector<IndexRecordPtr>>> Range(OpContext context, LogId log, Offset from, Offset until,
                                                  std::size_t limit);

  /// Kept records that follow each other from `at`, in order, until they fill the bounds.
  std::vector<IndexRecordPtr> Kept(LogId log, Offset at, ReadBounds bounds);
  /// Whether the kept records suffice for the target, up to `until` at most.
  bool Holds(const ReadTarget& target, Offset until);
  /// Reads up to `limit` records that end above `at` from the store and keeps them. Those that follow each
  /// other from `at` are returned; none at the end of the log, and before a gap. A remote store sends
  /// much more of a key range than a limit asks for, so the range ends where `limit` records of twice the size of `sample`
  /// would. Without a sample, one record is read.
  Task<Result<std::vector<IndexRecordPtr>>> Scan(OpContext context, LogId log, Offset at, int limit,
                                                 IndexRecordPtr sample);

  /// Drops what is kept of a log from `at` on.
  void Forget(LogId log, Offset at);

  /// `marker`: the trim marker was at least this.
  void Keep(LogId log, Offset marker, const std::vector<IndexRecordPtr>& records);

  Task<Result<LogExtent>> Extent(OpContext context, LogId log);
  /// Looks up all logs in one batch, and in further ones those whose trim marker has moved.
  Task<Result<std::vector<Result<LogEnds>>>> Ends(OpContext context, std::vector<LogId> logs, EndsQuery query);

 private:
  struct KeptRecord {
    IndexRecordPtr record;
    MonotonicTime read_at;
  };
  struct OfLog {
    std::map<Offset, KeptRecord> records;  ///< by end offset
    Offset marker;                  ///< B was at least this
    /// The answers of the last lookup of its ends, by the place of their request.
    std::vector<std::shared_ptr<const MetadataRecord>> answers;
  };
  struct Age {
    MonotonicTime read_at;
    LogId log;
    Offset end;
  };

  Task<Result<std::vector<MetadataRecord>>> ScanStored(OpContext context, LogId log, Offset at, int limit,
                                                       IndexRecordPtr sample);
  Offset KnownMarker(LogId log);
  IndexRecordPtr KeptCover(LogId log, Offset wanted);
  /// From the answers for the marker, the first and the last record. Nothing if the lookup must be repeated with the
  /// marker that is then stored in `known_marker`.
  Result<std::optional<LogEnds>> EndsOf(LogId log, const ReadAnswer* answers, Offset* known_marker);
  /// These two take one log's part of a lookup of ends, and spare the store sending what has not changed since the last.
  void ExpectKeptAnswers(LogId log, std::span<ReadRequest> requests);
  void KeepAnswers(LogId log, std::span<const ReadAnswer> answers);
  Task<Status> MarkDeleted(OpContext context, const std::vector<LogId>* logs, std::vector<Result<LogEnds>>* ends);
  void ExpireLocked();
  IndexRecordPtr CoverLocked(const OfLog& of_log, Offset wanted) const;

  Runtime& runtime_;
  MetadataStore& meta_;
  const ReaderOptions options_;
  const bool keeps_answers_ = meta_.capabilities().uses_expected_records;
  std::mutex mutex_;
  std::map<LogId, OfLog> logs_;
  std::deque<Age> ages_;  ///< oldest first; may name records that are gone
};

}  // namespace lakestream

#include "log/fsck/offset_check.h"

#include <string>
#include <utility>

#include "format/cleaning_record.h"
#include "log/fields/stored_offsets.h"

namespace lakestream {
namespace {

/// The first offset that is still stored.
Task<Result<std::string>> SafeTrimMarker(FsckJob& job, LogId log) {
  LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(job.meta, job.context, log, LogQuery(FirstIndexKey)));
  const ReadAnswer& stored = fields.stored(FirstIndexKey);
  if (!stored) co_return NotFound("the log has lost all its index records");
  LS_CO_ASSIGN(const IndexRecordPtr first, DecodeIndexRecord(*stored, job.options.format_version));
  if (first->index.file_type == FileType::kParquet) {
    // Repacking leaves out trimmed entries. An interrupted hard trim may have deleted the file.
    LS_CO_ASSIGN(const CompactedPlace place, co_await job.compacted_files.Find(job.context, log, first, 0));
    const Result<CompanionPtr> rows = co_await job.compacted_files.Rows(job.context, first, 0, place.path);
    if (rows.ok()) co_return EncodeTrimMarker((*rows)->start());
  }
  co_return EncodeTrimMarker(first->span.start);
}

Task<Result<std::string>> SafeLogStart(FsckJob& job, LogId log, LogStart record, Offset end) {
  if (record.start > end) record.start = Offset(0);
  if (record.covered > end) {
    // Any lower value would delete the survivors of compaction by key below the trim marker.
    LS_CO_ASSIGN(const ReadAnswer stored, co_await job.Get(Partition::OfLog(log), CleaningKey(log)));
    if (!stored && record.cleaned) co_return NotFound("the cleaning record is missing");
    LS_CO_ASSIGN(const CleaningRecord cleaning,
                 stored ? DecodeCleaningRecord(stored->value.text(), stored->key) : CleaningRecord());
    if (cleaning.end > end) co_return Corrupt("the log has lost its last index records");
    record.covered = cleaning.end;
  }
  co_return EncodeLogStart(record);
}

}  // namespace

Task<Status> CheckOffsetRecord(FsckJob& job, LogId log, LogField field, std::vector<Finding>* findings) {
  const LogQuery query(field, LastIndexKey, WriteFenceKey);
  LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(job.meta, job.context, log, query));
  if (CheckStoredOffset(fields, field).ok()) co_return OkStatus();
  const Offset end = *fields.end();
  Finding finding(FindingKind::kTrimMarker);
  finding.With("log", log.value()).With("marker", FindImpossibleOffset(fields, field)->value());
  if (const Result<StoredIndex> last = fields.last(); last.ok()) {
    finding.With("last_record_from", end.value() - last->index.message_count);
  }
  finding.With("to", end.value()).With("record", field(log));
  Result<std::string> safe = EncodeTrimMarker(Offset(0));
  if (field == TrimMarkerKey) safe = co_await SafeTrimMarker(job, log);
  if (field == LogStartKey) safe = co_await SafeLogStart(job, log, *fields.start(), end);
  findings->push_back(safe.ok() ? finding.With("safe_value", *safe) : finding.With("why", safe.status().message()));
  co_return OkStatus();
}

}  // namespace lakestream

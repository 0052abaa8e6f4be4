#include "log/fsck/segment_check.h"

#include <algorithm>
#include <utility>

#include "format/log_records.h"
#include "log/fields/stored_offsets.h"
#include "log/fsck/offset_check.h"
#include "log/reader/segment_reader.h"
#include "log/trim/cleaning_store.h"
#include "log/trim/table_offset.h"

namespace lakestream {
namespace {

bool IsSegmentFlaw(const Status& status) {
  return status.code() == StatusCode::kNotFound || status.code() == StatusCode::kCorrupt;
}

Task<Status> ReadWholeSegment(FsckJob& job, LogId log, SegmentInfo segment, std::uint64_t* bytes_read) {
  CacheBudget no_cache(0);
  SegmentReader reader(job.runtime, job.meta, job.compacted, job.homes, no_cache);
  LS_CO_ASSIGN(const SegmentReader::FooterPtr footer, co_await reader.Footer(job.context, log, segment));
  if (!job.options.deep) co_return OkStatus();
  for (const SegmentBlock& block : *footer) {
    const Result<SegmentReader::BlockPtr> entries = co_await reader.Block(job.context, log, segment.name, block);
    LS_CO_TRY(entries.status());
  }
  *bytes_read += static_cast<std::uint64_t>(segment.bytes);
  co_return OkStatus();
}

}  // namespace

bool HasGatewayOffsets(const MetadataRecord& record) {
  return (record.key.starts_with("/lakestream/gateway/logs/") &&
          (record.key.ends_with("/start") || record.key.ends_with("/table"))) ||
         IsCleaningKey(record.key);
}

Task<Status> CheckGatewayOffsets(FsckJob& job, MetadataRecord record, std::vector<Finding>* findings,
                                 std::uint64_t* bytes_read) {
  const std::string_view directory = std::string_view(record.key).substr(0, record.key.rfind('/'));
  const std::optional<std::int64_t> id = ParseDecimal(directory.substr(directory.rfind('/') + 1));
  if (!id) {
    findings->push_back(Finding(FindingKind::kMalformedKey).With("key", record.key));
    co_return OkStatus();
  }
  const LogId log(*id);
  const auto unreadable = [&](const Status& why) {
    findings->push_back(Finding(FindingKind::kUnreadableRecord).With("record", record.key).With("why", why.message()));
    return OkStatus();
  };
  if (record.key == TableOffsetKey(log)) co_return co_await CheckOffsetRecord(job, log, TableOffsetKey, findings);
  if (record.key == LogStartKey(log)) {
    const Result<LogStart> start = DecodeLogStart(record.value.text(), record.key);
    if (!start.ok()) co_return unreadable(start.status());
    LS_CO_TRY(co_await CheckOffsetRecord(job, log, LogStartKey, findings));
    if (start->covered == Offset(0)) co_return OkStatus();
    // If there is a cleaning record, the rest is checked when the scan reaches it.
    LS_CO_ASSIGN(const ReadAnswer cleaning, co_await job.Get(Partition::OfLog(log), CleaningKey(log)));
    if (cleaning) co_return OkStatus();
  } else if (record.key != CleaningKey(log)) {
    co_return OkStatus();
  }

  Result<CleaningState> state = co_await ReadCleaningState(job.meta, job.context, log);
  if (state.ok() && state->start.covered < state->record.published) {
    // A pass may have ended between the two lookups, but not before the next ones.
    const Offset published = state->record.published;
    state = co_await ReadCleaningState(job.meta, job.context, log);
    if (state.ok() && state->start.covered < published) state = Corrupt("the log start record has moved back");
  }
  const StatusCode code = state.status().code();
  if (code == StatusCode::kFenced) co_return OkStatus();
  if (code == StatusCode::kCorrupt) {
    // An impossible offset is reported with its own record.
    LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(job.meta, job.context, log, StoredOffsetsQuery()));
    if (!CheckStoredOffsets(fields).ok()) co_return OkStatus();
  }
  if (code == StatusCode::kCorrupt || code == StatusCode::kUnimplemented) co_return unreadable(state.status());
  LS_CO_TRY(state.status());

  for (const SegmentInfo& segment : state->record.segments) {
    Status read = co_await ReadWholeSegment(job, log, segment, bytes_read);
    // One bad response must not be reported as damage.
    if (IsSegmentFlaw(read)) read = co_await ReadWholeSegment(job, log, segment, bytes_read);
    if (!IsSegmentFlaw(read)) {
      LS_CO_TRY(read);
      continue;
    }
    const Result<CleaningState> now = co_await ReadCleaningState(job.meta, job.context, log);
    if (now.status().code() == StatusCode::kFenced) break;
    LS_CO_TRY(now.status());
    if (std::ranges::count(now->record.segments, segment) == 0) continue;
    Finding finding(FindingKind::kDamagedSegment);
    finding.With("object", segment.name)
        .With("log", log.value())
        .With("from", segment.first.value())
        .With("to", segment.end.value())
        .With("why", read.message());
    findings->push_back(std::move(finding));
  }
  co_return OkStatus();
}

}  // namespace lakestream

#include "lakestream/log.h"

#include <utility>

#include "api/cursor_handle.h"
#include "api/handles.h"
#include "api/log_lookups.h"
#include "api/log_reads.h"
#include "api/log_removal.h"
#include "log/deployment/deployment.h"
#include "log/writer/log_writer.h"

namespace lakestream {

using api::Effect;

namespace {

Task<Status> NothingToSettle() { co_return OkStatus(); }

}  // namespace

Log api::MakeLog(const Handle& catalog, LogId id, Binding binding, WriteOptions options,
                 std::function<bool()> is_owner) {
  const Handle handle = catalog.Child("log");
  auto appender = std::make_shared<Appender>(handle, options, 1, std::move(is_owner));
  return Access::Make<Log>(std::make_shared<LogHandle>(LogHandle{handle, id, binding, std::move(appender)}));
}

Log::Log(std::shared_ptr<api::LogHandle> handle) : handle_(std::move(handle)) {}

LogId Log::id() const { return handle_->id; }

AsyncResult<LogEntryHeader> Log::Append(std::int32_t number_of_records, Buffer payload) const {
  return handle_->appender->Append<LogEntryHeader>(
      {id(), 0, number_of_records, std::move(payload), handle_->binding == Binding::kKafka});
}

AsyncResult<LogEntryHeader> Log::Append(std::string_view payload) const { return Append(1, Buffer::CopyOf(payload)); }

AsyncResult<LogEntryHeader> Log::Append(const kafka::RecordBatch& batch) const {
  return handle_->appender->Append<LogEntryHeader>({id(), 0, batch.number_of_records(), batch.payload(), false});
}

AsyncResult<void> Log::Flush() const { return handle_->appender->Flush(); }

AsyncResult<void> Log::Settle() const {
  return handle_->handle.Start<void>(Effect::kRead, [log = id()](api::Core& core, OpContext context) {
    if (!core.CheckWritable().ok()) return NothingToSettle();
    return core.deployment().writer().Settle(std::move(context), log);
  });
}

AsyncResult<std::vector<LogEntry>> Log::ReadEntries(Offset start, std::int64_t max_records, std::int64_t max_bytes,
                                                    bool include_trimmed) const {
  return handle_->handle.Call<std::vector<LogEntry>>(Effect::kRead, api::ReadLogEntries, id(), start,
                                                     ReadLimits{max_records, max_bytes}, include_trimmed);
}

AsyncResult<ReadResult> Log::Read(Offset start, ReadLimits limits) const {
  return handle_->handle.Call<ReadResult>(Effect::kRead, api::ReadLog, id(), start, limits, false);
}

AsyncResult<LogEntry> Log::ReadEntry(Offset offset) const {
  return handle_->handle.Call<LogEntry>(Effect::kRead, api::ReadEntryAt, id(), offset, false);
}

AsyncResult<LogEntryHeader> Log::GetEntryMetadata(Offset offset) const {
  return handle_->handle.Call<LogEntryHeader>(Effect::kRead, api::ReadHeaderAt, id(), offset);
}

AsyncResult<std::vector<LogEntryHeader>> Log::GetEntryMetadataRange(Offset start, Offset end) const {
  return handle_->handle.Call<std::vector<LogEntryHeader>>(Effect::kRead, api::ReadHeaders, id(), start, end);
}

AsyncResult<EntryIndex> Log::GetEntryIndex(Offset offset) const {
  return handle_->handle.Call<EntryIndex>(Effect::kRead, api::ReadIndexRecordAt, id(), offset);
}

AsyncResult<std::vector<EntryIndex>> Log::ReadIndexRange(Offset start, Offset end) const {
  return handle_->handle.Call<std::vector<EntryIndex>>(Effect::kRead, api::ReadIndexRecords, id(), start, end);
}

AsyncResult<LogRange> Log::GetRange() const {
  return handle_->handle.Call<LogRange>(Effect::kRead, api::ReadRange, id());
}

AsyncResult<LogOffset> Log::GetFirstOffset(bool include_trimmed) const {
  return handle_->handle.Call<LogOffset>(Effect::kRead, api::ReadFirstOffset, id(), include_trimmed);
}

AsyncResult<LogOffset> Log::GetLastOffset() const {
  return handle_->handle.Call<LogOffset>(Effect::kRead, api::ReadLastOffset, id());
}

AsyncResult<Offset> Log::FindOffsetByTime(std::int64_t timestamp_ms) const {
  return handle_->handle.Call<Offset>(Effect::kRead, api::SearchByTime, id(), timestamp_ms);
}

AsyncResult<Offset> Log::BinarySearchOffset(Offset min, Offset max,
                                            std::function<bool(const LogEntryHeader&)> predicate) const {
  return handle_->handle.Call<Offset>(Effect::kRead, api::SearchByPredicate, id(), min, max, std::move(predicate));
}

AsyncResult<TrimResult> Log::SoftTrim(Offset offset_included) const {
  return handle_->handle.Call<TrimResult>(Effect::kWrite, api::SoftTrimLog, id(), offset_included);
}

AsyncResult<Offset> Log::ComputeRetentionTrimOffset(Offset max_offset, std::int64_t retention_ms,
                                                    std::int64_t retention_bytes) const {
  return handle_->handle.Call<Offset>(Effect::kRead, api::SearchRetentionTrim, id(), max_offset, retention_ms,
                                      retention_bytes);
}

AsyncResult<LogCursor> Log::OpenCursor(std::string name, Offset initial_mark_delete) const {
  return handle_->handle.Call<LogCursor>(Effect::kWrite, api::OpenDurableCursor, handle_, std::move(name),
                                         std::optional<Offset>(initial_mark_delete));
}

AsyncResult<LogCursor> Log::OpenEphemeralCursor(std::string name, Offset initial_read_offset) const {
  return handle_->handle.Call<LogCursor>(Effect::kRead, api::OpenMemoryCursor, handle_, std::move(name),
                                         initial_read_offset);
}

AsyncResult<LogCursor> Log::LoadCursor(std::string name) const {
  return handle_->handle.Call<LogCursor>(Effect::kWrite, api::OpenDurableCursor, handle_, std::move(name),
                                         std::optional<Offset>());
}

AsyncResult<std::vector<LogCursor>> Log::LoadAllCursors() const {
  return handle_->handle.Call<std::vector<LogCursor>>(Effect::kWrite, api::OpenAllCursors, handle_);
}

AsyncResult<std::vector<CursorInfo>> Log::ListCursors() const {
  return handle_->handle.Call<std::vector<CursorInfo>>(Effect::kRead, api::DescribeCursors, id());
}

AsyncResult<void> Log::DeleteCursor(std::string name) const {
  return handle_->handle.Call<void>(Effect::kWrite, api::DeleteNamedCursor, id(), std::move(name));
}

std::int64_t Log::GetMessageCount(Offset start, Offset end) const {
  if (start.value() < 0 || end < start) return -1;
  return handle_->handle.core().logs().Covers(id(), start, end) ? end - start : -1;
}

void Log::CacheIndex(const EntryIndex& index) const {
  const EntryHeader& header = index.header;
  if (header.offset.value() < 0 || header.number_of_records < 1) return;
  if (header.offset > api::kMaxOffset - header.number_of_records) return;
  handle_->handle.core().logs().AddSpan(id(), header.offset, header.end());
}

void Log::InvalidateCache() const {
  handle_->handle.core().logs().DropSpans(id(), Offset(0), api::kMaxOffset);
  InvalidateCache(Offset(0));
}

void Log::InvalidateCache(Offset offset) const {
  api::Core& core = handle_->handle.core();
  core.logs().DropSpans(id(), offset, api::After(offset));
  const api::ScopeGuard guard(handle_->handle.scope());
  if (guard.status().ok() && offset.value() >= 0) core.deployment().reader().Invalidate(id(), offset);
}

void Log::Fence() const { handle_->handle.core().logs().SetFenced(id(), true); }

LogStorage Log::log_storage() const { return api::MakeLogStorage(handle_->handle); }

AsyncResult<void> Log::CloseAsync() const { return handle_->handle.Close({id()}); }

Status Log::Close() const { return CloseAsync().Get(); }

}  // namespace lakestream

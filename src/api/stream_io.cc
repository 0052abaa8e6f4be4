#include "lakestream/stream_io.h"

#include <utility>

#include "api/handles.h"
#include "api/log_reads.h"

namespace lakestream {
namespace api {
namespace {

AsyncResult<WriteResult> Route(const WriterHandle& writer, RoutingKey key, std::int32_t records, Buffer payload,
                               bool validated) {
  const Result<int> partition = writer.layout.ResolvePartition(key);
  if (!partition.ok()) return writer.appender->Refuse(partition.status());
  const LogId log = writer.layout.log_ids()[static_cast<std::size_t>(*partition)];
  return writer.appender->Append<WriteResult>(
      {log, *partition, records, std::move(payload), !validated && writer.binding == Binding::kKafka});
}

Status NotInLayout(LogId log) {
  return InvalidArgument("log is not a partition of this stream").With("log", log.value());
}

}  // namespace

StreamWriter MakeStreamWriter(const Handle& catalog, const StreamLayout& layout, Binding binding,
                              WriteOptions options) {
  const Handle handle = catalog.Child("stream writer");
  auto appender = std::make_shared<Appender>(handle, options, layout.log_count());
  return Access::Make<StreamWriter>(
      std::make_shared<WriterHandle>(WriterHandle{handle, layout, binding, std::move(appender)}));
}

StreamReader MakeStreamReader(const Handle& catalog, const StreamLayout& layout) {
  return Access::Make<StreamReader>(
      std::make_shared<ReaderHandle>(ReaderHandle{catalog.Child("stream reader"), layout}));
}

}  // namespace api

StreamWriter::StreamWriter(std::shared_ptr<api::WriterHandle> handle) : handle_(std::move(handle)) {}

const StreamLayout& StreamWriter::layout() const { return handle_->layout; }

AsyncResult<WriteResult> StreamWriter::Write(RoutingKey key, std::int32_t number_of_records, Buffer payload) const {
  return api::Route(*handle_, key, number_of_records, std::move(payload), false);
}

AsyncResult<WriteResult> StreamWriter::Write(RoutingKey key, std::string_view payload) const {
  return Write(key, 1, Buffer::CopyOf(payload));
}

AsyncResult<WriteResult> StreamWriter::Write(RoutingKey key, const kafka::RecordBatch& batch) const {
  return api::Route(*handle_, key, batch.number_of_records(), batch.payload(), true);
}

AsyncResult<void> StreamWriter::Flush() const { return handle_->appender->Flush(); }

AsyncResult<void> StreamWriter::CloseAsync() const { return handle_->handle.Close(layout().log_ids()); }

Status StreamWriter::Close() const { return CloseAsync().Get(); }

StreamReader::StreamReader(std::shared_ptr<api::ReaderHandle> handle) : handle_(std::move(handle)) {}

const StreamLayout& StreamReader::layout() const { return handle_->layout; }

AsyncResult<ReadResult> StreamReader::Read(LogId log, Offset start, ReadLimits limits) const {
  if (!layout().PartitionOf(log)) return handle_->handle.Fail<ReadResult>(api::NotInLayout(log));
  return handle_->handle.Call<ReadResult>(api::Effect::kRead, api::ReadLog, log, start, limits, false);
}

AsyncResult<std::vector<Result<ReadResult>>> StreamReader::ReadMany(std::vector<LogReadRequest> requests,
                                                                    ReadLimits limits) const {
  using Results = std::vector<Result<ReadResult>>;
  for (const LogReadRequest& request : requests) {
    if (!layout().PartitionOf(request.log)) return handle_->handle.Fail<Results>(api::NotInLayout(request.log));
  }
  return handle_->handle.Call<Results>(api::Effect::kRead, api::ReadLogs, std::move(requests), limits,
                                       api::LogView::kLog);
}

Status StreamReader::Close() const { return handle_->handle.Close({}).Get(); }

}  // namespace lakestream

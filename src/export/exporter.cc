#include "export/exporter.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/try.h"
#include "export/block_reader.h"
#include "export/export_file.h"
#include "export/header_screen.h"
#include "export/infer/schema_inference.h"
#include "export/stream_scanner.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

constexpr std::int64_t kSampleRecords = 50'000;
constexpr std::int64_t kMinSampleRecordsPerPartition = 1'000;
constexpr std::size_t kSampleBytes = std::size_t{2} << 20;
// Those that were exported in full still apply to records that arrive late.
constexpr std::size_t kHeaderChangesKept = 100;

Status StreamWasDropped(const std::string& stream) { return NotFound("the stream was dropped").With("stream", stream); }

}  // namespace

Exporter::Exporter(Runtime& runtime, const StreamCatalog& catalog, ObjectStore& store, ExporterOptions options)
    : runtime_(runtime),
      catalog_(catalog),
      storage_(catalog.log_storage()),
      store_(store),
      options_(std::move(options)) {}

const TableSchema* Exporter::schema() const {
  return folder_ && folder_->checkpoint ? &folder_->checkpoint->schema : nullptr;
}

Status Exporter::ExportAvailable() {
  for (;;) {
    const Status status = TryExport();
    if (status.ok()) return status;
    const std::int64_t contested = folder_ ? folder_->next_file : 0;
    folder_.reset();
    if (status.code() == StatusCode::kFenced) return StreamWasDropped(options_.stream);
    if (status.code() != StatusCode::kAlreadyExists) return status;
    // Another exporter committed first: continue from its checkpoint.
    LS_ASSIGN(folder_, Wait(LoadExportFolder(OpContext(), store_)));
    if (folder_->next_file <= contested) return status;
    if (ShouldStop()) return OkStatus();
  }
}

Result<StreamMetadata> Exporter::LoadPinnedStream() {
  Result<StreamMetadata> stream = catalog_.LoadStream(options_.stream).Get();
  const bool gone = stream.ok() ? stream->logs.front() != first_log_ : stream.status().code() == StatusCode::kNotFound;
  if (first_log_ && gone) return StreamWasDropped(options_.stream);
  if (stream.ok()) first_log_ = stream->logs.front();
  return stream;
}

Status Exporter::TryExport() {
  // The folder first: another exporter may be ahead of a stream definition or a range that was read before it.
  if (!folder_) {
    LS_ASSIGN(folder_, Wait(LoadExportFolder(OpContext(), store_)));
  }
  LS_ASSIGN(const StreamMetadata stream, LoadPinnedStream());
  LS_ASSIGN(const Binding binding, stream.binding());
  LS_ASSIGN(const std::vector<Result<LogRange>> found, storage_.GetRanges(stream.logs).Get());
  std::vector<LogRange> ranges;
  for (const Result<LogRange>& range : found) {
    LS_TRY(range.status());
    ranges.push_back(*range);
  }
  LS_ASSIGN(ExportCheckpoint checkpoint, StartingPoint(stream, ranges));
  if (!folder_->checkpoint) {
    LS_ASSIGN(std::optional<TableSchema> schema, ChooseSchema(binding, checkpoint.partitions, ranges));
    if (!schema) {
      totals_.awaits_data = std::ranges::any_of(ranges, [](const LogRange& r) { return r.first < r.end; });
      return OkStatus();
    }
    checkpoint.schema = *std::move(schema);
  }
  return CopyRecords(binding, std::move(checkpoint), ranges);
}

Result<ExportCheckpoint> Exporter::StartingPoint(const StreamMetadata& stream,
                                                 const std::vector<LogRange>& ranges) const {
  const bool resuming = folder_->checkpoint.has_value();
  ExportCheckpoint checkpoint =
      resuming ? *folder_->checkpoint : ExportCheckpoint{options_.deployment_id, stream.id.ToString(), {}, {}};
  std::vector<PartitionProgress>& partitions = checkpoint.partitions;
  if (resuming) {
    if (checkpoint.deployment_id != options_.deployment_id || checkpoint.stream != stream.id.ToString() ||
        partitions.front().log != stream.logs.front()) {
      return InvalidArgument(
                 "the destination holds an export of another stream, or of an earlier stream with this name; "
                 "choose a new folder")
          .With("exported_stream", checkpoint.stream)
          .With("exported_deployment", checkpoint.deployment_id);
    }
    LS_TRY(ConfirmExistingSchema(options_.schema, &checkpoint.schema));
  }
  for (std::size_t p = 0; p < partitions.size(); ++p) {
    if (p >= stream.logs.size() || partitions[p].log != stream.logs[p] || partitions[p].next > ranges[p].end) {
      return LogDivergedFromExport(p, partitions[p].next);
    }
  }
  if (partitions.size() == 1 && stream.logs.size() > 1) {
    // Positions are timestamps from now on. Header lines that were not exported yet will be found again.
    const bool changed = checkpoint.header_changes.Covers(partitions.front().next.value() - 1);
    checkpoint.header_changes = HeaderChanges();
    if (changed) checkpoint.header_changes.AddOtherHeader(std::numeric_limits<std::int64_t>::min());
  }
  // What was trimmed before the export began is not a gap in it.
  for (std::size_t p = partitions.size(); p < stream.logs.size(); ++p) {
    partitions.push_back(PartitionProgress{stream.logs[p], resuming ? Offset(0) : ranges[p].first, 0});
  }
  return checkpoint;
}

Result<std::optional<TableSchema>> Exporter::ChooseSchema(Binding binding, const std::vector<PartitionProgress>& start,
                                                          std::vector<LogRange> ranges) const {
  const SchemaRequest& request = options_.schema;
  TableSchema untyped;
  untyped.format = request.format.value_or(ValueFormat::kBinary);
  if (untyped.format != ValueFormat::kCsv && untyped.format != ValueFormat::kJson) {
    return std::optional<TableSchema>(std::move(untyped));
  }
  const std::int64_t filled = std::ranges::count_if(ranges, [](const LogRange& r) { return r.first < r.end; });
  const std::int64_t quota =
      std::max(kSampleRecords / std::max<std::int64_t>(filled, 1), kMinSampleRecordsPerPartition);
  for (LogRange& range : ranges) {
    if (range.end - range.first <= quota) continue;
    range.cumulative_size = range.cumulative_size / range.end.value() * (range.first.value() + quota);
    range.end = range.first + quota;
  }
  StreamScanner scanner(storage_, binding, ScanOrder::kByPartition, start, ranges);
  StreamSample sample{ranges.size() > 1, {}};
  for (std::size_t bytes = 0; std::ssize(sample.records) < kSampleRecords && bytes < kSampleBytes;) {
    LS_ASSIGN(const bool more, scanner.Next());
    if (!more) break;
    const kafka::Record& record = scanner.record();
    if (!record.value) continue;
    sample.records.push_back({scanner.partition(), record.offset, record.timestamp_ms, std::string(*record.value)});
    bytes += record.value->size();
  }
  std::ranges::stable_sort(sample.records, {}, &SampledRecord::partition);
  LS_ASSIGN(std::optional<TableSchema> schema, InferTableSchema(request, sample));
  const auto fills_quota = [quota](const LogRange& range) { return range.end - range.first == quota; };
  if (!schema && std::ranges::any_of(ranges, fills_quota)) {
    return InvalidArgument("the first records of the stream have no fields to infer columns from; export them as text");
  }
  return schema;
}

Status Exporter::CopyRecords(Binding binding, ExportCheckpoint checkpoint, const std::vector<LogRange>& ranges) {
  // Only a survey finds the end of an open header change. Otherwise the records are almost always read just once.
  if (!checkpoint.header_changes.open()) {
    HeaderScreen screen(checkpoint, !folder_->checkpoint);
    const std::int64_t next_file = folder_->next_file;
    Status status = WriteFiles(binding, screen, checkpoint, ranges);
    if (!screen.met_unknown_header()) return status;
    if (folder_->next_file != next_file) checkpoint = *folder_->checkpoint;
  }
  std::optional<std::int64_t> late_header_ms;
  {
    StreamScanner scanner(storage_, binding, ScanOrder::kFastest, checkpoint.partitions, ranges);
    LS_ASSIGN(late_header_ms, SurveyHeaderLines(scanner, &checkpoint));
  }
  if (late_header_ms) totals_.late_header_ms = late_header_ms;
  HeaderScreen screen(checkpoint, !folder_->checkpoint);
  return WriteFiles(binding, screen, std::move(checkpoint), ranges);
}

Status Exporter::WriteFiles(Binding binding, HeaderScreen& screen, ExportCheckpoint checkpoint,
                            const std::vector<LogRange>& ranges) {
  StreamScanner scanner(storage_, binding, ScanOrder::kFastest, checkpoint.partitions, ranges);
  BlockReader blocks(runtime_, scanner, screen, checkpoint.schema, [this] { return ShouldStop(); });
  const std::int64_t trimmed_before = totals_.trimmed;
  std::int64_t earlier_gap = 0;
  for (std::size_t p = 0; p < ranges.size(); ++p) {
    earlier_gap += std::max<std::int64_t>(ranges[p].first - checkpoint.partitions[p].next, 0);
  }
  // The records read before an error are still committed: after a drop they exist nowhere else.
  while (!blocks.done()) {
    ExportFile file(runtime_, store_, folder_->next_file, options_.file_bytes);
    std::int64_t trimmed = 0;
    while (!blocks.done() && !file.full()) {
      LS_ASSIGN(const bool oversized, blocks.NextIsOversized());
      if (!file.Accepts(oversized)) break;
      LS_ASSIGN(BlockReader::Block block, blocks.Next());
      LS_TRY(file.Append(std::move(block.rows)));
      checkpoint.partitions = std::move(block.progress);
      trimmed = block.trimmed;
    }
    // The first file is written even without rows, so that the folder has a schema and opens as a table.
    if (file.counts().rows == 0 && (folder_->checkpoint || !blocks.read_error().ok())) break;
    if (blocks.done() && blocks.read_error().ok() && !ShouldStop())
      checkpoint.header_changes.KeepLast(kHeaderChangesKept);
    LS_ASSIGN(const std::int64_t bytes, file.Commit(checkpoint));
    if (!folder_->checkpoint) totals_.created_schema = checkpoint.schema;
    folder_ = ExportFolderState{folder_->next_file + 1, checkpoint};
    totals_.counts += file.counts();
    totals_.files += 1;
    totals_.bytes += bytes;
    totals_.trimmed = trimmed_before + trimmed;
  }
  totals_.missed += std::max<std::int64_t>(scanner.trimmed() - earlier_gap, 0);
  return blocks.read_error();
}

}  // namespace lakestream

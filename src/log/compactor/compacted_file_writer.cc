#include "log/compactor/compacted_file_writer.h"

#include <optional>
#include <utility>

#include "base/try.h"
#include "format/companion_writer.h"
#include "format/file_index.h"
#include "parquet/writer/parquet_writer.h"

namespace lakestream {

namespace {

constexpr std::size_t kCodecSampleBytes = std::size_t{256} << 10;

/// Compresses the sample page by page, as the file would be.
Result<bool> IsWorthCompressing(std::string_view sample, const ParquetWriterOptions& options, double min_saving) {
  const auto page_bytes = static_cast<std::size_t>(options.page_bytes);
  std::string compressed;
  for (std::size_t at = 0; at < sample.size(); at += page_bytes) {
    LS_TRY(Compress(options.compression, AsBytes(sample.substr(at, page_bytes)), &compressed));
  }
  return static_cast<double>(compressed.size()) <= static_cast<double>(sample.size()) * (1 - min_saving);
}

}  // namespace

struct CompactedFileWriter::Rows {
  /// The first rows, which wait until the codec is chosen.
  struct Sample {
    ParquetWriterOptions options;
    double min_saving = 0;
    std::string payloads;
    std::vector<std::size_t> sizes;
  };

  std::unique_ptr<ParquetWriter> file;
  CompanionWriter companion;
  std::optional<Sample> sample;

  Status AddPayload(ByteSpan payload) {
    if (!sample) return file->Add(payload);
    const std::size_t room = kCodecSampleBytes - sample->payloads.size();
    sample->payloads += AsText(payload).substr(0, room);
    if (payload.size() < room && sample->sizes.size() < kCodecSampleBytes) {
      sample->sizes.push_back(payload.size());
      return OkStatus();
    }
    LS_TRY(ChooseCodec());
    return file->Add(payload);
  }
  Status ChooseCodec() {
    Sample first = *std::exchange(sample, std::nullopt);
    LS_ASSIGN(const bool compress, IsWorthCompressing(first.payloads, first.options, first.min_saving));
    if (!compress) {
      first.options.compression = Compression::kNone;
      LS_ASSIGN(file, ParquetWriter::Open(first.options));
    }
    ByteSpan rest = AsBytes(first.payloads);
    for (const std::size_t size : first.sizes) {
      LS_TRY(file->Add(rest.first(size)));
      rest = rest.subspan(size);
    }
    return OkStatus();
  }

  Status Add(const std::vector<LogEntry>& entries) {
    for (const LogEntry& entry : entries) {
      LS_TRY(companion.Add(entry.header));
      LS_TRY(AddPayload(entry.payload.span()));
    }
    return OkStatus();
  }
  Status Finish() {
    if (sample) LS_TRY(ChooseCodec());
    LS_TRY(file->Finish());
    return companion.Finish();
  }
};

CompactedFileWriter::CompactedFileWriter(Runtime& runtime, FileUploads& uploads, const Options& options,
                                         const LogHome& home, std::string name, std::shared_ptr<Rows> rows)
    : runtime_(runtime),
      uploads_(uploads),
      options_(options),
      name_(std::move(name)),
      file_(std::make_shared<FileUploads::File>()),
      rows_(std::move(rows)) {
  file_->key = home.directory + "/" + name_;
  file_->companion_key = home.directory + "/" + CompanionNameOf(name_);
}

CompactedFileWriter::~CompactedFileWriter() = default;

Result<std::unique_ptr<CompactedFileWriter>> CompactedFileWriter::Open(Runtime& runtime, FileUploads& uploads,
                                                                       const Options& options, const LogHome& home,
                                                                       std::string name) {
  ParquetWriterOptions parquet;
  parquet.record_name = home.record_name;
  parquet.entry_serde_type = home.entry_serde_type;
  parquet.row_metadata = CompanionNameOf(name);
  parquet.compression = options.compression;
  parquet.zstd_level = options.zstd_level;
  auto rows = std::make_shared<Rows>();
  LS_ASSIGN(rows->file, ParquetWriter::Open(parquet));
  if (options.min_compression_saving > 0) rows->sample = Rows::Sample{parquet, options.min_compression_saving, {}, {}};
  return std::unique_ptr<CompactedFileWriter>(
      new CompactedFileWriter(runtime, uploads, options, home, std::move(name), std::move(rows)));
}

Task<Status> CompactedFileWriter::Add(OpContext context, std::vector<LogEntry> entries) {
  if (entries.empty()) co_return OkStatus();
  auto add = [rows = rows_, entries = std::move(entries)]() -> Status { return rows->Add(entries); };
  Task<Status> adding = RunBlocking(runtime_, std::move(add));
  LS_CO_TRY(co_await adding);
  if (rows_->sample || std::cmp_less(rows_->file->output_bytes(), options_.part_bytes)) co_return OkStatus();
  Buffer part = rows_->file->TakeOutput();
  bytes_ += static_cast<std::int64_t>(part.size());
  co_return co_await uploads_.SendPart(std::move(context), file_, std::move(part));
}

Task<Result<Future<Status>>> CompactedFileWriter::Finish(OpContext context) {
  auto finish = [rows = rows_]() -> Status { return rows->Finish(); };
  Task<Status> finishing = RunBlocking(runtime_, std::move(finish));
  LS_CO_TRY(co_await finishing);
  Buffer rest = rows_->file->TakeOutput();
  Buffer companion(rows_->companion.Take());
  bytes_ += static_cast<std::int64_t>(rest.size() + companion.size());
  co_return co_await uploads_.Finish(std::move(context), file_, std::move(rest), std::move(companion));
}

Task<void> CompactedFileWriter::Abandon(OpContext context) { return uploads_.Abandon(std::move(context), file_); }

}  // namespace lakestream

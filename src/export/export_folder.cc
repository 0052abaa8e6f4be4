#include "export/export_folder.h"

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "export/export_file.h"
#include "objstore/iterator.h"
#include "parquet/thrift_reader.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

constexpr std::string_view kFilePrefix = "part-";
constexpr std::size_t kFileNumberDigits = 10;
constexpr int kListPageSize = 10000;
constexpr std::uint64_t kFooterSuffixBytes = 8;  // the footer's length and "PAR1"
constexpr std::uint64_t kMaxExportFooterBytes = std::uint64_t{64} << 20;

std::string ExportFileName(std::int64_t number) {
  const std::string digits = std::to_string(number);
  const std::string padding(kFileNumberDigits - std::min(digits.size(), kFileNumberDigits), '0');
  return std::string(kFilePrefix) + padding + digits + ".parquet";
}

std::optional<std::int64_t> ParseExportFileName(std::string_view key) {
  if (!key.starts_with(kFilePrefix)) return std::nullopt;
  const auto number = LeadingNumber<std::int64_t>(key.substr(kFilePrefix.size()), -1);
  if (number < 0 || key != ExportFileName(number)) return std::nullopt;
  return number;
}

struct NumberedFile {
  std::int64_t number = -1;
  std::uint64_t size = 0;
};

/// The file with the highest number whose name sorts after `start_after`; number -1 if there is none.
Task<Result<NumberedFile>> FindLastFile(OpContext context, ObjectStore& store, std::string start_after) {
  NumberedFile last;
  const std::string prefix(kFilePrefix);
  LS_CO_FOR_EACH(const ObjectInfo& object, IterateObjects(store, context, prefix, start_after, kListPageSize)) {
    const std::optional<std::int64_t> number = ParseExportFileName(object.key);
    if (number && *number > last.number) last = NumberedFile{*number, object.size};
  }
  co_return last;
}

/// Query engines would read other files as part of the table. They skip names that start with "." or "_".
Task<Status> CheckNoOtherFiles(OpContext context, ObjectStore& store) {
  LS_CO_FOR_EACH(const ObjectInfo& object, IterateObjects(store, context)) {
    if (object.key.starts_with('.') || object.key.starts_with('_') || ParseExportFileName(object.key)) continue;
    co_return InvalidArgument(
        "the destination is not empty and holds no export; choose a new or empty folder, or pass --iceberg for a "
        "table")
        .With("found", object.key);
  }
  co_return OkStatus();
}

Result<ExportCheckpoint> FindCheckpointInFooter(ByteSpan footer, const std::string& key, std::uint64_t base) {
  constexpr std::int32_t kKeyValueMetadata = 5;
  ThriftReader reader(footer, key, base);
  std::optional<std::string_view> checkpoint;
  const auto read_pair = [&]() -> Status {
    std::string_view name;
    std::string_view value;
    LS_TRY(reader.ReadStruct("key_value_metadata", [&](ThriftField field) {
      if (field.id != 1 && field.id != 2) return reader.Skip(field, "key_value_metadata");
      return reader.ReadBinary(field, "key_value_metadata", field.id == 1 ? &name : &value);
    }));
    if (name == kExportCheckpointKey) checkpoint = value;
    return OkStatus();
  };
  LS_TRY(reader.ReadStruct("footer", [&](ThriftField field) {
    if (field.id != kKeyValueMetadata) return reader.Skip(field, "footer");
    return reader.ReadList(field, "key_value_metadata", ThriftType::kStruct, read_pair);
  }));
  if (checkpoint) return DecodeExportCheckpoint(*checkpoint, key);
  return InvalidArgument("the last file in the destination was not written by export; choose a new or empty folder")
      .With("object", key);
}

Task<Result<ExportCheckpoint>> ReadCheckpoint(OpContext context, ObjectStore& store, NumberedFile file) {
  const std::string key = ExportFileName(file.number);
  const Status damaged = Corrupt(
                             "the last file of the export is not a complete Parquet file; move it out of the folder to "
                             "export again those of its records that the stream still has")
                             .With("object", key);
  if (file.size < kFooterSuffixBytes) co_return damaged;
  const ByteRange suffix_range{file.size - kFooterSuffixBytes, kFooterSuffixBytes};
  LS_CO_ASSIGN(const Buffer suffix, co_await store.Get(context, key, suffix_range));
  if (suffix.size() != kFooterSuffixBytes || !suffix.text().ends_with("PAR1")) co_return damaged;
  std::uint64_t length = 0;
  for (int i = 3; i >= 0; --i) length = length << 8 | suffix.data()[i];
  if (length > std::min(suffix_range.offset, kMaxExportFooterBytes)) co_return damaged;
  const ByteRange footer_range{suffix_range.offset - length, length};
  LS_CO_ASSIGN(const Buffer footer, co_await store.Get(context, key, footer_range));
  co_return FindCheckpointInFooter(footer.span(), key, footer_range.offset);
}

Task<Result<ExportState>> ReadFolderState(OpContext context, ObjectStore& store) {
  LS_CO_ASSIGN(const NumberedFile last, co_await FindLastFile(context, store, std::string()));
  ExportState state;
  state.commits = last.number + 1;
  if (last.number < 0) {
    LS_CO_TRY(co_await CheckNoOtherFiles(context, store));
    co_return state;
  }
  LS_CO_ASSIGN(state.checkpoint, co_await ReadCheckpoint(context, store, last));
  co_return state;
}

Task<Status> CommitExportFile(OpContext context, ObjectStore& store, ObjectUpload& upload, std::int64_t number) {
  // The number alone would be free again if another exporter had moved on and the user had deleted old files.
  LS_CO_ASSIGN(const NumberedFile later, co_await FindLastFile(context, store, ExportFileName(number)));
  if (later.number > number) co_return AlreadyExists("another exporter has committed a later file");
  co_return co_await upload.Complete(context);
}

class FolderBatch final : public ExportBatch {
 public:
  FolderBatch(Runtime& runtime, ObjectStore& store, std::int64_t number, std::int64_t file_bytes)
      : store_(store), number_(number), file_(runtime, OpContext(), store, ExportFileName(number), file_bytes) {}

  Status Append(RowBlock block) override { return file_.Append(std::move(block)); }
  bool full() const override { return file_.full(); }
  bool Accepts(bool oversized) const override { return file_.Accepts(oversized); }

  Result<Written> Commit(const ExportCheckpoint& checkpoint, std::int64_t /*missing*/) override {
    const auto publish = [this](ObjectUpload& upload) {
      return CommitExportFile(OpContext(), store_, upload, number_);
    };
    LS_ASSIGN(const FileStats stats, file_.Commit(kExportCheckpointKey, EncodeExportCheckpoint(checkpoint), publish));
    return Written{1, stats.bytes};
  }

 private:
  ObjectStore& store_;
  const std::int64_t number_;
  ExportFile file_;
};

}  // namespace

Result<ExportState> ExportFolder::Load() {
  Result<ExportState> state = Wait(ReadFolderState(OpContext(), store_));
  // One bad response must not be reported as damage.
  if (state.status().code() == StatusCode::kCorrupt) state = Wait(ReadFolderState(OpContext(), store_));
  return state;
}

std::unique_ptr<ExportBatch> ExportFolder::StartBatch(const ExportState& state, const ExportCheckpoint& /*start*/) {
  return std::make_unique<FolderBatch>(runtime_, store_, state.commits, file_bytes_);
}

}  // namespace lakestream

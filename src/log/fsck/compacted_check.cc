#include "log/fsck/compacted_check.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "format/cleaning_record.h"
#include "format/compaction_record.h"
#include "log/gc/adopted_files.h"
#include "log/gc/object_names.h"
#include "log/gc/segment_references.h"
#include "format/file_index.h"
#include "format/index_key.h"
#include "model/read_plan.h"

namespace lakestream {

namespace {

/// Rows that are read at once.
constexpr std::int64_t kRowsAtOnce = 10'000;
constexpr std::int64_t kRowBytesAtOnce = std::int64_t{8} << 20;

/// Whether a compactor of this project wrote an object of this name: {namespace}/{stream}/lks-{uuid}.parquet or .index.
bool IsOwnName(std::string_view key) {
  const std::size_t slash = key.rfind('/');
  if (slash == std::string_view::npos) return false;
  const std::string_view name = key.substr(slash + 1);
  if (LogOfSegment(name)) return true;
  return name.starts_with("lks-") && (name.ends_with(".parquet") || name.ends_with(".index"));
}

void MarkFile(FsckJob& job, const std::string& path) {
  job.compacted_names.Mark(path);
  job.compacted_names.Mark(CompanionNameOf(path));
}

Task<Status> CheckRows(FsckJob& job, const CompactedPlace& place, CompanionPtr rows, CompactedTailPtr tail) {
  Offset wanted = rows->start();
  while (wanted < rows->end()) {
    model::ReadAllowance allowance(kRowsAtOnce, kRowBytesAtOnce);
    const model::RowRange range = model::PlanRows(*rows, wanted, allowance);
    Task<Result<std::vector<Buffer>>> read = job.compacted_files.Payloads(job.context, place.path, rows, tail, range);
    LS_CO_ASSIGN(const std::vector<Buffer> payloads, co_await read);
    for (const Buffer& payload : payloads) job.totals.bytes_read += payload.size();
    wanted = rows->HeaderOf(range.first + range.count - 1).end();
    job.ShowProgress();
  }
  co_return OkStatus();
}

/// What is wrong with one file of a record.
struct FileLook {
  Status mismatch;
  Status damaged;  ///< of its rows; only with `deep`
  CompanionPtr rows;  ///< null where they cannot be read
};

/// The record's own sizes do not tell where a file in its middle begins.
Status CheckSizesGoOn(const Companion& before, const Companion& rows) {
  const std::int64_t expected = before.HeaderOf(before.rows() - 1).cumulative_size;
  const LogEntryHeader first = rows.HeaderOf(0);
  if (first.cumulative_size - first.entry_size == expected) return OkStatus();
  return Corrupt("a companion's cumulative sizes do not continue from the previous companion").With("expected", expected);
}

/// `before`: the rows of the record's file before, or null.
Task<FileLook> LookAtFile(FsckJob& job, LogId log, IndexRecordPtr record, std::size_t i, CompanionPtr before) {
  FileLook looked;
  Task<Result<CompactedPlace>> find = job.compacted_files.Find(job.context, log, record, i);
  const Result<CompactedPlace> place = co_await find;
  looked.mismatch = place.status();
  if (place.status().code() == StatusCode::kNotFound) {
    // Whether it is damage that the log has no stream is told with its registration.
    looked.mismatch = OkStatus();
    if (i == 0) job.Report(Finding(FindingKind::kUncheckedFiles).With("record", record->key).With("log", log.value()));
  }
  if (!place.ok()) co_return looked;
  MarkFile(job, place->path);
  Task<Result<CompanionPtr>> read_rows = job.compacted_files.Rows(job.context, record, i, place->path);
  const Result<CompanionPtr> rows = co_await read_rows;
  Task<Result<CompactedTailPtr>> read_tail = job.compacted_files.Tail(job.context, *place);
  const Result<CompactedTailPtr> tail = co_await read_tail;
  for (const Status& status : {rows.status(), tail.status()}) {
    if (looked.mismatch.ok()) looked.mismatch = status;
  }
  if (!looked.mismatch.ok()) co_return looked;
  if (!std::cmp_equal((*tail)->file.rows(), (*rows)->rows())) {
    looked.mismatch = Corrupt("a compacted file and its companion have different row counts")
                          .With("object", place->path)
                          .With("rows", (*tail)->file.rows())
                          .With("companion_rows", (*rows)->rows());
    co_return looked;
  }
  looked.rows = *rows;
  if (before) looked.mismatch = CheckSizesGoOn(*before, **rows);
  if (job.options.deep) {
    Task<Status> check = CheckRows(job, *place, *rows, *tail);
    looked.damaged = co_await check;
  }
  co_return looked;
}

bool SaysOfTheObject(StatusCode code) {
  return code == StatusCode::kCorrupt || code == StatusCode::kUnimplemented || code == StatusCode::kResourceExhausted;
}

Finding OfFile(FindingKind kind, LogId log, const IndexRecord& record, std::size_t i, Offset to, std::string_view why) {
  return Finding(kind)
      .With("record", record.key)
      .With("object", record.files->files[i].name)
      .With("log", log.value())
      .With("from", record.files->BaseOffset(i, record.span.start).value())
      .With("to", to.value())
      .With("why", why);
}

/// Tells what is wrong with a file, where the record that names it still stands.
Task<Status> ReportFile(FsckJob& job, LogId log, IndexRecordPtr record, std::int64_t version, std::size_t i,
                        FileLook looked) {
  const Status why = looked.mismatch.ok() ? looked.damaged : looked.mismatch;
  const bool missing = why.code() == StatusCode::kNotFound;
  if (!missing && !SaysOfTheObject(why.code())) co_return why;
  FindingKind kind = looked.mismatch.ok() ? FindingKind::kDamagedObject : FindingKind::kSectionMismatch;
  if (missing) kind = FindingKind::kMissingObject;
  const Offset end = record->files->files[i].last_offset + 1;
  Task<Status> report =
      job.ReportOfEntries(OfFile(kind, log, *record, i, end, why.message()), log, record->key, version, end);
  co_return co_await report;
}

/// A compaction leaves out what is trimmed, and nothing else.
Task<Status> CheckLeftOut(FsckJob& job, LogId log, IndexRecordPtr record, std::int64_t version, Offset first_row) {
  Task<Result<std::optional<Offset>>> look = job.MarkerBeside(log, record->key, version);
  LS_CO_ASSIGN(const std::optional<Offset> marker, co_await look);
  if (!marker || first_row <= *marker) co_return OkStatus();
  job.Report(OfFile(FindingKind::kSectionMismatch, log, *record, 0, first_row,
                    "a compacted file omits an entry that is not trimmed"));
  co_return OkStatus();
}

Task<Result<bool>> IsThere(FsckJob& job, std::string key) {
  if (job.compacted_names.Mark(key)) co_return true;
  const Result<ObjectInfo> head = co_await job.compacted.Head(job.context, std::move(key));
  if (head.status().code() == StatusCode::kNotFound) co_return false;
  LS_CO_TRY(head.status());
  co_return true;
}

/// What cannot be read is told with its record.
Task<Status> MarkRecord(FsckJob& job, const MetadataRecord& stored) {
  const std::optional<LogId> log = LogOfCompactionRecordKey(stored.key);
  if (!log) co_return OkStatus();
  const Result<CompactionRecord> record = DecodeCompactionRecord(stored.value.text(), *log);
  if (!record.ok()) co_return OkStatus();
  const std::vector<std::string> files = FilesOf(*record);
  if (files.empty()) co_return OkStatus();
  Task<Result<LogHome>> find = job.homes.Find(job.context, *log);
  const Result<LogHome> home = co_await find;
  if (home.status().code() == StatusCode::kNotFound || SaysOfTheObject(home.status().code())) co_return OkStatus();
  LS_CO_TRY(home.status());
  const auto* const installing = std::get_if<CompactionInstalling>(&record->state);
  for (const std::string& file : files) {
    const std::string path = home->directory + "/" + file;
    MarkFile(job, path);
    if (installing == nullptr) continue;
    for (const std::string& key : {path, CompanionNameOf(path)}) {
      Task<Result<bool>> look = IsThere(job, key);
      LS_CO_ASSIGN(const bool there, co_await look);
      if (there) continue;
      Finding finding(FindingKind::kMissingObject);
      finding.With("record", stored.key).With("object", key).With("log", log->value());
      Task<Status> report = job.ReportOfEntries(std::move(finding), *log, stored.key, stored.version, installing->range.end);
      LS_CO_TRY(co_await report);
    }
  }
  co_return OkStatus();
}

}  // namespace

Task<Status> ListCompacted(FsckJob& job) {
  std::optional<std::string> after = "";
  while (after) {
    Task<Result<std::vector<ObjectInfo>>> next = job.NextObjects(job.compacted, &after);
    LS_CO_ASSIGN(const std::vector<ObjectInfo> objects, co_await next);
    for (const ObjectInfo& info : objects) job.compacted_names.Add(info.key);
    job.totals.compacted_objects += objects.size();
  }
  job.compacted_names.Seal();
  co_return OkStatus();
}

Task<Status> MarkCompacting(FsckJob& job) {
  const KeyBounds bounds = CompactionRecordKeys();
  KeyRange range;
  range.from = bounds.first;
  range.to = bounds.end;
  std::optional<std::string> cursor = "";
  while (cursor) {
    Task<Result<std::vector<MetadataRecord>>> next = job.NextPage(range, &cursor);
    LS_CO_ASSIGN(const std::vector<MetadataRecord> records, co_await next);
    for (const MetadataRecord& record : records) {
      Task<Status> mark = MarkRecord(job, record);
      LS_CO_TRY(co_await mark);
    }
  }
  co_return OkStatus();
}

Task<Status> CheckCompactedRecord(FsckJob& job, MetadataRecord stored) {
  LS_CO_ASSIGN(const IndexRecordPtr record, DecodeIndexRecord(stored));
  LS_CO_ASSIGN(const IndexKey key, IndexKey::Decode(stored.key));
  LS_CO_TRY(record->files.status());
  CompanionPtr before;
  for (std::size_t i = 0; i < record->files->files.size(); ++i) {
    Task<FileLook> look = LookAtFile(job, key.log, record, i, before);
    FileLook looked = co_await look;
    // One bad response must not be reported as damage.
    if (SaysOfTheObject(looked.mismatch.code()) || SaysOfTheObject(looked.damaged.code())) {
      looked = co_await LookAtFile(job, key.log, record, i, before);
    }
    before = looked.rows;
    if (i == 0 && looked.rows && looked.rows->start() > record->span.start) {
      Task<Status> left_out = CheckLeftOut(job, key.log, record, stored.version, looked.rows->start());
      LS_CO_TRY(co_await left_out);
    }
    if (looked.mismatch.ok() && looked.damaged.ok()) continue;
    Task<Status> report = ReportFile(job, key.log, record, stored.version, i, std::move(looked));
    LS_CO_TRY(co_await report);
  }
  co_return OkStatus();
}

Task<Status> ReportUnnamedCompacted(FsckJob& job) {
  if (job.compacted_names.AllNamed()) co_return OkStatus();
  const DeploymentTimes& times = job.options.times;
  AdoptedFiles adopted(job.runtime, job.meta);
  std::optional<std::string> after = "";
  while (after) {
    Task<Result<std::vector<ObjectInfo>>> next = job.NextObjects(job.compacted, &after);
    LS_CO_ASSIGN(const std::vector<ObjectInfo> objects, co_await next);
    LS_CO_TRY(co_await adopted.Learn(job.context, objects));
    LS_CO_ASSIGN(const std::vector<std::uint64_t> segments, co_await FindReferencedSegments(job.meta, job.context, objects));
    const WallTime now = job.runtime.clock.Wall();
    for (const ObjectInfo& info : objects) {
      const std::optional<std::uint64_t> reference = adopted.ReferenceOf(ObjectRoot::kCompacted, info.key);
      if (reference && std::ranges::binary_search(segments, *reference)) continue;
      if (!job.compacted_names.Holds(info.key) || job.compacted_names.Named(info.key)) continue;
      const Duration age = now - info.modified;
      FindingKind kind = FindingKind::kForeignObject;
      if (IsOwnName(info.key) || (reference && StreamOfUrsaFile(info.key))) {
        kind = age < times.grace ? FindingKind::kYoungObjectInNoIndex : FindingKind::kObjectInNoIndex;
      }
      job.Report(Finding(kind)
                     .With("object", info.key)
                     .With("root", "compacted")
                     .With("bytes", static_cast<std::int64_t>(info.size))
                     .With("age_s", age / std::chrono::seconds(1)));
    }
  }
  co_return OkStatus();
}

}  // namespace lakestream

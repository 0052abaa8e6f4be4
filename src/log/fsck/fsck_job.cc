#include "log/fsck/fsck_job.h"

#include "format/collection_records.h"
#include "format/log_records.h"

namespace lakestream {

Offset MarkerOf(const ReadAnswer& answer) {
  if (!answer) return Offset(0);
  const Result<Offset> marker = DecodeTrimMarker(answer->value.text(), answer->key);
  return marker.ok() ? *marker : Offset(0);
}

Task<Result<std::vector<MetadataRecord>>> FsckJob::NextPage(KeyRange range, std::optional<std::string>* cursor) {
  constexpr int kRecordsPerPage = 1000;
  LS_CO_ASSIGN(ScanPage page, co_await meta.Scan(context, std::move(range), **cursor, kRecordsPerPage));
  *cursor = std::move(page.next);
  ShowProgress();
  co_return std::move(page.records);
}

Task<Result<std::vector<ObjectInfo>>> FsckJob::NextObjects(ObjectStore& store, std::optional<std::string>* after) {
  constexpr int kObjectsPerPage = 10'000;
  LS_CO_ASSIGN(ListPage page, co_await store.List(context, "", **after, kObjectsPerPage));
  *after = std::move(page.next);
  // A collector asks the store for its time with these.
  std::erase_if(page.objects, [](const ObjectInfo& info) { return IsCollectionProbeName(info.key); });
  co_return std::move(page.objects);
}

Task<Result<ReadAnswer>> FsckJob::Get(Partition partition, std::string key) {
  Task<Result<ReadAnswer>> get = meta.Get(context, std::move(partition), std::move(key));
  co_return co_await get;
}

Task<Result<bool>> FsckJob::StillStands(Partition partition, std::string key, std::int64_t version) {
  Task<Result<ReadAnswer>> get = meta.Get(context, std::move(partition), std::move(key));
  LS_CO_ASSIGN(const ReadAnswer answer, co_await get);
  co_return answer && answer->version == version;
}

Task<Result<std::optional<Offset>>> FsckJob::MarkerBeside(LogId log, std::string key, std::int64_t version) {
  const Partition partition = Partition::OfLog(log);
  std::vector<ReadRequest> requests;
  requests.push_back(ReadRequest{partition, std::move(key), KeyComparison::kEqual});
  requests.push_back(ReadRequest{partition, TrimMarkerKey(log), KeyComparison::kEqual});
  LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await meta.Read(context, std::move(requests)));
  std::optional<Offset> marker;
  if (answers[0] && answers[0]->version == version) marker = MarkerOf(answers[1]);
  co_return marker;
}

Task<Status> FsckJob::ReportOfEntries(Finding finding, LogId log, std::string key, std::int64_t version, Offset end) {
  Task<Result<std::optional<Offset>>> look = MarkerBeside(log, std::move(key), version);
  LS_CO_ASSIGN(const std::optional<Offset> marker, co_await look);
  if (!marker) co_return OkStatus();
  const bool missing = finding.kind == FindingKind::kMissingObject;
  const FindingKind note = missing ? FindingKind::kTrimmedRecordLacksObject : FindingKind::kTrimmedRecordIsDamaged;
  if (end <= *marker) finding.kind = note;
  Report(finding);
  co_return OkStatus();
}

}  // namespace lakestream

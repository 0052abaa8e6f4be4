#include "log/reader/log_index.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/try.h"
#include "format/gateway_keys.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/fields/stored_offsets.h"
#include "log/reader/stable_offset.h"
#include "model/index_check.h"

namespace lakestream {

namespace {

/// A marker that moves at every look is a marker that someone moves by hand.
constexpr int kMaxLooks = 16;
constexpr std::int64_t kTailAgeMs = 2000;
constexpr std::size_t kMaxKeptRecords = 65'536;
/// Its place in a lookup of a log's ends. A new last record is the usual reason for the lookup, so none is expected.
constexpr std::size_t kLastRecordAnswer = 2;

Result<Offset> MarkerOf(const ReadAnswer& answer) {
  if (!answer) return Offset(0);
  return DecodeTrimMarker(answer->value.text(), answer->key);
}

Result<LogStart> LogStartOf(const ReadAnswer& answer) {
  if (!answer) return LogStart();
  return DecodeLogStart(answer->value.text(), answer->key);
}

/// The answer where it is an index record of the log, and not a neighbour that sorts after or before it.
const MetadataRecord* OwnRecord(const ReadAnswer& answer, LogId log) {
  const bool own = answer && IsIndexKeyOf(answer->key, log);
  return own ? &*answer : nullptr;
}

Status Gap(LogId log, Offset wanted, const IndexRecord& next) {
  return Corrupt("the log's index has a gap")
      .With("log", log.value())
      .With("offset", wanted.value())
      .With("next_record", next.key)
      .With("next_start", next.span.start.value());
}

/// The files of a PARQUET record. A broken file index is for those who want its entries: the record is one all the same.
Result<FileIndex> FilesOf(const EntryIndexValue& index, const model::IndexSpan& span, const std::string& key) {
  LS_ASSIGN(FileIndex files, FileIndexOf(index, key));
  LS_TRY(CheckFileIndexRange(files, span.start, span.end, key));
  return files;
}

/// Whether the marker would be possible if the log ended with `record`, which may be null.
bool MarkerFits(Offset marker, const IndexRecordPtr& record) {
  if (record == nullptr) return marker == Offset(0);
  return model::JudgeMarker(marker, record->span, record->index.file_type == FileType::kParquet) == model::MarkerFlaw::kNone;
}

/// False proves no damage: the lookup has no fence, and reads the log start after the last record.
bool OffsetsFit(const LogEnds& ends) {
  const LogStart start = ends.log_start && ends.log_start->ok() ? **ends.log_start : LogStart();
  return MarkerFits(ends.extent.trim_marker, ends.last) && std::max(start.start, start.covered) <= ends.extent.end;
}

/// Gives each suspect with an impossible offset that error. Adds to `again` those whose lookup has met a race.
Task<Status> JudgeSuspects(MetadataStore& meta, OpContext context, const std::vector<LogId>* logs,
                           std::vector<std::size_t> suspects, std::vector<Result<LogEnds>>* ends,
                           std::vector<std::size_t>* again) {
  std::vector<LogId> ids;
  for (const std::size_t i : suspects) ids.push_back((*logs)[i]);
  LS_CO_ASSIGN(const std::vector<LogFields> read, co_await ReadLogFields(meta, std::move(context), ids, StoredOffsetsQuery()));
  for (std::size_t k = 0; k < read.size(); ++k) {
    const Status sound = CheckStoredOffsets(read[k]);
    if (!sound.ok()) (*ends)[suspects[k]] = sound;
    if (sound.ok() && !read[k].fenced()) again->push_back(suspects[k]);
  }
  co_return OkStatus();
}

}  // namespace

LogIndex::LogIndex(Runtime& runtime, MetadataStore& meta, const ReaderOptions& options)
    : runtime_(runtime), meta_(meta), options_(options) {}

Result<IndexRecordPtr> DecodeIndexRecord(const MetadataRecord& record, int format_version) {
  auto decoded = std::make_shared<IndexRecord>();
  LS_ASSIGN(const IndexKey key, IndexKey::Decode(record.key));
  LS_ASSIGN(decoded->index, DecodeEntryIndex(record.value.span(), record.key, format_version));
  LS_ASSIGN(decoded->span, model::SpanOf(key, decoded->index));
  if (decoded->index.file_type == FileType::kParquet) {
    decoded->files = FilesOf(decoded->index, decoded->span, record.key);
  }
  decoded->key = record.key;
  decoded->created_ms = record.created_ms;
  return IndexRecordPtr(std::move(decoded));
}

Offset LogIndex::KnownMarker(LogId log) {
  const std::lock_guard lock(mutex_);
  const auto at = logs_.find(log);
  return at == logs_.end() ? Offset(0) : at->second.marker;
}

void LogIndex::ExpireLocked() {
  const MonotonicTime now = runtime_.Now();
  while (!ages_.empty() &&
         (ages_.front().read_at + options_.index_cache_age <= now || ages_.size() > kMaxKeptRecords)) {
    const Age age = ages_.front();
    ages_.pop_front();
    const auto log = logs_.find(age.log);
    if (log == logs_.end()) continue;
    const auto record = log->second.records.find(age.end);
    // A record that was read again since then has an age of its own.
    if (record == log->second.records.end() || record->second.read_at != age.read_at) continue;
    log->second.records.erase(record);
    if (log->second.records.empty()) logs_.erase(log);
  }
}

IndexRecordPtr LogIndex::CoverLocked(const OfLog& of_log, Offset wanted) const {
  const auto at = of_log.records.upper_bound(wanted);
  if (at == of_log.records.end()) return nullptr;
  const IndexRecordPtr& record = at->second.record;
  return model::JudgeCover(record->span, wanted) == model::Cover::kCovers ? record : nullptr;
}

IndexRecordPtr LogIndex::KeptCover(LogId log, Offset wanted) {
  const std::lock_guard lock(mutex_);
  ExpireLocked();
  const auto at = logs_.find(log);
  return at == logs_.end() ? nullptr : CoverLocked(at->second, wanted);
}

std::vector<IndexRecordPtr> LogIndex::Kept(LogId log, Offset at, ReadBounds bounds) {
  std::vector<IndexRecordPtr> records;
  const std::lock_guard lock(mutex_);
  ExpireLocked();
  const auto of_log = logs_.find(log);
  if (of_log == logs_.end()) return records;
  while (bounds.max_records > 0 && bounds.max_bytes > 0 && bounds.max_entries-- > 0 && at < bounds.until) {
    IndexRecordPtr next = CoverLocked(of_log->second, at);
    if (next == nullptr) break;
    at = next->span.end;
    bounds.max_records -= next->index.message_count;
    bounds.max_bytes -= next->index.entry_size_bytes;
    records.push_back(std::move(next));
  }
  return records;
}

bool LogIndex::Holds(const ReadTarget& target, Offset until) {
  if (target.from >= until) return true;
  const std::vector<IndexRecordPtr> records = Kept(target.log, target.from, target.bounds);
  if (records.empty()) return false;
  const model::IndexSpan& last = records.back()->span;
  return last.end >= std::min(until, target.bounds.until) ||
         last.cumulative_size - records.front()->span.cumulative_size + records.front()->span.bytes >=
             target.bounds.max_bytes;
}

void LogIndex::Keep(LogId log, Offset marker, const std::vector<IndexRecordPtr>& records) {
  if (options_.index_cache_age <= Duration::zero() || records.empty()) return;
  const MonotonicTime now = runtime_.Now();
  const std::lock_guard lock(mutex_);
  OfLog& of_log = logs_[log];
  of_log.marker = std::max(of_log.marker, marker);
  for (const IndexRecordPtr& record : records) {
    KeptRecord& kept = of_log.records[record->span.end];
    const bool known = kept.record != nullptr && kept.read_at == now;
    kept = KeptRecord{record, now};
    if (!known) ages_.push_back(Age{now, log, record->span.end});
  }
  ExpireLocked();
}

void LogIndex::Forget(LogId log, Offset at) {
  const std::lock_guard lock(mutex_);
  const auto of_log = logs_.find(log);
  if (of_log == logs_.end()) return;
  auto& records = of_log->second.records;
  records.erase(records.upper_bound(at), records.end());
  if (records.empty()) logs_.erase(of_log);
}

Task<Result<FoundRecord>> LogIndex::Find(OpContext context, LogId log, Offset from, bool fresh) {
  const Partition partition = Partition::OfLog(log);
  Offset wanted = std::max(from, KnownMarker(log));
  std::optional<Offset> gap_at;
  for (int look = 0; look < kMaxLooks; ++look) {
    IndexRecordPtr record = fresh ? nullptr : KeptCover(log, wanted);
    std::vector<ReadRequest> requests;
    requests.push_back(ReadRequest{partition, TrimMarkerKey(log), KeyComparison::kEqual});
    if (record == nullptr) {
      requests.push_back(ReadRequest{partition, IndexKeyCeilingOf(log, wanted), KeyComparison::kHigher});
    }
    LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await meta_.Read(context, std::move(requests)));
    LS_CO_ASSIGN(Offset marker, MarkerOf(answers[0]));
    const MetadataRecord* const own = record == nullptr ? OwnRecord(answers[1], log) : nullptr;
    if (own != nullptr) {
      LS_CO_ASSIGN(record, Decode(*own));
    }
    if (options_.format_version == kEntryIndexVersion && !MarkerFits(marker, record) && marker > KnownMarker(log)) {
      LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(meta_, context, log, StoredOffsetsQuery()));
      LS_CO_TRY(CheckStoredOffset(fields, TrimMarkerKey));
      LS_CO_ASSIGN(marker, fields.trim_marker());
    }
    if (own != nullptr) Keep(log, marker, std::vector<IndexRecordPtr>(1, record));
    wanted = std::max(wanted, marker);

    std::optional<model::IndexSpan> span;
    if (record != nullptr) span = record->span;
    FoundRecord found;
    found.wanted = wanted;
    switch (model::JudgeCover(span, wanted)) {
      case model::Cover::kEnd:
        co_return found;
      case model::Cover::kCovers:
        found.record = std::move(record);
        co_return found;
      case model::Cover::kPassed:
        break;
      case model::Cover::kGap:
        if (gap_at == wanted) co_return Gap(log, wanted, *record);
        gap_at = wanted;
        fresh = true;
        break;
    }
  }
  co_return Unavailable("the trim marker keeps changing; try again").With("log", log.value());
}

Task<Result<std::vector<MetadataRecord>>> LogIndex::ScanStored(OpContext context, LogId log, Offset at, int limit,
                                                               IndexRecordPtr sample) {
  std::vector<MetadataRecord> records;
  if (sample != nullptr) {
    const std::int64_t offsets = std::int64_t{2} * limit * sample->index.message_count;
    KeyRange range;
    range.partition = Partition::OfLog(log);
    range.from = IndexKeyCeilingOf(log, at);
    // Few records follow a recent one. Scanning them all saves a tail the second call.
    const bool tail = sample->span.end <= at && ToMillis(runtime_.clock.Wall()) - sample->created_ms < kTailAgeMs;
    range.to = tail ? LastIndexKey(log) : IndexKeyCeilingOf(log, at + std::min(offsets, kMaxIndexKeyNumber - at.value()));
    // A page may be empty although more follow.
    for (std::optional<std::string> cursor = ""; cursor && records.empty();) {
      LS_CO_ASSIGN(ScanPage page, co_await meta_.Scan(context, range, *cursor, limit));
      records = std::move(page.records);
      std::erase_if(records, [log](const MetadataRecord& stored) { return !IsIndexKeyOf(stored.key, log); });
      cursor = std::move(page.next);
    }
    if (tail || !records.empty()) co_return records;
  }
  // The next record may end beyond the range.
  LS_CO_ASSIGN(ReadAnswer next, co_await Probe(std::move(context), log, at));
  if (next) records.push_back(*std::move(next));
  co_return records;
}

Task<Result<std::vector<IndexRecordPtr>>> LogIndex::Scan(OpContext context, LogId log, Offset at, int limit,
                                                         IndexRecordPtr sample) {
  LS_CO_ASSIGN(const std::vector<MetadataRecord> page,
               co_await ScanStored(std::move(context), log, at, limit, std::move(sample)));
  std::vector<IndexRecordPtr> records;
  std::vector<IndexRecordPtr> following;
  for (const MetadataRecord& stored : page) {
    const Result<IndexRecordPtr> record = Decode(stored);
    if (!record.ok()) {
      // Only the read that needs a damaged record fails.
      if (following.empty()) co_return record.status();
      break;
    }
    if (model::JudgeCover((*record)->span, at) == model::Cover::kCovers) {
      at = (*record)->span.end;
      following.push_back(*record);
    }
    records.push_back(*record);
  }
  Keep(log, Offset(0), records);
  co_return following;
}

Task<Result<ReadAnswer>> LogIndex::Probe(OpContext context, LogId log, Offset at) {
  Task<Result<ReadAnswer>> lookup = meta_.Higher(std::move(context), Partition::OfLog(log), IndexKeyCeilingOf(log, at));
  LS_CO_ASSIGN(ReadAnswer answer, co_await lookup);
  if (OwnRecord(answer, log) == nullptr) answer.reset();
  co_return answer;
}

Task<Result<FoundRecord>> LogIndex::FindTrimmed(OpContext context, LogId log, Offset from) {
  // The marker is read after the record: a hard trim that removed earlier records has then already moved it.
  LS_CO_ASSIGN(const ReadAnswer stored, co_await Probe(context, log, from));
  LS_CO_ASSIGN(const ReadAnswer marker, co_await meta_.Get(context, Partition::OfLog(log), TrimMarkerKey(log)));
  FoundRecord found;
  found.wanted = from;
  LS_CO_ASSIGN(found.marker, MarkerOf(marker));
  if (!stored) co_return found;
  LS_CO_ASSIGN(found.record, Decode(*stored));
  found.wanted = std::max(from, found.record->span.start);
  const Offset first_required = std::max(from, found.marker);
  if (found.wanted > first_required) co_return Gap(log, first_required, *found.record);
  co_return found;
}

Task<Result<std::vector<IndexRecordPtr>>> LogIndex::Range(OpContext context, LogId log, Offset from, Offset until,
                                                          std::size_t limit) {
  constexpr std::int64_t kMaxRangePage = 1000;
  std::vector<IndexRecordPtr> records;
  std::vector<IndexRecordPtr> page;
  for (Offset at = from; at < until && records.size() < limit;) {
    if (page.empty()) {
      // At the start, and where a scan found nothing: Find tells the end of the log from a trim and from a gap.
      LS_CO_ASSIGN(const FoundRecord found, co_await Find(context, log, at, true));
      if (found.record == nullptr || found.wanted >= until) break;
      page.push_back(found.record);
    }
    for (const IndexRecordPtr& record : page) {
      if (at >= until || records.size() == limit) co_return records;
      records.push_back(record);
      at = record->span.end;
    }
    const std::size_t room = std::min<std::size_t>(limit - records.size(), kMaxRangePage);
    if (at >= until || room == 0) break;
    const auto size = static_cast<int>(std::min(static_cast<std::int64_t>(room), until - at));
    LS_CO_ASSIGN(page, co_await Scan(context, log, at, size, records.back()));
  }
  co_return records;
}

Result<std::optional<LogEnds>> LogIndex::EndsOf(LogId log, const ReadAnswer* answers, Offset* known_marker) {
  LogEnds ends;
  LogExtent& extent = ends.extent;
  LS_ASSIGN(extent.trim_marker, MarkerOf(answers[0]));
  const MetadataRecord* first = OwnRecord(answers[1], log);
  const MetadataRecord* last = OwnRecord(answers[kLastRecordAnswer], log);
  extent.first = extent.trim_marker;
  if (last == nullptr) return std::optional(ends);

  LS_ASSIGN(ends.last, Decode(*last));
  extent.has_records = true;
  extent.end = ends.last->span.end;
  extent.cumulative_size = ends.last->span.cumulative_size;
  // An impossible marker is not cached, because it would outlast its repair.
  if (options_.format_version == kEntryIndexVersion && !MarkerFits(extent.trim_marker, ends.last)) return std::optional(ends);
  Keep(log, extent.trim_marker, std::vector<IndexRecordPtr>(1, ends.last));
  if (first == nullptr) return std::optional(ends);
  LS_ASSIGN(const IndexRecordPtr begin, first->key == last->key ? ends.last : Decode(*first));
  // Otherwise the log starts at its marker, as it does for fsck. A read from there tells a gap from a concurrent trim.
  if (options_.adopted) extent.first = std::max(begin->span.start, extent.trim_marker);
  extent.stored_size = extent.cumulative_size - (begin->span.cumulative_size - begin->span.bytes);
  if (begin->span.end > extent.trim_marker) return std::optional(ends);
  *known_marker = extent.trim_marker;
  return std::optional<LogEnds>();
}

void LogIndex::ExpectKeptAnswers(LogId log, std::span<ReadRequest> requests) {
  if (!keeps_answers_) return;
  const std::lock_guard lock(mutex_);
  const auto of_log = logs_.find(log);
  if (of_log == logs_.end()) return;
  const auto& kept = of_log->second.answers;
  for (std::size_t i = 0; i < std::min(requests.size(), kept.size()); ++i) requests[i].expected = kept[i];
}

void LogIndex::KeepAnswers(LogId log, std::span<const ReadAnswer> answers) {
  if (!keeps_answers_) return;
  const std::lock_guard lock(mutex_);
  const auto of_log = logs_.find(log);
  if (of_log == logs_.end()) return;
  auto& kept = of_log->second.answers;
  kept.resize(std::max(kept.size(), answers.size()));
  for (std::size_t i = 0; i < answers.size(); ++i) {
    if (!answers[i] || i == kLastRecordAnswer) {
      kept[i] = nullptr;
    } else if (kept[i] == nullptr || kept[i]->version != answers[i]->version) {
      kept[i] = std::make_shared<const MetadataRecord>(*answers[i]);
    }
  }
}

Task<Status> LogIndex::MarkDeleted(OpContext context, const std::vector<LogId>* logs,
                                   std::vector<Result<LogEnds>>* ends) {
  std::vector<std::size_t> empty;
  std::vector<ReadRequest> requests;
  for (std::size_t i = 0; i < logs->size(); ++i) {
    if (!(*ends)[i].ok() || (*ends)[i]->extent.has_records) continue;
    empty.push_back(i);
    requests.push_back(ReadRequest{Partition::OfLog((*logs)[i]), WriteFenceKey((*logs)[i]), KeyComparison::kEqual});
  }
  if (empty.empty()) co_return OkStatus();
  LS_CO_ASSIGN(const std::vector<ReadAnswer> fences, co_await meta_.Read(std::move(context), std::move(requests)));
  for (std::size_t k = 0; k < empty.size(); ++k) {
    if (fences[k]) (*ends)[empty[k]] = Fenced("the log has been deleted").With("log", (*logs)[empty[k]].value());
  }
  co_return OkStatus();
}

Task<Result<std::vector<Result<LogEnds>>>> LogIndex::Ends(OpContext context, std::vector<LogId> logs,
                                                          EndsQuery query) {
  const std::size_t requests_per_log = query.log_start ? 5 : 3;
  std::vector<Result<LogEnds>> ends(logs.size(), LogEnds());
  std::vector<Offset> markers(logs.size());
  std::ranges::transform(logs, markers.begin(), [this](LogId log) { return KnownMarker(log); });
  std::vector<std::size_t> open(logs.size());
  std::iota(open.begin(), open.end(), 0);
  for (int look = 0; look < kMaxLooks && !open.empty(); ++look) {
    std::vector<ReadRequest> requests;
    requests.reserve(open.size() * requests_per_log);
    for (const std::size_t i : open) {
      const Partition partition = Partition::OfLog(logs[i]);
      std::string above = markers[i] == Offset(0) ? FirstIndexKey(logs[i]) : IndexKeyCeilingOf(logs[i], markers[i]);
      requests.push_back(ReadRequest{partition, TrimMarkerKey(logs[i]), KeyComparison::kEqual});
      requests.push_back(ReadRequest{partition, std::move(above), KeyComparison::kHigher});
      requests.push_back(ReadRequest{partition, LastIndexKey(logs[i]), KeyComparison::kFloor});
      if (query.log_start) {
        requests.push_back(ReadRequest{partition, LogStartKey(logs[i]), KeyComparison::kEqual});
        // After the last record, so that it knows the transaction of every batch below the end.
        requests.push_back(ReadRequest{partition, LedgerKey(logs[i]), KeyComparison::kEqual});
      }
      ExpectKeptAnswers(logs[i], std::span(requests).last(requests_per_log));
    }
    LS_CO_ASSIGN(const std::vector<ReadAnswer> batch, co_await meta_.Read(context, std::move(requests)));
    std::vector<std::size_t> again;
    std::vector<std::size_t> suspects;
    for (std::size_t k = 0; k < open.size(); ++k) {
      const std::size_t i = open[k];
      const ReadAnswer* const answers = &batch[k * requests_per_log];
      const Result<std::optional<LogEnds>> found = EndsOf(logs[i], answers, &markers[i]);
      KeepAnswers(logs[i], std::span(answers, requests_per_log));
      if (!found.ok()) {
        ends[i] = found.status();
      } else if (*found) {
        ends[i] = **found;
        if (query.log_start) ends[i]->log_start = LogStartOf(answers[3]);
        if (query.log_start) SetLedger(*ends[i], answers[4], OwnRecord(answers[kLastRecordAnswer], logs[i]));
        if (options_.format_version == kEntryIndexVersion && !OffsetsFit(*ends[i])) suspects.push_back(i);
      } else {
        again.push_back(i);
      }
    }
    if (!suspects.empty()) LS_CO_TRY(co_await JudgeSuspects(meta_, context, &logs, std::move(suspects), &ends, &again));
    open = std::move(again);
  }
  for (const std::size_t i : open) {
    ends[i] = Unavailable("the trim marker keeps changing; try again").With("log", logs[i].value());
  }
  if (query.fences) LS_CO_TRY(co_await MarkDeleted(context, &logs, &ends));
  co_return ends;
}

Task<Result<LogExtent>> LogIndex::Extent(OpContext context, LogId log) {
  std::vector<LogId> logs(1, log);
  const EndsQuery query;
  LS_CO_ASSIGN(const std::vector<Result<LogEnds>> ends, co_await Ends(std::move(context), std::move(logs), query));
  if (!ends[0].ok()) co_return ends[0].status();
  co_return ends[0]->extent;
}

}  // namespace lakestream

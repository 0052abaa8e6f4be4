#include "log/gc/candidate_list.h"

#include <algorithm>
#include <limits>

#include "base/checked.h"
#include "base/try.h"

namespace lakestream {

Task<Result<CandidateBase>> ReadCandidateBase(MetadataStore& meta, OpContext context) {
  const std::string last = CollectionResultKey(std::numeric_limits<std::int64_t>::max());
  Task<Result<ReadAnswer>> look = meta.Floor(std::move(context), CollectionHome(), last);
  LS_CO_ASSIGN(const ReadAnswer answer, co_await look);
  CandidateBase base;
  if (!answer || !answer->key.starts_with(CollectionResultKeys().first)) co_return base;
  const std::optional<std::int64_t> number = NumberOfCollectionResultKey(answer->key);
  if (!number) co_return Corrupt("malformed metadata key").With("object", answer->key);
  base.number = *number;
  base.ended_ms = answer->created_ms;
  const Result<CollectionResultRecord> result = DecodeCollectionResult(answer->value.text(), answer->key);
  if (result.ok()) base.result = *result;
  co_return base;
}

bool CandidateReader::NextRecord() {
  if (next_run_ < result_.reused.size() && result_.reused[next_run_].position == next_) {
    record_ = result_.reused[next_run_];
    record_.first += next_in_run_;
    if (++next_in_run_ == record_.records) {
      ++next_run_;
      next_in_run_ = 0;
    }
  } else if (next_ < result_.records) {
    record_ = ReusedCandidates();
    record_.pass = result_.pass;
    record_.first = next_++;
  } else {
    return false;
  }
  record_.records = 1;
  return true;
}

Task<Status> CandidateReader::Advance() {
  if (at_ < page_.size()) ++at_;
  while (at_ >= page_.size() && NextRecord()) {
    const std::string key = CandidatesKey(record_.pass, record_.first);
    Task<Result<ReadAnswer>> get = meta_.Get(context_, CollectionHome(), key);
    LS_CO_ASSIGN(const ReadAnswer answer, co_await get);
    if (!answer) co_return NotFound("the candidate records of a collection pass are missing").With("key", key);
    LS_CO_ASSIGN(page_, DecodeCandidates(answer->value.text(), key));
    at_ = 0;
    if (record_.pass == result_.pass) continue;
    for (CollectionCandidate& candidate : page_) {
      const std::optional<std::int64_t> since = CheckedAdd(candidate.since_ms.value_or(record_.ended_ms), record_.shift_ms);
      if (!since) co_return Corrupt("a candidate's time is out of range").With("key", key);
      candidate.since_ms = since;
    }
  }
  co_return OkStatus();
}

Task<Status> CandidateWriter::Add(CollectionCandidate candidate, std::optional<CandidatePlace> stored) {
  // Short records are rewritten so that they merge; the limit keeps the result far below the size of a value.
  constexpr std::size_t kMaxRuns = 5000;
  const bool reusable = stored && stored->record_size >= kMaxCandidatesOfRecord / 2 && result_.reused.size() < kMaxRuns;
  const bool continues = reusable && stored->record == unchanged_record_ && stored->index == unchanged_.size();
  if (!continues && !unchanged_.empty()) LS_CO_TRY(co_await WriteUnchanged());
  if (!reusable || stored->index != unchanged_.size()) co_return co_await Write(std::move(candidate));
  unchanged_record_ = stored->record;
  unchanged_.push_back(std::move(candidate));
  if (unchanged_.size() < stored->record_size) co_return OkStatus();
  unchanged_.clear();
  co_return co_await Reuse(unchanged_record_);
}

Task<Status> CandidateWriter::WriteUnchanged() {
  for (CollectionCandidate& candidate : unchanged_) LS_CO_TRY(co_await Write(std::move(candidate)));
  unchanged_.clear();
  co_return OkStatus();
}

Task<Status> CandidateWriter::Reuse(ReusedCandidates record) {
  LS_CO_TRY(co_await Flush());
  record.position = result_.records;
  if (!result_.reused.empty()) {
    ReusedCandidates& run = result_.reused.back();
    ReusedCandidates next = run;
    next.first += run.records;
    next.records = 1;
    if (record == next) {
      ++run.records;
      co_return OkStatus();
    }
  }
  result_.reused.push_back(record);
  co_return OkStatus();
}

Task<Status> CandidateWriter::Write(CollectionCandidate candidate) {
  constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max();
  ++result_.candidates;
  result_.bytes = candidate.bytes > kMost - result_.bytes ? kMost : result_.bytes + candidate.bytes;
  page_.push_back(std::move(candidate));
  if (page_.size() < kMaxCandidatesOfRecord) co_return OkStatus();
  Task<Status> flush = Flush();
  co_return co_await flush;
}

Task<Status> CandidateWriter::Flush() {
  if (page_.empty()) co_return OkStatus();
  LS_CO_ASSIGN(std::string value, EncodeCandidates(page_));
  const std::string key = CandidatesKey(result_.pass, result_.records);
  const Buffer bytes(std::move(value));
  Task<Result<WriteAnswer>> put = meta_.Put(context_, CollectionHome(), key, bytes, WriteGuard());
  LS_CO_TRY((co_await put).status());
  ++result_.records;
  page_.clear();
  co_return OkStatus();
}

Task<Result<bool>> CandidateWriter::Publish(std::int64_t number, std::optional<BootStamp> boot,
                                            std::optional<std::int64_t> booted_ms) {
  LS_CO_TRY(co_await WriteUnchanged());
  Task<Status> flush = Flush();
  LS_CO_TRY(co_await flush);
  result_.boot = std::move(boot);
  result_.booted_ms = booted_ms;
  LS_CO_ASSIGN(std::string value, EncodeCollectionResult(result_));
  const std::string key = CollectionResultKey(number);
  const Buffer bytes(std::move(value));
  Task<Result<WriteAnswer>> create = meta_.CreateIfAbsent(context_, CollectionHome(), key, bytes, WriteGuard());
  const Result<WriteAnswer> created = co_await create;
  if (created.status().code() == StatusCode::kAlreadyExists) co_return false;
  LS_CO_TRY(created.status());
  co_return true;
}

Task<Status> CandidateWriter::Discard() {
  const KeyBounds bounds = CandidatesKeys(result_.pass);
  const std::int64_t pass = result_.pass;
  result_ = CollectionResultRecord();
  result_.pass = pass;
  page_.clear();
  unchanged_.clear();
  Task<Status> remove = meta_.DeleteRange(context_, CollectionHome(), bounds.first, bounds.end, WriteGuard());
  co_return co_await remove;
}

Task<Status> DeleteCandidates(MetadataStore& meta, OpContext context, std::string from, std::string to,
                              const CollectionResultRecord* kept) {
  std::vector<std::pair<std::string, std::string>> spared;
  for (const ReusedCandidates& run : kept->reused) {
    spared.emplace_back(CandidatesKey(run.pass, run.first), CandidatesKey(run.pass, run.first + run.records));
  }
  std::sort(spared.begin(), spared.end());
  for (const auto& [first, end] : spared) {
    if (end <= from || first >= to) continue;
    LS_CO_TRY(co_await meta.DeleteRange(context, CollectionHome(), from, first, WriteGuard()));
    from = end;
  }
  co_return co_await meta.DeleteRange(std::move(context), CollectionHome(), from, to, WriteGuard());
}

}  // namespace lakestream

#include "log/compactor/group_work.h"

#include <algorithm>
#include <map>
#include <optional>

#include "base/try.h"
#include "runtime/scan_steps.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

/// Of the memory: the window of objects fetched ahead, unless one alone is larger.
constexpr std::int64_t kWindowPercent = 75;
/// What an index record takes with its strings, its piece and its places.
constexpr std::int64_t kBytesPerRecord = 640;
/// Of the memory: all batches on their way into files; and what one is at most.
constexpr std::int64_t kBatchesPart = 16;
constexpr std::int64_t kMostBatchBytes = std::int64_t{2} << 20;
/// A log with so much of the memory is worth an open file; where memory is short or files are not, one with less.
constexpr std::int64_t kFilePart = 8;
constexpr std::int64_t kShortFilePart = 32;

CompactedFileWriter::Options FileOptions(const CompactorOptions& options) {
  CompactedFileWriter::Options file;
  file.part_bytes = options.part_bytes;
  file.compression = options.compression;
  file.zstd_level = options.zstd_level;
  file.min_compression_saving = options.min_compression_saving;
  return file;
}

std::size_t RecordsOf(const std::vector<RangeWork>& work) {
  std::size_t records = 0;
  for (const RangeWork& range : work) records += range.records.size();
  return records;
}

std::int64_t PayloadBudget(const CompactorOptions& options, const std::vector<RangeWork>& work) {
  const auto records = static_cast<std::int64_t>(RecordsOf(work));
  const std::int64_t for_records = std::min(records * kBytesPerRecord, options.memory_bytes / 2);
  return options.memory_bytes - for_records - options.memory_bytes / kBatchesPart;
}

Task<Status> DrainOrSeal(OpContext context, RangeSpool* spool) {
  // Sealing frees its place among the open files.
  Task<void> work = spool->complete() ? spool->Seal(std::move(context)) : spool->Drain(std::move(context));
  co_await work;
  co_return OkStatus();
}

}  // namespace

GroupWork::GroupWork(const CompactorParts& parts, const CompactorOptions& options, std::vector<RangeWork> work,
                     const SectionSort* sort)
    : runtime_(parts.runtime),
      scratch_space_(parts.scratch),
      options_(options),
      sort_(sort),
      payload_budget_(PayloadBudget(options, work)),
      gauge_(std::make_shared<MemoryGauge>()),
      reader_(parts.runtime, parts.wal, gauge_),
      uploads_(parts.runtime, parts.compacted, FileUploads::Limits{options.upload_bytes, options.upload_files}),
      ranges_(std::move(work)),
      fetches_(parts.runtime) {}

void GroupWork::MakeSpools() {
  const std::int64_t batch_bytes = std::min(kMostBatchBytes, options_.memory_bytes / kBatchesPart / options_.open_files);
  for (RangeWork& range : ranges_) {
    spools_.push_back(std::make_unique<RangeSpool>(runtime_, uploads_, options_.plan.files, FileOptions(options_),
                                                   batch_bytes, gauge_, std::move(range)));
  }
}

/// Objects in about the order in which their records came: what a log needs next comes soon.
void GroupWork::FindObjects() {
  std::map<std::string, Object> by_name;
  std::map<SectionSort::SliceId, Object> by_slice;
  for (std::size_t range = 0; range < spools_.size(); ++range) {
    const LogId log = spools_[range]->work().log;
    const std::vector<RangeRecord>& records = spools_[range]->work().records;
    for (std::size_t i = 0; i < records.size(); ++i) {
      const EntryIndexValue& index = records[i].index;
      const std::optional<SectionSort::SliceId> slice = sort_ != nullptr ? sort_->Find(log, index.location) : std::nullopt;
      Object& object = slice ? by_slice[*slice] : by_name[index.location];
      if (object.places.empty() && sort_ != nullptr) object.part = sort_->PartOf(log);
      if (object.places.empty() || records[i].created_ms < object.created_ms) {
        object.created_ms = records[i].created_ms;
      }
      object.slice = slice;
      object.bytes = slice ? sort_->BytesOf(*slice) : std::max(object.bytes, index.file_size);
      object.places.push_back(Place{range, i});
    }
  }
  for (auto& [name, object] : by_name) {
    object.name = name;
    objects_.push_back(std::move(object));
  }
  for (auto& [slice, object] : by_slice) objects_.push_back(std::move(object));
  std::stable_sort(objects_.begin(), objects_.end(), [](const Object& a, const Object& b) {
    return std::pair(a.part, a.created_ms) < std::pair(b.part, b.created_ms);
  });
}

bool GroupWork::WindowHasRoom() const {
  if (next_object_ == objects_.size()) return false;
  return window_.empty() || (std::cmp_less(window_.size(), options_.objects_ahead) &&
                             window_bytes_ + objects_[next_object_].bytes <= payload_budget_ * kWindowPercent / 100);
}

bool GroupWork::MemoryHasRoom() const {
  // In this order: a fetch that ends in between is counted twice, never left out.
  const std::int64_t in_flight = in_flight_bytes_;
  return in_flight + gauge_->held() + objects_[next_object_].bytes <= payload_budget_;
}

void GroupWork::FillWindow(const OpContext& context) {
  while (WindowHasRoom() && MemoryHasRoom()) StartFetch(context);
}

void GroupWork::StartFetch(const OpContext& context) {
  const Object& object = objects_[next_object_++];
  Fetch fetch{{}, object.bytes, Future<SectionReader::Answer>(runtime_.executor)};
  std::vector<WantedSection> wanted;
  for (const Place& place : object.places) {
    const RangeSpool& spool = *spools_[place.range];
    if (spool.failed()) continue;
    wanted.push_back(WantedSection{spool.work().log, &spool.work().records[place.record].index});
    fetch.places.push_back(place);
  }
  if (wanted.empty()) return;
  window_bytes_ += object.bytes;
  in_flight_bytes_ += object.bytes;
  fetches_.Spawn(RunFetch(context, &object, std::move(wanted), fetch.answer));
  window_.push_back(std::move(fetch));
}

Task<void> GroupWork::RunFetch(OpContext context, const Object* object, std::vector<WantedSection> wanted,
                               Future<SectionReader::Answer> answer) {
  Task<SectionReader::Answer> reading = object->slice ? sort_->Read(context, *object->slice, std::move(wanted), reader_, gauge_)
                                                      : reader_.Read(context, object->name, std::move(wanted));
  SectionReader::Answer read = co_await reading;
  in_flight_bytes_ -= object->bytes;
  answer.Set(std::move(read));
}

void GroupWork::TakeFetched(Fetch fetch) {
  SectionReader::Answer answer = std::move(fetch.answer.value());
  window_bytes_ -= fetch.bytes;
  cost_.objects += answer.gets > 0 ? 1 : 0;
  cost_.gets += answer.gets;
  for (std::size_t i = 0; i < fetch.places.size(); ++i) {
    RangeSpool& spool = *spools_[fetch.places[i].range];
    Result<SectionPiece>& piece = answer.pieces[i];
    if (piece.ok()) {
      spool.Take(fetch.places[i].record, *std::move(piece));
      if (spool.complete()) complete_.push_back(&spool);
      continue;
    }
    const StatusCode code = piece.status().code();
    const bool damaged = code == StatusCode::kNotFound || code == StatusCode::kCorrupt;
    spool.Fail(piece.status(), damaged ? std::optional<std::size_t>(fetch.places[i].record) : std::nullopt);
  }
  in_memory_.push_back(std::move(fetch.places));
}

/// The log with the most to write for which a file is open, or can be opened.
RangeSpool* GroupWork::Fullest() {
  const auto open = std::count_if(spools_.begin(), spools_.end(), [](const auto& s) { return s->file_open(); });
  RangeSpool* fullest = nullptr;
  for (const auto& spool : spools_) {
    if (spool->failed() || (!spool->file_open() && open >= options_.open_files)) continue;
    if (fullest == nullptr || spool->ready_bytes() > fullest->ready_bytes()) fullest = spool.get();
  }
  return fullest;
}

std::vector<RangeSpool*> GroupWork::WithOthers(RangeSpool* fullest, std::int64_t least_bytes) {
  std::vector<RangeSpool*> chosen(1, fullest);
  auto open = std::ranges::count_if(spools_, [fullest](const auto& s) { return s->file_open() || s.get() == fullest; });
  for (const auto& spool : spools_) {
    if (std::ssize(chosen) >= options_.encoders) break;
    if (spool.get() == fullest || spool->ready_bytes() < least_bytes) continue;
    if (spool->file_open() || open++ < options_.open_files) chosen.push_back(spool.get());
  }
  return chosen;
}

Task<void> GroupWork::Encode(OpContext context, std::vector<RangeSpool*> spools) {
  std::vector<Task<Status>> encoders;
  for (RangeSpool* spool : spools) encoders.push_back(DrainOrSeal(context, spool));
  (void)co_await WhenAll(runtime_, std::move(encoders));
}

Task<Status> GroupWork::SpillOldest() {
  if (scratch_ == nullptr) {
    Task<Result<std::unique_ptr<ScratchFile>>> open = scratch_space_.Open();
    LS_CO_ASSIGN(scratch_, co_await open);
  }
  const std::vector<Place> places = std::move(in_memory_.front());
  in_memory_.pop_front();
  BufferChain bytes;
  std::vector<std::pair<Place, std::uint64_t>> spilled;
  for (const Place& place : places) {
    const RangeSpool& spool = *spools_[place.range];
    if (spool.failed() || !spool.InMemory(place.record)) continue;
    spilled.emplace_back(place, bytes.size());
    spool.Serialize(place.record, bytes);
  }
  if (spilled.empty()) co_return OkStatus();
  const auto size = static_cast<std::int64_t>(bytes.size());
  const Result<std::uint64_t> begin = co_await scratch_->Append(std::move(bytes));
  if (begin.ok()) cost_.scratch_bytes += size;
  for (const auto& [place, offset] : spilled) {
    if (begin.ok()) {
      spools_[place.range]->MarkSpilled(place.record, *scratch_, *begin + offset);
    } else {
      spools_[place.range]->Fail(begin.status(), std::nullopt);
    }
  }
  co_return OkStatus();
}

Task<Status> GroupWork::Relieve(OpContext context) {
  while (true) {
    LS_CO_TRY(context.Check(runtime_.Now()));
    FillWindow(context);
    const bool is_short = WindowHasRoom();
    RangeSpool* fullest = Fullest();
    const bool eager = is_short || std::cmp_less_equal(spools_.size(), options_.open_files) ||
                       (fullest != nullptr && fullest->file_open());
    // At least something: what has nothing ready is not drained, and again, without an end.
    const std::int64_t enough = std::max<std::int64_t>(1, options_.memory_bytes / (eager ? kShortFilePart : kFilePart));
    if (fullest != nullptr && fullest->ready_bytes() >= enough) {
      co_await Encode(context, WithOthers(fullest, enough / 4 + 1));
      continue;
    }
    if (!is_short) co_return OkStatus();
    if (!complete_.empty()) {
      const auto end = complete_.begin() + std::clamp<std::ptrdiff_t>(options_.encoders, 1, std::ssize(complete_));
      std::vector<RangeSpool*> complete(complete_.begin(), end);
      complete_.erase(complete_.begin(), end);
      co_await Encode(context, std::move(complete));
      continue;
    }
    // The fetches in flight complete the logs of a sorted part, which frees their memory.
    if (in_memory_.empty() || (sort_ != nullptr && !window_.empty())) co_return OkStatus();
    Task<Status> spill = SpillOldest();
    const Status spilled = co_await spill;
    if (spilled.ok()) continue;
    // Without a scratch file the others get on by giving up the largest.
    if (fullest == nullptr) co_return spilled;
    fullest->Fail(spilled, std::nullopt);
  }
}

Task<Status> GroupWork::FetchAll(OpContext context) {
  while (true) {
    LS_CO_TRY(co_await Relieve(context));
    // An object that is larger than the memory is fetched alone.
    while (window_.empty() && next_object_ < objects_.size()) StartFetch(context);
    if (window_.empty()) co_return OkStatus();
    co_await window_.front().answer.Ready();
    Fetch fetch = std::move(window_.front());
    window_.pop_front();
    const std::function<Status()> take = [&] {
      TakeFetched(std::move(fetch));
      return OkStatus();
    };
    LS_CO_TRY(co_await RunScanStep(runtime_, fetch.places.size(), take));
    // The last entries are encoded side by side.
    if (window_.empty() && next_object_ == objects_.size()) co_return OkStatus();
  }
}

Task<Status> GroupWork::SealInTurn(OpContext context, const std::vector<RangeSpool*>* order,
                                   std::atomic<std::size_t>* next) {
  for (std::size_t i = (*next)++; i < order->size(); i = (*next)++) {
    co_await (*order)[i]->Seal(context);
    // Failed spools are sealed without suspending, and a long run of them must not grow the stack.
    co_await Yield(runtime_);
  }
  co_return OkStatus();
}

Task<std::vector<RangeFiles>> GroupWork::FinishAll(OpContext context) {
  std::vector<RangeSpool*> order;
  for (const auto& spool : spools_) order.push_back(spool.get());
  // Those with an open file first: so never more than these are open.
  std::stable_partition(order.begin(), order.end(), [](const RangeSpool* spool) { return spool->file_open(); });
  std::atomic<std::size_t> next = 0;
  std::vector<Task<Status>> encoders;
  for (int i = 0; i < options_.open_files; ++i) encoders.push_back(SealInTurn(context, &order, &next));
  (void)co_await WhenAll(runtime_, std::move(encoders));
  co_await uploads_.Close();
  std::vector<RangeFiles> results;
  for (const auto& spool : spools_) results.push_back(spool->TakeResult());
  co_return results;
}

Task<std::vector<RangeFiles>> GroupWork::Run(OpContext context) {
  const std::size_t records = RecordsOf(ranges_);
  const std::function<Status()> prepare = [this] {
    MakeSpools();
    FindObjects();
    return OkStatus();
  };
  (void)co_await RunScanStep(runtime_, records, prepare);
  const Status fetched = co_await FetchAll(context);
  co_await fetches_.Close();
  window_.clear();
  if (!fetched.ok()) {
    for (const auto& spool : spools_) spool->Fail(fetched, std::nullopt);
  }
  Task<std::vector<RangeFiles>> finish = FinishAll(std::move(context));
  std::vector<RangeFiles> results = co_await finish;
  cost_.most_held = gauge_->most_held();
  const std::function<Status()> release = [this] {
    in_memory_.clear();
    objects_.clear();
    spools_.clear();
    return OkStatus();
  };
  (void)co_await RunScanStep(runtime_, records, release);
  co_return results;
}

}  // namespace lakestream

#include "log/gc/collection_pass.h"

#include <algorithm>
#include <limits>

#include "base/invariant.h"
#include "base/logging.h"
#include "base/try.h"
#include "log/catalog/catalog_sweep.h"
#include "log/collectable.h"
#include "log/holds/pins.h"
#include "log/gc/dropped_logs.h"
#include "log/gc/name_scan.h"
#include "log/gc/saved_drops.h"
#include "log/gc/object_lister.h"
#include "log/gc/segment_references.h"
#include "runtime/scan_steps.h"

namespace lakestream {

namespace {

constexpr int kNumberAttempts = 100;
constexpr int kPassesPerPage = 1000;

void Count(CollectedRoot::Count& count, std::int64_t bytes) {
  ++count.objects;
  count.bytes += bytes;
}

std::int64_t BytesOf(const ObjectInfo& info) { return static_cast<std::int64_t>(info.size); }

}  // namespace

Task<Result<CollectionReport>> CollectionPass::Run() {
  Task<Status> holds = ReadHolds();
  LS_CO_TRY(co_await holds);
  if (!dry_run_) {
    LS_CO_TRY(co_await EndExpiredPins());
    Task<Status> drops = FinishDrops();
    LS_CO_TRY(co_await drops);
  }
  Task<Status> begin = Begin();
  LS_CO_TRY(co_await begin);
  if (!dry_run_ && report_.holds.empty()) {
    co_await ExpireSavedDrops(parts_, context_, report_.started - FullGrace(), pins_.pins());
  }
  Task<Status> find = FindWhatIsNamed();
  LS_CO_TRY(co_await find);
  Task<Status> publish = Publish();
  LS_CO_TRY(co_await publish);
  if (!dry_run_ && !report_.overtaken) {
    Task<Status> reclaim = Reclaim();
    report_.deletion_status = co_await reclaim;
  }
  co_return std::move(report_);
}

Task<Status> CollectionPass::Reclaim() {
  Task<Status> remove = DeleteGarbage();
  const Status removed = co_await remove;
  if (removed.code() == StatusCode::kFenced) co_return removed;
  // Also where nothing can be deleted: else each pass would leave all its candidates behind.
  Task<Status> tidy = Tidy();
  const Status tidied = co_await tidy;
  if (failed_deletion_.code() == StatusCode::kIndeterminate) co_return failed_deletion_;
  LS_CO_TRY(removed);
  LS_CO_TRY(tidied);
  if (!failed_deletion_.ok() && !IsRefusedDeletion(failed_deletion_)) co_return failed_deletion_;
  LS_CO_TRY(co_await RemoveLeftovers());
  report_.objects_refused = !failed_deletion_.ok() && deleted_probes_;
  co_return failed_deletion_;
}

Status CollectionPass::Take(const Status& step, bool model::PassFacts::*fact) {
  facts_.*fact = step.ok();
  if (first_flaw_.ok()) first_flaw_ = step;
  return step;
}

Task<Status> CollectionPass::ReadHolds() {
  Task<Result<std::vector<CollectionHold>>> list = pins_.Refresh(context_);
  LS_CO_ASSIGN(const std::vector<CollectionHold> holds, co_await list);
  report_.holds.clear();
  for (const CollectionHold& hold : holds) report_.holds.push_back(hold.name);
  co_return OkStatus();
}

Task<Status> CollectionPass::EndExpiredPins() {
  if (!pins_.has_record()) co_return OkStatus();
  const Status expired = co_await ExpirePins(parts_.runtime, parts_.meta, context_, options_.boot_id);
  if (!expired.ok()) LogMessage(LogLevel::kWarning, "expired pins could not be removed", expired);
  if (pins_.pins().empty()) co_return OkStatus();
  co_return co_await ReadHolds();
}

Task<Status> CollectionPass::FinishDrops() {
  CatalogSweep scheduled(CatalogAccess(parts_.runtime, parts_.meta), sweeps_);
  Task<Result<SweepReport>> sweep = sweeps_ != nullptr ? scheduled.Run(context_, std::nullopt) : parts_.catalog.Sweep(context_);
  const Result<SweepReport> swept = co_await sweep;
  report_.sweep_status = swept.status();
  if (swept.ok()) report_.sweep = *swept;
  Task<Result<std::int64_t>> mark = MarkDroppedLogs(parts_.runtime, parts_.meta, context_);
  LS_CO_ASSIGN(report_.dropped_logs, co_await mark);
  co_return OkStatus();
}

Task<Status> CollectionPass::Begin() {
  Task<Result<CandidateBase>> read = ReadCandidateBase(parts_.meta, context_);
  LS_CO_ASSIGN(base_, co_await read);
  if (report_.wal_only && base_.result) {
    // The candidates of the compacted root come first.
    CandidateReader earlier(parts_.meta, context_, *base_.result);
    const Status found = co_await earlier.Advance();
    report_.wal_only = found.ok() && (earlier.current() == nullptr || earlier.current()->object.starts_with("wal/"));
  }
  if (dry_run_) {
    boot_ = parts_.runtime.clock.Boot();
    report_.started = parts_.runtime.clock.Wall();
    object_clocks_.fill(report_.started);
    facts_.clocks_agree = true;
    co_return OkStatus();
  }
  // Asked before the record is made: of two moments the earlier one makes objects younger.
  Task<Status> clocks = ReadClocks();
  LS_CO_TRY(co_await clocks);
  boot_ = parts_.runtime.clock.Boot();
  Task<Status> create = CreatePassRecord();
  LS_CO_TRY(co_await create);
  facts_.clocks_agree = true;
  for (const ObjectRoot root : {ObjectRoot::kCompacted, ObjectRoot::kWal}) {
    const WallTime clock = object_clocks_[static_cast<std::size_t>(root)];
    // The store's time was anywhere within its resolution.
    const WallTime nearest = std::clamp(report_.started, clock, clock + TimeResolution(root));
    if (model::ClocksAgree(report_.started, nearest, FullGrace())) continue;
    const Status apart = Unavailable("the clocks of the stores do not agree; nothing is collected until they do")
                             .With("root", ObjectRootName(root))
                             .With("object_store_ms", ToMillis(clock))
                             .With("metadata_store_ms", ToMillis(report_.started));
    LS_CO_TRY(Take(apart, &model::PassFacts::clocks_agree));
  }
  co_return OkStatus();
}

Task<Status> CollectionPass::ReadClocks() {
  for (const ObjectRoot root : {ObjectRoot::kCompacted, ObjectRoot::kWal}) {
    Task<Result<WallTime>> ask = AskClock(root);
    LS_CO_ASSIGN(object_clocks_[static_cast<std::size_t>(root)], co_await ask);
  }
  co_return OkStatus();
}

/// What the store says of an object that was written just now.
Task<Result<WallTime>> CollectionPass::AskClock(ObjectRoot root) {
  const std::string key = CollectionProbeName(parts_.runtime.random.Uuid());
  const BufferChain bytes(Buffer::CopyOf("what time is it?\n"));
  Task<Status> put = Store(root).Put(context_, key, bytes, PutMode::kCreate);
  const Status written = co_await put;
  // Collection is what empties a full disk, and a local disk has the clock of this machine.
  if (written.code() == StatusCode::kResourceExhausted && options_.full_grace) co_return parts_.runtime.clock.Wall();
  LS_CO_TRY(written);
  Task<Result<ObjectInfo>> head = Store(root).Head(context_, key);
  LS_CO_ASSIGN(const ObjectInfo info, co_await head);
  std::vector<std::string> keys(1, key);
  Task<Status> remove = Store(root).Delete(context_, std::move(keys));
  const Status removed = co_await remove;
  deleted_probes_ = deleted_probes_ && removed.ok();  // one that stays is garbage like any other
  co_return info.modified;
}

Task<Status> CollectionPass::CreatePassRecord() {
  const std::string last = CollectionPassKey(std::numeric_limits<std::int64_t>::max());
  Task<Result<ReadAnswer>> look = parts_.meta.Floor(context_, CollectionHome(), last);
  LS_CO_ASSIGN(const ReadAnswer answer, co_await look);
  std::int64_t number = base_.result ? base_.result->pass : 0;
  if (answer) number = std::max(number, NumberOfCollectionPassKey(answer->key).value_or(0));
  CollectionPassRecord record;
  record.collector = parts_.runtime.random.Uuid();
  LS_CO_ASSIGN(const std::string value, EncodeCollectionPass(record));
  for (int attempt = 0; attempt < kNumberAttempts; ++attempt) {
    lost_claim_ = only_after_ && number > *only_after_;
    if (lost_claim_) co_return Unavailable("another collector has started this pass");
    const std::string key = CollectionPassKey(++number);
    const Buffer bytes = Buffer::CopyOf(value);
    Task<Result<WriteAnswer>> create =
        parts_.meta.CreateIfAbsent(context_, CollectionHome(), key, bytes, WriteGuard());
    const Result<WriteAnswer> created = co_await create;
    if (created.status().code() == StatusCode::kAlreadyExists) continue;
    LS_CO_TRY(created.status());
    // The number of a tidied pass is free again, although the last result may still reuse its candidate records.
    LS_CO_ASSIGN(const CandidateBase latest, co_await ReadCandidateBase(parts_.meta, context_));
    if (latest.result && latest.result->pass >= number) {
      number = latest.result->pass;
      continue;
    }
    report_.pass = number;
    report_.started = WallTimeFromMillis(created->created_ms);
    co_return OkStatus();
  }
  co_return Unavailable("too many concurrent collection passes; try again");
}

Task<Status> CollectionPass::FindWhatIsNamed() {
  const NameScan::Sink mark_named = [this](std::uint64_t reference, const std::string&) {
    for (ObjectTable& table : tables_) table.MarkNamed(reference);
  };
  NameScan names(parts_.runtime, parts_.meta, context_, mark_named);
  if (!dry_run_) {
    Task<Status> mark = names.Mark(report_.pass);
    LS_CO_TRY(co_await mark);
  }
  Task<Status> list = ListAll(&CollectionPass::TakeListed);
  const Status listed = co_await list;
  LS_CO_TRY(Take(listed, &model::PassFacts::listed));
  const std::function<Status()> seal = [this] {
    for (ObjectTable& table : tables_) table.Seal();
    for (const std::uint64_t reference : referenced_segments_) Table(ObjectRoot::kCompacted).MarkNamed(reference);
    return OkStatus();
  };
  LS_CO_TRY(co_await RunScanStep(parts_.runtime, tables_[0].size() + tables_[1].size(), seal));
  // A file goes from a compaction record into the index: who looks the other way round may see it in neither.
  Task<Status> read_work = names.ReadWork();
  const Status work_read = co_await read_work;
  LS_CO_TRY(Take(work_read, &model::PassFacts::work_read));
  Task<Status> scan_index = names.ScanIndex();
  const Status index_scanned = co_await scan_index;
  LS_CO_TRY(Take(index_scanned, &model::PassFacts::index_scanned));
  report_.compaction_records = names.work_records();
  report_.index_records = names.index_records();
  co_return OkStatus();
}

Task<Status> CollectionPass::ListAll(Visit visit) {
  for (const ObjectRoot root : {ObjectRoot::kCompacted, ObjectRoot::kWal}) {
    if (report_.wal_only && root == ObjectRoot::kCompacted) continue;
    std::string before;
    ObjectLister lister(parts_.runtime, Store(root), context_, options_.lists_at_once);
    while (true) {
      LS_CO_ASSIGN(std::optional<std::vector<ObjectInfo>> listed, co_await lister.Next());
      if (!listed) break;
      for (const ObjectInfo& info : *listed) {
        if (info.key <= before) co_return Corrupt("a listing is not in order").With("object", info.key);
        before = info.key;
      }
      Page page;
      page.root = root;
      page.objects = *std::move(listed);
      Task<Status> take = (this->*visit)(std::move(page));
      LS_CO_TRY(co_await take);
    }
  }
  co_return OkStatus();
}

Duration CollectionPass::AgeOf(ObjectRoot root, const ObjectInfo& info) const {
  // A modification time that was rounded down must not make an object look older than the grace.
  return object_clocks_[static_cast<std::size_t>(root)] - info.modified - TimeResolution(root);
}

Task<Status> CollectionPass::TakeListed(Page page) {
  if (page.root == ObjectRoot::kCompacted) LS_CO_TRY(co_await adopted_.Learn(context_, page.objects));
  CollectedRoot& found = Found(page.root);
  for (const ObjectInfo& info : page.objects) {
    if (++steps_ % kScanStepItems == 0) co_await Yield(parts_.runtime);
    Count(found.all, BytesOf(info));
    const std::optional<std::uint64_t> reference = adopted_.ReferenceOf(page.root, info.key);
    if (!reference) {
      Count(found.foreign, BytesOf(info));
    } else if (!model::IsOldEnough(AgeOf(page.root, info), options_.grace)) {
      Count(found.young, BytesOf(info));
    } else {
      Table(page.root).Add(*reference);
    }
  }
  if (page.root != ObjectRoot::kCompacted) co_return OkStatus();
  LS_CO_ASSIGN(const std::vector<std::uint64_t> segments, co_await FindReferencedSegments(parts_.meta, context_, page.objects));
  referenced_segments_.insert(referenced_segments_.end(), segments.begin(), segments.end());
  co_return OkStatus();
}

Task<Status> CollectionPass::Publish() {
  if (!dry_run_) writer_.emplace(parts_.meta, context_, report_.pass);
  Task<Status> choose = Choose();
  const Status chosen = co_await choose;
  if (report_.waiting_anew) {
    Task<Result<CandidateBase>> read = ReadCandidateBase(parts_.meta, context_);
    LS_CO_ASSIGN(const CandidateBase last, co_await read);
    // The candidates are not lost: another collector has ended a pass, and tidied up.
    if (last.number != base_.number) co_return co_await GiveWay();
  }
  LS_CO_TRY(Take(chosen, &model::PassFacts::listed));
  if (!model::IsComplete(facts_)) co_return first_flaw_;
  if (dry_run_) co_return OkStatus();
  std::optional<std::int64_t> booted_ms = ToMillis(report_.started - boot_.time_since_epoch());
  if (options_.boot_id.empty() || *booted_ms < 0) booted_ms.reset();
  Task<Result<bool>> publish = writer_->Publish(base_.number + 1, StampNow(), booted_ms);
  LS_CO_ASSIGN(const bool published, co_await publish);
  if (!published) co_return co_await GiveWay();
  // Numbers before the last are free again, once that has been tidied up.
  Task<Result<CandidateBase>> read = ReadCandidateBase(parts_.meta, context_);
  LS_CO_ASSIGN(const CandidateBase last, co_await read);
  if (last.result && last.result->pass == report_.pass) co_return OkStatus();
  // Records that the later result reuses must not be discarded.
  const auto is_mine = [this](const ReusedCandidates& run) { return run.pass == report_.pass; };
  if (last.result && std::any_of(last.result->reused.begin(), last.result->reused.end(), is_mine)) writer_.reset();
  co_return co_await GiveWay();
}

/// A pass that was overtaken leaves no result. One would overtake the other collector's next pass in turn, and neither
/// would ever delete.
Task<Status> CollectionPass::GiveWay() {
  report_.overtaken = true;
  report_.waiting_anew = false;
  if (!writer_) co_return OkStatus();
  Task<Status> discard = writer_->Discard();
  co_return co_await discard;
}

std::optional<BootStamp> CollectionPass::StampNow() const {
  if (options_.boot_id.empty()) return std::nullopt;
  return BootStamp{options_.boot_id, ToMillis(parts_.runtime.clock.Boot().time_since_epoch())};
}

Task<Status> CollectionPass::Choose() {
  report_.waiting_anew = base_.number > 0 && !base_.result;
  if (base_.result) {
    model::PassMoment before;
    before.by_store = WallTimeFromMillis(base_.ended_ms);
    const std::optional<BootStamp>& stamp = base_.result->boot;
    if (stamp && stamp->boot_id == options_.boot_id) before.boot = BootTime(std::chrono::milliseconds(stamp->ms));
    model::PassMoment now;
    now.by_store = report_.started;
    now.boot = boot_;
    const Duration since_end = model::RanAhead(before, now);
    // The clock may have been set during the last pass. Only the candidates that it found first are not affected.
    if (before.boot && base_.result->booted_ms) before = {WallTimeFromMillis(*base_.result->booted_ms), BootTime()};
    ran_ahead_ = model::RanAhead(before, now);
    first_found_ms_ = std::max<std::int64_t>(base_.ended_ms + ToMillis(since_end) - ToMillis(ran_ahead_), 0);
    reader_.emplace(parts_.meta, context_, *base_.result);
    Task<Status> first = AdvanceBase();
    LS_CO_TRY(co_await first);
  }
  Task<Status> list = ListAll(&CollectionPass::ChooseFrom);
  LS_CO_TRY(co_await list);
  const std::string behind_all = "~";
  Task<Result<std::optional<CollectionCandidate>>> rest = BaseCandidate(behind_all);
  LS_CO_TRY((co_await rest).status());
  // Compacted files are also deleted by hard trims.
  if (!Table(ObjectRoot::kWal).AllSeen()) {
    co_return Unavailable("two object listings disagree; one of them was truncated");
  }
  co_return OkStatus();
}

/// Where the rest of them cannot be read, because another collector has ended a pass or bytes were changed, the objects
/// that it names wait anew.
Task<Status> CollectionPass::AdvanceBase() {
  if (++steps_ % kScanStepItems == 0) co_await Yield(parts_.runtime);
  Task<Status> advance = reader_->Advance();
  const Status advanced = co_await advance;
  if (advanced.code() != StatusCode::kNotFound && advanced.code() != StatusCode::kCorrupt) co_return advanced;
  reader_.reset();
  report_.waiting_anew = true;
  co_return OkStatus();
}

Task<Result<std::optional<CollectionCandidate>>> CollectionPass::BaseCandidate(std::string object) {
  std::optional<CollectionCandidate> found;
  while (reader_ && reader_->current() != nullptr && reader_->current()->object <= object) {
    const CollectionCandidate candidate = *reader_->current();
    if (candidate.object == object) {
      found = candidate;
      known_place_ = reader_->place();
    } else if (const std::optional<RootedName> name = RootedName::Parse(candidate.object)) {
      // Whoever deleted it had waited for it as well.
      const std::optional<std::uint64_t> reference = adopted_.ReferenceOf(name->root, name->key);
      if (reference) Table(name->root).MarkSeen(*reference);
    }
    Task<Status> advance = AdvanceBase();
    LS_CO_TRY(co_await advance);
  }
  co_return found;
}

Task<Status> CollectionPass::ChooseFrom(Page page) {
  for (const ObjectInfo& info : page.objects) {
    if (++steps_ % kScanStepItems == 0) co_await Yield(parts_.runtime);
    const std::optional<std::uint64_t> reference = adopted_.ReferenceOf(page.root, info.key);
    if (!reference) continue;
    RootedName name;
    name.root = page.root;
    name.key = info.key;
    Task<Result<std::optional<CollectionCandidate>>> look = BaseCandidate(name.ToString());
    LS_CO_ASSIGN(const std::optional<CollectionCandidate> known, co_await look);
    if (!model::IsOldEnough(AgeOf(page.root, info), options_.grace)) continue;
    if (!Table(page.root).Holds(*reference)) {
      co_return Unavailable("an old object is missing from the first listing, which was truncated").With("object", info.key);
    }
    Table(page.root).MarkSeen(*reference);
    Task<Status> weigh = Weigh(page.root, info, *reference, known);
    LS_CO_TRY(co_await weigh);
  }
  co_return OkStatus();
}

Duration CollectionPass::WaitedSince(WallTime since) const {
  const WallTime until = report_.started;
  return model::Waited(since, until);
}

Task<Status> CollectionPass::Weigh(ObjectRoot root, const ObjectInfo& info, std::uint64_t reference,
                                   std::optional<CollectionCandidate> known) {
  model::ObjectFacts facts;
  facts.ours = true;
  facts.named = Table(root).IsNamed(reference);
  facts.age = AgeOf(root, info);
  std::optional<WallTime> since;
  if (known) {
    const bool waits_anew = !known->since_ms;
    since = WallTimeFromMillis(waits_anew ? first_found_ms_ : *known->since_ms) + ran_ahead_;
    facts.waited = WaitedSince(*since);
  }
  const model::ObjectVerdict verdict = model::JudgeObject(facts, options_.grace, options_.wait());
  CollectedRoot& found = Found(root);
  if (verdict == model::ObjectVerdict::kNamed) Count(found.named, BytesOf(info));
  const bool garbage = verdict == model::ObjectVerdict::kGarbage;
  if (!garbage && verdict != model::ObjectVerdict::kCandidate) co_return OkStatus();
  LS_INVARIANT(!facts.named, "a candidate is unreferenced");
  LS_INVARIANT(facts.age > options_.grace, "a candidate is older than the grace period");
  CollectionCandidate candidate;
  RootedName name;
  name.root = root;
  name.key = info.key;
  candidate.object = name.ToString();
  // A pinned object is reported as referenced. It stays a candidate, so that it need not wait again after the pin.
  LS_CO_ASSIGN(const BackupPin* const pin, co_await pins_.FindCompleted(context_, candidate.object));
  Count(pin != nullptr ? found.named : garbage ? found.garbage : found.waiting, BytesOf(info));
  if (!garbage && pin == nullptr) {
    const WallTime due = since.value_or(report_.started) + options_.wait();
    if (!report_.next || due < *report_.next) report_.next = due;
  }
  candidate.bytes = BytesOf(info);
  if (since) candidate.since_ms = ToMillis(*since);
  if (dry_run_) {
    if (!garbage || pin != nullptr) co_return OkStatus();
    Tell(candidate, CollectedOutcome::kWouldBeDeleted);
    co_return OkStatus();
  }
  std::optional<CandidatePlace> stored;
  if (known) {
    stored = known_place_;
    if (stored->record.pass == base_.result->pass) stored->record.ended_ms = first_found_ms_;
    stored->record.shift_ms += ToMillis(ran_ahead_);
  }
  Task<Status> add = writer_->Add(std::move(candidate), stored);
  co_return co_await add;
}

Task<Status> CollectionPass::DeleteGarbage() {
  CandidateReader mine(parts_.meta, context_, writer_->result());
  std::vector<CollectionCandidate> batch;
  ObjectRoot root = ObjectRoot::kCompacted;
  next_delete_ = parts_.runtime.Now();
  while (!stopped_by_hold_) {
    if (++steps_ % kScanStepItems == 0) co_await Yield(parts_.runtime);
    Task<Status> advance = mine.Advance();
    const Status advanced = co_await advance;
    // Another collector ended a pass meanwhile: the rest is his.
    if (advanced.code() == StatusCode::kNotFound) co_return OkStatus();
    LS_CO_TRY(advanced);
    const CollectionCandidate* const candidate = mine.current();
    const std::optional<RootedName> name = candidate != nullptr ? RootedName::Parse(candidate->object) : std::nullopt;
    const bool full = batch.size() >= static_cast<std::size_t>(options_.deletes_at_once);
    if (!batch.empty() && (!name || name->root != root || full)) {
      if (!awaited_backups_) LS_CO_TRY(co_await AwaitBackups());
      if (!awaited_backups_) co_return OkStatus();
      Task<Status> remove = DeleteBatch(root, std::exchange(batch, {}));
      LS_CO_TRY(co_await remove);
    }
    if (!name) co_return OkStatus();
    root = name->root;
    if (unreachable_[static_cast<std::size_t>(root)]) continue;
    model::ObjectFacts facts;
    facts.ours = true;
    facts.age = Duration::max();  // or it would be no candidate
    if (candidate->since_ms) facts.waited = WaitedSince(WallTimeFromMillis(*candidate->since_ms));
    if (model::JudgeObject(facts, options_.grace, options_.wait()) != model::ObjectVerdict::kGarbage) continue;
    LS_CO_ASSIGN(const BackupPin* const pin, co_await pins_.FindCompleted(context_, candidate->object));
    if (pin == nullptr) batch.push_back(*candidate);
  }
  co_return OkStatus();
}

Task<Status> CollectionPass::AwaitBackups() {
  const Duration limit = std::min(options_.backup_wait, options_.grace / 4);
  LS_CO_ASSIGN(const std::string running, co_await pins_.AwaitRunning(parts_.runtime, context_, options_.boot_id, limit));
  awaited_backups_ = running.empty();
  if (awaited_backups_) co_return OkStatus();
  LS_CO_TRY(co_await ReadHolds());
  if (report_.holds.empty()) report_.running_backup = running;
  co_return OkStatus();
}

Task<Status> CollectionPass::DeleteBatch(ObjectRoot root, std::vector<CollectionCandidate> batch) {
  Task<Status> sleep = SleepUntil(parts_.runtime, context_, next_delete_);
  LS_CO_TRY(co_await sleep);
  const auto pause = std::chrono::nanoseconds(std::chrono::seconds(batch.size())) / options_.deletes_per_second;
  next_delete_ = parts_.runtime.Now() + pause;
  // A process that stood still while the deployment was moved or restored cannot write, and must not delete either.
  CollectionPassRecord record;
  record.collector = parts_.runtime.random.Uuid();
  LS_CO_ASSIGN(std::string value, EncodeCollectionPass(record));
  const Buffer bytes(std::move(value));
  Task<Result<WriteAnswer>> renew =
      parts_.meta.Put(context_, CollectionHome(), CollectionPassKey(report_.pass), bytes, WriteGuard());
  LS_CO_TRY((co_await renew).status());
  Task<Status> holds = ReadHolds();
  LS_CO_TRY(co_await holds);
  stopped_by_hold_ = !report_.holds.empty();
  if (stopped_by_hold_) co_return OkStatus();
  // The first batch was filled before the awaited backups had completed their pins.
  for (CollectionCandidate& candidate : std::exchange(batch, {})) {
    LS_CO_ASSIGN(const BackupPin* const pin, co_await pins_.FindCompleted(context_, candidate.object));
    if (pin == nullptr) batch.push_back(std::move(candidate));
  }
  if (batch.empty()) co_return OkStatus();
  for (const CollectionCandidate& candidate : batch) LS_CO_TRY(CheckDeletion(root, candidate));
  std::vector<std::string> keys;
  for (const CollectionCandidate& candidate : batch) {
    Tell(candidate, CollectedOutcome::kDeleting);
    keys.push_back(RootedName::Parse(candidate.object)->key);
  }
  Task<Status> remove = Store(root).Delete(context_, std::move(keys));
  const Status removed = co_await remove;
  for (const CollectionCandidate& candidate : batch) {
    // Of a call that failed some may be gone, whatever it says.
    Tell(candidate, removed.ok() ? CollectedOutcome::kDeleted : CollectedOutcome::kUnknown);
    if (removed.ok()) Count(Found(root).deleted, candidate.bytes);
  }
  if (removed.ok() || removed.code() == StatusCode::kFenced) co_return removed;
  co_return co_await NoteFailedDeletion(root, removed);
}

/// The same batch would come first in every pass, so it must not keep the others, unless the whole store is down.
Task<Status> CollectionPass::NoteFailedDeletion(ObjectRoot root, Status failure) {
  if (failed_deletion_.ok()) failed_deletion_ = failure;
  if (IsRefusedDeletion(failure)) co_return OkStatus();
  if (failed_deletion_.code() != StatusCode::kIndeterminate) failed_deletion_ = failure;
  std::vector<std::string> absent(1, CollectionProbeName(parts_.runtime.random.Uuid()));
  const Status probed = co_await Store(root).Delete(context_, std::move(absent));
  unreachable_[static_cast<std::size_t>(root)] = !probed.ok();
  co_return probed.code() == StatusCode::kFenced ? probed : OkStatus();
}

Status CollectionPass::CheckDeletion(ObjectRoot root, const CollectionCandidate& candidate) {
  LS_INVARIANT(!dry_run_ && !report_.overtaken, "only a pass that has published its result deletes");
  LS_INVARIANT(facts_.listed && facts_.work_read && facts_.index_scanned && facts_.clocks_agree,
               "only a complete pass deletes");
  LS_INVARIANT(report_.holds.empty(), "nothing is deleted under a hold");
  LS_INVARIANT(awaited_backups_, "backups that may have seen a reference have completed their pins");
  LS_INVARIANT(candidate.since_ms && report_.started - WallTimeFromMillis(*candidate.since_ms) > options_.wait(),
               "an object is deleted only after it has waited as a candidate");
  LS_INVARIANT(options_.full_grace || options_.wait() == options_.grace, "only a short grace period has a shorter wait");
  const std::optional<RootedName> name = RootedName::Parse(candidate.object);
  LS_INVARIANT(name && name->root == root, "an object is deleted from its own root");
  // The candidate was read back from the store, so a mismatch is damage.
  const std::optional<std::uint64_t> reference = adopted_.ReferenceOf(root, name->key);
  if (!reference || !Table(root).IsNamed(*reference)) return OkStatus();
  return Corrupt("a stored candidate for deletion is still referenced").With("object", candidate.object);
}

void CollectionPass::Tell(const CollectionCandidate& candidate, CollectedOutcome outcome) const {
  CollectedObject object;
  object.outcome = outcome;
  object.object = candidate.object;
  object.bytes = candidate.bytes;
  object.since = candidate.since_ms ? WallTimeFromMillis(*candidate.since_ms) : report_.started;
  observer_(object);
}

/// Holds do not matter here: what was not completed is no object, and no record can ever name it.
Task<Status> CollectionPass::RemoveLeftovers() {
  for (const ObjectRoot root : {ObjectRoot::kCompacted, ObjectRoot::kWal}) {
    if (report_.wal_only && root == ObjectRoot::kCompacted) continue;
    const WallTime before = object_clocks_[static_cast<std::size_t>(root)] - FullGrace() - TimeResolution(root);
    Task<Result<ObjectLeftovers>> remove = Store(root).RemoveLeftovers(context_, before);
    LS_CO_ASSIGN(const ObjectLeftovers removed, co_await remove);
    Found(root).leftovers.objects = removed.uploads;
    Found(root).leftovers.bytes = removed.bytes;
  }
  co_return OkStatus();
}

/// Removes what later passes have no use for: results but the last, and what older passes left, also those that were cut
/// short.
Task<Status> CollectionPass::Tidy() {
  Task<Status> results = parts_.meta.DeleteRange(context_, CollectionHome(), CollectionResultKey(0),
                                                 CollectionResultKey(base_.number + 1), WriteGuard());
  LS_CO_TRY(co_await results);
  KeyRange range;
  range.partition = CollectionHome();
  range.from = CollectionPassKeys().first;
  range.to = CollectionPassKey(report_.pass);
  std::int64_t oldest = report_.pass;  // that stays
  std::optional<std::string> cursor = "";
  while (cursor) {
    LS_CO_ASSIGN(ScanPage page, co_await parts_.meta.Scan(context_, range, *cursor, kPassesPerPage));
    for (const MetadataRecord& record : page.records) {
      const std::optional<std::int64_t> number = NumberOfCollectionPassKey(record.key);
      if (!number) continue;
      const bool given_up = report_.started - WallTimeFromMillis(record.created_ms) > options_.grace;
      const bool superseded = base_.result && *number == base_.result->pass;
      if (!superseded && !given_up) {
        oldest = std::min(oldest, *number);
        continue;
      }
      const KeyBounds bounds = CandidatesKeys(*number);
      Task<Status> candidates = DeleteCandidates(parts_.meta, context_, bounds.first, bounds.end, &writer_->result());
      LS_CO_TRY(co_await candidates);
      Task<Status> pass = parts_.meta.Delete(context_, CollectionHome(), record.key, WriteGuard());
      LS_CO_TRY(co_await pass);
    }
    cursor = std::move(page.next);
  }
  // A pass that stood still until it was given up writes candidates that no record of a pass leads to.
  Task<Status> strays = DeleteCandidates(parts_.meta, context_, CandidatesKeys(0).first, CandidatesKeys(oldest).first,
                                         &writer_->result());
  co_return co_await strays;
}

}  // namespace lakestream

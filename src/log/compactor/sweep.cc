#include "log/compactor/sweep.h"

#include <algorithm>

#include "base/try.h"
#include "runtime/scan_steps.h"

namespace lakestream {
namespace {

constexpr std::size_t kLogsPerSweepPass = 1000;
constexpr Duration kRunDeletionTimeout = std::chrono::seconds(10);

/// Consecutive logs up to a weight and a number. A heavier log has a part of its own.
std::vector<SectionSort::Part> DivideLogs(const SectionSort::Part& logs, std::int64_t max_weight,
                                          std::size_t max_logs) {
  std::vector<SectionSort::Part> parts;
  std::int64_t weight = 0;
  for (const WalWindow::Log& log : logs) {
    if (parts.empty() || weight + log.weight > max_weight || parts.back().size() == max_logs) {
      parts.emplace_back();
      weight = 0;
    }
    parts.back().push_back(log);
    weight += log.weight;
  }
  return parts;
}

/// An object of one log is read once anyway, and a few small sections are cheaper to fetch by themselves.
bool IsNotWorthSorting(const WalWindow::Object& object) {
  constexpr std::int64_t kFewSections = 2;
  constexpr std::int64_t kSmallShare = 16;
  return !object.shared || (object.sections <= kFewSections && object.wanted_bytes < object.bytes / kSmallShare);
}

}  // namespace

bool NeedsAnotherPass(const CompactionOutcome& outcome) {
  const bool caught_up = outcome.kind == CompactionOutcome::Kind::kCompacted && outcome.decision.look_again_ms;
  return outcome.has_more() && !caught_up;
}

std::int64_t MaxSweepBytes(const CompactorOptions& options, std::size_t logs) {
  // A longer window would make no log's files larger.
  const std::int64_t full_files = static_cast<std::int64_t>(logs) * (options.plan.target_bytes / 4);
  return std::max(options.sort.scratch_bytes, std::min(full_files, options.sort.root_bytes));
}

Task<Status> Sweep::Step(OpContext context, CompactionObserver observer, CompactionTotals* totals) {
  context = context.WithDeadline(compactor_.parts().runtime.Now() + compactor_.options().group_deadline);
  Status status;
  if (phase_ == Phase::kScan) status = co_await Scan(context);
  if (status.ok() && phase_ == Phase::kSort) status = co_await Sort(context, totals);
  if (status.ok() && phase_ == Phase::kWrite) status = co_await Write(context, std::move(observer), totals);
  const bool finished = phase_ == Phase::kWrite && passes_.empty() && next_part_ == coarse_parts_.size();
  if (!status.ok() || finished) co_await Abandon();
  co_return status;
}

Task<void> Sweep::Abandon() {
  phase_ = Phase::kDone;
  const OpContext brief = OpContext().WithDeadline(compactor_.parts().runtime.Now() + kRunDeletionTimeout);
  if (fine_ != nullptr) co_await fine_->Discard(brief);
  if (coarse_ != nullptr) co_await coarse_->Discard(brief);
  fine_.reset();
  coarse_.reset();
}

std::vector<SectionSort::Part> Sweep::FineParts(const SectionSort::Part& logs) const {
  return DivideLogs(logs, compactor_.options().sort.run_bytes / 2, kLogsPerSweepPass);
}

/// No part is divided between passes, since each would read all of it.
void Sweep::QueuePasses(const std::vector<SectionSort::Part>& parts) {
  for (const SectionSort::Part& part : parts) {
    if (passes_.empty() || passes_.back().size() + part.size() > kLogsPerSweepPass) passes_.emplace_back();
    for (const WalWindow::Log& log : part) passes_.back().push_back(log.id);
  }
}

Task<Status> Sweep::Scan(OpContext context) {
  const CompactorOptions& options = compactor_.options();
  const Result<std::unique_ptr<ScratchFile>> scratch = co_await compactor_.parts().scratch.Open();
  const std::size_t unsorted = scratch.ok() ? options.sort.unsorted_logs : 0;
  phase_ = Phase::kWrite;
  if (request_.logs.size() <= unsorted) {
    passes_.push_back(request_.logs);
    co_return OkStatus();
  }
  std::int64_t max_bytes = MaxSweepBytes(options, request_.logs.size()) >> request_.halvings;
  if (!scratch.ok() && options.sort.root_bytes == 0) max_bytes = options.sort.run_bytes / 2;
  LS_CO_ASSIGN(window_,
               co_await ScanWalWindow(compactor_.parts(), context, request_.logs, request_.through_ms, max_bytes));
  request_.through_ms = window_.through_ms;
  std::erase_if(window_.objects, IsNotWorthSorting);
  const std::vector<SectionSort::Part> parts = FineParts(window_.logs);
  if (window_.logs.size() <= unsorted || window_.objects.empty()) {
    QueuePasses(parts);
    co_return OkStatus();
  }
  std::int64_t bytes = 0;
  const std::function<Status()> number = [&] {
    for (const WalWindow::Object& object : window_.objects) {
      numbers_.emplace(object.name, numbers_.size());
      bytes += object.wanted_bytes;
    }
    return OkStatus();
  };
  LS_CO_TRY(co_await RunScanStep(compactor_.parts().runtime, window_.objects.size(), number));
  request_.one_range = false;
  phase_ = Phase::kSort;
  // A window that was cut to this size exceeds it by part of an object.
  if (bytes - options.sort.run_bytes <= options.sort.scratch_bytes || options.sort.root_bytes == 0) {
    fine_ = std::make_unique<SectionSort>(compactor_, numbers_, parts, true);
    QueuePasses(parts);
  } else {
    coarse_parts_ = DivideLogs(window_.logs, options.sort.scratch_bytes, window_.logs.size());
    coarse_ = std::make_unique<SectionSort>(compactor_, numbers_, coarse_parts_, false);
  }
  co_return OkStatus();
}

Task<Status> Sweep::Sort(OpContext context, CompactionTotals* totals) {
  SectionSort& sort = coarse_ != nullptr ? *coarse_ : *fine_;
  const std::size_t first = next_object_;
  const std::int64_t step_bytes = compactor_.options().sort.scratch_bytes;
  for (std::int64_t bytes = 0; next_object_ < window_.objects.size() && bytes < step_bytes; ++next_object_) {
    bytes += window_.objects[next_object_].bytes;
  }
  const std::span<const WalWindow::Object> objects(window_.objects.data() + first, next_object_ - first);
  LS_CO_TRY(co_await sort.AddObjects(context, objects, totals));
  if (next_object_ < window_.objects.size()) co_return OkStatus();
  phase_ = Phase::kWrite;
  co_return co_await sort.Finish(std::move(context), totals);
}

Task<Status> Sweep::BeginPart(OpContext context, CompactionTotals* totals) {
  if (fine_ != nullptr) co_await fine_->Discard(context);
  fine_.reset();
  const std::uint32_t part = next_part_++;
  const std::vector<SectionSort::Part> parts = FineParts(coarse_parts_[part]);
  QueuePasses(parts);
  if (parts.size() == 1) co_return OkStatus();
  fine_ = std::make_unique<SectionSort>(compactor_, numbers_, parts, true);
  LS_CO_TRY(co_await fine_->AddPart(context, coarse_.get(), part, totals));
  co_return co_await fine_->Finish(std::move(context), totals);
}

Task<Status> Sweep::Write(OpContext context, CompactionObserver observer, CompactionTotals* totals) {
  if (passes_.empty() && next_part_ < coarse_parts_.size()) LS_CO_TRY(co_await BeginPart(context, totals));
  if (passes_.empty()) co_return OkStatus();
  std::vector<LogId> more;
  skipped_.insert(passes_.front().begin(), passes_.front().end());
  const CompactionObserver note = [&](const CompactionOutcome& outcome) {
    if (NeedsAnotherPass(outcome) && !request_.one_range) more.push_back(outcome.log);
    skipped_.erase(outcome.log);
    observer(outcome);
  };
  const SweepPass sweep{request_.through_ms, fine_ != nullptr ? fine_.get() : coarse_.get(), request_.due_through_ms};
  LS_CO_ASSIGN(const CompactionTotals pass, co_await compactor_.Pass(context, passes_.front(), note, &sweep));
  totals->Add(pass);
  passes_.pop_front();
  if (more.empty()) co_return OkStatus();
  // In the order of the parts, so that the groups of the next pass read few of them each.
  if (sweep.sort != nullptr) std::ranges::stable_sort(more, {}, [&](LogId log) { return sweep.sort->PartOf(log); });
  passes_.push_front(std::move(more));
  co_return OkStatus();
}

}  // namespace lakestream

#include "model/read_window.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <queue>
#include <tuple>
#include <utility>

#include "base/invariant.h"

namespace lakestream::model {
namespace {

/// Larger sections are worth a request of their own, so other logs need not stay level with them.
constexpr std::int64_t kLevelSectionBytes = 128 << 10;
constexpr std::int64_t kSmallWindowBytes = 1 << 20;
/// Logs whose next records are closer in time are of one age.
constexpr std::int64_t kSameAgeMs = 2000;
/// A shorter wait says nothing about the reader's speed.
constexpr std::int64_t kMinWaitMs = 250;

bool InFewObjects(const WindowLog& log) {
  std::size_t objects = 1;
  for (std::size_t i = 1; i < log.parts.size() && objects <= kFewObjects; ++i) {
    if (log.parts[i].object != log.parts[i - 1].object) ++objects;
  }
  return objects <= kFewObjects;
}

bool HasSmallSections(const WindowLog& log) {
  std::int64_t bytes = 0;
  for (const WindowPart& part : log.parts) bytes += part.bytes;
  return log.parts.size() > 1 && log.parts.back().appended_ms != 0 &&
         bytes < kLevelSectionBytes * std::ssize(log.parts);
}

class WindowPlanner {
 public:
  WindowPlanner(std::span<const WindowLog> logs, const WindowLimits& limits)
      : logs_(logs), limits_(limits), left_(limits) {
    window_.taken.resize(logs.size());
    std::size_t objects = 0;
    for (std::uint32_t i = 0; i < logs.size(); ++i) {
      if (!logs[i].parts.empty()) all_.push_back(i);
      for (const WindowPart& part : logs[i].parts) objects = std::max(objects, std::size_t{part.object} + 1);
    }
    charged_.assign(objects, kNotChosen);
  }

  Window Plan() && {
    const auto ends = [this](std::uint32_t i) { return logs_[i].then == WindowLog::Then::kEnd; };
    const bool small = limits_.bytes <= kSmallWindowBytes || std::ranges::all_of(all_, ends);
    if (all_.size() <= 1 || (small && charged_.size() <= kFewObjects)) {
      for (const std::uint32_t i : all_) TakeAll(i);
      return std::move(window_);
    }
    std::vector<std::uint32_t> unreached = WindowPlanner(*this).FindUnreached();
    left_.bytes -= limits_.bytes / 2;
    left_.parts -= limits_.parts / 2;
    if (limits_.serves_first) Take(all_.front());
    ServeAgesInTurn(std::move(unreached));
    left_ = {left_.bytes + limits_.bytes / 2, limits_.objects, left_.parts + limits_.parts / 2, limits_.pack_bytes};
    TakeOldestFirst(all_, true);
    // Such a log is busy enough to pay for its own requests.
    for (const std::uint32_t i : all_) {
      if (window_.taken[i] == 0 && logs_[i].then == WindowLog::Then::kLimit && InFewObjects(logs_[i])) TakeAll(i);
    }
    return std::move(window_);
  }

 private:
  static constexpr std::int64_t kNotChosen = -1;

  bool HasMore(std::uint32_t i) const { return window_.taken[i] < logs_[i].parts.size(); }
  const WindowPart& Next(std::uint32_t i) const { return logs_[i].parts[window_.taken[i]]; }

  bool Take(std::uint32_t i, bool may_add_object = true) {
    if (!HasMore(i) || left_.bytes <= 0 || left_.parts == 0) return false;
    const WindowPart& part = Next(i);
    std::int64_t& charged = charged_[part.object];
    if (charged == kNotChosen) {
      if (!may_add_object || left_.objects == 0 || left_.pack_bytes <= 0) return false;
      --left_.objects;
      charged = 0;  // a lone member is fetched without its pack
    } else if (part.pack_bytes > charged) {
      left_.pack_bytes -= part.pack_bytes - std::exchange(charged, part.pack_bytes);
    }
    left_.bytes -= part.bytes;
    --left_.parts;
    ++window_.taken[i];
    window_.order.push_back(i);
    return true;
  }

  void TakeAll(std::uint32_t i) {
    while (Take(i)) {
    }
  }

  /// Of parts of the same time, those of earlier `logs` come first.
  void TakeOldestFirst(std::span<const std::uint32_t> logs, bool keeps_level) {
    using Turn = std::pair<std::int64_t, std::size_t>;
    std::priority_queue<Turn, std::vector<Turn>, std::greater<>> turns;
    for (std::size_t k = 0; k < logs.size(); ++k) {
      if (HasMore(logs[k])) turns.emplace(Next(logs[k]).appended_ms, k);
    }
    // Once a log is full, it would have to fetch any further object again in the next read.
    bool level = true;
    while (!turns.empty()) {
      const std::size_t k = turns.top().second;
      const std::uint32_t i = logs[k];
      turns.pop();
      if (!Take(i, level)) continue;
      if (HasMore(i)) {
        turns.emplace(Next(i).appended_ms, k);
      } else if (keeps_level && logs_[i].then == WindowLog::Then::kLimit && HasSmallSections(logs_[i])) {
        level = false;
      }
    }
  }

  std::int64_t StartOf(std::uint32_t i) const { return logs_[i].parts.front().appended_ms; }

  /// Plans the oldest window alone. Returns the followers that lie well beyond it, and those that have waited for
  /// longer than it advances, since they would otherwise lose ground to their producers.
  std::vector<std::uint32_t> FindUnreached() && {
    TakeOldestFirst(all_, true);
    constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();
    std::int64_t from_ms = kNever;
    std::int64_t to_ms = kNever;
    for (const std::uint32_t i : all_) {
      from_ms = std::min(from_ms, StartOf(i));
      if (HasMore(i)) {
        to_ms = std::min(to_ms, Next(i).appended_ms);
      } else if (logs_[i].then != WindowLog::Then::kEnd) {
        to_ms = std::min(to_ms, logs_[i].parts.back().appended_ms);
      }
    }
    std::vector<std::uint32_t> unreached;
    if (to_ms == kNever) return unreached;
    // The times come from stored records, so they are not added up as integers.
    const double advance_ms = from_ms == 0 ? 0 : static_cast<double>(to_ms) - static_cast<double>(from_ms);
    for (const std::uint32_t i : all_) {
      // Running ahead would fetch many objects twice, so such a log waits if a few windows will reach it.
      const double spans_ms = (InFewObjects(logs_[i]) ? 1 : 4) * advance_ms;
      const double beyond_ms = static_cast<double>(to_ms) + std::max<double>(spans_ms, kSameAgeMs);
      const bool losing =
          static_cast<double>(logs_[i].waited_ms.value_or(0)) > std::max<double>(advance_ms, kMinWaitMs);
      if (logs_[i].follows && (losing || static_cast<double>(StartOf(i)) > beyond_ms)) unreached.push_back(i);
    }
    return unreached;
  }

  /// The log that has waited longest takes its turn with all of its age and the younger ones, which share its objects.
  /// One that the last read brought to its end comes before them all.
  void ServeAgesInTurn(std::vector<std::uint32_t> logs) {
    const auto precedence = [this](std::uint32_t i) {
      return std::tuple(!logs_[i].waited_ms, logs_[i].waited_ms.value_or(0), StartOf(i));
    };
    std::ranges::stable_sort(logs, std::greater(), precedence);
    // A turn that does not use up the room takes an object, except for rare ones whose objects are chosen already.
    for (std::size_t turns = 0; !logs.empty() && left_.bytes > 0 && turns <= limits_.objects; ++turns) {
      // Quiet logs that were read up to the same time go on at different ones, a few of their intervals apart.
      const std::vector<WindowPart>& parts = logs_[logs.front()].parts;
      const auto start_ms = static_cast<double>(parts.front().appended_ms);
      const auto fifth_ms = static_cast<double>(parts[std::min<std::size_t>(4, parts.size() - 1)].appended_ms);
      const double from_ms = start_ms - std::max<double>(fifth_ms - start_ms, kSameAgeMs);
      const auto older = std::ranges::stable_partition(
          logs, [&](std::uint32_t i) { return static_cast<double>(StartOf(i)) >= from_ms; });
      if (window_.taken[logs.front()] == 0) Take(logs.front());
      TakeOldestFirst(std::span(logs.begin(), older.begin()), false);
      logs.erase(logs.begin(), older.begin());
    }
  }

  const std::span<const WindowLog> logs_;
  const WindowLimits limits_;
  WindowLimits left_;
  std::vector<std::uint32_t> all_;     ///< the logs that have parts
  std::vector<std::int64_t> charged_;  ///< for each object, its share of pack_bytes
  Window window_;
};

}  // namespace

Window PlanWindow(std::span<const WindowLog> logs, const WindowLimits& limits) {
  Window window = WindowPlanner(logs, limits).Plan();
  const bool any = std::ranges::any_of(logs, [](const WindowLog& log) { return !log.parts.empty(); });
  LS_INVARIANT(!any || limits.bytes <= 0 || !window.order.empty(), "a window with room advances");
  LS_INVARIANT(window.order.size() <= limits.parts, "a window keeps its limit on parts");
  return window;
}

bool IsTail(const WindowLog& log, std::int64_t now_ms) {
  if (log.parts.empty() || log.parts.front().appended_ms > now_ms - kTailLagMs) return true;
  return log.then == WindowLog::Then::kEnd && InFewObjects(log);
}

}  // namespace lakestream::model

#include "log/reader/next_turns.h"

#include <algorithm>
#include <cstddef>

namespace lakestream {

std::vector<const LogScan*> NextTurns(std::span<const LogScan> scans) {
  std::vector<const LogScan*> served;
  std::vector<const LogScan*> waiting;
  std::size_t served_again = 0;
  for (const LogScan& scan : scans) {
    if (scan.file_bytes == 0 || scan.bounds.headers_only || scan.read.next >= scan.bounds.until) continue;
    if (!scan.status.ok() || scan.history.failing_since) continue;
    const bool has_entries = scan.read.next > scan.start;
    (has_entries ? served : waiting).push_back(&scan);
    if (has_entries && scan.history.left_at && !scan.history.passed_over) ++served_again;
  }
  // A window serves the logs that have waited longest out of turn.
  std::ranges::stable_sort(waiting, {},
                           [](const LogScan* scan) { return scan->history.left_at.value_or(MonotonicTime::max()); });
  // Java and fetch sessions move the logs that had entries to the end. librdkafka moves only the first, so the others
  // are served again at once.
  const auto again = served.begin() + static_cast<std::ptrdiff_t>(served_again);
  const auto later = served_again > 0 && again != served.end() ? again + 1 : again;
  waiting.insert(waiting.begin(), served.begin(), later);
  waiting.insert(waiting.end(), later, served.end());
  return waiting;
}

}  // namespace lakestream

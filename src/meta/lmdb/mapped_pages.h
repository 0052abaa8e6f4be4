#pragma once

#include <atomic>
#include <cstdint>

namespace lakestream {

/// Keeps work on a large store from growing the resident set without bound, by unmapping the data file's pages from
/// time to time. They stay in the page cache, and a later access maps them again, so this is safe in the middle of a
/// transaction. Thread safety: any thread.
class MappedPageLimiter {
 public:
  /// A step to the next record mostly stays on its page; a search can map new pages at every level of the tree.
  enum class Access : std::uint8_t { kStep = 1, kSearch = 8 };

  /// Counts an access, and returns true when Limit is due.
  bool Count(Access access);
  /// Call while nobody can remap `data_file`, which must be mapped read-only.
  void Limit(int data_file);

 private:
  std::atomic<std::uint32_t> accesses_{0};
  std::atomic<std::int64_t> baseline_bytes_{0};  ///< resident file pages after the last release
};

}  // namespace lakestream

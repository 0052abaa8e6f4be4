#pragma once

#include <atomic>
#include <cstdint>

namespace lakestream {

/// Keeps a scan of a large store from growing the resident set without bound, by unmapping the data file's pages from
/// time to time. They stay in the page cache, and a later access maps them again. Thread safety: any thread.
class MappedPageLimiter {
 public:
  /// Call after each read transaction, while nobody can remap `data_file`, which must be mapped read-only.
  void AfterRead(int data_file);

 private:
  std::atomic<std::uint32_t> reads_{0};
  std::atomic<std::int64_t> baseline_bytes_{0};  ///< resident file pages after the last release
};

}  // namespace lakestream

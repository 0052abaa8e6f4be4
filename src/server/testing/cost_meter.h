#pragma once

#include <algorithm>
#include <cstdint>

namespace lakestream::sim {

/// What a gateway asked of its stores during an operation, including its background work in that time.
struct StoreCost {
  std::int64_t gets = 0;
  std::int64_t fetched_bytes = 0;
  std::int64_t other_requests = 0;  ///< to the bucket: PUT, HEAD, LIST and DELETE
  std::int64_t bucket_trips = 0;
  std::int64_t metadata_calls = 0;
  std::int64_t metadata_trips = 0;
  std::int64_t millis = 0;  ///< of virtual time
};

/// Counts round trips in series: the longest chain of requests in which each began after the one before it had ended.
class TripCounter {
 public:
  /// Returns the request's place in its chain, for End.
  std::int64_t Begin() const { return longest_ + 1; }
  void End(std::int64_t place) { longest_ = std::max(longest_, place); }
  std::int64_t trips() const { return longest_; }

 private:
  std::int64_t longest_ = 0;
};

/// The totals of one gateway's stores.
struct CostMeter {
  StoreCost Since(const CostMeter& before) const {
    return {.gets = gets - before.gets,
            .fetched_bytes = fetched_bytes - before.fetched_bytes,
            .other_requests = other_requests - before.other_requests,
            .bucket_trips = bucket.trips() - before.bucket.trips(),
            .metadata_calls = metadata_calls - before.metadata_calls,
            .metadata_trips = metadata.trips() - before.metadata.trips()};
  }

  std::int64_t gets = 0;
  std::int64_t fetched_bytes = 0;
  std::int64_t other_requests = 0;
  std::int64_t metadata_calls = 0;
  TripCounter bucket;
  TripCounter metadata;
};

}  // namespace lakestream::sim

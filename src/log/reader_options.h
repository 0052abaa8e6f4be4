#pragma once

#include <cstdint>

#include "base/time.h"

namespace lakestream {

struct ReaderOptions {
  Duration tail_poll = std::chrono::seconds(1);  ///< a tail looks again after this, without any hint
  /// A payload region up to this size is fetched whole if the logs being read own at least half of it.
  std::int64_t whole_object_bytes = std::int64_t{1} << 20;
  /// Upper bound of the first GET of an object, which looks for its index region.
  std::int64_t first_fetch_bytes = std::int64_t{64} << 10;
  /// A quarter is reserved for WAL directories; payloads, companions and Parquet footers share the rest.
  std::int64_t cache_bytes = std::int64_t{128} << 20;
  Duration index_cache_age = std::chrono::seconds(10);  ///< cached index records are dropped after this
  /// Data fetched ahead of all sequential readers together, in addition to cache_bytes. 0 disables read-ahead.
  /// A remote store needs about 128 MiB to hide its latency.
  std::int64_t read_ahead_bytes = std::int64_t{32} << 20;
  /// Search by time assumes that no entry's timestamp is more than this below that of an earlier entry of its log.
  Duration max_clock_skew = std::chrono::seconds(1);
  /// The deployment's format version: 3, or 1 or 2 for a legacy deployment.
  int format_version = 3;
  /// Ursa created the deployment. Its hard trims may pass the trim marker, so a log starts with its first index record.
  bool adopted = false;
};

}  // namespace lakestream

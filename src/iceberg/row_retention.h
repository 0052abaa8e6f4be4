#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "iceberg/table.h"

namespace lakestream::iceberg {

inline constexpr std::string_view kRowTimesProperty = "lakestream.row-times";

/// When a table got its rows, by their sequence numbers, also after their snapshots have expired (ADR 59). Time is cut
/// into windows of a sixteenth of the retention, and the rows of a window expire together.
class RowTimes {
 public:
  RowTimes(const TableMetadata& metadata, std::int64_t retention_ms, std::int64_t now_ms);

  /// Rows with this sequence number or a lower one have expired.
  std::int64_t expired() const { return expired_; }
  /// Files are merged only within a window, so that old rows do not live on in a file with newer ones.
  std::int64_t WindowOf(std::int64_t sequence) const;
  /// The value of kRowTimesProperty.
  std::string Encode() const;

 private:
  std::int64_t window_ms_;
  std::map<std::int64_t, std::int64_t> marks_;  // the last sequence number of each window, and its time
  std::int64_t expired_ = 0;
};

std::int64_t RetentionWindowMs(std::int64_t retention_ms);

/// Commits a snapshot without a bounded number of the files whose rows have expired. Returns true if more are left.
/// Blocks. Requires: the table exists and has a retention for rows.
Result<bool> RemoveExpiredRows(Table& table);

}  // namespace lakestream::iceberg

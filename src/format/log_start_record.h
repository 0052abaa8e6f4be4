#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "lakestream/status.h"
#include "lakestream/types.h"

namespace lakestream {

/// The record under LogStartKey (docs/format/gateway-topics.md). No field ever decreases. With any field but `start`
/// set it has a form that earlier releases cannot parse, so that their gateways refuse the partition.
struct LogStart {
  Offset start = Offset(0);    ///< records below it are deleted
  Offset covered = Offset(0);  ///< the records below it are in segments, so a trim up to there deletes nothing
  bool cleaned = false;        ///< the log has a cleaning record, or is about to get one
  bool has_ledger = false;     ///< the log has a transaction ledger, or is about to get one

  /// Kafka's log start offset, given the first offset of the log, which must have been read before this record.
  Offset Effective(Offset first) const { return first <= covered ? start : std::max(start, first); }
  /// The greater value of each field.
  LogStart Merged(const LogStart& other) const;
  friend bool operator==(const LogStart&, const LogStart&) = default;
};

std::string EncodeLogStart(const LogStart& record);
/// Errors: corrupt, unimplemented (written by a newer release).
Result<LogStart> DecodeLogStart(std::string_view value, std::string_view object);

}  // namespace lakestream

#pragma once

#include <string>
#include <string_view>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/types.h"
#include "server/cluster/zone.h"
#include "server/sequencer/producer_table.h"

namespace lakestream::server {

/// One zone's claim of a partition and its snapshot of producer state (docs/format/gateway-producers.md).
struct SequencerRecord {
  /// The token of the gateway that may append idempotent batches. If empty, none follows `offset`.
  std::string owner;
  /// `table` reflects every batch below this offset.
  Offset offset;
  ProducerTable table;
};

/// In the log's partition.
std::string SequencerKey(LogId log, ZoneId zone);

Buffer EncodeSequencerRecord(std::string_view owner, Offset offset, const ProducerTable& table);
/// Errors: corrupt, unimplemented (a later version).
Result<SequencerRecord> DecodeSequencerRecord(ByteSpan value, std::string_view key);

}  // namespace lakestream::server

#pragma once

#include <cstdint>
#include <optional>

#include "lakestream/types.h"
#include "server/core/kafka_errors.h"

namespace lakestream::server {

/// A transaction's entry in a partition's ledger, as the partition's sequencer has read it.
struct TransactionEntry {
  std::int64_t number = 0;
  std::int64_t serial = 0;
  Offset begin = Offset(0);
  std::int64_t deadline_ms = 0;
  /// Claim::incarnation before it was read. A later sequencer may have cut the serial.
  std::uint64_t incarnation = 0;
};

/// One of the two.
struct OpenedEntry {
  KafkaError error = {};
  std::optional<TransactionEntry> entry = std::nullopt;
};

}  // namespace lakestream::server

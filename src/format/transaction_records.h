#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "format/description.h"
#include "format/ledger.h"

// The records of transactional IDs and of the offsets that they commit (docs/format/transactions.md).

namespace lakestream {

inline constexpr std::string_view kTransactionPrefix = "/lakestream/gateway/transactions/";
inline constexpr std::string_view kPendingOffsetsPrefix = "/lakestream/gateway/pending/";
/// Its value changes whenever the metadata goes back in time. It lives in the partition that it names.
inline constexpr std::string_view kRestoreKey = "/lakestream/gateway/restore";

struct ProducerEpoch {
  std::int64_t id = -1;
  std::int16_t epoch = -1;
  friend bool operator==(const ProducerEpoch&, const ProducerEpoch&) = default;
};

enum class TransactionState : std::uint8_t {
  kIdle,
  kOpen,
  kEnding,  ///< decided; entries may still be open
};

enum class TransactionOutcome : std::uint8_t { kNone, kCommit, kAbort };

struct TransactionRecord {
  std::string id;
  std::string user;     ///< who created it
  std::string restore;  ///< the value under kRestoreKey when the producer ID was assigned
  ProducerEpoch producer;
  /// The same client's pair before the last change, until a transaction opens. It identifies retries.
  ProducerEpoch previous;
  std::int64_t retired_id = -1;  ///< the producer ID before the current one
  std::int64_t number = 0;       ///< of the open or ending transaction; if idle, of the next one
  TransactionState state = TransactionState::kIdle;
  TransactionOutcome outcome = TransactionOutcome::kNone;  ///< of the ending transaction; if idle, of the last one
  std::int32_t timeout_ms = 0;
  std::int64_t started_ms = 0;
  std::int64_t changed_ms = 0;
  std::vector<LogId> logs;          ///< ascending
  std::vector<std::string> groups;  ///< the hashes of their IDs, ascending

  bool exists() const { return producer.id >= 0; }
  std::int64_t deadline_ms() const { return started_ms + timeout_ms; }
  /// As Kafka names it, such as "Ongoing".
  std::string_view StateName() const;
  friend bool operator==(const TransactionRecord&, const TransactionRecord&) = default;
};

struct PendingOffset {
  std::array<std::uint8_t, 16> topic = {};
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int32_t leader_epoch = -1;
  std::int64_t commit_ms = 0;
  std::string metadata = {};
  friend bool operator==(const PendingOffset&, const PendingOffset&) = default;
};

/// What one transaction commits for one group, until the group's coordinator has copied it.
struct PendingOffsetsRecord {
  std::string group_id;
  TransactionRef transaction;
  bool committed = false;
  std::vector<PendingOffset> offsets = {};
  friend bool operator==(const PendingOffsetsRecord&, const PendingOffsetsRecord&) = default;
};

Buffer EncodeTransaction(const TransactionRecord& record);
Buffer EncodePendingOffsets(const PendingOffsetsRecord& record);
/// Errors: corrupt, unimplemented (a later version).
Result<TransactionRecord> DecodeTransaction(ByteSpan value, std::string_view key);
Result<PendingOffsetsRecord> DecodePendingOffsets(ByteSpan value, std::string_view key);

/// Nothing unless the key is that of one of these records, a ledger or a page.
std::optional<Description> DescribeTransactionRecord(std::string_view key, ByteSpan value);

}  // namespace lakestream

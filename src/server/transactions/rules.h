#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "format/transaction_records.h"
#include "kafka/protocol/error_code.h"

// What each request does to the record of a transactional ID (docs/adr/0042-transactions.md). No I/O and no clock.

namespace lakestream::server::txn {

using kafka::protocol::ErrorCode;

/// Bounds the size of a record.
inline constexpr std::size_t kMaxIdBytes = 1024;
inline constexpr std::size_t kMaxLogs = 100'000;
inline constexpr std::size_t kMaxGroups = 100;

struct Ruling {
  enum class Action : std::uint8_t {
    kAnswer,
    kWrite,        ///< store the changed record, and then answer
    kFinishFirst,  ///< finish the decided transaction, and apply the rule again
    kNeedId,       ///< apply the rule again with a new producer ID
  };
  Action action = Action::kAnswer;
  ErrorCode error = ErrorCode::kNone;
};

struct Moment {
  std::int64_t now_ms = 0;
  std::string restore = {};  ///< the value under kRestoreKey
};

struct InitParams {
  std::string id;
  std::string user;
  std::int32_t timeout_ms = 0;
  ProducerEpoch expected = {};  ///< set by a producer that continues after an error
  /// A recreated record must not repeat the numbers of its predecessor, which stale entries may still have.
  std::int64_t first_number = 0;
  /// The zone of producer IDs that the client should have.
  int zone = 0;
  std::optional<std::int64_t> new_id = std::nullopt;
};

struct EnlistParams {
  ProducerEpoch producer;
  std::vector<LogId> logs = {};
  std::optional<std::string> group = std::nullopt;  ///< the hash of its ID
  bool add = true;                                  ///< if not, they must be enlisted already
};

struct EndParams {
  ProducerEpoch producer;
  bool commit = false;
  bool raise_epoch = false;  ///< EndTxn v5
  /// Without that, only the connection tells which transaction a request is for: this one.
  std::optional<std::int64_t> vouched_number = std::nullopt;
  std::optional<std::int64_t> new_id = std::nullopt;
};

// `record` does not exist() if there is none. A producer that was replaced gets PRODUCER_FENCED.

Ruling Init(TransactionRecord& record, const Moment& moment, const InitParams& params);
/// Without an error, the transaction is open and has the logs and the group.
Ruling Enlist(TransactionRecord& record, const Moment& moment, const EnlistParams& params);
/// COORDINATOR_LOAD_IN_PROGRESS: the request is not vouched for.
Ruling End(TransactionRecord& record, const Moment& moment, const EndParams& params);
/// Aborts the transaction if it is open and overdue, or if `force` is set.
Ruling Expire(TransactionRecord& record, const Moment& moment, std::int64_t number, bool force);
/// Requires: the transaction is ending, and all its entries are closed.
void MakeIdle(TransactionRecord& record, std::int64_t now_ms);

/// kNone while it is open. Requires: an entry of the transaction was seen before the record was read.
TransactionOutcome OutcomeOf(const TransactionRecord& record, std::int64_t number);

}  // namespace lakestream::server::txn

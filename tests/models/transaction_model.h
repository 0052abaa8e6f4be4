#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "tests/models/compaction_model.h"

namespace lakestream::models {

/// A rule of ADRs 0042 and 0043 that a run goes without.
enum class TransactionFlaw : std::uint8_t {
  kNone,
  kNoSerial,
  kNoConfirmation,
  kNoCut,
  kAckWithoutSession,
  kCutWithoutSession,
  kCloseWithoutVersion,
  kTransactionReadFirst,
  kEarlyFinish,
  kNoPresumedAbort,
  kStaleEnd,
  kCutsAllZones,
  kZoneByConnection,
  kPageOfOpenSerials,
  kLedgerBeforePage,
  kPageEndReadFirst,
  kNoFloor,
  kFetchIgnoresOpenOffsets,
  kDeleteBeforeCopy,
  kCopyReplacesLater,
  kLateCommitTime,
};

/// One transactional ID, whose transactions each write one batch to every log.
struct TransactionSetting {
  int logs = 1;               ///< 0 to 2
  int transactions = 2;       ///< 1 or 2
  int sends = 2;              ///< Produce and TxnOffsetCommit requests in all, at most 4
  int finishers = 1;          ///< 1 or 2
  bool failover = false;      ///< the first log's leader can lose its session to a successor
  bool lost_answers = false;  ///< it can also give up on a put, and claim the log again
  bool zones = false;         ///< the second transaction is of an instance in another zone. Requires: one log
  bool pages = false;         ///< hidden serials move to a page, and the log is trimmed
  bool offsets = false;       ///< each transaction also commits an offset, through two coordinators
  TransactionFlaw flaw = TransactionFlaw::kNone;
};

struct TransactionCase {
  std::string_view name;
  TransactionSetting setting;
  std::string_view breaks = {};  ///< the key of ModelResult::bad that a flaw must cause
  bool large = false;            ///< too slow for the gate
};
const std::vector<TransactionCase>& TransactionCases();

/// Explores every order of steps, with no timing assumption: requests are repeated and delayed, a put that was sent
/// lands at any time, and any process may pause or stop. With a flaw it ends at the expected violation.
ModelResult ExploreTransactions(const TransactionCase& explored, std::size_t max_states);

}  // namespace lakestream::models

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/types.h"

// Which of a log's transactional batches are committed (docs/format/transactions.md). Such a batch is stored with a
// stamp in place of its producer ID. The stamp holds a serial, which names one transaction in one log.

namespace lakestream {

inline constexpr std::int64_t kFirstStamp = std::int64_t{1} << 62;
inline constexpr std::int64_t kMaxSerials = std::int64_t{1} << 48;
/// The length of the hash of a transactional ID, in hexadecimal.
inline constexpr std::size_t kTransactionDigestLength = 32;

constexpr bool IsStamp(std::int64_t producer_id) {
  return producer_id >= kFirstStamp && producer_id < kFirstStamp + kMaxSerials;
}

/// Committed readers skip the batches with this serial at or above `from`.
struct HiddenSerial {
  std::int64_t serial = 0;
  Offset from = Offset(0);
  friend bool operator==(const HiddenSerial&, const HiddenSerial&) = default;
};
/// Ascending by serial.
using HiddenSerials = std::vector<HiddenSerial>;

bool Hides(const HiddenSerials& hidden, std::int64_t serial, Offset offset);

/// One transaction of a transactional ID.
struct TransactionRef {
  std::string digest;
  std::int64_t number = 0;
  friend auto operator<=>(const TransactionRef&, const TransactionRef&) = default;
};

/// A transaction that is open in one log.
struct LedgerEntry {
  TransactionRef transaction;
  std::int64_t producer_id = 0;
  std::int64_t started_ms = 0;
  std::int64_t deadline_ms = 0;
  Offset begin = Offset(0);                ///< none of its batches is below
  std::vector<std::int64_t> serials = {};  ///< ascending; the last one stamps new batches
  std::int64_t user = 0;                   ///< a hash of the name of the user who opened it
  friend bool operator==(const LedgerEntry&, const LedgerEntry&) = default;
};

struct Ledger {
  std::int64_t floor = 0;  ///< serials below it are hidden
  std::int64_t paged = 0;  ///< those from `floor` to here are closed, and pages list the hidden ones
  std::int64_t next_serial = 0;
  HiddenSerials hidden;  ///< from `paged` on
  std::vector<LedgerEntry> entries;
  /// By user, about how many of `hidden` are theirs. Empty while `hidden` is short.
  std::map<std::int64_t, std::int64_t> aborts = {};

  const LedgerEntry* Find(const TransactionRef& transaction) const;
  /// Null if the serial is not open.
  const LedgerEntry* EntryOf(std::int64_t serial) const;
  /// The last stable offset of a log that ended at `end` before the ledger was read.
  Offset Stable(Offset end) const;
  /// Every serial below it is closed.
  std::int64_t FirstOpenSerial() const;
  /// Whether the user may open another entry. Each user must leave room for the others.
  bool Admits(std::int64_t user) const;

  /// Gives the entry its first serial.
  void Open(LedgerEntry entry);
  /// Hides what the entry's current serial may yet store at or above `end`, and gives it a new one.
  void Cut(LedgerEntry& entry, Offset end);
  /// Returns whether the transaction had an entry.
  bool Close(const TransactionRef& transaction, bool commit);
  /// Pages now describe the serials below `last`.
  void NotePaged(std::int64_t last);

  friend bool operator==(const Ledger&, const Ledger&) = default;
};

/// The hidden serials of a range. It never changes.
struct HiddenPage {
  std::int64_t first = 0;
  std::int64_t last = 0;   ///< exclusive
  Offset end = Offset(0);  ///< the committed batches of the range lie below it
  HiddenSerials hidden = {};
  friend bool operator==(const HiddenPage&, const HiddenPage&) = default;
};

// Both live in the log's partition. Page keys sort by `first`.
std::string LedgerKey(LogId log);
std::string HiddenPageKey(LogId log, std::int64_t first);
bool IsHiddenPageKeyOf(std::string_view key, LogId log);

Buffer EncodeLedger(const Ledger& ledger);
Buffer EncodeHiddenPage(const HiddenPage& page);
/// Errors: corrupt, unimplemented (a later version).
Result<Ledger> DecodeLedger(ByteSpan value, std::string_view key);
Result<HiddenPage> DecodeHiddenPage(ByteSpan value, std::string_view key);

}  // namespace lakestream

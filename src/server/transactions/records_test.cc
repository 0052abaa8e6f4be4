#include <gtest/gtest.h>

#include <string>

#include "codec/hex.h"
#include "format/transaction_records.h"
#include "server/transactions/keys.h"

namespace lakestream::server::txn {
namespace {

const std::string& SampleDigest() {
  static const std::string digest(kTransactionDigestLength, 'a');
  return digest;
}

std::string Repeated(std::string_view hex, int count) {
  std::string text;
  for (int i = 0; i < count; ++i) text += hex;
  return text;
}

template <class Record>
void ExpectStoredAs(const Record& record, const std::string& hex, Buffer (*encode)(const Record&),
                    Result<Record> (*decode)(ByteSpan, std::string_view)) {
  const std::string bytes = *HexDecode(hex);
  EXPECT_EQ(HexEncode(encode(record).span()), hex);
  EXPECT_EQ(*decode(AsBytes(bytes), "k"), record);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(decode(AsBytes(bytes).first(size), "k").status().code(), StatusCode::kCorrupt) << size;
  }
  EXPECT_EQ(decode(AsBytes(bytes + '\0'), "k").status().code(), StatusCode::kCorrupt);
  EXPECT_EQ(decode(AsBytes("\x04" + bytes.substr(1)), "k").status().code(), StatusCode::kUnimplemented);
}

TEST(TransactionRecords, KeepTheirBytes) {
  const std::string digest = "40" + Repeated("61", 32);
  Ledger ledger{.floor = 1, .paged = 2, .next_serial = 6, .hidden = {{2, Offset(0)}, {4, Offset(9)}}, .entries = {}};
  ledger.entries.push_back({{SampleDigest(), 7}, 8, 10, 11, Offset(3), {4, 5}, 12});
  ledger.aborts[12] = 1;
  ExpectStoredAs(ledger, "0202040c040000021202" + digest + "0e1014160604080a18021802", EncodeLedger, DecodeLedger);
  ExpectStoredAs(HiddenPage{1, 4, Offset(64), {{3, Offset(0)}}}, "0202088001020400", EncodeHiddenPage,
                 DecodeHiddenPage);

  TransactionRecord record;
  record.id = "t";
  record.user = "u";
  record.producer = {5, 1};
  record.number = 9;
  record.state = TransactionState::kEnding;
  record.outcome = TransactionOutcome::kCommit;
  record.timeout_ms = 3;
  record.started_ms = 4;
  record.changed_ms = 6;
  record.logs = {LogId(1), LogId(2)};
  record.groups = {std::string(64, 'b')};
  ExpectStoredAs(record, "0202740275000a0201010112040206080c040204028001" + Repeated("62", 64), EncodeTransaction,
                 DecodeTransaction);

  const PendingOffsetsRecord pending{"g", {SampleDigest(), 1}, true, {{{}, 2, 3, -1, 4, "m"}}};
  ExpectStoredAs(pending, "020267" + digest + "02020220" + Repeated("00", 16) + "04060108026d", EncodePendingOffsets,
                 DecodePendingOffsets);
}

TEST(TransactionRecords, KeepTheirKeys) {
  // SHA-256 of "abc".
  EXPECT_EQ(TransactionKey(DigestOf("abc")).key,
            "/lakestream/gateway/transactions/26/ba7816bf8f01cfea414140de5dae2223");
  EXPECT_EQ(TransactionKey(DigestOf("abc")).partition.name(), "/lakestream/gateway/transactions/26");
  EXPECT_EQ(UserHash("abc"), 0xba7816bfLL);
  EXPECT_EQ(PendingOffsetsKey("21ff", "ab").key, "/lakestream/gateway/pending/1/21ff-ab");
  EXPECT_EQ(HiddenPageKey(LogId(7), 512), "/lakestream/gateway/logs/7/hidden-000000000000512");
}

TEST(TransactionLedger, ACommitKeepsOnlyItsCutsHidden) {
  Ledger ledger;
  const TransactionRef first{SampleDigest(), 1};
  const TransactionRef second{SampleDigest(), 2};
  ledger.Open({first, 0, 0, 0, Offset(5)});
  ledger.Open({second, 0, 0, 0, Offset(7)});
  for (LedgerEntry& entry : ledger.entries) ledger.Cut(entry, Offset(9));
  EXPECT_EQ(ledger.Stable(Offset(20)), Offset(5));
  EXPECT_TRUE(ledger.Close(first, true));
  EXPECT_FALSE(ledger.Close(first, false));
  EXPECT_EQ(ledger.Stable(Offset(20)), Offset(7));
  EXPECT_EQ(ledger.FirstOpenSerial(), 1);
  EXPECT_TRUE(ledger.Close(second, false));
  EXPECT_EQ(ledger.hidden, (HiddenSerials{{0, Offset(9)}, {1, Offset(0)}, {3, Offset(0)}}));
  EXPECT_FALSE(Hides(ledger.hidden, 0, Offset(8)));
  EXPECT_TRUE(Hides(ledger.hidden, 0, Offset(9)));
  EXPECT_FALSE(Hides(ledger.hidden, 2, Offset(9)));
}

/// Returns how many transactions the ledger admits of the user.
int OpenUntilRefused(Ledger& ledger, std::int64_t user, bool abort) {
  int opened = 0;
  for (; ledger.Admits(user); ++opened) {
    const TransactionRef transaction{SampleDigest(), ledger.next_serial};
    ledger.Open({.transaction = transaction, .user = user});
    if (abort) ledger.Close(transaction, false);
  }
  return opened;
}

TEST(TransactionLedger, AUsersOpenTransactionsLeaveRoomForOthers) {
  Ledger ledger;
  EXPECT_EQ(OpenUntilRefused(ledger, 1, false), 4000);
  EXPECT_EQ(OpenUntilRefused(ledger, 2, false), 800);
  EXPECT_TRUE(ledger.Admits(3));
}

TEST(TransactionLedger, AUsersAbortsLeaveRoomForOthers) {
  Ledger ledger;
  // It is the victim's transaction that keeps the aborts in the ledger.
  const TransactionRef lasting{SampleDigest(), 0};
  ledger.Open({.transaction = lasting, .user = 2});
  EXPECT_EQ(OpenUntilRefused(ledger, 1, true), 52'634);
  EXPECT_TRUE(ledger.Admits(2));
  EXPECT_EQ(*DecodeLedger(EncodeLedger(ledger).span(), "k"), ledger);
  ledger.Close(lasting, true);
  ledger.NotePaged(4096);
  EXPECT_TRUE(ledger.Admits(1));
  ledger.NotePaged(ledger.next_serial);
  EXPECT_TRUE(ledger.aborts.empty());
}

}  // namespace
}  // namespace lakestream::server::txn

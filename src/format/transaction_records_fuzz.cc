#include "format/transaction_records.h"
#include "fuzz/fuzz_target.h"

namespace lakestream {
namespace {

template <class Record>
void FuzzRecord(ByteSpan input, const char* name, Result<Record> (*decode)(ByteSpan, std::string_view),
                Buffer (*encode)(const Record&)) {
  const Result<Record> record = decode(input, "k");
  if (!FuzzAnswer(name, record.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented})) return;
  const Result<Record> again = decode(encode(*record).span(), "k");
  LS_INVARIANT(again.ok() && *again == *record, "a record survives a rewrite");
}

}  // namespace

void FuzzOne(ByteSpan input) {
  FuzzRecord(input, "ledger", DecodeLedger, EncodeLedger);
  FuzzRecord(input, "hidden page", DecodeHiddenPage, EncodeHiddenPage);
  FuzzRecord(input, "transaction", DecodeTransaction, EncodeTransaction);
  FuzzRecord(input, "pending offsets", DecodePendingOffsets, EncodePendingOffsets);
}

}  // namespace lakestream

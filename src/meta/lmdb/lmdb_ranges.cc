#include "meta/lmdb/lmdb_ranges.h"

#include "base/try.h"
#include "meta/lmdb/store_check.h"
#include "meta/lmdb/stored_record.h"
#include "meta/record_ranges.h"

namespace lakestream {
namespace {

class LmdbRangeReader final : public RangeReader {
 public:
  LmdbRangeReader(const LmdbTxn& txn, State state) : txn_(txn), state_(state) {}

  bool frozen() const override { return true; }
  Status Freeze() override { return OkStatus(); }
  Result<State> ReadState() override { return state_; }

  Result<std::vector<Counts>> Count(std::span<const Span> spans, std::int64_t version) override {
    std::vector<Counts> all(spans.size());
    for (std::size_t i = 0; i < spans.size(); ++i) {
      LS_TRY(Visit(spans[i], [&](const SnapshotRecord& record) {
        if (record.version > version) {
          ++all[i].newer;
        } else {
          all[i].older.Add(record.version);
        }
        return OkStatus();
      }));
    }
    return all;
  }

  Status Read(std::span<const Span> spans, std::int64_t through, const RecordSink& sink) override {
    for (const Span& span : spans) {
      LS_TRY(Visit(span, [&](const SnapshotRecord& record) {
        return record.version > span.above && record.version <= through ? sink(record) : OkStatus();
      }));
    }
    return OkStatus();
  }

 private:
  Status Visit(const Span& span, const RecordSink& sink) const {
    const std::string end = span.to.empty() ? std::string(1, '\1') : StoredKey(0, span.to);
    LmdbCursor cursor(txn_);
    LmdbTxn::Found found;
    int rc = cursor.Seek(StoredKey(0, span.from), &found);
    for (; rc == 0 && found.key < end; rc = cursor.Next(&found)) {
      LS_ASSIGN(const StoredRecord record, DecodeRecord(found.key, found.value));
      if (record.session == 0) LS_TRY(sink({PlainKey(found.key), record.value, record.version, record.created_ms}));
    }
    return rc == 0 || rc == MDB_NOTFOUND ? OkStatus() : LmdbError(rc, "the metadata cannot be copied");
  }

  const LmdbTxn txn_;
  const State state_;
};

}  // namespace

Status ReadLmdbRanges(const LmdbTxn& txn, const RangeReading& read) {
  std::string_view bytes;
  if (const int rc = txn.Get(StoreHeaderKey(), &bytes); rc != 0) return LmdbError(rc, "the metadata cannot be copied");
  LS_ASSIGN(const StoreHeader header, DecodeStoreHeader(bytes));
  if (header.shards != 1) return Unimplemented("the changes of a store with several shards cannot be copied");
  LS_ASSIGN(const StoreCounters counters, LoadCounters(txn));
  LmdbRangeReader reader(txn, {counters.next_version, header.layout == kLmdbLayout});
  return read(reader);
}

}  // namespace lakestream

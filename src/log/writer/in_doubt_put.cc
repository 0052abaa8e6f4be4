#include "log/writer/in_doubt_put.h"

#include <optional>

#include "base/try.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/fields/log_fields.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

constexpr int kLookupPage = 256;

struct IndexWalk {
  std::optional<CommittedRecord> found;
  Offset end;          ///< of the last record seen
  bool intact = true;  ///< the records seen are RAW and leave no gap
};

/// Ignores the trim marker: a trim does not undo an append.
Task<Result<IndexWalk>> WalkIndex(MetadataStore& meta, OpContext context, InDoubtPut put) {
  const KeyRange range = IndexRangeOf(put.log, put.end_before + 1);
  IndexWalk walk;
  walk.end = put.end_before;
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, context, range, kLookupPage)) {
    if (!IsIndexKeyOf(record.key, put.log)) continue;
    LS_CO_ASSIGN(const EntryIndexValue index, DecodeEntryIndex(record.value.span(), record.key));
    LS_CO_ASSIGN(const IndexKey key, IndexKey::Decode(record.key));
    const bool raw = index.file_type == FileType::kRaw;
    if (raw && index.location == put.object) {
      walk.found = CommittedRecord{key.end, key.cumulative_size, record.created_ms};
      co_return walk;
    }
    walk.intact = walk.intact && raw && key.end - index.message_count == walk.end;
    walk.end = key.end;
  }
  co_return walk;
}

}  // namespace

Task<Result<PutLookup>> LookUpPut(MetadataStore& meta, OpContext context, InDoubtPut put, bool after_barrier) {
  using Outcome = PutLookup::Outcome;
  const Partition partition = Partition::OfLog(put.log);
  // Read first, so that a scan that ends early cannot pass for a complete one.
  Offset log_end;
  if (after_barrier) {
    LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(meta, context, put.log, LogQuery(LastIndexKey)));
    LS_CO_ASSIGN(log_end, fields.end());
  }
  LS_CO_ASSIGN(const IndexWalk walk, co_await WalkIndex(meta, context, put));
  PutLookup lookup;
  if (walk.found) {
    lookup.outcome = Outcome::kCommitted;
    lookup.record = *walk.found;
  } else if (after_barrier && walk.end >= log_end) {
    // Read last: a deletion that removed the record has installed its fence before.
    LS_CO_ASSIGN(const ReadAnswer fence, co_await meta.Get(context, partition, WriteFenceKey(put.log)));
    lookup.outcome = walk.intact && !fence && log_end >= put.end_before ? Outcome::kAbsent : Outcome::kUnprovable;
  }
  co_return lookup;
}

}  // namespace lakestream

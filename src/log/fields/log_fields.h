// Reads the metadata records of logs in batches, and decodes them:
//
//     LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(meta, context, log, LogQuery(LastIndexKey)));
//     LS_CO_ASSIGN(const Offset end, fields.end());
#pragma once

#include <concepts>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "format/compaction_record.h"
#include "format/entry_index.h"
#include "format/gateway_keys.h"
#include "format/index_key.h"
#include "format/ledger.h"
#include "format/log_records.h"
#include "format/log_start_record.h"
#include "format/restore_points.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// A record in a log's partition, identified by the function that returns its key, such as TrimMarkerKey.
/// FirstIndexKey and LastIndexKey stand for the log's first and last index records.
using LogField = std::string (*)(LogId);

struct LogQuery {
  /// The fields of a log are read in this order, and not from one snapshot.
  explicit LogQuery(std::same_as<LogField> auto... wanted) : fields{wanted...} {}

  std::vector<LogField> fields;
  std::size_t logs_per_call = 250;
  /// If set, FirstIndexKey stands for the first index record that ends after this offset.
  std::function<Offset(LogId)> first_after;
};

struct StoredIndex {
  /// Errors: corrupt.
  static Result<StoredIndex> Decode(const MetadataRecord& record);

  IndexKey key;
  EntryIndexValue index;
  std::int64_t created_ms = 0;
};

/// Each accessor decodes one field, so a damaged record fails only its own. An absent record gives the type's default.
/// Requires: the query included the field.
class LogFields {
 public:
  LogFields(LogId log, std::vector<std::pair<LogField, ReadAnswer>> stored) : log_(log), stored_(std::move(stored)) {}

  LogId log() const { return log_; }
  /// Not decoded. Never an index record of another log.
  const ReadAnswer& stored(LogField field) const;
  std::optional<std::int64_t> version(LogField field) const;

  Result<StoredIndex> first() const;             ///< FirstIndexKey; not_found if there is none
  Result<StoredIndex> last() const;              ///< LastIndexKey; not_found if there is none
  Result<IndexKey> last_key() const;             ///< LastIndexKey
  Result<Offset> end() const;                    ///< LastIndexKey
  Result<Offset> trim_marker() const;            ///< TrimMarkerKey
  Result<LogStart> start() const;                ///< LogStartKey
  Result<CompactionRecord> compaction() const;   ///< CompactionRecordKey
  Result<Ledger> ledger() const;                 ///< LedgerKey
  Result<RestorePoints> restore_points() const;  ///< RestorePointsKey
  bool fenced() const;                           ///< WriteFenceKey

 private:
  LogId log_;
  std::vector<std::pair<LogField, ReadAnswer>> stored_;
};

/// Makes one call of the store.
Task<Result<LogFields>> ReadLogFields(MetadataStore& meta, OpContext context, LogId log, LogQuery query);

/// Returns the fields in the order of `logs`, or the error of the first call that fails.
Task<Result<std::vector<LogFields>>> ReadLogFields(MetadataStore& meta, OpContext context, std::vector<LogId> logs,
                                                   LogQuery query);

/// Returns a result for each of `logs`, in their order. Shards are read concurrently. Once a call fails or exceeds
/// `call_timeout`, the remaining logs of its shard get that error without being read.
Task<std::vector<Result<LogFields>>> ReadLogFieldsByShard(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                          std::vector<LogId> logs, LogQuery query,
                                                          Duration call_timeout);

/// Keeps the order within each shard. `log_of` gives an item's LogId.
template <class T, class LogOf = std::identity>
std::map<ShardId, std::vector<T>> GroupByShard(const MetadataStore& meta, std::vector<T> items, LogOf log_of = {}) {
  std::map<ShardId, std::vector<T>> shards;
  for (T& item : items) {
    const ShardId shard = meta.ShardIdOf(Partition::OfLog(std::invoke(log_of, item)));
    shards[shard].push_back(std::move(item));
  }
  return shards;
}

}  // namespace lakestream

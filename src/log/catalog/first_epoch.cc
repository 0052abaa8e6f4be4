#include "log/catalog/first_epoch.h"

#include <algorithm>
#include <optional>
#include <string>

#include "base/try.h"
#include "format/catalog_records.h"
#include "format/leader_epoch.h"
#include "format/topic_record.h"
#include "format/transaction_records.h"
#include "log/catalog/binding.h"
#include "log/catalog/catalog_access.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"
#include "meta/record_update.h"

namespace lakestream {

Task<Result<std::optional<std::int64_t>>> LastTopicDeletion(MetadataStore& meta, OpContext context,
                                                            StreamIdentifier id) {
  KeyBounds bounds;
  bounds.first = StreamTombstoneKey(id.ns, TopicStreamName(TopicOfStreamName(id.name), ""));
  bounds.end = bounds.first + "\x7f";
  std::optional<std::int64_t> latest;
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, context, InAllShards(bounds))) {
    if (record.key.size() == bounds.first.size() + kTopicIdLength)
      latest = std::max(latest.value_or(0), record.created_ms);
  }
  co_return latest;
}

Task<Result<std::int32_t>> ChooseFirstEpoch(MetadataStore& meta, OpContext context, StreamIdentifier id) {
  if (!IsTopicStreamName(id.name)) co_return 0;
  const Partition nodes = Partition::Named(kGatewayNodesPrefix);
  const std::string key(kLeaderEpochKey);
  std::optional<std::int32_t> used;  // the deleted topic had no higher epoch
  for (int attempt = 0; attempt < kMaxCatalogAttempts; ++attempt) {
    LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, nodes, key));
    std::optional<LeaderEpochRecord> record = DecodeLeaderEpoch(stored ? stored->value.text() : std::string_view());
    if (!record || record->histories_since == 0) co_return 0;
    const bool reliable = record->epoch >= record->histories_since;
    // Any raise will do, so concurrent creations share one.
    if (used && record->epoch > *used && reliable) co_return record->epoch;
    LS_CO_ASSIGN(const std::optional<std::int64_t> deleted, co_await LastTopicDeletion(meta, context, id));
    if (!deleted) {
      // A restore may have lost a topic of this name, and has raised the counter already.
      const std::string restore_key(kRestoreKey);
      LS_CO_ASSIGN(const ReadAnswer restore, co_await meta.Get(context, Partition::OfKey(restore_key), restore_key));
      const bool may_be_lost = restore && reliable;
      co_return may_be_lost ? record->epoch : 0;
    }
    used = record->epoch++;
    const Buffer value(EncodeLeaderEpoch(*record));
    const Result<WriteAnswer> written = co_await WriteIfUnchanged(meta, context, nodes, key, value, stored->version);
    if (written.ok()) co_return record->epoch;
    if (!IsConflict(written.status()) && written.status().code() != StatusCode::kIndeterminate) {
      co_return written.status();
    }
  }
  co_return Unavailable("cannot raise the leader epoch for a topic that is created again; try again");
}

}  // namespace lakestream

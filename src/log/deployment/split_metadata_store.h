#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "meta/metadata_store.h"

namespace lakestream {

/// Presents Ursa's two metadata stores as one. Stream, partition and namespace records and the compaction service's
/// leader key are in `catalog`; everything else, including sessions and the shard map, is in `index`. Does not own or
/// stop the catalog store. Thread safety: any thread.
class SplitMetadataStore final : public ForwardingMetadataStore {
 public:
  SplitMetadataStore(MetadataStore& index, MetadataStore& catalog)
      : ForwardingMetadataStore(index), catalog_(catalog) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override;
  Task<Result<WriteAnswer>> Put(OpContext context, Partition partition, std::string key, Buffer value,
                                WriteGuard guard) override;
  Task<Result<WriteAnswer>> CreateIfAbsent(OpContext context, Partition partition, std::string key, Buffer value,
                                           WriteGuard guard) override;
  Task<Result<WriteAnswer>> CompareAndSet(OpContext context, Partition partition, std::string key, Buffer value,
                                          std::int64_t version, WriteGuard guard) override;
  Task<Status> Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) override;
  Task<Status> DeleteRange(OpContext context, Partition partition, std::string from, std::string to,
                           WriteGuard guard) override;
  Task<Result<KeyPage>> List(OpContext context, KeyRange range, std::string cursor, int limit) override;
  Task<Result<ScanPage>> Scan(OpContext context, KeyRange range, std::string cursor, int limit) override;
  Task<Status> Barrier(OpContext context, Partition partition) override;
  std::uint64_t ChangeHint(const Partition& partition) override;
  std::uint64_t PrefixHint(std::string_view prefix) override;
  Task<Status> AwaitChange(OpContext context, Partition partition, std::uint64_t seen) override;

 private:
  /// Also takes the name of a partition, because every catalog key is its own partition.
  MetadataStore& StoreOf(std::string_view key);

  MetadataStore& catalog_;
};

}  // namespace lakestream

#pragma once

#include <string>
#include <utility>

#include "format/metadata_record.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// Fails with `refusal` every write that compacts, trims or deletes a log, or that commits to doing so later. Appends
/// and catalog additions pass. Thread safety: any thread.
class AppendOnlyMetadataStore final : public ForwardingMetadataStore {
 public:
  AppendOnlyMetadataStore(MetadataStore& inner, Status refusal)
      : ForwardingMetadataStore(inner), refusal_(std::move(refusal)) {}

  Task<Result<WriteAnswer>> Put(OpContext context, Partition partition, std::string key, Buffer value,
                                WriteGuard guard) override {
    if (IsProtected(key)) return Refuse<Result<WriteAnswer>>();
    return inner().Put(std::move(context), std::move(partition), std::move(key), std::move(value), std::move(guard));
  }
  Task<Result<WriteAnswer>> CreateIfAbsent(OpContext context, Partition partition, std::string key, Buffer value,
                                           WriteGuard guard) override {
    if (IsProtected(key)) return Refuse<Result<WriteAnswer>>();
    return inner().CreateIfAbsent(std::move(context), std::move(partition), std::move(key), std::move(value),
                                  std::move(guard));
  }
  Task<Result<WriteAnswer>> CompareAndSet(OpContext context, Partition partition, std::string key, Buffer value,
                                          std::int64_t version, WriteGuard guard) override {
    if (IsProtected(key)) return Refuse<Result<WriteAnswer>>();
    return inner().CompareAndSet(std::move(context), std::move(partition), std::move(key), std::move(value), version,
                                 std::move(guard));
  }
  Task<Status> Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) override {
    const RecordKind kind = ClassifyKey(key).kind;
    const bool catalog = kind == RecordKind::kStreamConfig || kind == RecordKind::kPartition ||
                         kind == RecordKind::kLogRegistration || kind == RecordKind::kNamespace;
    if (catalog || IsProtected(key)) return Refuse<Status>();
    return inner().Delete(std::move(context), std::move(partition), std::move(key), std::move(guard));
  }
  Task<Status> DeleteRange(OpContext context, Partition partition, std::string from, std::string to,
                           WriteGuard guard) override {
    if (!from.starts_with("/lakestream/")) return Refuse<Status>();
    return inner().DeleteRange(std::move(context), std::move(partition), std::move(from), std::move(to),
                               std::move(guard));
  }

 private:
  static bool IsProtected(const std::string& key) {
    switch (ClassifyKey(key).kind) {
      case RecordKind::kIndexRecord:
      case RecordKind::kTrimMarker:
      case RecordKind::kWriteFence:
      case RecordKind::kStreamTombstone:
      case RecordKind::kCompaction:
      case RecordKind::kCompactionCursor:
      case RecordKind::kCollectionMark:
      case RecordKind::kCollectionPass: return true;
      default: return false;
    }
  }

  template <class R>
  Task<R> Refuse() const {
    co_return refusal_;
  }

  const Status refusal_;
};

}  // namespace lakestream

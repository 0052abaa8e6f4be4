#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/try.h"
#include "format/log_records.h"
#include "format/metadata_record.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// Asks `permit` before every write that compacts, trims or deletes a log, or that commits to doing so later, and fails
/// the write with any error that it returns. Appends and catalog additions pass. Thread safety: any thread.
class AppendOnlyMetadataStore final : public ForwardingMetadataStore {
 public:
  /// The second argument is the log whose records the write would hide, if any.
  using Permit = std::function<Task<Status>(OpContext, std::optional<LogId>)>;

  AppendOnlyMetadataStore(MetadataStore& inner, Permit permit)
      : ForwardingMetadataStore(inner), permit_(std::move(permit)) {}

  Task<Result<WriteAnswer>> Put(OpContext context, Partition partition, std::string key, Buffer value,
                                WriteGuard guard) override {
    if (IsProtected(key)) LS_CO_TRY(co_await permit_(context, TrimmedLog(key, partition)));
    co_return co_await inner().Put(context, partition, key, value, guard);
  }
  Task<Result<WriteAnswer>> CreateIfAbsent(OpContext context, Partition partition, std::string key, Buffer value,
                                           WriteGuard guard) override {
    if (IsProtected(key)) LS_CO_TRY(co_await permit_(context, TrimmedLog(key, partition)));
    co_return co_await inner().CreateIfAbsent(context, partition, key, value, guard);
  }
  Task<Result<WriteAnswer>> CompareAndSet(OpContext context, Partition partition, std::string key, Buffer value,
                                          std::int64_t version, WriteGuard guard) override {
    if (IsProtected(key)) LS_CO_TRY(co_await permit_(context, TrimmedLog(key, partition)));
    co_return co_await inner().CompareAndSet(context, partition, key, value, version, guard);
  }
  Task<Status> Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) override {
    const RecordKind kind = ClassifyKey(key).kind;
    const bool catalog = kind == RecordKind::kStreamConfig || kind == RecordKind::kPartition ||
                         kind == RecordKind::kLogRegistration || kind == RecordKind::kNamespace;
    if (catalog || IsProtected(key)) LS_CO_TRY(co_await permit_(context, std::nullopt));
    co_return co_await inner().Delete(context, partition, key, guard);
  }
  Task<Status> DeleteRange(OpContext context, Partition partition, std::string from, std::string to,
                           WriteGuard guard) override {
    if (!from.starts_with("/lakestream/")) LS_CO_TRY(co_await permit_(context, std::nullopt));
    co_return co_await inner().DeleteRange(context, partition, from, to, guard);
  }

 private:
  /// Requires: IsProtected(key).
  static std::optional<LogId> TrimmedLog(const std::string& key, const Partition& partition) {
    const RecordKind kind = ClassifyKey(key).kind;
    if (kind != RecordKind::kTrimMarker && kind != RecordKind::kGateway) return std::nullopt;
    return ParseDecimal(partition.name()).transform([](std::int64_t id) { return LogId(id); });
  }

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
      // Kafka's log start offset (LogStartKey) hides entries as a trim marker does, and so does compaction by key.
      case RecordKind::kGateway:
        return key.starts_with("/lakestream/gateway/logs/") && (key.ends_with("/start") || key.ends_with("/cleaning"));
      default: return false;
    }
  }

  const Permit permit_;
};

}  // namespace lakestream

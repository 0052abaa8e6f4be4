#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "format/share_record.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream::server::groups {

struct StoredShare {
  std::optional<std::int64_t> version;
  /// Nothing if it is absent. Errors: corrupt, unimplemented.
  Result<std::optional<ShareRecord>> record = std::optional<ShareRecord>();

  /// Null unless it is readable and of this incarnation.
  const ShareRecord* Of(std::int64_t incarnation) const {
    return record.ok() && *record && (*record)->incarnation == incarnation ? &**record : nullptr;
  }
  bool HeldBy(std::int64_t holder) const { return record.ok() && *record && (*record)->holder == holder; }
};

/// One share group's records in its partitions. Thread safety: any thread.
class ShareStore {
 public:
  /// `digest` is that of the group's GroupKey.
  ShareStore(Runtime& runtime, MetadataStore& metadata, std::string digest)
      : runtime_(runtime), metadata_(metadata), digest_(std::move(digest)) {}

  /// One result for each log. Errors: the store's.
  Task<Result<std::vector<StoredShare>>> Read(OpContext context, std::vector<LogId> logs) const;
  /// Replaces the record if it still has `version`, and returns the new version. Errors: those of WriteIfUnchanged.
  Task<Result<std::int64_t>> Write(OpContext context, LogId log, ShareRecord record,
                                   std::optional<std::int64_t> version) const;
  /// Makes `start` the first offset to deliver, and fences the record's holder. Errors: those of UpdateRecord.
  /// `old_start` must be -1, and becomes the start that the record had, if any.
  Task<Status> Reset(OpContext context, LogId log, std::int64_t incarnation, std::int64_t start,
                     std::int64_t* old_start) const;
  /// Frees the records of an incarnation that the group has dropped. Errors: the store's.
  Task<Status> Delete(OpContext context, std::span<const LogId> logs, std::int64_t incarnation) const;

 private:
  Runtime& runtime_;
  MetadataStore& metadata_;
  const std::string digest_;
};

/// How many of a group's records one call reads, and how many are written at once.
inline constexpr std::size_t kSharesAtOnce = 256;

}  // namespace lakestream::server::groups

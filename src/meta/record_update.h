#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"

// Optimistic updates of one record: read it, write it if its version is still the same, and start again if not.

namespace lakestream {

/// Whether a conditional write failed because the record is no longer as it was read.
bool IsConflict(const Status& written);

/// The version of the record that was read, or none if it is absent.
std::optional<std::int64_t> VersionRead(const ReadAnswer& answer);

/// Replaces the record if it still has `version`, or without a version, creates it if it is still absent.
Task<Result<WriteAnswer>> WriteIfUnchanged(MetadataStore& metadata, OpContext op, Partition partition, std::string key,
                                           Buffer value, std::optional<std::int64_t> version,
                                           WriteGuard guard = WriteGuard());

/// What one attempt of an update has decided.
struct RecordChange {
  enum class Action : std::uint8_t {
    /// An earlier write with an unknown outcome may still take effect. To prevent that, write the same value.
    kNone,
    kWrite,
    kDelete,
  };

  static RecordChange Write(std::optional<std::int64_t> version, Buffer value) {
    return {Action::kWrite, version, std::move(value)};
  }
  static RecordChange Delete(std::int64_t version) { return {Action::kDelete, version}; }

  Action action = Action::kNone;
  std::optional<std::int64_t> version = {};  ///< that was read
  Buffer value = {};
};

struct RecordUpdate {
  Partition partition;
  std::string key;
  int attempts = 1;
  /// Reads the record and decides, once per attempt. Any error of it ends the update.
  std::function<Task<Result<RecordChange>>()> decide;
  /// If set, it is awaited before each retry, which counts from 0.
  std::function<Task<Status>(int retry)> backoff = {};
  /// If set, it creates an absent record in place of CreateIfAbsent.
  std::function<Task<Status>(Buffer value)> create = {};
};

/// Only conflicts are retried, so a change is applied at most once. Errors: those of the functions and of the store,
/// including indeterminate; unavailable if every attempt had a conflict.
Task<Status> UpdateRecord(MetadataStore& metadata, OpContext op, RecordUpdate update);

/// Computes a record's new value from its current one. An empty value stands for an absent record.
using RecordEdit = std::function<Result<std::string>(std::string_view current)>;

/// Updates a record that is a partition of its own. `edit` runs on the blocking pool.
/// After a success, no earlier update can take effect any more, unless the record is absent.
Task<Status> UpdateRecord(Runtime& runtime, MetadataStore& metadata, OpContext op, std::string key, RecordEdit edit);

}  // namespace lakestream

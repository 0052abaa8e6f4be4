#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "format/collection_records.h"
#include "format/json.h"
#include "lakestream/status.h"

// A pin keeps the objects that one backup references (docs/format/backup-pins.md).

namespace lakestream {

inline constexpr std::string_view kPinPartition = "/lakestream/pins/";  ///< also the prefix of the keys in it
inline constexpr std::size_t kMaxBackupPins = 300;

/// An entry of the holds record.
struct BackupPin {
  std::string name;
  std::string folder;  ///< of the backup; for people
  std::int64_t made_ms = 0;
  std::int64_t until_ms = 0;
  std::optional<BootStamp> until_boot;  ///< the same moment on the clock that cannot be set
  std::int32_t buckets = 0;             ///< 0 while the backup runs, which pins every object
  std::int64_t objects = 0;
  std::optional<std::int64_t> bytes;  ///< absent if the objects could not be listed
  std::vector<JsonMember> unknown;

  bool running() const { return buckets == 0; }
  friend bool operator==(const BackupPin&, const BackupPin&) = default;
};

JsonValue EncodeBackupPin(const BackupPin& pin);
/// Errors: corrupt.
Result<BackupPin> DecodeBackupPin(JsonFields fields);

/// `object` is "wal/KEY" or "compacted/KEY". A compacted file and its companion have one hash, in any directory.
std::uint64_t PinHashOf(std::string_view object);
std::int32_t PinBucketOf(std::uint64_t hash, std::int32_t buckets);

std::string PinBucketKey(std::string_view pin, std::int32_t bucket);
/// All buckets of the pin, and not its liveness record.
KeyBounds PinBucketKeys(std::string_view pin);
/// The ephemeral record of the process that makes the backup.
std::string PinLivenessKey(std::string_view pin);
/// Requires: `key` starts with kPinPartition.
std::string_view PinOfKey(std::string_view key);

/// Requires: ascending.
std::string EncodePinBucket(const std::vector<std::uint64_t>& hashes);
/// Errors: corrupt.
Result<std::vector<std::uint64_t>> DecodePinBucket(std::string_view value, std::string_view key);

}  // namespace lakestream

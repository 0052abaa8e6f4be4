#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "meta/metadata_store.h"

// The messages of the gRPC service io.oxia.proto.v1.OxiaClient that this client uses. Decoders skip unknown fields and
// return unavailable for a malformed response, which says nothing about the stored data.

namespace lakestream::oxia {

inline constexpr std::string_view kAssignmentsMethod = "/io.oxia.proto.v1.OxiaClient/GetShardAssignments";
inline constexpr std::string_view kWriteStreamMethod = "/io.oxia.proto.v1.OxiaClient/WriteStream";
inline constexpr std::string_view kReadMethod = "/io.oxia.proto.v1.OxiaClient/Read";
inline constexpr std::string_view kListMethod = "/io.oxia.proto.v1.OxiaClient/List";
inline constexpr std::string_view kRangeScanMethod = "/io.oxia.proto.v1.OxiaClient/RangeScan";
inline constexpr std::string_view kNotificationsMethod = "/io.oxia.proto.v1.OxiaClient/GetNotifications";
inline constexpr std::string_view kCreateSessionMethod = "/io.oxia.proto.v1.OxiaClient/CreateSession";
inline constexpr std::string_view kKeepAliveMethod = "/io.oxia.proto.v1.OxiaClient/KeepAlive";
inline constexpr std::string_view kCloseSessionMethod = "/io.oxia.proto.v1.OxiaClient/CloseSession";

/// The result of one operation. Newer servers have more values.
enum class OpStatus : std::uint64_t { kOk = 0, kKeyNotFound = 1, kUnexpectedVersion = 2, kNoSession = 3 };

/// Each value is the number of the WriteResponse field that holds the results of such operations.
enum class WriteKind : std::uint8_t { kNoop = 0, kPut = 1, kDelete = 2, kDeleteRange = 3 };

inline constexpr std::int64_t kVersionAbsent = -1;

struct Assignment {
  ShardId shard = 0;
  std::string leader;  ///< empty during an election
  std::uint32_t min_hash = 0;
  std::uint32_t max_hash = 0;  ///< inclusive
};

struct PutFields {
  std::string_view partition;
  std::string_view key;
  std::string_view value;
  std::optional<std::int64_t> expected_version = std::nullopt;
  std::optional<std::int64_t> session = std::nullopt;
  std::string_view identity = {};
  std::int64_t first_delta = 0;  ///< above 0 for a sequenced put, which always has exactly two deltas
  std::int64_t second_delta = 0;
};

struct Record : MetadataRecord {
  std::optional<std::int64_t> owner;  ///< Oxia's ID of the session of an ephemeral record
  bool orphaned = false;              ///< set by OrphanDetector
};
using MaybeRecord = std::optional<Record>;

/// A PutResponse, DeleteResponse or DeleteRangeResponse.
struct WriteResult {
  OpStatus status = OpStatus::kOk;
  std::string key;
  std::int64_t version = 0;
  std::int64_t created_ms = 0;
};

/// The results of a WriteResponse, indexed by WriteKind.
struct WriteResults {
  std::vector<WriteResult> of[4];
};

/// The part of a google.rpc.Status that Oxia fills in: ErrorInfo since 0.17, LeaderHint in 0.16.
struct ErrorDetails {
  std::string reason;
  std::optional<ShardId> hinted_shard;
  std::string hinted_leader;
};

/// Begins a WriteRequest, ReadRequest or NotificationsRequest.
std::string EncodeShard(ShardId shard);
std::string EncodeAssignmentsRequest(std::string_view name_space);
std::string EncodePut(const PutFields& put);
std::string EncodeDelete(std::optional<std::string_view> partition, std::string_view key,
                         std::optional<std::int64_t> version);
std::string EncodeDeleteRange(std::string_view from, std::string_view to);
void AppendWrite(std::string& request, WriteKind kind, std::string_view operation);
void AppendGet(std::string& request, std::string_view key, KeyComparison comparison);
/// Asks for a record without its value.
void AppendGetVersion(std::string& request, std::string_view key);
/// Asks for the greatest key strictly below `key`, without its value.
void AppendGetLower(std::string& request, std::string_view key);
/// A ListRequest or RangeScanRequest.
std::string EncodeRangeRequest(ShardId shard, std::string_view from, std::string_view to);
std::string EncodeCreateSession(ShardId shard, Duration timeout, std::string_view identity);
/// A SessionHeartbeat or CloseSessionRequest.
std::string EncodeSessionReference(ShardId shard, std::int64_t session);

/// Empty if the message lacks the namespace.
Result<std::vector<Assignment>> DecodeAssignments(std::string_view message, std::string_view name_space);
Result<WriteResults> DecodeWriteResponse(std::string_view message);
/// Appends the records of a ReadResponse or RangeScanResponse. The result of an exact get has no key.
Status DecodeRecords(std::string_view message, std::vector<MaybeRecord>& records);
/// Appends the keys of a ListResponse, as records without values.
Status DecodeKeys(std::string_view message, std::vector<MaybeRecord>& records);
/// The number of keys or records in one of those responses.
std::size_t CountItems(std::string_view message);
Result<std::int64_t> DecodeSessionId(std::string_view message);
/// The changed keys of a NotificationBatch, as views of the message. A deleted range yields its first key.
Result<std::vector<std::string_view>> DecodeChangedKeys(std::string_view message);
/// Malformed or foreign details yield empty fields.
ErrorDetails DecodeErrorDetails(std::string_view status);

}  // namespace lakestream::oxia

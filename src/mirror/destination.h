#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "log/deployment/deployment.h"
#include "mirror/batches.h"
#include "mirror/source.h"
#include "topic/topic_reader.h"

namespace lakestream::mirror {

/// What a partition's log cannot say about its copy (docs/format/mirror.md).
struct CopyState {
  static constexpr const char* kDiverged = "diverged";  ///< for good
  static constexpr const char* kLost = "lost";          ///< until a run accepts the loss
  static constexpr const char* kFailed = "failed";      ///< until the next run

  static std::string Key(LogId log);
  static Result<CopyState> Decode(const ReadAnswer& stored);

  bool begun = false;       ///< the record exists
  bool unverified = false;  ///< a tombstone may have expired before it was copied
  std::string stop = {};    ///< one of the above, or empty
  std::string reason = {};  ///< without a remedy, which StopOf adds
  friend bool operator==(const CopyState&, const CopyState&) = default;
};

/// The end of a copy.
struct Tail {
  Offset from;
  Offset end;
  std::vector<RecordDigest> records = {};  ///< all between the two
  Status shifted = {};                     ///< an error if something else has appended
};

enum class Claim : std::uint8_t {
  kCopy,       ///< the right to change the mirror
  kPromotion,  ///< asks the holder of that right to give it up
};

/// The deployment that holds the mirrors. Writes fail once the session has ended. Cheap to copy.
struct Destination {
  /// Errors: precondition_failed, with the remedy.
  Status CheckSupported() const;
  /// Closes the previous session.
  Task<Status> OpenSession(OpContext context);
  /// Errors: already_exists.
  Task<Status> Take(OpContext context, Claim claim, const StreamMetadata& stream) const;
  Task<Status> Release(OpContext context, const StreamMetadata& stream) const;
  /// The first logs of the mirrors that have such a claim.
  Task<Result<std::set<LogId>>> Claimed(OpContext context, Claim claim) const;
  /// Gateways accept requests with the client ID `permit` only while `work` runs and the session lasts. If the permit
  /// cannot be deleted, this ends the session.
  Task<Status> WithPermit(OpContext context, std::string permit, Task<Status> work) const;

  Task<Result<PartitionRange>> Range(OpContext context, LogId log) const;
  Task<Result<TargetRead>> Read(OpContext context, ReadTarget target) const;
  Task<Result<Tail>> ReadTail(OpContext context, LogId log) const;
  /// Of a record that is deleted with the log.
  Task<Status> Put(OpContext context, LogId log, std::string key, JsonValue value) const;
  Task<Status> Save(OpContext context, LogId log, CopyState state) const;

  /// Deletes the records below `start`, except those that the topic's table may still need. Returns how far it got.
  /// Requires: `start` is not beyond the log's end.
  Task<Result<Offset>> FollowStart(OpContext context, const StreamMetadata& stream, LogId log, Offset start) const;
  /// Makes `target` the start and the end of a log that ends at `end`. Requires: no append is in flight.
  Task<Status> Advance(OpContext context, LogId log, Offset end, Offset target) const;

  Runtime* runtime;
  Deployment* deployment;
  std::shared_ptr<MetadataSession> session = nullptr;
};

}  // namespace lakestream::mirror

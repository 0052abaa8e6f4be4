#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "lakestream/types.h"

namespace lakestream {

class StreamLayout;

/// The payload format of a stream's entries. It is fixed when the stream is created.
enum class Binding {
  kRaw,    ///< Opaque bytes.
  kKafka,  ///< Kafka record batches, which are validated on append.
};

/// Identifies a stream. Its text form is "namespace/name", or "name" in the namespace "default".
struct StreamIdentifier {
  std::string ns = "default";  ///< The namespace.
  std::string name;            ///< Unique within the namespace.

  /// Parses the text form. Errors: invalid_argument.
  static Result<StreamIdentifier> Parse(std::string_view text);
  /// Returns the text form.
  std::string ToString() const;
  friend auto operator<=>(const StreamIdentifier&, const StreamIdentifier&) = default;
};

/// Where a stream is in its life. Only an active stream can be loaded.
enum class LifecycleState { kCreating, kActive, kDeleting };

/// A snapshot of a stream's definition. It holds no resources.
struct StreamMetadata {
  /// The stored name. For Binding::kKafka it is "{topic}-topic-id-{id}"; see logical_id().
  StreamIdentifier id;
  LifecycleState state = LifecycleState::kActive;  ///< Always kActive for a stream that was loaded.
  std::vector<LogId> logs;                         ///< One log per partition, in partition order.
  std::map<std::string, std::string> properties;   ///< For example "retention.ms".
  std::optional<std::int64_t> revision;            ///< Set by LoadStream; see PropertyChange::revision.

  /// The name that the stream was created with.
  StreamIdentifier logical_id() const;
  /// The payload format. Errors: unimplemented, for a binding that this release does not know.
  Result<Binding> binding() const;
  /// The stream's logs and the routing of writes to them.
  StreamLayout layout() const;
};

/// One line of a stream listing.
struct StreamListing {
  StreamIdentifier id;                             ///< The stored name.
  std::string logical_name;                        ///< The name it was created with, without the namespace.
  LifecycleState state = LifecycleState::kActive;  ///< Listings include unfinished creations and drops.
  int partitions = 0;                              ///< The number of logs.
};

/// A change to a stream's properties. The binding and the identity of a Kafka topic cannot be changed.
struct PropertyChange {
  std::map<std::string, std::string> set;  ///< Properties to add or overwrite.
  std::vector<std::string> remove;         ///< Properties to remove.
  bool replace = false;                    ///< Also remove every changeable property that is not in `set`.
  /// If set, the change fails with precondition_failed unless the stream still has this StreamMetadata::revision.
  std::optional<std::int64_t> revision;
  /// For streams that mirror another system: the change is ignored unless this is above the last value applied.
  std::optional<std::int64_t> source_revision;
};

/// The result of a PropertyChange.
struct StreamProperties {
  std::map<std::string, std::string> properties;  ///< All properties after the change.
  std::int64_t revision = 0;                      ///< The stream's revision after the change.
  bool changed = false;                           ///< False if there was nothing to write.
};

/// The result of dropping a stream.
struct StreamDropped {
  bool found = false;  ///< False if no stream had the name.
  int partitions = 0;  ///< The number of logs deleted.
};

/// The result of purging dropped streams.
struct PurgeResult {
  std::int64_t dropped_streams = 0;  ///< Dropped streams that were examined.
  std::int64_t finished_drops = 0;   ///< Interrupted drops that were completed.
  std::int64_t partitions = 0;       ///< Partitions whose remains were removed.
  std::int64_t late_logs = 0;        ///< Logs that had been appended to after their deletion.
  std::int64_t held = 0;             ///< Partitions and streams that were skipped because a writer holds a lease.
};

}  // namespace lakestream

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/stream.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// The namespace of the streams that are Kafka topics.
inline constexpr std::string_view kTopicNamespace = "default";

/// The value of kCatalogChangeKey: the topics of the latest changes, so that a gateway need not reload the others
/// (docs/format/gateway-topics.md).
struct CatalogChanges {
  static constexpr std::size_t kMaxTopics = 16;

  std::string epoch;                ///< replaced by a change that lists no topic; empty if the value is not understood
  std::int64_t count = 0;           ///< changes in this epoch
  std::vector<std::string> topics;  ///< of the last of them, oldest first

  static CatalogChanges Decode(std::string_view value);
  std::string Encode() const;
  /// The topics that have changed since an earlier value, or nothing if any may have.
  std::optional<std::vector<std::string>> Since(const CatalogChanges& earlier) const;
};

/// Tells the gateways that these topics have changed; with none, that anything may have. Errors: the store's.
Task<Status> AnnounceChanges(Runtime& runtime, MetadataStore& metadata, OpContext context,
                             std::vector<std::string> topics);
/// The same for a stream, by its stored or its logical name. Does nothing if it cannot be a topic.
Task<Status> AnnounceStreamChange(Runtime& runtime, MetadataStore& metadata, OpContext context, StreamIdentifier id);

}  // namespace lakestream

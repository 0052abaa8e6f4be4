#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "format/log_records.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/catalog/stream_catalog.h"
#include "meta/iterators.h"

namespace lakestream {

/// Is told why a stream is left out: its records cannot be read, or do not fit together.
using DamagedStreamSink = std::function<void(const Status&)>;

/// Goes through streams in bounded memory. Not a snapshot: a stream that is made or dropped meanwhile may be missed or
/// seen. Ordered by identity where all keys are in one shard, as on LMDB. Thread safety: none.
class StreamLister {
 public:
  StreamLister(MetadataStore& meta, std::optional<std::string> ns);

  /// From now on a config that cannot be read is told of there, and is no error of Next.
  void PassOverDamaged(DamagedStreamSink sink) { damaged_ = std::move(sink); }

  /// At most 1000 streams; none at the end.
  Task<Result<std::vector<StreamListing>>> Next(OpContext context);

 private:
  Task<Result<bool>> NextNamespace(OpContext context);

  MetadataStore* meta_;
  bool lacks_namespaces_;                  ///< all are wanted, and have not been listed yet
  std::vector<std::string> waiting_;       ///< namespaces that come next, the last one first
  std::optional<StoreIterator<MetadataRecord>> streams_;  ///< of the current namespace
  DamagedStreamSink damaged_;
};

/// The ranges that hold the stream configs of all namespaces and no tombstone. They also hold other records.
std::vector<KeyBounds> StreamConfigRanges(const MetadataStore& meta);

/// The namespaces that have a record or a stream, by name. Ursa creates streams without that record.
Task<Result<std::vector<std::string>>> FindNamespaces(MetadataStore& meta, OpContext context);

/// How a config is listed.
StreamListing ListingOf(const StreamIdentifier& id, const StreamConfigRecord& config);

/// What commands and clients call a stream: of a topic its name without the id.
StreamIdentifier LogicalIdOf(const StreamMetadata& stream);
std::string LogicalNameOf(const std::string& name, const std::map<std::string, std::string>& properties);

}  // namespace lakestream

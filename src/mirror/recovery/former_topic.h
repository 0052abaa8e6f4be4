#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "format/ledger.h"
#include "log/backup/snapshot_pin.h"
#include "log/deployment/deployment.h"
#include "meta/memory/memory_metadata_store.h"
#include "topic/topic_reader.h"

namespace lakestream::mirror {

/// A topic as a drop or a backup saw it: its metadata in memory, and its objects in the deployment's roots.
/// Thread safety: any thread once it is open.
class FormerTopic {
 public:
  struct Part {
    Status loaded = {};  ///< after an error, the partition has no records
    PartitionRange range = {};
    bool has_ledger = false;
    std::vector<LedgerEntry> aborted = {};  ///< the transactions that were open
  };

  FormerTopic(Runtime& runtime, Deployment& deployment);

  /// Adds a record of its metadata. Requires: it is not open yet.
  void Add(std::string_view key, std::string_view value);
  MetadataStore& metadata() { return scratch_; }
  /// Completes `parts`. Requires: `stream` is set.
  Task<void> Open(OpContext context);

  TopicReader reader() { return TopicReader(reader_); }
  std::string topic_id() const;
  /// For a pin of its objects. Call it once.
  std::vector<std::uint64_t> TakeReferences() { return references_.Finish(); }

  StreamMetadata stream;
  std::vector<Part> parts;
  /// Tells a resumed recovery whether it has the same source.
  std::string origin;
  std::string backup;  ///< where it comes from; empty for a drop
  std::int64_t as_of_ms = 0;

 private:
  Task<Status> OpenPart(OpContext context, LogId log, Part* part);

  MemoryMetadataStore scratch_;
  CatalogHomes homes_;
  LogReader reader_;
  ReferenceCollector references_;
};

}  // namespace lakestream::mirror

#pragma once

#include <functional>
#include <memory>
#include <string>

#include "meta/lmdb/lmdb_replication.h"
#include "meta/snapshot_record.h"

namespace lakestream {

// Records on their way between LMDB and another store. All calls block.

/// Writes a new file like those of LmdbMetadataStore::CopyTo, synced. `staging` is called once `source` has returned,
/// and tells whether the source's layout allows staged records. Null means that it does not.
Status WriteLmdbCopy(const std::string& file, const RecordSource& source,
                     const std::function<bool()>& staging = nullptr);

/// Whether the layout of such a file allows staged records.
Result<bool> LmdbCopyAllowsStaging(const std::string& file);

/// A RecordSource for such a file. Errors: corrupt; unimplemented if the store has several shards.
Result<std::int64_t> ReadLmdbCopy(const std::string& file, const RecordSink& sink);

/// Reads such a file in parts. Thread safety: one call at a time.
class LmdbCopyReader {
 public:
  /// Checks the whole file. Errors: corrupt.
  static Result<std::unique_ptr<LmdbCopyReader>> Open(const std::string& file);
  virtual ~LmdbCopyReader() = default;

  /// The position and the counters, without changes.
  virtual const LmdbUpdate& state() const = 0;
  /// Passes the next records to the sink, until they have `bytes`. Returns false if there were none.
  virtual Result<bool> Read(std::size_t bytes, const RecordSink& sink) = 0;
};

/// Replaces the store's data file by an identical one, so that every later write of the processes that have the store
/// open fails with fenced. Requires: this process does not have it open.
Status FenceLmdbClients(const std::string& directory);

/// FenceLmdbClients with a file of the layout that allows staging. Returns false if the store has it already.
/// Errors also: indeterminate.
Result<bool> UpgradeLmdbLayout(const std::string& directory);

}  // namespace lakestream

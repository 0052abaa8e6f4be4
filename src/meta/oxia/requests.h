#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "meta/oxia/client.h"
#include "runtime/when_all.h"

namespace lakestream::oxia {

/// Oxia's limits beyond those of meta/checks.h. Errors: invalid_argument.
Status CheckOxiaKey(std::string_view key);
Status CheckOxiaKey(const Partition& partition, std::string_view key);

/// The error for a write that the server refused with a status that the caller does not expect.
Status RejectedWrite(OpStatus status, std::string_view key);

/// MetadataStore::Read. An exact get does not find an orphan (orphans.h).
Task<Result<std::vector<ReadAnswer>>> ReadRecords(Client& client, OpContext context, std::vector<ReadRequest> requests);
/// MetadataStore::Scan, or List without `with_values`. Orphans are left out.
Task<Result<ScanPage>> ReadPage(Client& client, OpContext context, KeyRange range, std::string cursor, int limit,
                                bool with_values);
/// OxiaMetadataStore::FindOrphans, for one shard. `found` may be empty.
Task<Status> FindOrphansOn(Client& client, OpContext context, ShardId shard, bool remove, OrphanSink found);

/// WhenAll, without its cost for the usual single task.
template <class T>
Task<std::vector<T>> RunAll(Runtime& runtime, std::vector<Task<T>> tasks) {
  if (tasks.size() != 1) co_return co_await WhenAll(runtime, std::move(tasks));
  std::vector<T> results;
  Task<T> only = std::move(tasks.front());
  results.push_back(co_await only);
  co_return results;
}

}  // namespace lakestream::oxia

#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/async_result.h"
#include "lakestream/log.h"
#include "lakestream/log_storage.h"
#include "lakestream/options.h"
#include "lakestream/status.h"
#include "lakestream/stream.h"
#include "lakestream/stream_io.h"

namespace lakestream {

namespace api {
class CatalogHandle;
struct PagerHandle;
}  // namespace api

/// Lists streams in bounded memory. Obtain it from StreamCatalog::ListStreamPages. Copies share the position.
class StreamPager {
 public:
  StreamPager(const StreamPager&) = default;
  StreamPager& operator=(const StreamPager&) = default;

  /// The next 1 to 1,000 streams, or none at the end. After any other error than precondition_failed the listing is
  /// over, and later calls repeat the error. Errors: invalid_argument (the namespace), precondition_failed (the
  /// previous call has not completed).
  AsyncResult<std::vector<StreamListing>> Next() const;

 private:
  friend struct api::Access;
  explicit StreamPager(std::shared_ptr<api::PagerHandle> handle);
  std::shared_ptr<api::PagerHandle> handle_;
};

/// An open deployment: its streams, and the threads, caches and write buffer that all handles opened from it share.
/// Open one per process and keep it. Any number of processes may open the same deployment. It cannot be used in a
/// child process after fork().
///
/// Streams are named "name" or "namespace/name". A creation, growth or drop that fails with indeterminate is completed
/// by calling it again.
///
/// Destroying the last copy of a catalog closes it, and with it every handle opened from it.
class StreamCatalog {
 public:
  /// String properties of a stream or namespace.
  using Properties = std::map<std::string, std::string>;

  /// Opens the deployment at `location`: a folder, a bucket URL, or a configuration file whose name ends in ".toml".
  /// The writers of a bucket URL must all be on one machine. Blocks.
  /// Errors: not_found, invalid_argument, unimplemented (written by a newer release).
  static Result<StreamCatalog> Open(const std::string& location, const OpenOptions& options = OpenOptions());

  StreamCatalog(const StreamCatalog&) = default;
  StreamCatalog& operator=(const StreamCatalog&) = default;

  /// Creates a stream of 1 to 10,000 partitions, and its namespace if needed. Its binding is the property
  /// "lakestream.binding": "raw" (the default) or "kafka". Errors: already_exists, invalid_argument, fenced (a raw
  /// stream of that name was dropped), indeterminate.
  AsyncResult<StreamMetadata> CreateStream(std::string_view name, int partitions = 1,
                                           Properties properties = Properties()) const;
  /// The same with the binding as an argument.
  AsyncResult<StreamMetadata> CreateStream(std::string_view name, int partitions, Binding binding,
                                           Properties properties = Properties()) const;
  /// Errors: not_found, unavailable (it is still being created).
  AsyncResult<StreamMetadata> LoadStream(std::string_view name) const;
  /// True if LoadStream would find the stream.
  AsyncResult<bool> StreamExists(std::string_view name) const;
  /// The stream in whatever state it is, or nothing.
  AsyncResult<std::optional<StreamListing>> FindStream(std::string_view name) const;
  /// The streams of one namespace, or of all, ordered by stored name. Not a snapshot.
  AsyncResult<std::vector<StreamListing>> ListStreams(std::optional<std::string> ns = std::nullopt) const;
  /// Like ListStreams, but page by page and in no particular order.
  StreamPager ListStreamPages(std::optional<std::string> ns = std::nullopt) const;
  /// Grows the stream to at least `partitions` and returns its partition count. Errors: not_found, invalid_argument,
  /// indeterminate.
  AsyncResult<int> IncreasePartitions(std::string_view name, int partitions) const;
  /// Errors: not_found, invalid_argument, precondition_failed (the revision differs), indeterminate.
  AsyncResult<StreamProperties> SetStreamProperties(std::string_view name, const PropertyChange& change) const;
  /// Deletes the stream with its logs and cursors; their open handles then fail with fenced. Succeeds if there is no
  /// such stream. Either way, only a stream of Binding::kKafka can have the name afterwards. Errors: indeterminate.
  AsyncResult<StreamDropped> DropStream(std::string_view name) const;
  /// Completes interrupted drops, and removes entries that were appended to dropped streams, for one name or for all.
  /// Does not wait for writers. Errors: invalid_argument, indeterminate (it stopped partway; call it again).
  AsyncResult<PurgeResult> PurgeDroppedStreams(std::optional<std::string> name = std::nullopt) const;

  /// Errors: already_exists, invalid_argument.
  AsyncResult<void> CreateNamespace(std::string ns, Properties properties = Properties()) const;
  /// The namespace's properties. Errors: not_found.
  AsyncResult<Properties> LoadNamespace(std::string ns) const;
  /// All namespaces, in name order.
  AsyncResult<std::vector<std::string>> ListNamespaces() const;
  /// False if there is no such namespace. Errors: precondition_failed (it has streams), indeterminate.
  AsyncResult<bool> DropNamespace(std::string ns) const;

  /// Opens one partition. Errors: those of LoadStream, and not_found if there is no such partition.
  AsyncResult<Log> OpenLog(std::string_view name, int partition = 0, WriteOptions options = WriteOptions()) const;
  /// Opens a partition by its log ID. Errors: those of LoadStream, and not_found if the stream has no such log.
  AsyncResult<Log> OpenLog(std::string_view name, LogId log, WriteOptions options = WriteOptions()) const;
  /// Opens a partition of a stream that this catalog created or loaded, without I/O. Errors: not_found.
  Result<Log> OpenLog(const StreamMetadata& stream, int partition, WriteOptions options = WriteOptions()) const;
  /// Like the previous, with WriteOptions::stop_on_failure, for a writer that may append only while it owns the
  /// partition, for example as an elected leader. `is_owner` is called just before each commit. If it returns false,
  /// the handle's uncommitted appends fail with unavailable and are not written. It is called from any thread with
  /// locks held, so it must not block or call the library. See also takeover_delay. Errors: not_found,
  /// invalid_argument.
  Result<Log> OpenOwnedLog(const StreamMetadata& stream, int partition, std::function<bool()> is_owner) const;
  /// Opens all partitions for writing. Errors: those of LoadStream.
  AsyncResult<StreamWriter> OpenWriter(std::string_view name, WriteOptions options = WriteOptions()) const;
  /// Opens all partitions for reading. Errors: those of LoadStream.
  AsyncResult<StreamReader> OpenReader(std::string_view name) const;
  /// A new handle for operations by log ID, across streams.
  LogStorage log_storage() const;

  /// The largest payload that an append accepts: 64 MiB unless configured otherwise.
  std::int64_t max_entry_bytes() const;
  /// A commit that has passed OpenOwnedLog's check may still be in flight to a remote metadata store. Unless the
  /// previous owner handed over after Log::Settle, a new one waits this long before it relies on the log's end. Zero
  /// for an embedded store.
  std::chrono::milliseconds takeover_delay() const;

  /// Cancels reads, stops maintenance, completes appends and other changes, runs the remaining callbacks and stops all
  /// threads. Blocks. When called from a callback, it returns before the remaining callbacks run; it must not be called
  /// from a predicate. Appends that are unfinished after 90 seconds fail. Errors: the stores could not be left cleanly,
  /// or maintenance had stopped on an error; the catalog is closed regardless.
  Status Close() const;

 private:
  friend struct api::Access;
  explicit StreamCatalog(std::shared_ptr<api::CatalogHandle> handle);
  std::shared_ptr<api::CatalogHandle> handle_;
};

}  // namespace lakestream

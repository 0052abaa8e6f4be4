#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>

namespace lakestream {

/// Default limit on the records that one read returns.
inline constexpr std::int64_t kDefaultReadRecords = 1'000'000;
/// Default limit on the payload bytes that one read returns.
inline constexpr std::int64_t kDefaultReadBytes = std::int64_t{8} << 20;

/// Compaction, retention and garbage collection inside this process, as `lakestream run` performs them. Any number of
/// processes may run them for one deployment. If none does, logs are never compacted and space is never reclaimed.
struct MaintenanceOptions {
  /// Run maintenance until the catalog is closed.
  bool enabled = false;
  /// Time between compaction passes.
  std::chrono::milliseconds compaction_interval = std::chrono::seconds(10);
  /// Time between passes that apply the streams' retention properties.
  std::chrono::milliseconds retention_interval = std::chrono::seconds(60);
  /// Time between garbage collection passes. By default it is derived from the deployment's grace period.
  std::optional<std::chrono::milliseconds> gc_interval = std::nullopt;
};

/// Options for StreamCatalog::Open. Stores, batching and caches are set in the configuration file.
struct OpenOptions {
  /// Create the deployment if there is none at the location.
  bool create_if_missing = false;
  /// Refuse every change with permission_denied. Ephemeral cursors still work.
  bool read_only = false;
  /// Threads that run the engine, 1 to 64. Blocking I/O and callbacks have their own.
  int threads = 2;
  /// What an append does when unacknowledged appends fill the write buffer (`max_queued_bytes`, 256 MiB by default):
  /// block the calling thread until there is room, or, if false, fail with resource_exhausted.
  bool block_when_full = true;
  /// Background maintenance.
  MaintenanceOptions maintenance = MaintenanceOptions();
  /// If set, callbacks and awaiting coroutines are handed to this function, and there is no callback thread. It is
  /// called from any thread and must only queue its argument, for example by posting it to an event loop: it must not
  /// run it, block or call the library. It is not called after StreamCatalog::Close, which does not wait for the work.
  std::function<void(std::function<void()>)> callback_executor = nullptr;
  /// Store small appends in the metadata store first, and in the WAL root a second later. They are as durable, and are
  /// acknowledged sooner, but only this implementation can read them until they are compacted. No effect on Oxia, in a
  /// deployment that awaits `lakestream upgrade`, or where the configuration or the stream turns staging off.
  bool staging = false;
};

/// Options for a Log or StreamWriter handle.
struct WriteOptions {
  /// Makes the handle's appends to each log a lane that fails together: once one fails for any reason, every later one
  /// fails too and is not written, so the log never holds an entry without the ones before it. Open a new handle to
  /// continue. If false, each append succeeds or fails on its own.
  bool stop_on_failure = false;
};

/// Limits of one read. Entries are returned whole, and the first is returned even if it exceeds a limit.
struct ReadLimits {
  /// Records, not entries; at least 1.
  std::int64_t max_records = kDefaultReadRecords;
  /// Payload bytes; at least 1.
  std::int64_t max_bytes = kDefaultReadBytes;
  /// How long to wait if there is nothing to read yet. After that the read succeeds with no entries.
  std::chrono::milliseconds max_wait = std::chrono::milliseconds(0);
};

}  // namespace lakestream

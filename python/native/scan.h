#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "lakestream/log_storage.h"
#include "lakestream/record.h"
#include "session.h"

namespace lakestream::python {

/// The offsets [next, end) of a partition that remain to be fetched.
struct ScanRange {
  int partition = 0;
  LogId log;
  Offset next;
  Offset end;
};

/// Reads the records of some partitions through TopicReader, as `lakestream read` does. The next fetch is in flight
/// while the last is decoded. It never blocks and does not use the interpreter. Used by one thread at a time.
class Scan {
 public:
  using Fetch = AsyncResult<std::vector<Result<ReadResult>>>;
  using Visitor = std::function<void(int partition, const kafka::Record&)>;

  /// An `open` scan expects to catch up with the ends of its partitions. With `skip_trimmed`, it is no error if records
  /// are trimmed before they are read.
  Scan(const OpenStream& stream, bool open, bool skip_trimmed);
  Scan(const Scan&) = delete;
  Scan& operator=(const Scan&) = delete;
  ~Scan();

  void Add(const ScanRange& range);

  /// Returns the fetch in flight, or starts one that waits for records for at most `max_wait`. Requires: !done().
  std::shared_ptr<Fetch> StartFetch(std::chrono::milliseconds max_wait);

  /// Visits about `target_bytes` of the records that have been fetched: none, unless a fetch has completed. After an
  /// error, which comes without records, it may be called again.
  Status Take(std::size_t target_bytes, const Visitor& visit);

  bool open() const { return open_; }
  bool done() const { return ranges_.empty() && fetched_.empty(); }
  /// Take has records left without another fetch.
  bool decoding() const { return !fetched_.empty(); }
  /// The last fetch moved a position, so there may be more to read at once.
  bool advanced() const { return advanced_; }
  /// The last fetch skipped a metadata shard that does not respond.
  bool stalled() const { return stalled_; }

 private:
  struct Fetched {
    int partition = 0;
    Offset from;
    Offset end;
    std::vector<LogEntry> entries;
    std::size_t next_entry = 0;
  };

  Status Accept();
  Status Advance(ScanRange& range, ReadResult read);

  const Local<Session> session_;
  const LogStorage storage_;
  const Binding binding_;
  const bool open_;
  const bool skip_trimmed_;
  std::deque<ScanRange> ranges_;
  std::size_t width_ = 1;  ///< partitions per fetch, unless the scan is open
  std::shared_ptr<Fetch> fetch_;
  std::deque<Fetched> fetched_;
  bool advanced_ = false;
  bool stalled_ = false;
};

}  // namespace lakestream::python

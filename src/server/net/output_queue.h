#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <vector>

#include "base/time.h"
#include "lakestream/buffer.h"
#include "server/net/transport.h"

namespace lakestream::server {

/// The responses that a connection has yet to write. Thread safety: none.
class OutputQueue {
 public:
  /// `held` is moved to Write's `released` once the last part has been written.
  void Push(std::vector<Buffer> parts, std::shared_ptr<void> held, MonotonicTime now);
  /// Writes once. Requires: not empty.
  IoResult Write(Transport& transport, std::vector<std::shared_ptr<void>>& released);
  /// Copies the unsent parts of responses with a `held` that were queued before `time`. Fetched records are slices,
  /// which keep far larger objects in memory than they are charged for.
  void Unshare(MonotonicTime time);
  void Clear(std::vector<std::shared_ptr<void>>& released);

  bool empty() const { return parts_.empty(); }
  std::size_t bytes() const { return bytes_; }
  /// A part stays in memory until all of it is written.
  std::size_t memory() const { return bytes_ + offset_; }
  /// When the oldest response was queued. Requires: not empty.
  MonotonicTime oldest() const { return parts_.front().queued; }

 private:
  struct Part {
    Buffer bytes;
    MonotonicTime queued;
    std::shared_ptr<void> held;
    bool shared = false;
  };

  std::deque<Part> parts_;
  std::size_t offset_ = 0;  ///< in the first part
  std::size_t bytes_ = 0;
};

}  // namespace lakestream::server

#include "server/net/output_queue.h"

#include <array>
#include <utility>

#include "base/invariant.h"

namespace lakestream::server {

void OutputQueue::Push(std::vector<Buffer> parts, std::shared_ptr<void> held, MonotonicTime now) {
  for (Buffer& part : parts) {
    bytes_ += part.size();
    parts_.push_back({std::move(part), now, nullptr, held != nullptr});
  }
  parts_.back().held = std::move(held);
}

IoResult OutputQueue::Write(Transport& transport, std::vector<std::shared_ptr<void>>& released) {
  LS_INVARIANT(!empty(), "there is something to write");
  std::array<iovec, 256> buffers;
  std::size_t count = 0;
  for (auto part = parts_.begin(); part != parts_.end() && count < buffers.size(); ++part) {
    const std::size_t skip = count == 0 ? offset_ : 0;
    buffers[count++] = {const_cast<std::uint8_t*>(part->bytes.data()) + skip, part->bytes.size() - skip};
  }
  const IoResult result = transport.Write(std::span(buffers).first(count));
  bytes_ -= result.bytes;
  offset_ += result.bytes;
  while (!parts_.empty() && offset_ >= parts_.front().bytes.size()) {
    offset_ -= parts_.front().bytes.size();
    if (parts_.front().held) released.push_back(std::move(parts_.front().held));
    parts_.pop_front();
  }
  return result;
}

void OutputQueue::Unshare(MonotonicTime time) {
  for (Part& part : parts_) {
    if (part.queued < time && std::exchange(part.shared, false)) part.bytes = Buffer::CopyOf(part.bytes.span());
  }
}

void OutputQueue::Clear(std::vector<std::shared_ptr<void>>& released) {
  for (Part& part : parts_) {
    if (part.held) released.push_back(std::move(part.held));
  }
  parts_.clear();
  offset_ = 0;
  bytes_ = 0;
}

}  // namespace lakestream::server

#include "objstore/local/direct_io.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <new>
#include <utility>

#include "runtime/posix/posix.h"

namespace lakestream {
namespace {

constexpr std::uint64_t kMaxStagingBytes = 2 << 20;

/// Sets O_DIRECT on a file while it lives.
class DirectMode {
 public:
  explicit DirectMode(int fd)
      : fd_(fd), flags_(::fcntl(fd, F_GETFL)), enabled_(flags_ >= 0 && ::fcntl(fd, F_SETFL, flags_ | O_DIRECT) == 0) {}
  DirectMode(const DirectMode&) = delete;
  DirectMode& operator=(const DirectMode&) = delete;
  ~DirectMode() {
    if (enabled_) ::fcntl(fd_, F_SETFL, flags_);
  }

  bool enabled() const { return enabled_; }

 private:
  const int fd_;
  const int flags_;
  const bool enabled_;
};

/// Not from aligned_alloc, whose leftover pieces keep glibc from reusing the freed blocks.
struct AlignedBytes {
  explicit AlignedBytes(std::uint64_t size) : owner(new(std::nothrow) std::uint8_t[size + kDirectIoAlignment]) {
    if (owner) data = owner.get() + (-reinterpret_cast<std::uintptr_t>(owner.get()) % kDirectIoAlignment);
  }

  std::shared_ptr<std::uint8_t[]> owner;
  std::uint8_t* data = nullptr;
};

}  // namespace

std::uint64_t WriteDirect(int fd, std::uint64_t offset, const BufferChain& bytes) {
  const std::uint64_t total = bytes.size() - bytes.size() % kDirectIoAlignment;
  const DirectMode mode(fd);
  const AlignedBytes staging(std::min(total, kMaxStagingBytes));
  if (!mode.enabled() || staging.data == nullptr) return 0;
  auto next_part = bytes.parts().begin();
  ByteSpan rest;
  std::uint64_t done = 0;
  while (done < total) {
    const std::uint64_t length = std::min(total - done, kMaxStagingBytes);
    for (std::uint64_t filled = 0; filled < length;) {
      if (rest.empty()) rest = (next_part++)->span();
      const std::size_t piece = std::min<std::uint64_t>(rest.size(), length - filled);
      std::memcpy(staging.data + filled, rest.data(), piece);
      rest = rest.subspan(piece);
      filled += piece;
    }
    const ssize_t written =
        Uninterrupted([&] { return ::pwrite(fd, staging.data, length, static_cast<off_t>(offset + done)); });
    if (std::cmp_not_equal(written, length)) break;
    done += length;
  }
  return done;
}

std::optional<Buffer> ReadDirect(int fd, std::uint64_t offset, std::uint64_t length) {
  const std::uint64_t padded = (length + kDirectIoAlignment - 1) / kDirectIoAlignment * kDirectIoAlignment;
  const DirectMode mode(fd);
  AlignedBytes memory(padded);
  if (!mode.enabled() || memory.data == nullptr) return std::nullopt;
  const ssize_t got = Uninterrupted([&] { return ::pread(fd, memory.data, padded, static_cast<off_t>(offset)); });
  if (std::cmp_less(got, length)) return std::nullopt;
  return Buffer::Share(std::move(memory.owner), ByteSpan(memory.data, length));
}

}  // namespace lakestream

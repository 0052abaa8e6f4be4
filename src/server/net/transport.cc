#include "server/net/transport.h"

#include <sys/socket.h>

#include <cerrno>

namespace lakestream::server {
namespace {

class PlainTransport final : public Transport {
 public:
  explicit PlainTransport(int fd) : fd_(fd) {}

  IoResult Read(std::span<iovec> buffers) override {
    msghdr message = MessageOf(buffers);
    return Outcome(recvmsg(fd_, &message, 0), buffers, Direction::kRead);
  }
  IoResult Write(std::span<iovec> buffers) override {
    const msghdr message = MessageOf(buffers);
    return Outcome(sendmsg(fd_, &message, MSG_NOSIGNAL), buffers, Direction::kWrite);
  }
  void EndOutput() override { shutdown(fd_, SHUT_WR); }

 private:
  static msghdr MessageOf(std::span<iovec> buffers) {
    msghdr message{};
    message.msg_iov = buffers.data();
    message.msg_iovlen = buffers.size();
    return message;
  }

  static IoResult Outcome(ssize_t count, std::span<iovec> buffers, Direction direction) {
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return {.blocked = direction};
    if (count <= 0) return {.closed = true};
    std::size_t offered = 0;
    for (const iovec& buffer : buffers) offered += buffer.iov_len;
    // After a short transfer the next call would only say EAGAIN.
    const auto bytes = static_cast<std::size_t>(count);
    return {.bytes = bytes, .blocked = bytes < offered ? direction : Direction::kNone};
  }

  const int fd_;
};

}  // namespace

std::unique_ptr<Transport> MakePlainTransport(int fd) { return std::make_unique<PlainTransport>(fd); }

}  // namespace lakestream::server

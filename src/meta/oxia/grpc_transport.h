#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "meta/oxia/oxia_metadata_store.h"

namespace lakestream::oxia {

struct GrpcStatus {
  int code = 0;
  std::string message;
  std::string details;  ///< a serialized google.rpc.Status, or empty
};

/// The callbacks run with the transport's mutex held. None runs inside Start or Send, or after on_end.
struct CallSpec {
  std::string address;      ///< [tls://]HOST:PORT
  std::string_view method;  ///< a string literal
  std::vector<std::pair<std::string_view, std::string>> metadata;
  std::string request;
  bool streaming = false;  ///< more requests follow through Call::Send
  std::optional<Duration> timeout;
  std::function<void()> on_sent;  ///< the last request was written to the socket
  std::function<void(std::string)> on_message;
  std::function<void(const GrpcStatus&)> on_end;
};

struct CallState;

/// Owns a running call. Destroying or replacing it cancels the call and suppresses its callbacks. While it is not
/// empty, every use requires the transport's mutex.
class Call {
 public:
  Call() = default;
  explicit Call(std::shared_ptr<CallState> state) : state_(std::move(state)) {}
  Call(Call&&) noexcept = default;
  Call& operator=(Call&& other) noexcept;
  ~Call() { Reset(); }

  explicit operator bool() const { return state_ != nullptr; }
  /// Requires: a streaming call, whose on_sent has run for the previous request.
  void Send(std::string_view request);
  void Reset();

 private:
  std::shared_ptr<CallState> state_;
};

/// gRPC calls with messages as bytes, on one network thread. The gRPC library is loaded on first use, because linking
/// it would slow the start of every process that uses another metadata store.
class GrpcTransport {
 public:
  /// `tick` runs about every 50 ms on the network thread with `mutex` held, like the callbacks of calls.
  static Result<std::unique_ptr<GrpcTransport>> Open(const Clock& clock, const OxiaOptions& options, Mutex& mutex,
                                                     std::function<void()> tick);
  virtual ~GrpcTransport() = default;

  /// Requires: the mutex is held. After Stop, the result is empty and no callback runs.
  virtual Call Start(CallSpec spec) = 0;
  /// Makes the next tick come within `delay`. Requires: called on the network thread.
  virtual void TickWithin(Duration delay) = 0;
  /// Ends every call through its on_end, and joins the thread. Requires: the mutex is not held.
  virtual void Stop() = 0;
};

}  // namespace lakestream::oxia

#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <vector>

#include "base/mutex.h"
#include "runtime/gate.h"
#include "server/core/client_log.h"
#include "server/core/router.h"
#include "server/net/frame_reader.h"
#include "server/net/output_queue.h"
#include "server/net/request_budget.h"

namespace lakestream::server {

struct ConnectionLimits {
  std::size_t request_bytes = 0;
  std::size_t unauthenticated_request_bytes = 0;
  Duration authentication_timeout{};
  Duration request_timeout{};
  Duration response_timeout{};
  Duration idle_timeout{};
};

enum class CloseReason : std::uint8_t {
  kClient,
  kRequest,
  kTooLarge,
  kTimeout,
  kIdle,
  kTls,
  kLimit,
  kRevoked,
  kShutdown,
  kCutOff
};
inline constexpr std::size_t kCloseReasons = 10;

/// What all connections of a server share. A connection does not use it after `on_closed` and its last handler.
struct ConnectionEnvironment {
  Runtime& runtime;
  Router& router;
  Gate& handlers;
  const ConnectionLimits limits;
  RequestBudget budget;
  const std::shared_ptr<SharedPool> responses;  ///< the bytes that are not yet sent
  ClientLog logins{runtime};                    ///< by certificate
  ClientLog failed_handshakes{runtime};
  /// Both are called with the connection's lock held. Established: authenticated, and a request has been handled.
  std::function<void(const PoolClient&)> on_established = nullptr;
  std::function<void(std::uint64_t id, CloseReason)> on_closed = nullptr;
  /// Returns the response to a probe, or nothing.
  std::function<std::string_view(std::string_view)> on_probe = nullptr;
  std::atomic<bool> only_probes = false;  ///< other connections are closed at their first bytes
  std::atomic<std::int64_t> received_bytes = 0;
  std::atomic<std::int64_t> sent_bytes = 0;
};

/// The user that pools charge for a client without a login. Such clients are told apart by their address.
std::string AnonymousUser(const std::string& host);

/// One client: reads requests, starts their handlers in order, and writes the responses in the same order. It reads at
/// most one request ahead, so a client that sends faster than it is served waits in TCP. Thread safety: any thread.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  /// Its first request starts no earlier than after `delay`.
  Connection(ConnectionEnvironment& environment, std::uint64_t id, const Endpoint& listener,
             std::unique_ptr<Socket> socket, std::unique_ptr<Transport> transport, Duration delay);

  void Start();
  /// Starts no more requests, and closes after the last response. Running requests are not cancelled: a cancelled
  /// Produce would report a timeout for a batch that is then stored, and its client would send it again.
  void Drain();
  void Abort(CloseReason reason);
  /// Closes the connection if one of its time limits has passed, and cancels its requests if the client has left.
  void CheckDeadlines(MonotonicTime now);

 private:
  enum class State : std::uint8_t {
    kHandshake,
    kOpen,
    kFinishing,  ///< no new request starts
    kLingering,  ///< discards input, since closing with unread input would reset the connection
    kClosed,
  };

  /// Runs `change` under the lock, then does all I/O that is possible.
  template <class Change>
  void Update(Change change);
  void Pump() LS_REQUIRES(mutex_);
  /// Whether a drained connection must stay open a little longer. Requires: no request is running.
  bool DelaysClose() LS_REQUIRES(mutex_);
  /// Sets a flag of this connection. At `end` it is cleared, and the I/O that it has held back continues.
  void SetUntil(bool& flag, MonotonicTime end) LS_REQUIRES(mutex_);
  /// Looks at the first bytes without reading them, and ends the connection if they are a HolderProbe. Returns false
  /// while none have arrived.
  bool Screen() LS_REQUIRES(mutex_);
  void Handshake() LS_REQUIRES(mutex_);
  bool WriteOutput() LS_REQUIRES(mutex_);
  bool ReadRequest() LS_REQUIRES(mutex_);
  bool StartRequest() LS_REQUIRES(mutex_);
  bool MayRead() LS_REQUIRES(mutex_);
  /// Whether a quota holds the next request back. Requires: no handler may change the session.
  bool Muted() LS_REQUIRES(mutex_);
  /// Charges the connection to its current principal from now on. Requires: no request is running.
  void Identify() LS_REQUIRES(mutex_);
  void Account() LS_REQUIRES(mutex_);
  void DiscardInput() LS_REQUIRES(mutex_);
  void Await(Direction direction) LS_REQUIRES(mutex_);
  void Finish(CloseReason reason) LS_REQUIRES(mutex_);
  void Close(CloseReason reason) LS_REQUIRES(mutex_);
  bool PeerHasVanished(MonotonicTime now) LS_REQUIRES(mutex_);
  std::optional<CloseReason> Expired(MonotonicTime now) const LS_REQUIRES(mutex_);
  bool HoldsScarceMemory(MonotonicTime now) const LS_REQUIRES(mutex_);
  /// Whether responses have overfilled their pool, and this connection's user has its share of them already.
  bool OverfillsResponses() const LS_REQUIRES(mutex_);

  static Task<void> Handle(std::shared_ptr<Connection> self, std::uint64_t sequence, Buffer frame,
                           SharedPool::Lease memory);
  void Complete(std::uint64_t sequence, Reply& reply, std::size_t request_bytes) LS_REQUIRES(mutex_);

  ConnectionEnvironment& environment_;
  ClientSession session_;  ///< belongs to the running handler, except for `client` and `accepted_at`
  std::stop_source cancel_;

  Mutex mutex_;
  State state_ LS_GUARDED_BY(mutex_) = State::kHandshake;
  CloseReason reason_ LS_GUARDED_BY(mutex_) = CloseReason::kClient;
  const std::unique_ptr<Socket> socket_;
  const std::unique_ptr<Transport> transport_;
  MonotonicTime next_peer_check_ LS_GUARDED_BY(mutex_);
  bool screened_ LS_GUARDED_BY(mutex_) = false;
  bool authenticated_ LS_GUARDED_BY(mutex_) = false;
  bool established_ LS_GUARDED_BY(mutex_) = false;
  bool cancelled_ LS_GUARDED_BY(mutex_) = false;

  FrameReader input_ LS_GUARDED_BY(mutex_);
  std::optional<Buffer> next_request_ LS_GUARDED_BY(mutex_);
  SharedPool::Lease input_memory_ LS_GUARDED_BY(mutex_);
  SharedPool::Lease next_request_memory_ LS_GUARDED_BY(mutex_);
  SharedPool::Lease output_memory_ LS_GUARDED_BY(mutex_);
  std::int64_t running_bytes_ LS_GUARDED_BY(mutex_) = 0;  ///< of the started requests
  bool overdraft_ LS_GUARDED_BY(mutex_) = false;
  bool throttled_ LS_GUARDED_BY(mutex_) = false;
  Duration throttle_delay_ LS_GUARDED_BY(mutex_) = Duration::zero();
  bool muted_ LS_GUARDED_BY(mutex_) = false;
  bool close_delayed_ LS_GUARDED_BY(mutex_) = false;

  std::deque<std::optional<Reply>> replies_
      LS_GUARDED_BY(mutex_);                                ///< one for each started request that is not yet in output_
  std::uint64_t first_sequence_ LS_GUARDED_BY(mutex_) = 0;  ///< of replies_.front()
  std::optional<std::uint64_t> blocker_
      LS_GUARDED_BY(mutex_);  ///< the request that has neither completed nor called Proceed
  std::uint16_t running_api_ LS_GUARDED_BY(mutex_) = 0;
  bool drop_replies_ LS_GUARDED_BY(mutex_) = false;
  OutputQueue output_ LS_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<void>> released_ LS_GUARDED_BY(mutex_);  ///< destroyed outside the lock

  Direction read_blocked_ LS_GUARDED_BY(mutex_) = Direction::kNone;
  Direction write_blocked_ LS_GUARDED_BY(mutex_) = Direction::kNone;
  bool awaiting_read_ LS_GUARDED_BY(mutex_) = false;
  bool awaiting_write_ LS_GUARDED_BY(mutex_) = false;

  MonotonicTime active_ LS_GUARDED_BY(mutex_);  ///< when a request last completed, or started on an idle connection
  std::optional<MonotonicTime> request_began_ LS_GUARDED_BY(mutex_);
  /// When the client can be expected to have handled its latest Metadata response.
  MonotonicTime metadata_handled_at_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
};

}  // namespace lakestream::server

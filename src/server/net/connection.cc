#include "server/net/connection.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/logging.h"

namespace lakestream::server {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMaxPipelinedRequests = 1024;
/// No request starts while this much is waiting to be written.
constexpr std::size_t kMaxUnsentBytes = 256 << 10;
/// An idle connection may read a request of this size whatever the budget, so heartbeats get through under load.
constexpr std::size_t kSmallRequestBytes = 16 << 10;
constexpr Duration kMinThrottleDelay = 5ms;
constexpr Duration kMaxThrottleDelay = 80ms;
/// After this long without progress, a connection counts as stalled.
constexpr Duration kStallTimeout = 1s;
constexpr Duration kLingerTimeout = 1s;

std::uint16_t ApiKeyOf(const Buffer& frame) {
  return frame.size() < 2 ? 0 : static_cast<std::uint16_t>(frame.data()[0] << 8 | frame.data()[1]);
}

bool PeerHasLeft(int fd) {
  pollfd socket{fd, POLLRDHUP, 0};
  return poll(&socket, 1, 0) > 0;
}

}  // namespace

Connection::Connection(ConnectionEnvironment& environment, std::uint64_t id, SecurityProtocol protocol,
                       std::unique_ptr<Socket> socket, std::unique_ptr<Transport> transport)
    : environment_(environment),
      socket_(std::move(socket)),
      transport_(std::move(transport)),
      accepted_(environment.runtime.Now()),
      active_(accepted_) {
  session_.connection_id = id;
  session_.protocol = protocol;
  session_.host = socket_->peer_host();
  session_.port = socket_->peer_port();
}

template <class Change>
void Connection::Update(Change change) {
  std::vector<std::shared_ptr<void>> released;
  bool cancel = false;
  {
    const std::lock_guard lock(mutex_);
    change();
    Pump();
    released.swap(released_);
    cancel = cancelled_;
  }
  if (cancel) cancel_.request_stop();
}

void Connection::Start() {
  Update([] {});
}

void Connection::Drain() {
  Update([this] { Finish(CloseReason::kShutdown); });
}

void Connection::Abort(CloseReason reason) {
  Update([&] { Close(reason); });
}

void Connection::CheckDeadlines(MonotonicTime now) {
  Update([&] {
    if (const std::optional<CloseReason> reason = Expired(now)) Close(*reason);
    // While the socket is not being read, nothing else notices a disconnect, and a long poll can last for weeks.
    const bool unwatched = !replies_.empty() && read_blocked_ == Direction::kNone;
    if (unwatched && !cancelled_ && now - active_ > kStallTimeout) cancelled_ = PeerHasLeft(socket_->fd());
  });
}

std::optional<CloseReason> Connection::Expired(MonotonicTime now) const {
  if (state_ == State::kClosed) return std::nullopt;
  if (state_ == State::kLingering) return now - active_ > kLingerTimeout ? std::optional(reason_) : std::nullopt;
  const ConnectionLimits& limits = environment_.limits;
  if ((!authenticated_ && now - accepted_ > limits.authentication_timeout) ||
      (request_began_ && now - *request_began_ > limits.request_timeout) ||
      (!output_.empty() && now - output_.oldest() > limits.response_timeout)) {
    return CloseReason::kTimeout;
  }
  if (replies_.empty() && now - active_ > limits.idle_timeout) return CloseReason::kIdle;
  if (HoldsScarceMemory(now)) return CloseReason::kLimit;
  return std::nullopt;
}

bool Connection::HoldsScarceMemory(MonotonicTime now) const {
  const ConnectionLimits& limits = environment_.limits;
  if (!output_.empty() && now - output_.oldest() > kStallTimeout && environment_.unsent_bytes > limits.unsent_bytes) {
    return true;
  }
  return !replies_.empty() && now - active_ > limits.request_timeout && environment_.budget.exhausted() &&
         std::cmp_greater(running_bytes_ + waiting_bytes_ + incomplete_bytes_, kSmallRequestBytes);
}

void Connection::Pump() {
  if (state_ == State::kHandshake && read_blocked_ == Direction::kNone) Handshake();
  for (bool progress = true; progress && (state_ == State::kOpen || state_ == State::kFinishing);) {
    progress = WriteOutput();
    progress |= state_ == State::kOpen && ReadRequest();
    progress |= state_ == State::kOpen && StartRequest();
  }
  if (state_ == State::kFinishing && replies_.empty() && output_.empty()) {
    transport_->EndOutput();
    state_ = State::kLingering;
    active_ = environment_.runtime.Now();
    read_blocked_ = Direction::kNone;
  }
  if (state_ == State::kLingering && read_blocked_ == Direction::kNone) DiscardInput();
  if (state_ == State::kClosed) return;
  Account();
  Await(read_blocked_);
  if (!output_.empty()) Await(write_blocked_);
}

void Connection::Handshake() {
  const IoResult result = transport_->Handshake();
  read_blocked_ = result.blocked;
  if (result.closed) return Finish(CloseReason::kTls);  // lingers, so that the client receives the alert
  if (result.blocked != Direction::kNone) return;
  const std::optional<std::string> subject = transport_->PeerSubject();
  if (subject && !UsesSasl(session_.protocol)) session_.principal = "User:" + *subject;
  authenticated_ = session_.authenticated = !UsesSasl(session_.protocol);
  state_ = State::kOpen;
}

bool Connection::WriteOutput() {
  if (output_.empty() || write_blocked_ != Direction::kNone) return false;
  const IoResult result = output_.Write(*transport_, released_);
  environment_.sent_bytes += static_cast<std::int64_t>(result.bytes);
  write_blocked_ = result.blocked;
  if (result.closed) Close(CloseReason::kClient);
  return true;
}

bool Connection::ReadRequest() {
  // The size limit depends on the outcome of an authentication step that is still running.
  if (next_request_ || (!authenticated_ && blocker_)) return false;
  const ConnectionLimits& limits = environment_.limits;
  Result<std::optional<Buffer>> frame =
      input_.Next(authenticated_ ? limits.request_bytes : limits.unauthenticated_request_bytes);
  if (!frame.ok()) {
    LogMessage(LogLevel::kDebug, "closing a connection", frame.status().With("client", socket_->peer_host()));
    Finish(CloseReason::kTooLarge);
    return true;
  }
  if (*frame) {
    next_request_ = std::move(*frame);
    request_began_.reset();
    throttle_delay_ = Duration::zero();
    environment_.budget.EndOverdraft(overdraft_);
    return true;
  }
  if (input_.in_frame() && !request_began_) request_began_ = environment_.runtime.Now();
  if (read_blocked_ != Direction::kNone || !MayRead()) return false;
  const IoResult result = input_.Fill(*transport_);
  environment_.received_bytes += static_cast<std::int64_t>(result.bytes);
  read_blocked_ = result.blocked;
  if (result.closed) {
    // The client may have closed only its sending side, so responses are still written.
    cancelled_ = true;
    Finish(CloseReason::kClient);
  }
  return true;
}

bool Connection::MayRead() {
  if (replies_.empty() && input_.expected() <= kSmallRequestBytes) return true;
  Account();
  if (input_.expected() == 0 || environment_.budget.MayRead(overdraft_)) return true;
  Runtime& runtime = environment_.runtime;
  request_began_.reset();  // this delay is not the client's fault
  if (!std::exchange(throttled_, true)) {
    // Backs off, so that thousands of waiting connections do not keep the executor busy.
    throttle_delay_ = std::clamp(2 * throttle_delay_, kMinThrottleDelay, kMaxThrottleDelay);
    runtime.executor.AddTimer(runtime.Now() + throttle_delay_, [weak = weak_from_this()] {
      if (const std::shared_ptr<Connection> self = weak.lock()) self->Update([&] { self->throttled_ = false; });
    });
  }
  return false;
}

void Connection::Account() {
  const bool open = state_ == State::kOpen;
  const auto incomplete = static_cast<std::int64_t>(open ? input_.received() : 0);
  const auto waiting = static_cast<std::int64_t>(next_request_ ? next_request_->size() : 0);
  if (incomplete != incomplete_bytes_) environment_.budget.AddIncomplete(incomplete - incomplete_bytes_);
  if (waiting != waiting_bytes_) environment_.budget.AddComplete(waiting - waiting_bytes_);
  incomplete_bytes_ = incomplete;
  waiting_bytes_ = waiting;
  const auto unsent = static_cast<std::int64_t>(output_.bytes());
  if (unsent != unsent_bytes_) environment_.unsent_bytes += unsent - std::exchange(unsent_bytes_, unsent);
}

bool Connection::StartRequest() {
  if (!next_request_ || blocker_ || output_.bytes() > kMaxUnsentBytes) return false;
  const std::uint16_t api = ApiKeyOf(*next_request_);
  if (!replies_.empty() && (api != running_api_ || replies_.size() >= kMaxPipelinedRequests)) return false;
  if (replies_.empty()) active_ = environment_.runtime.Now();
  running_api_ = api;
  running_bytes_ += static_cast<std::int64_t>(next_request_->size());
  blocker_ = first_sequence_ + replies_.size();
  replies_.emplace_back();
  environment_.budget.AddComplete(static_cast<std::int64_t>(next_request_->size()));
  environment_.handlers.Spawn(Handle(shared_from_this(), *blocker_, *std::exchange(next_request_, std::nullopt)));
  return true;
}

Task<void> Connection::Handle(std::shared_ptr<Connection> self, std::uint64_t sequence, Buffer frame) {
  Router& router = self->environment_.router;
  const std::size_t request_bytes = frame.size();
  const auto proceed = [connection = self.get()] { connection->Update([&] { connection->blocker_.reset(); }); };
  RequestContext context(self->session_, router.authorizer(), OpContext().WithCancel(self->cancel_.get_token()),
                         proceed);
  Reply reply = co_await router.Handle(context, std::move(frame));
  self->Update([&] { self->Complete(sequence, reply, request_bytes); });
}

void Connection::Complete(std::uint64_t sequence, Reply& reply, std::size_t request_bytes) {
  running_bytes_ -= static_cast<std::int64_t>(request_bytes);
  environment_.budget.AddComplete(-static_cast<std::int64_t>(request_bytes));
  if (state_ == State::kClosed) return;
  if (blocker_ == sequence) {
    blocker_.reset();
    authenticated_ = session_.authenticated;
  }
  if (reply.close) Finish(CloseReason::kRequest);
  if (authenticated_ && !std::exchange(established_, true)) environment_.on_established(session_.connection_id);
  active_ = environment_.runtime.Now();
  replies_[sequence - first_sequence_] = std::move(reply);
  for (; !replies_.empty() && replies_.front(); replies_.pop_front(), ++first_sequence_) {
    Reply& first = *replies_.front();
    if (!drop_replies_ && !first.frame.empty()) output_.Push(std::move(first.frame), std::move(first.held), active_);
    if (first.held) released_.push_back(std::move(first.held));
    drop_replies_ |= first.close;
  }
}

void Connection::DiscardInput() {
  constexpr std::size_t kDiscardBytes = 1 << 20;
  const ssize_t count = recv(socket_->fd(), nullptr, kDiscardBytes, MSG_TRUNC);
  if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)) return Close(reason_);
  read_blocked_ = Direction::kRead;
}

void Connection::Await(Direction direction) {
  if (direction == Direction::kNone) return;
  bool& awaiting = direction == Direction::kRead ? awaiting_read_ : awaiting_write_;
  if (std::exchange(awaiting, true)) return;
  socket_->Await(direction, [self = shared_from_this(), direction, &awaiting] {
    self->Update([&] {
      awaiting = false;
      if (self->read_blocked_ == direction) self->read_blocked_ = Direction::kNone;
      if (self->write_blocked_ == direction) self->write_blocked_ = Direction::kNone;
    });
  });
}

void Connection::Finish(CloseReason reason) {
  if (state_ != State::kHandshake && state_ != State::kOpen) return;
  state_ = State::kFinishing;
  reason_ = reason;
  read_blocked_ = Direction::kNone;
  request_began_.reset();
  next_request_.reset();
  input_ = FrameReader();
  environment_.budget.EndOverdraft(overdraft_);
  Account();
}

void Connection::Close(CloseReason reason) {
  if (state_ == State::kClosed) return;
  Finish(reason);
  state_ = State::kClosed;
  cancelled_ = true;
  output_.Clear(released_);
  Account();
  for (std::optional<Reply>& reply : replies_) {
    if (reply && reply->held) released_.push_back(std::move(reply->held));
  }
  replies_.clear();
  socket_->Close();
  environment_.on_closed(session_.connection_id, reason_);
}

}  // namespace lakestream::server

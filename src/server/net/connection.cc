#include "server/net/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/logging.h"
#include "server/core/holder_probe.h"
#include "server/core/limits.h"
#include "server/net/tls_mistakes.h"

namespace lakestream::server {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMaxPipelinedRequests = 1024;
/// librdkafka sends one for each partition, and these wait for a PUT. The write buffer bounds their bytes.
constexpr std::size_t kMaxPipelinedProduces = 16'384;
/// No request starts while this much is waiting to be written.
constexpr std::size_t kMaxUnsentBytes = 256 << 10;
/// Closing a connection that holds no more than this would free too little.
constexpr std::size_t kSmallHoldingBytes = 16 << 10;
constexpr Duration kMinThrottleDelay = 5ms;
constexpr Duration kMaxThrottleDelay = 80ms;
/// After this long without progress, a connection counts as stalled.
constexpr Duration kStallTimeout = 1s;
/// How long a connection may keep more than its share, without progress, while another user lacks its own.
constexpr Duration kCrowdingTimeout = 5s;
constexpr Duration kLingerTimeout = 1s;
/// librdkafka since 2.11.1 never returns to its bootstrap list again if it handles a Metadata response just after it
/// has lost its last connection (docs/adr/0060-leaders.md).
constexpr Duration kMetadataHandlingTime = 250ms;
constexpr Duration kMaxMuteStep = 1s;
constexpr Duration kVanishedAfter = 2min;
constexpr Duration kPeerCheckInterval = 5s;

std::uint16_t ApiKeyOf(const Buffer& frame) {
  return frame.size() < 2 ? 0 : static_cast<std::uint16_t>(frame.data()[0] << 8 | frame.data()[1]);
}

bool PeerHasLeft(int fd) {
  pollfd socket{fd, POLLRDHUP, 0};
  return poll(&socket, 1, 0) > 0;
}

}  // namespace

std::string AnonymousUser(const std::string& host) { return "User:ANONYMOUS@" + host; }

Connection::Connection(ConnectionEnvironment& environment, std::uint64_t id, const Endpoint& listener,
                       std::unique_ptr<Socket> socket, std::unique_ptr<Transport> transport, Duration delay)
    : environment_(environment),
      socket_(std::move(socket)),
      transport_(std::move(transport)),
      active_(environment.runtime.Now()) {
  session_.connection_id = id;
  session_.accepted_at = active_;
  session_.protocol = listener.protocol;
  session_.listener = listener.Name();
  session_.host = socket_->peer_host();
  session_.port = socket_->peer_port();
  if (delay > Duration::zero()) session_.muted_until = session_.accepted_at + delay;
  Identify();
}

void Connection::Identify() {
  const bool anonymous = !authenticated_ || session_.principal == "User:ANONYMOUS";
  session_.client = std::make_shared<const PoolClient>(
      PoolClient{anonymous ? AnonymousUser(session_.host) : session_.principal, session_.connection_id});
  input_memory_ = SharedPool::Lease(environment_.budget.pool(), session_.client);
  output_memory_ = SharedPool::Lease(environment_.responses, session_.client);
}

template <class Change>
void Connection::Update(Change change) {
  std::vector<std::shared_ptr<void>> released;
  bool cancel = false;
  {
    const MutexLock lock(mutex_);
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
  Update([this] {
    mutex_.AssumeHeld();
    Finish(CloseReason::kShutdown);
  });
}

void Connection::Abort(CloseReason reason) {
  Update([&] {
    mutex_.AssumeHeld();
    Close(reason);
  });
}

void Connection::CheckDeadlines(MonotonicTime now) {
  Update([&] {
    mutex_.AssumeHeld();
    if (const std::optional<CloseReason> reason = Expired(now)) Close(*reason);
    if (PeerHasVanished(now)) Close(CloseReason::kTimeout);
    output_.Unshare(now - kStallTimeout / 2);
    // While the socket is not being read, nothing else notices a disconnect, and a long poll can last for weeks.
    const bool unwatched = !replies_.empty() && read_blocked_ == Direction::kNone;
    if (unwatched && !cancelled_ && now - active_ > kStallTimeout) cancelled_ = PeerHasLeft(socket_->fd());
  });
}

// Keepalive does not run while a response is unacknowledged. TCP_USER_TIMEOUT would, but it also ends the connection of
// a slow consumer whose window is full, although that answers every probe.
bool Connection::PeerHasVanished(MonotonicTime now) {
  if (state_ == State::kClosed || now - active_ < kPeerCheckInterval || now < next_peer_check_) return false;
  next_peer_check_ = now + kPeerCheckInterval;
  tcp_info info{};
  socklen_t size = sizeof info;
  return getsockopt(socket_->fd(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         std::chrono::milliseconds(info.tcpi_last_ack_recv) > kVanishedAfter &&
         (info.tcpi_retransmits > 1 || info.tcpi_probes > 1);
}

std::optional<CloseReason> Connection::Expired(MonotonicTime now) const {
  if (state_ == State::kClosed) return std::nullopt;
  if (state_ == State::kLingering) return now - active_ > kLingerTimeout ? std::optional(reason_) : std::nullopt;
  const ConnectionLimits& limits = environment_.limits;
  if ((!authenticated_ && now - session_.accepted_at > limits.authentication_timeout) ||
      (request_began_ && now - *request_began_ > limits.request_timeout) ||
      (!output_.empty() && now - output_.oldest() > limits.response_timeout)) {
    return CloseReason::kTimeout;
  }
  if (replies_.empty() && now - active_ > limits.idle_timeout) return CloseReason::kIdle;
  if (HoldsScarceMemory(now)) return CloseReason::kLimit;
  return std::nullopt;
}

bool Connection::HoldsScarceMemory(MonotonicTime now) const {
  const PoolClient& client = *session_.client;
  if (!output_.empty() && now - output_.oldest() > kStallTimeout && environment_.responses->ExceedsShare(client)) {
    return true;
  }
  if (replies_.empty() && !request_began_ && !muted_) return false;
  const Duration held_for = now - (replies_.empty() ? request_began_.value_or(active_) : active_);
  const SharedPool& requests = *environment_.budget.pool();
  const SharedPool& handlers = environment_.router.handler_memory();
  // A Produce ends by itself, and its client would send it again although it may be stored.
  const bool producing = !replies_.empty() && running_api_ == static_cast<int>(kafka::protocol::ApiKey::kProduce);
  if (held_for > kCrowdingTimeout && !producing && (requests.CrowdsOut(client) || handlers.CrowdsOut(client))) {
    return true;
  }
  const std::int64_t bytes = running_bytes_ + next_request_memory_.amount() + input_memory_.amount();
  return held_for > environment_.limits.request_timeout && std::cmp_greater(bytes, kSmallHoldingBytes) &&
         (requests.ExceedsShare(client) || handlers.ExceedsShare(client));
}

bool Connection::OverfillsResponses() const {
  const SharedPool& pool = *environment_.responses;
  // Up to a quarter more is left to the closing of stalled connections, which spares those that do read.
  return pool.used() - pool.limit() >= pool.limit() / 4 && pool.UserHasShare(*session_.client);
}

void Connection::Pump() {
  if (state_ == State::kHandshake && read_blocked_ == Direction::kNone) Handshake();
  for (bool progress = true; progress && (state_ == State::kOpen || state_ == State::kFinishing);) {
    progress = WriteOutput();
    progress |= state_ == State::kOpen && ReadRequest();
    progress |= state_ == State::kOpen && StartRequest();
  }
  if (state_ == State::kFinishing && replies_.empty() && output_.empty() && !DelaysClose()) {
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

bool Connection::DelaysClose() {
  if (reason_ != CloseReason::kShutdown || session_.software != ClientSoftware::kLibrdkafka) return false;
  if (!close_delayed_ && environment_.runtime.Now() < metadata_handled_at_) {
    SetUntil(close_delayed_, metadata_handled_at_);
  }
  return close_delayed_;
}

void Connection::SetUntil(bool& flag, MonotonicTime end) {
  flag = true;
  environment_.runtime.executor.AddTimer(end, [weak = weak_from_this(), &flag] {
    if (const std::shared_ptr<Connection> self = weak.lock()) self->Update([&] { flag = false; });
  });
}

bool Connection::Screen() {
  if (screened_ || !environment_.on_probe) return true;
  std::array<char, kMaxProbeBytes> first{};
  const ssize_t count = recv(socket_->fd(), first.data(), first.size(), MSG_PEEK);
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
    read_blocked_ = Direction::kRead;
    return false;
  }
  screened_ = true;
  const std::string_view text(first.data(), static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
  if (!text.starts_with(kProbePrefix)) {
    if (environment_.only_probes) Close(CloseReason::kCutOff);
    return state_ != State::kClosed;
  }
  // Closing with unread input would reset the connection.
  (void)recv(socket_->fd(), first.data(), text.size(), 0);
  const std::string_view response = environment_.on_probe(text);
  if (!response.empty()) (void)send(socket_->fd(), response.data(), response.size(), MSG_NOSIGNAL);
  Close(CloseReason::kClient);
  return false;
}

void Connection::Handshake() {
  if (UsesTls(session_.protocol) && !Screen()) return;
  const IoResult result = transport_->Handshake();
  read_blocked_ = result.blocked;
  if (result.closed) {
    LogFailedHandshake(environment_.failed_handshakes, session_.host, session_.listener,
                       transport_->HandshakeFailure());
    return Finish(CloseReason::kTls);  // lingers, so that the client receives the alert
  }
  if (result.blocked != Direction::kNone) return;
  const std::optional<std::string> subject = transport_->PeerSubject();
  if (subject && !UsesSasl(session_.protocol)) {
    session_.principal = "User:" + *subject;
    session_.former_principal = transport_->FormerPrincipal();
    LogLogin(environment_.logins, session_.principal, session_.host, "certificate");
  }
  authenticated_ = session_.authenticated = !UsesSasl(session_.protocol);
  if (subject) Identify();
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
    if (input_.met_tls() && !UsesTls(session_.protocol)) {
      LogFailedHandshake(environment_.failed_handshakes, session_.host, session_.listener, kUnexpectedTls);
    }
    Finish(CloseReason::kTooLarge);
    return true;
  }
  if (*frame) {
    next_request_ = std::move(*frame);
    input_memory_.Resize(static_cast<std::int64_t>(next_request_->size()));
    next_request_memory_ = std::exchange(input_memory_, SharedPool::Lease(environment_.budget.pool(), session_.client));
    environment_.budget.AddComplete(next_request_memory_.amount());
    request_began_.reset();
    throttle_delay_ = Duration::zero();
    environment_.budget.EndOverdraft(overdraft_);
    return true;
  }
  if (input_.in_frame() && !request_began_) request_began_ = environment_.runtime.Now();
  if (read_blocked_ != Direction::kNone || !Screen() || !MayRead()) return false;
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
  const auto size = static_cast<std::int64_t>(input_.expected());
  if (size == 0) return true;
  Account();
  if (environment_.budget.MayRead(*session_.client, input_memory_, size, overdraft_)) return true;
  // This delay is not the client's fault, but requests that hold memory would keep each other alive.
  if (input_.received() <= kSmallHoldingBytes) request_began_.reset();
  if (!throttled_) {
    // Backs off, so that thousands of waiting connections do not keep the executor busy.
    throttle_delay_ = std::clamp(2 * throttle_delay_, kMinThrottleDelay, kMaxThrottleDelay);
    SetUntil(throttled_, environment_.runtime.Now() + throttle_delay_);
  }
  return false;
}

void Connection::Account() {
  input_memory_.Resize(std::max(input_memory_.amount(), static_cast<std::int64_t>(input_.received())));
  const auto unsent = static_cast<std::int64_t>(output_.memory());
  const bool grew = unsent > output_memory_.amount();
  output_memory_.Resize(unsent);
  if (grew && environment_.responses->full()) environment_.responses->reached().Reached(session_.client->user);
}

bool Connection::Muted() {
  if (muted_ || session_.muted_until == MonotonicTime::min()) return muted_;
  // A closed connection's timer stays until it is due, so a long wait is taken in steps.
  const MonotonicTime wake = std::min(session_.muted_until, environment_.runtime.Now() + kMaxMuteStep);
  if (wake == session_.muted_until) session_.muted_until = MonotonicTime::min();
  SetUntil(muted_, wake);
  return true;
}

bool Connection::StartRequest() {
  if (!next_request_ || blocker_ || output_.bytes() > kMaxUnsentBytes || Muted()) return false;
  const std::uint16_t api = ApiKeyOf(*next_request_);
  const bool produce = api == static_cast<std::uint16_t>(kafka::protocol::ApiKey::kProduce);
  const std::size_t max_requests = produce ? kMaxPipelinedProduces : kMaxPipelinedRequests;
  if (!replies_.empty() && (api != running_api_ || replies_.size() >= max_requests)) return false;
  if (replies_.empty()) active_ = environment_.runtime.Now();
  running_api_ = api;
  running_bytes_ += static_cast<std::int64_t>(next_request_->size());
  blocker_ = first_sequence_ + replies_.size();
  replies_.emplace_back();
  environment_.handlers.Spawn(Handle(shared_from_this(), *blocker_, *std::exchange(next_request_, std::nullopt),
                                     std::move(next_request_memory_)));
  return true;
}

Task<void> Connection::Handle(std::shared_ptr<Connection> self, std::uint64_t sequence, Buffer frame,
                              SharedPool::Lease memory) {
  Router& router = self->environment_.router;
  const std::size_t request_bytes = frame.size();
  const auto proceed = [connection = self.get()] {
    connection->Update([&] {
      connection->mutex_.AssumeHeld();
      connection->blocker_.reset();
    });
  };
  RequestContext context(self->session_, router.authorizer(), OpContext().WithCancel(self->cancel_.get_token()),
                         proceed);
  Reply reply = co_await router.Handle(context, std::move(frame));
  memory.Resize(0);
  self->Update([&] {
    self->mutex_.AssumeHeld();
    self->Complete(sequence, reply, request_bytes);
  });
}

void Connection::Complete(std::uint64_t sequence, Reply& reply, std::size_t request_bytes) {
  running_bytes_ -= static_cast<std::int64_t>(request_bytes);
  environment_.budget.AddComplete(-static_cast<std::int64_t>(request_bytes));
  if (state_ == State::kClosed) return;
  if (blocker_ == sequence) {
    blocker_.reset();
    const bool was_authenticated = std::exchange(authenticated_, session_.authenticated);
    if (authenticated_ && !was_authenticated) Identify();
  }
  if (reply.close) Finish(CloseReason::kRequest);
  if (authenticated_ && !std::exchange(established_, true)) environment_.on_established(*session_.client);
  active_ = environment_.runtime.Now();
  if (running_api_ == static_cast<int>(kafka::protocol::ApiKey::kMetadata)) {
    metadata_handled_at_ = active_ + kMetadataHandlingTime;
  }
  const auto is_large = [](const Buffer& part) { return part.size() > kSmallHoldingBytes; };
  if ((!output_.empty() || std::ranges::any_of(reply.frame, is_large)) && OverfillsResponses()) {
    return Close(CloseReason::kLimit);
  }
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
      self->mutex_.AssumeHeld();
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
  environment_.budget.AddComplete(-next_request_memory_.amount());
  next_request_memory_.Resize(0);
  input_memory_.Resize(0);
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

#include "server/net/server.h"

#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include "base/logging.h"
#include "base/mutex.h"
#include "base/try.h"
#include "runtime/background.h"
#include "server/core/limits.h"
#include "server/core/metric_sink.h"
#include "server/core/settings.h"
#include "server/net/connection.h"
#include "server/net/connection_shares.h"
#include "server/net/tls.h"

namespace lakestream::server {
namespace {

constexpr std::array<const char*, kCloseReasons> kCloseReasonNames = {
    "client", "request", "too_large", "timeout", "idle", "tls", "limit", "revoked", "shutdown", "cut_off"};

/// Beyond max.connections, for clients that may turn out to have a better claim than an established one.
constexpr std::int64_t kSpareConnections = 64;
/// Beyond this, a connection that exceeds its quota is closed without a delay.
constexpr std::int64_t kMaxRefusedSockets = 64;

/// Leaves a quarter of the file descriptors, up to 1,024, to the engine.
std::int64_t DefaultMaxConnections() {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  const auto limit = static_cast<std::int64_t>(std::min<rlim_t>(files.rlim_cur, 1 << 20));
  return std::min<std::int64_t>(limit - std::min<std::int64_t>(limit / 4, 1024), 50'000);
}

ConnectionLimits ReadConnectionLimits(Settings& settings) {
  const auto bytes = [&](IntSetting name) { return static_cast<std::size_t>(settings.Int(name)); };
  return {.request_bytes = bytes("socket.request.max.bytes"),
          .unauthenticated_request_bytes = bytes("sasl.server.max.receive.size"),
          .authentication_timeout = settings.Millis("connections.authentication.timeout.ms"),
          .request_timeout = settings.Millis("socket.request.timeout.ms"),
          .response_timeout = settings.Millis("socket.response.timeout.ms"),
          .idle_timeout = settings.Millis("connections.max.idle.ms")};
}

std::shared_ptr<SharedPool> AddRequestPool(Settings& settings, Limits& limits) {
  constexpr const char* kSetting = "queued.max.request.bytes";
  const std::int64_t bytes = settings.Int(kSetting);
  const std::int64_t reserve = std::max<std::int64_t>(bytes / 4, 1 << 20);
  return limits.AddPool("requests", kSetting, {.limit = bytes, .reserve = reserve, .overshoot = true});
}

std::shared_ptr<SharedPool> AddResponsePool(Settings& settings, Limits& limits) {
  constexpr const char* kSetting = "queued.max.response.bytes";
  return limits.AddPool("responses", kSetting, {.limit = settings.Int(kSetting)});
}

}  // namespace

class Server::Impl {
 public:
  Impl(Runtime& runtime, Settings& settings, Limits& limits, Router& router,
       std::vector<std::unique_ptr<Listener>> listeners)
      : runtime_(runtime),
        listeners_(std::move(listeners)),
        settings_(settings),
        max_unauthenticated_(settings.Int("max.connections.unauthenticated")),
        connection_limit_(limits.Add("connections", "max.connections")),
        handlers_(runtime),
        background_(runtime),
        environment_{runtime,
                     router,
                     handlers_,
                     ReadConnectionLimits(settings),
                     RequestBudget(AddRequestPool(settings, limits)),
                     AddResponsePool(settings, limits)},
        all_closed_(runtime.executor) {
    settings.SetDefaultInt("max.connections", DefaultMaxConnections());
    for (const auto& listener : listeners_) {
      if (UsesTls(listener->endpoint().protocol)) tls_.try_emplace(listener.get(), settings, listener->endpoint());
    }
    environment_.on_established = [this](const PoolClient& client) { Establish(client.connection, client.user); };
    environment_.on_closed = [this](std::uint64_t id, CloseReason reason) { Remove(id, reason); };
  }

  /// One listener's bad files do not keep the others from being loaded.
  Status Prepare() {
    Status first_error;
    for (auto& [listener, tls] : tls_) {
      if (const Status loaded = tls.Load(); first_error.ok()) first_error = loaded;
    }
    return first_error;
  }

  std::unique_ptr<Transport> Wrap(const Listener& listener, int fd) const {
    return UsesTls(listener.endpoint().protocol) ? tls_.at(&listener).Wrap(fd) : MakePlainTransport(fd);
  }
  const Listener& listener(std::size_t index) const { return *listeners_.at(index); }

  void Start() {
    LogNewCertificateWarnings();
    background_.Spawn(RepeatEvery(runtime_, background_.context(), std::chrono::milliseconds(500),
                                  [this](const OpContext&) { return EnforceDeadlines(); }));
    if (!tls_.empty()) {
      background_.Spawn(RepeatEvery(runtime_, background_.context(), tls_.begin()->second.reload_interval(),
                                    [this](const OpContext&) { return ReloadCertificates(); }));
    }
    for (const auto& listener : listeners_) {
      listener->Accept(
          [this, from = listener.get()](std::unique_ptr<Socket> socket) { Admit(*from, std::move(socket)); });
    }
  }

  void AnswerProbes(std::function<std::string_view(std::string_view)> on_probe) {
    environment_.on_probe = std::move(on_probe);
  }

  void TurnClientsAway(bool away) {
    environment_.only_probes = away;
    if (!away) return;
    for (const auto& connection : AllConnections()) connection->Abort(CloseReason::kCutOff);
  }

  bool HasConnections() { return !AllConnections().empty(); }

  void DrainConnections() {
    for (const auto& connection : AllConnections()) connection->Drain();
  }

  void StopAccepting() {
    for (const auto& listener : listeners_) listener->Close();
  }

  Task<void> Stop(OpContext context) {
    StopAccepting();
    {
      const MutexLock lock(mutex_);
      stopping_ = true;
      if (connections_.empty()) all_closed_.Set();
    }
    DrainConnections();
    (void)co_await all_closed_.WaitFor(context);
    for (const auto& connection : AllConnections()) connection->Abort(CloseReason::kShutdown);
    co_await all_closed_.Wait();
    co_await background_.Stop();
    co_await handlers_.Close();
    const MutexLock lock(mutex_);  // the last Remove may still hold it
  }

  void Collect(MetricSink& sink) const {
    const auto number = [](auto value) { return static_cast<double>(value); };
    const MutexLock lock(mutex_);
    sink.Gauge("lakestream_gateway_connections", "Open client connections.", number(connections_.size()));
    for (std::size_t i = 0; i < kCloseReasons; ++i) {
      sink.Counter("lakestream_gateway_closed_connections_total", "Client connections that have ended, by cause.",
                   number(closed_[i]), {{"reason", kCloseReasonNames[i]}});
    }
    sink.Counter("lakestream_gateway_received_bytes_total", "Bytes received from clients.",
                 number(environment_.received_bytes.load()));
    sink.Counter("lakestream_gateway_sent_bytes_total", "Bytes sent to clients.",
                 number(environment_.sent_bytes.load()));
    sink.Gauge("lakestream_gateway_request_memory_bytes", "Bytes of requests that are being received or handled.",
               number(environment_.budget.pool()->used()));
    if (tls_.empty()) return;
    WallTime expiry = WallTime::max();
    for (const auto& [listener, tls] : tls_) expiry = std::min(expiry, tls.not_after());
    sink.Gauge("lakestream_gateway_certificate_expiry_timestamp_seconds",
               "When the first TLS certificate in use expires.", number(ToMillis(expiry)) / 1000);
  }

  /// Null if it is closed.
  std::shared_ptr<Connection> Find(std::uint64_t id) const {
    const MutexLock lock(mutex_);
    const auto client = connections_.find(id);
    return client == connections_.end() ? nullptr : client->second.connection;
  }

 private:
  struct Client {
    std::shared_ptr<Connection> connection;
    std::string address;
    std::string user = {};  ///< once it is established
  };

  /// At a limit, the oldest connection that has not shown itself to be a client makes room. Refusing the new one
  /// instead would let idle sockets lock everyone out.
  void Admit(const Listener& listener, std::unique_ptr<Socket> socket) {
    const SecurityProtocol protocol = listener.endpoint().protocol;
    const std::int64_t max_connections = settings_.Int("max.connections");
    const std::int64_t max_per_address = settings_.Int("max.connections.per.ip");
    const std::string address = socket->peer_host();
    ClientQuotas* const quotas = environment_.router.quotas();
    const ConnectionVerdict verdict = quotas != nullptr ? quotas->AdmitConnection(address) : ConnectionVerdict();
    if (!verdict.admitted) return Refuse(std::move(socket), verdict.delay);
    std::unique_ptr<Transport> transport = Wrap(listener, socket->fd());
    std::shared_ptr<Connection> evicted;
    std::shared_ptr<Connection> admitted;
    {
      const MutexLock lock(mutex_);
      const bool secure = protocol != SecurityProtocol::kPlaintext;
      std::set<std::uint64_t>* victims = nullptr;
      const std::int64_t excess = std::ssize(connections_) - max_connections;
      if (excess >= kSpareConnections || (excess >= 0 && !shares_.GivesWayTo(secure ? "" : AnonymousUser(address)))) {
        victims = silent_.empty() ? &unauthenticated_ : &silent_;
      }
      if (secure && std::ssize(unauthenticated_) >= max_unauthenticated_) victims = &unauthenticated_;
      const auto from_address = per_address_.find(address);
      if (!transport || (victims != nullptr && victims->empty()) ||
          (from_address != per_address_.end() && from_address->second >= max_per_address)) {
        ++closed_[static_cast<std::size_t>(CloseReason::kLimit)];
        connection_limit_.Reached(AnonymousUser(address));
        return;
      }
      if (victims != nullptr) evicted = connections_.at(victims->extract(victims->begin()).value()).connection;
      const std::uint64_t id = ++last_id_;
      admitted = std::make_shared<Connection>(environment_, id, listener.endpoint(), std::move(socket),
                                              std::move(transport), verdict.delay);
      connections_[id] = {admitted, address};
      ++per_address_[address];
      (secure ? unauthenticated_ : silent_).insert(id);
    }
    if (evicted) {
      connection_limit_.Reached(AnonymousUser(address));
      evicted->Abort(CloseReason::kLimit);
    }
    admitted->Start();
  }

  /// The delay slows a client that connects again at once.
  void Refuse(std::unique_ptr<Socket> socket, Duration delay) {
    {
      const MutexLock lock(mutex_);
      ++closed_[static_cast<std::size_t>(CloseReason::kLimit)];
      if (refused_sockets_ == kMaxRefusedSockets) return;
      ++refused_sockets_;
    }
    background_.Spawn(CloseAfter(std::move(socket), delay));
  }

  Task<void> CloseAfter(std::unique_ptr<Socket> socket, Duration delay) {
    (void)co_await SleepFor(runtime_, background_.context(), delay);
    socket.reset();
    const MutexLock lock(mutex_);
    --refused_sockets_;
  }

  /// At the limit, the user with the most connections loses one, unless that is this user.
  void Establish(std::uint64_t id, const std::string& user) {
    const std::int64_t max_connections = settings_.Int("max.connections");
    const MutexLock lock(mutex_);
    silent_.erase(id);
    unauthenticated_.erase(id);
    const std::uint64_t loser = shares_.size() < max_connections ? 0 : shares_.GivesWayTo(user).value_or(id);
    connections_.at(id).user = user;
    shares_.Add(user, id);
    if (loser == 0) return;
    const Client& closing = connections_.at(loser);
    shares_.Remove(closing.user, loser);
    connection_limit_.Reached(closing.user);
    // The caller holds a connection's lock.
    runtime_.executor.Post([connection = closing.connection] { connection->Abort(CloseReason::kLimit); });
  }

  void Remove(std::uint64_t id, CloseReason reason) {
    const MutexLock lock(mutex_);
    const auto client = connections_.find(id);
    if (--per_address_[client->second.address] == 0) per_address_.erase(client->second.address);
    shares_.Remove(client->second.user, id);
    connections_.erase(client);
    silent_.erase(id);
    unauthenticated_.erase(id);
    ++closed_[static_cast<std::size_t>(reason)];
    if (stopping_ && connections_.empty()) all_closed_.Set();
  }

  std::vector<std::shared_ptr<Connection>> AllConnections() const {
    const MutexLock lock(mutex_);
    std::vector<std::shared_ptr<Connection>> all;
    all.reserve(connections_.size());
    for (const auto& [id, client] : connections_) all.push_back(client.connection);
    return all;
  }

  Task<void> EnforceDeadlines() {
    const MonotonicTime now = runtime_.Now();
    for (const auto& connection : AllConnections()) connection->CheckDeadlines(now);
    co_return;
  }

  Task<void> ReloadCertificates() {
    const auto load = [this] { return Prepare(); };
    const Status loaded = co_await RunBlocking(runtime_, load);
    if (!loaded.ok() && loaded.message() != last_tls_error_) {
      LogMessage(LogLevel::kWarning, "keeping the previous TLS certificates", loaded);
    }
    last_tls_error_ = loaded.message();
    LogNewCertificateWarnings();
  }

  void LogNewCertificateWarnings() {
    const std::set<std::string> logged = std::exchange(certificate_problems_, {});
    for (std::size_t i = 0; i < listeners_.size(); ++i) {
      const auto tls = tls_.find(listeners_[i].get());
      if (tls == tls_.end()) continue;
      for (const CertificateWarning& warning : tls->second.Warnings(settings_.listeners().at(i))) {
        certificate_problems_.insert(warning.problem);
        if (logged.contains(warning.problem)) continue;
        LogMessage(LogLevel::kWarning, "clients may refuse to connect: " + warning.problem + "; " + warning.remedy);
      }
    }
  }

  Runtime& runtime_;
  const std::vector<std::unique_ptr<Listener>> listeners_;
  const Settings& settings_;
  const std::int64_t max_unauthenticated_;
  Limit& connection_limit_;
  std::map<const Listener*, TlsContext> tls_;
  std::string last_tls_error_;                  // used only by ReloadCertificates
  std::set<std::string> certificate_problems_;  // likewise, once Start has returned
  Gate handlers_;
  BackgroundWork background_;
  ConnectionEnvironment environment_;
  Event all_closed_;

  mutable Mutex mutex_;  // never held while calling a connection
  std::map<std::uint64_t, Client> connections_ LS_GUARDED_BY(mutex_);
  std::map<std::string, std::int64_t> per_address_ LS_GUARDED_BY(mutex_);
  std::set<std::uint64_t> silent_ LS_GUARDED_BY(mutex_);  // plaintext connections that have sent no request
  std::set<std::uint64_t> unauthenticated_ LS_GUARDED_BY(mutex_);
  ConnectionShares shares_ LS_GUARDED_BY(mutex_);
  std::array<std::int64_t, kCloseReasons> closed_ LS_GUARDED_BY(mutex_) = {};
  std::int64_t refused_sockets_ LS_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_id_ LS_GUARDED_BY(mutex_) = 0;
  bool stopping_ LS_GUARDED_BY(mutex_) = false;
};

Server::Server(Runtime& runtime, Settings& settings, Limits& limits, Router& router,
               std::vector<std::unique_ptr<Listener>> listeners)
    : impl_(std::make_unique<Impl>(runtime, settings, limits, router, std::move(listeners))) {}
Server::~Server() = default;

Status Server::Prepare() { return impl_->Prepare(); }
std::unique_ptr<Transport> Server::Wrap(std::size_t listener, int fd) const {
  return impl_->Wrap(impl_->listener(listener), fd);
}
void Server::AnswerProbes(std::function<std::string_view(std::string_view)> on_probe) {
  impl_->AnswerProbes(std::move(on_probe));
}
void Server::TurnClientsAway(bool away) { impl_->TurnClientsAway(away); }
bool Server::HasConnections() const { return impl_->HasConnections(); }
void Server::DrainConnections() { impl_->DrainConnections(); }
void Server::Start() { impl_->Start(); }
void Server::StopAccepting() { impl_->StopAccepting(); }
Task<void> Server::Stop(OpContext context) { return impl_->Stop(std::move(context)); }
void Server::Collect(MetricSink& sink) const { impl_->Collect(sink); }
bool Server::IsOpen(std::uint64_t id) const { return impl_->Find(id) != nullptr; }

void Server::Revoke(std::uint64_t id) {
  if (const std::shared_ptr<Connection> connection = impl_->Find(id)) connection->Abort(CloseReason::kRevoked);
}

}  // namespace lakestream::server

#include "metrics/status_server.h"

#include <civetweb.h>
#include <netdb.h>
#include <prometheus/text_serializer.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <stop_token>
#include <string_view>

#include "metrics/engine_families.h"
#include "runtime/gate.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

constexpr int kHttpOk = 200;
constexpr int kHttpNotFound = 404;
constexpr int kHttpUnavailable = 503;

struct HttpReply {
  int code = kHttpOk;
  std::string body;
};

FamilyList::Labels ToPrometheusLabels(const SampleWriter::Labels& labels) {
  FamilyList::Labels converted;
  for (const auto& [name, value] : labels) converted.push_back({name, value});
  return converted;
}

/// Not inlined: its locals exceed the 100 KiB stack of the HTTP thread that enters ReplyOnExecutor.
[[gnu::noinline]] HttpReply ReplyTo(Runtime& runtime, const StatusSources& sources, const std::string& path) {
  if (path == "/health") {
    const Status health = sources.health();
    if (health.ok()) return HttpReply{kHttpOk, "ok\n"};
    return HttpReply{kHttpUnavailable, std::string(health.message()) + "\n"};
  }
  if (path != "/metrics") return HttpReply{kHttpNotFound, "not found; try /metrics or /health\n"};
  FamilyList families;
  AddDeployment(sources.deployment.stats(), &families);
  if (sources.upkeep != nullptr) AddUpkeep(sources.upkeep->stats(), runtime.Now(), &families);
  SampleWriter writer(families);
  sources.more_metrics(writer);
  return HttpReply{kHttpOk, prometheus::TextSerializer().Serialize(families.Take())};
}

/// The hop also shows that the executor is alive.
Task<HttpReply> ReplyOnExecutor(Runtime& runtime, const StatusSources& sources, std::string path) {
  co_await Yield(runtime);
  co_return ReplyTo(runtime, sources, path);
}

void Knock(const ListenAddress& address) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* target = nullptr;
  if (getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &target) != 0) return;
  const int fd = socket(target->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd >= 0) {
    [[maybe_unused]] const int started = connect(fd, target->ai_addr, target->ai_addrlen);
    close(fd);
  }
  freeaddrinfo(target);
}

/// CivetWeb notices that it should stop only every two seconds, or when a connection arrives.
Task<void> KnockUntilCancelled(Runtime& runtime, OpContext context, ListenAddress address) {
  while (true) {
    const Status slept = co_await SleepFor(runtime, context, std::chrono::milliseconds(5));
    if (!slept.ok()) co_return;
    Knock(address);
  }
}

}  // namespace

void SampleWriter::Counter(const char* name, const char* help, double value, const Labels& labels) {
  families_.Counter(name, help, value, ToPrometheusLabels(labels));
}

void SampleWriter::Gauge(const char* name, const char* help, double value, const Labels& labels) {
  families_.Gauge(name, help, value, ToPrometheusLabels(labels));
}

void SampleWriter::Durations(const char* name, const char* help, const HistogramSnapshot& seen, const Labels& labels) {
  families_.Durations(name, help, seen, ToPrometheusLabels(labels));
}

struct StatusServer::Parts {
  static int Serve(mg_connection* connection) {
    const mg_request_info* request = mg_get_request_info(connection);
    const Parts& parts = *static_cast<const Parts*>(request->user_data);
    const char* const path = request->local_uri == nullptr ? "" : request->local_uri;
    const HttpReply reply = Wait(ReplyOnExecutor(parts.runtime, parts.sources, path));
    mg_printf(connection,
              "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %zu\r\n"
              "Connection: close\r\n\r\n",
              reply.code, mg_get_response_code_text(connection, reply.code), reply.body.size());
    if (std::string_view(request->request_method) != "HEAD") mg_write(connection, reply.body.data(), reply.body.size());
    return reply.code;
  }

  Runtime& runtime;
  StatusSources sources;
  ListenAddress address;
  std::unique_ptr<mg_context, decltype(&mg_stop)> http{nullptr, mg_stop};
};

Result<std::unique_ptr<StatusServer>> StatusServer::Start(Runtime& runtime, const ListenAddress& address,
                                                          StatusSources sources) {
  std::unique_ptr<Parts> parts(new Parts{runtime, std::move(sources), address});
  const std::string ports = address.ToString();
  std::array<const char*, 7> options = {"listening_ports",    ports.c_str(), "num_threads", "3",
                                        "request_timeout_ms", "5000",        nullptr};
  mg_callbacks callbacks{};
  callbacks.begin_request = Parts::Serve;
  parts->http.reset(mg_start(&callbacks, parts.get(), options.data()));
  if (!parts->http) return Unavailable("cannot listen on the metrics address").With("address", ports);
  mg_server_port bound{};
  if (mg_get_server_ports(parts->http.get(), 1, &bound) == 1) parts->address.port = bound.port;
  return std::unique_ptr<StatusServer>(new StatusServer(std::move(parts)));
}

StatusServer::StatusServer(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

StatusServer::~StatusServer() {
  std::stop_source stopped;
  Gate knocking(parts_->runtime);
  knocking.Spawn(KnockUntilCancelled(parts_->runtime, OpContext().WithCancel(stopped.get_token()), parts_->address));
  parts_->http.reset();
  stopped.request_stop();
  Wait(knocking.Close());
}

const ListenAddress& StatusServer::address() const { return parts_->address; }

}  // namespace lakestream

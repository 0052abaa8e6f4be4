#include "cli/status_server.h"

#include "runtime/asio/asio_runtime.h"
#include "runtime/wait.h"
#include "server/http/http_server.h"

namespace lakestream {
namespace {

using server::HttpResponse;

constexpr const char* kPlainText = "text/plain; charset=utf-8";

using StatusProbes = decltype(StatusSources::probes);

Task<HttpResponse> ServeScrape(const Scraper* scraper, server::RequestContext& /*context*/,
                               server::HttpRequest /*request*/) {
  co_return HttpResponse{200, kPlainText, scraper != nullptr ? scraper->Scrape() : std::string()};
}

Task<HttpResponse> ServeProbe(std::function<Task<Status>(OpContext)> probe, server::RequestContext& context,
                              server::HttpRequest /*request*/) {
  const Status status = co_await probe(context.op());
  if (status.ok()) co_return HttpResponse{200, kPlainText, "ok\n"};
  co_return HttpResponse{503, kPlainText, std::string(status.message()) + "\n"};
}

class HttpStatusServer final : public StatusServer {
 public:
  HttpStatusServer(std::unique_ptr<AsioRuntime> own_loop, Runtime& runtime, std::unique_ptr<server::Listener> listener,
                   std::unique_ptr<Scraper> scraper, const StatusProbes& probes)
      : own_loop_(std::move(own_loop)),
        scraper_(std::move(scraper)),
        limits_(runtime),
        server_(runtime, limits_, router_, nullptr, std::move(listener)) {
    // Health checkers also send POST and OPTIONS, which earlier releases answered.
    for (const char* method : {"GET", "POST", "OPTIONS"}) {
      router_.Add(method, "/metrics", std::bind_front(ServeScrape, scraper_.get()));
      for (const auto& [path, probe] : probes) router_.Add(method, path, std::bind_front(ServeProbe, probe));
    }
    server_.Start();
  }
  ~HttpStatusServer() override { Wait(server_.Stop()); }

  std::string url() const override { return "http://" + server_.endpoint().Address() + "/metrics"; }

 private:
  const std::unique_ptr<AsioRuntime> own_loop_;
  const std::unique_ptr<Scraper> scraper_;
  server::Limits limits_;
  server::HttpRouter router_;
  server::HttpServer server_;
};

Result<std::unique_ptr<StatusServer>> StartStatusServer(AsioRuntime* asio, const ListenAddress& address,
                                                        std::unique_ptr<Scraper> scraper, const StatusProbes& probes) {
  std::unique_ptr<AsioRuntime> own_loop = asio == nullptr ? std::make_unique<AsioRuntime>(1) : nullptr;
  AsioRuntime& loop = asio == nullptr ? *own_loop : *asio;
  server::Endpoint endpoint;
  endpoint.host = address.host;
  endpoint.port = address.port;
  Result<std::unique_ptr<server::Listener>> listener = server::Listener::Open(loop, endpoint, true);
  if (!listener.ok()) return Unavailable("cannot listen on the metrics address").With("address", address.ToString());
  return std::unique_ptr<StatusServer>(std::make_unique<HttpStatusServer>(
      std::move(own_loop), loop.runtime(), *std::move(listener), std::move(scraper), probes));
}

}  // namespace

Result<std::unique_ptr<StatusServer>> StatusServer::Start(AsioRuntime* asio, const ListenAddress& address,
                                                          StatusSources sources) {
  auto scraper =
      std::make_unique<Scraper>(sources.runtime, sources.deployment, sources.upkeep, std::move(sources.more_metrics));
  return StartStatusServer(asio, address, std::move(scraper), sources.probes);
}

Result<std::unique_ptr<StatusServer>> StatusServer::StartForStandby(AsioRuntime& asio, const ListenAddress& address) {
  StatusProbes probes;
  probes["/health"] = [](OpContext /*op*/) -> Task<Status> { co_return OkStatus(); };
  probes["/ready"] = [](OpContext /*op*/) -> Task<Status> { co_return Unavailable("this gateway is a standby"); };
  return StartStatusServer(&asio, address, nullptr, probes);
}

}  // namespace lakestream

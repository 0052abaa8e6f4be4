#include "server/console/console_service.h"

#include <utility>

#include "base/try.h"
#include "server/console/assets.h"
#include "server/console/console_call.h"
#include "server/core/settings.h"
#include "server/http/http_router.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {
namespace {

using namespace console;

constexpr int kConcurrentLists = 4;
constexpr int kConcurrentScans = 2;
constexpr Duration kViewTimeout = std::chrono::seconds(10);
constexpr std::size_t kMaxArgumentBytes = std::size_t{2} << 20;
constexpr std::size_t kMaxArgumentValues = 100'000;

/// With Trusted Types required and no policy allowed, a script cannot turn a string into markup.
constexpr const char* kContentSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

struct ConsoleView {
  std::string_view name;
  Task<Result<JsonValue>> (*handler)(const ConsoleCall&);
  ViewQueue ConsoleState::* queue = nullptr;
};

constexpr ConsoleView kConsoleViews[] = {
    {"session", ViewSession},
    {"cluster", ViewCluster},
    {"history", ViewHistory, &ConsoleState::lists},
    {"topics", ViewTopics, &ConsoleState::lists},
    {"partitions", ViewPartitions, &ConsoleState::lists},
    {"groups", ViewGroups, &ConsoleState::lists},
    {"group", ViewGroup, &ConsoleState::lists},
    {"stuck", ViewStuck},
    {"records", ViewRecords, &ConsoleState::scans},
    {"config_value", ViewConfigValue},
    {"config_deletion", ViewConfigDeletion, &ConsoleState::scans},
    {"encoded", ViewEncoded, &ConsoleState::scans},
};

HttpResponse ConsoleResponse(int status, const char* type, std::string body) {
  const HttpFields headers = {{"Content-Security-Policy", kContentSecurityPolicy},
                              {"Cross-Origin-Opener-Policy", "same-origin"},
                              {"Referrer-Policy", "same-origin"},
                              {"Cache-Control", "no-store"}};
  return {status, std::string(type) + "; charset=utf-8", std::move(body), headers};
}

Task<HttpResponse> ServeAsset(RequestContext& /*context*/, HttpRequest request) {
  const std::string name = request.captures.empty() ? "index.html" : request.captures[0];
  const std::string_view content = FindConsoleAsset(name);
  if (content.empty()) co_return HttpError(404, "no such path");
  const char* const type = name.ends_with(".js")    ? "text/javascript"
                           : name.ends_with(".css") ? "text/css"
                           : name.ends_with(".svg") ? "image/svg+xml"
                                                    : "text/html";
  co_return ConsoleResponse(200, type, std::string(content));
}

Task<Result<JsonValue>> RunView(const ConsoleCall& call) {
  for (const ConsoleView& view : kConsoleViews) {
    if (view.name != call.name) continue;
    ViewQueue::Turn turn;
    if (view.queue != nullptr) {
      LS_CO_ASSIGN(turn, co_await (call.state.*view.queue).Acquire(call.op, call.context.session().client->user));
    }
    co_return co_await view.handler(call);
  }
  co_return co_await CallKafka(call);
}

HttpResponse ConsoleFailure(const ConsoleCall& call, const Status& error) {
  int status = 503;
  switch (error.code()) {
    case StatusCode::kInvalidArgument: status = 400; break;
    case StatusCode::kPermissionDenied: status = 403; break;
    case StatusCode::kNotFound: status = 404; break;
    case StatusCode::kPreconditionFailed: status = 409; break;
    default: break;
  }
  JsonValue json = JsonValue::Object();
  json.Add("error_code", JsonValue::Int(status));
  json.Add("message", JsonValue::String(status == 503 ? call.Explain(error) : std::string(error.message())));
  return ConsoleResponse(status, "application/json", DumpJson(json));
}

Task<HttpResponse> ServeCall(ConsoleState* state, RequestContext& context, HttpRequest request) {
  // Another site's page can set this header only after a preflight request, which is never granted.
  if (!request.Header("x-lakestream-console")) co_return HttpError(403, "only the console's own scripts may call this");
  if (request.body.size() > kMaxArgumentBytes) co_return HttpError(413, "the request is longer than 2 MiB");
  std::size_t values_left = kMaxArgumentValues;
  const Result<JsonValue> arguments = schema::ParseBoundedJson(request.body, "request", &values_left);
  if (!arguments.ok()) co_return HttpError(400, "the request is not JSON, or has more than 100,000 values");
  // The request's memory grant has room for small arguments.
  const std::size_t argument_bytes = (kMaxArgumentValues - values_left) * sizeof(JsonMember);
  if (argument_bytes > (16 << 10) && !context.TryCharge(argument_bytes)) {
    co_return HttpError(503, "the gateway is short of memory; retry later");
  }
  Runtime& runtime = state->gateway.runtime;
  if (const MonotonicTime now = runtime.Now(); context.session().muted_until > now) {
    const Status waited = co_await SleepFor(runtime, context.op(), context.session().muted_until - now);
    if (!waited.ok()) co_return HttpError(429, "your quota is used up; retry later");
  }
  const OpContext op = context.op().WithDeadline(runtime.Now() + kViewTimeout);
  const ConsoleCall call{*state, context, request.captures[0], Arguments{*arguments}, op};
  const Result<JsonValue> result = co_await RunView(call);
  if (!result.ok()) co_return ConsoleFailure(call, result.status());
  co_return ConsoleResponse(200, "application/json", DumpJson(*result));
}

}  // namespace

ConsoleService::ConsoleService(GatewayContext& gateway, Router& router, TopicsService& topics, Partitions& partitions,
                               GroupsService& groups, MonitorService& monitor,
                               const std::function<std::string()>& scrape)
    : state_(new ConsoleState{gateway, router, topics.cache(), partitions, groups, monitor, scrape,
                              gateway.settings.Bool("console.read.only"),
                              groups::GroupStore(gateway.runtime, gateway.metadata),
                              schema::RegistryReader(gateway.runtime, gateway.metadata),
                              ViewQueue(gateway.runtime.executor, kConcurrentLists),
                              ViewQueue(gateway.runtime.executor, kConcurrentScans), MetricHistory(gateway.runtime)}) {}

ConsoleService::~ConsoleService() = default;

Task<Status> ConsoleService::Start(OpContext /*context*/) {
  if (state_->scrape) state_->history.Start(state_->scrape);
  co_return OkStatus();
}

// The other services must not be scraped while they stop.
Task<void> ConsoleService::Drain(OpContext /*context*/) { return state_->history.Stop(); }

Task<void> ConsoleService::Stop(OpContext /*context*/) { return state_->history.Stop(); }

void ConsoleService::RegisterHttp(HttpRouter& router) {
  router.SetHomePage("/ui/");
  router.Add("GET", "/ui", ServeAsset);
  router.Add("GET", "/ui/{}", ServeAsset);
  router.Add("POST", "/ui/api/{}", std::bind_front(ServeCall, state_.get()));
}

}  // namespace lakestream::server

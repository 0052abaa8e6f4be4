#include "server/quotas/quotas_service.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <utility>

#include "kafka/protocol/messages/fetch.h"
#include "kafka/protocol/messages/produce.h"
#include "kafka/protocol/messages/share_fetch.h"
#include "runtime/background.h"
#include "server/core/client_log.h"
#include "server/core/metric_sink.h"
#include "server/core/router.h"
#include "server/core/settings.h"
#include "server/quotas/quota_apis.h"
#include "server/quotas/quota_store.h"
#include "server/quotas/rate_limiter.h"

namespace lakestream::server {
namespace {

using kafka::protocol::FetchRequest;
using kafka::protocol::FetchResponse;
using kafka::protocol::ProduceRequest;
using kafka::protocol::ProduceResponse;
using kafka::protocol::ShareFetchRequest;
using kafka::protocol::ShareFetchResponse;

// request_percentage charges an estimate, because a request's work is spread over threads and shared with others.
constexpr double kSecondsPerRequest = 50e-6;
constexpr double kSecondsPerRequestByte = 4e-9;
constexpr double kPercent = 100;
/// As in KIP-612.
constexpr Duration kMaxConnectionDelay = std::chrono::seconds(1);

/// What Kafka lets an idle client send at once: all of its windows but the current one.
Duration QuotaBurst(const Settings& settings) {
  const std::int64_t windows = settings.Int("quota.window.num");
  return std::chrono::seconds(std::max<std::int64_t>(windows - 1, 1) * settings.Int("quota.window.size.seconds"));
}

}  // namespace

struct QuotasService::Impl final : ClientQuotas {
  explicit Impl(GatewayContext& gateway)
      : runtime(gateway.runtime),
        store(gateway.runtime, gateway.metadata),
        burst(QuotaBurst(gateway.settings)),
        crowded(gateway.limits.Add("quota_clients", nullptr)),
        connection_rate(gateway.limits.Add("connection_rate", nullptr)),
        producers(burst, crowded),
        consumers(burst, crowded),
        // As in Kafka, a request waits for at most one window.
        requests(burst, crowded, std::chrono::seconds(gateway.settings.Int("quota.window.size.seconds"))),
        mutations(burst, crowded),
        connections(burst, crowded),
        work(gateway.runtime) {}

  /// The result refers to `context`.
  std::optional<RateLimiter::Client> Find(QuotaKind kind, const RequestContext& context) const {
    const QuotaStore::TablePtr table = store.table();
    if (table == nullptr) return std::nullopt;
    std::string_view user = context.session().principal;
    user.remove_prefix(user.find(':') + 1);
    const std::optional<AppliedQuota> quota = FindQuota(*table, kind, user, context.client_id());
    if (!quota) return std::nullopt;
    return RateLimiter::Client{*quota, user, context.client_id()};
  }

  static Status Excess(QuotaKind kind, std::string_view host) {
    return ResourceExhausted("quota exceeded").With("quota", kQuotaNames[kind]).With("host", host);
  }

  void Throttle(QuotaKind kind, RequestContext& context, Duration throttle) {
    context.ReportThrottle(throttle);
    const ClientSession& client = context.session();
    const Status line = Excess(kind, client.host)
                            .With("principal", client.principal)
                            .With("client_id", ClientLog::Cut(context.client_id()));
    excess_log.Write(client.principal + client.host, line.message());
  }

  /// Returns the value for throttle_time_ms.
  std::int32_t Mute(QuotaKind kind, RequestContext& context, Duration throttle) {
    if (throttle == Duration::zero()) return 0;
    context.session().muted_until = std::max(context.session().muted_until, runtime.Now() + throttle);
    Throttle(kind, context, throttle);
    throttled_ms[kind] += ToMillis(throttle);
    return static_cast<std::int32_t>(ToMillis(throttle));
  }

  bool ChargeRequest(RequestContext& context) override {
    const std::optional<RateLimiter::Client> client = Find(kRequestQuota, context);
    if (!client) return false;
    const double seconds = kSecondsPerRequest + (kSecondsPerRequestByte * static_cast<double>(context.request_bytes()));
    Mute(kRequestQuota, context, requests.Charge(*client, kPercent * seconds, runtime.Now()).throttle);
    return true;
  }

  void ChargeResponse(const RequestContext& context, Duration spent) override {
    const std::optional<RateLimiter::Client> client = Find(kRequestQuota, context);
    if (client) requests.Charge(*client, kPercent * std::chrono::duration<double>(spent).count(), runtime.Now());
  }

  bool ExceedsFetchQuota(const RequestContext& context) override {
    const std::optional<RateLimiter::Client> client = Find(kFetchQuota, context);
    return client && consumers.Charge(*client, 0, runtime.Now()).amount < 0;
  }

  // As in Kafka, the change that overdraws the quota is still made, so a large topic can always be created.
  bool AdmitMutations(RequestContext& context, std::int64_t partitions, bool can_retry) override {
    const std::optional<RateLimiter::Client> client = Find(kMutationQuota, context);
    if (!client) return true;
    const Duration owed = mutations.Charge(*client, 0, runtime.Now()).throttle;
    if (can_retry && owed > Duration::zero()) {
      Throttle(kMutationQuota, context, owed);
      return false;
    }
    const Duration throttle = mutations.Charge(*client, static_cast<double>(partitions), runtime.Now()).throttle;
    if (!can_retry) Mute(kMutationQuota, context, throttle);
    return true;
  }

  ConnectionVerdict AdmitConnection(std::string_view address) override {
    const QuotaStore::TablePtr table = store.table();
    const double rate = table != nullptr ? FindConnectionQuota(*table, address) : 0;
    if (rate == 0) return {};
    const RateLimiter::Client client{{.rate = rate, .per_client_id = true}, "", address};
    const double lacking = 1 - connections.Charge(client, 0, runtime.Now()).amount;
    ConnectionVerdict verdict{kMaxConnectionDelay,
                              std::chrono::duration<double>(lacking / rate) <= kMaxConnectionDelay};
    if (verdict.admitted) verdict.delay = connections.Charge(client, 1, runtime.Now()).throttle;
    if (verdict.delay > Duration::zero()) {
      connection_rate.Reached(address);
      excess_log.Write(address, Excess(kConnectionQuota, address).message());
    }
    return verdict;
  }

  // The request is charged on arrival, because the handler lets the next one start before this one is stored.
  Task<ProduceResponse> Produce(const Router::Handler<ProduceRequest>& next, RateLimiter::Client client,
                                RequestContext& context, ProduceRequest request) {
    const auto bytes = static_cast<double>(context.request_bytes());
    const std::int32_t throttle_ms =
        Mute(kProduceQuota, context, producers.Charge(client, bytes, runtime.Now()).throttle);
    Task<ProduceResponse> call = next(context, std::move(request));
    ProduceResponse response = co_await call;
    response.throttle_time_ms = throttle_ms;
    co_return response;
  }

  Task<FetchResponse> Fetch(const Router::Handler<FetchRequest>& next, RateLimiter::Client client,
                            RequestContext& context, FetchRequest request) {
    // A response overdraws the quota by about a second, so that no client waits long enough to time out.
    const double balance = consumers.Charge(client, 0, runtime.Now()).amount;
    const double allowed = balance < 0 ? 1 : balance + client.quota.rate;
    if (allowed < request.max_bytes) request.max_bytes = static_cast<std::int32_t>(allowed);
    Task<FetchResponse> call = next(context, std::move(request));
    FetchResponse response = co_await call;
    double bytes = 0;
    for (const auto& topic : response.responses) {
      for (const auto& partition : topic.partitions) bytes += static_cast<double>(partition.records.size());
    }
    const Duration throttle = consumers.Charge(client, bytes, runtime.Now()).throttle;
    response.throttle_time_ms = std::max(response.throttle_time_ms, Mute(kFetchQuota, context, throttle));
    co_return response;
  }

  // Acquired records must reach the client, so one that is over its quota acquires none.
  Task<ShareFetchResponse> ShareFetch(const Router::Handler<ShareFetchRequest>& next, RateLimiter::Client client,
                                      RequestContext& context, ShareFetchRequest request) {
    const double balance = consumers.Charge(client, 0, runtime.Now()).amount;
    const double allowed = balance < 0 ? 0 : std::max(balance + client.quota.rate, 1.0);
    if (allowed < request.max_bytes) request.max_bytes = static_cast<std::int32_t>(allowed);
    Task<ShareFetchResponse> call = next(context, std::move(request));
    ShareFetchResponse response = co_await call;
    double bytes = 0;
    for (const auto& topic : response.responses) {
      for (const auto& partition : topic.partitions) bytes += static_cast<double>(partition.records.size());
    }
    Mute(kFetchQuota, context, consumers.Charge(client, bytes, runtime.Now()).throttle);
    co_return response;
  }

  Runtime& runtime;
  QuotaStore store;
  const Duration burst;
  Limit& crowded;
  Limit& connection_rate;
  RateLimiter producers;
  RateLimiter consumers;
  RateLimiter requests;
  RateLimiter mutations;
  RateLimiter connections;
  std::array<std::atomic<std::int64_t>, kQuotaNames.size()> throttled_ms{};
  ClientLog excess_log{runtime};
  BackgroundWork work;
};

QuotasService::QuotasService(GatewayContext& gateway) : impl_(std::make_unique<Impl>(gateway)) {}

QuotasService::~QuotasService() = default;

void QuotasService::Register(Router& router) {
  Impl& impl = *impl_;
  AddQuotaApis(router, impl.runtime, impl.store);
  router.SetQuotas(&impl);
  router.Wrap<ProduceRequest>([&impl](const auto& next, RequestContext& context, ProduceRequest request) {
    const std::optional<RateLimiter::Client> client = impl.Find(kProduceQuota, context);
    if (!client) return next(context, std::move(request));
    return impl.Produce(next, *client, context, std::move(request));
  });
  router.Wrap<FetchRequest>([&impl](const auto& next, RequestContext& context, FetchRequest request) {
    const std::optional<RateLimiter::Client> client = impl.Find(kFetchQuota, context);
    if (!client) return next(context, std::move(request));
    return impl.Fetch(next, *client, context, std::move(request));
  });
  router.Wrap<ShareFetchRequest>([&impl](const auto& next, RequestContext& context, ShareFetchRequest request) {
    const std::optional<RateLimiter::Client> client = impl.Find(kFetchQuota, context);
    if (!client) return next(context, std::move(request));
    return impl.ShareFetch(next, *client, context, std::move(request));
  });
}

Task<Status> QuotasService::Start(OpContext context) {
  // Quotas that cannot be read must not keep clients out. Watch reports the failure.
  (void)co_await impl_->store.Refresh(context);
  impl_->work.Spawn(impl_->store.Watch(impl_->work.context()));
  co_return OkStatus();
}

Task<void> QuotasService::Stop(OpContext /*context*/) { return impl_->work.Stop(); }

void QuotasService::Collect(MetricSink& sink) const {
  const QuotaStore::TablePtr table = impl_->store.table();
  sink.Gauge("lakestream_gateway_quotas", "Users, client IDs and defaults that have a quota.",
             table != nullptr ? static_cast<double>(table->size()) : 0);
  constexpr std::array<const char*, 4> kApis = {"Produce", "Fetch", "all", "mutations"};  // by QuotaKind
  for (std::size_t kind = 0; kind < kApis.size(); ++kind) {
    sink.Counter("lakestream_gateway_throttled_seconds_total", "Time for which quotas have muted connections.",
                 static_cast<double>(impl_->throttled_ms[kind].load()) / 1000, {{"api", kApis[kind]}});
  }
}

}  // namespace lakestream::server

#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kafka/protocol/api_key.h"
#include "kafka/protocol/codec.h"
#include "lakestream/buffer.h"
#include "lakestream/task.h"
#include "runtime/runtime.h"
#include "server/core/kafka_errors.h"
#include "server/core/request_context.h"

namespace lakestream::server {

class Limits;
class MetricSink;
class Settings;

struct ApiTraits {
  bool before_authentication = false;
  /// Served versions, where they are fewer than the codec's.
  std::int16_t min_version = 0;
  std::int16_t max_version = INT16_MAX;
};

/// What a request leaves for its connection to do.
struct Reply {
  std::vector<Buffer> frame;  ///< with its size prefix; empty if there is no response
  bool close = false;
  std::shared_ptr<void> held;  ///< released once the frame is sent
  SharedPool::Lease memory;    ///< the handler's, which covers the frame until its connection does
};

/// Decodes requests, calls their handlers and encodes the responses. It answers ApiVersions itself, with exactly what
/// was added. Thread safety: Add, Wrap and the setters before the first request; the rest on any thread.
class Router {
 public:
  template <class Request>
  using Handler = std::function<Task<typename Request::Response>(RequestContext&, Request)>;

  Router(Runtime& runtime, Settings& settings, Limits& limits);
  ~Router();

  /// The handler is kept until the router is destroyed, so it may be a capturing lambda.
  template <class Request>
  void Add(Handler<Request> handler, ApiTraits traits = ApiTraits()) {
    const Versions versions{Request::kMinVersion, Request::kMaxVersion, Request::kFirstFlexibleVersion};
    const auto kept = std::make_shared<Handler<Request>>(std::move(handler));
    handlers_[Request::kApiKey] = kept;
    AddRoute(Request::kApiKey, Request::kLayout, versions, traits,
             [kept](RequestContext& context, Buffer body, kafka::protocol::Encoder& out) {
               return Call<Request>(*kept, context, std::move(body), out);
             });
  }
  /// Calls `wrapper(next, context, request)` in place of the handler that was added, which is `next`.
  template <class Request, class Wrapper>
  void Wrap(Wrapper wrapper) {
    auto& handler = *static_cast<Handler<Request>*>(handlers_.at(Request::kApiKey).get());
    handler = [wrapper, next = std::move(handler)](RequestContext& context, Request request) {
      return wrapper(next, context, std::move(request));
    };
  }
  /// Without one, everything is allowed.
  void SetAuthorizer(const Authorizer* authorizer) { authorizer_ = authorizer; }
  const Authorizer* authorizer() const { return authorizer_; }
  void SetQuotas(ClientQuotas* quotas) { quotas_ = quotas; }
  /// May be null.
  ClientQuotas* quotas() const { return quotas_; }
  /// Reports a finalized feature in ApiVersions, such as "group.version".
  void AddFeature(std::string name, std::int16_t level) { features_[std::move(name)] = level; }

  /// Handles one frame, given without its size prefix.
  Task<Reply> Handle(RequestContext& context, Buffer frame);
  void Collect(MetricSink& sink) const;
  /// The memory of decoded requests and of the responses that are being built.
  const SharedPool& handler_memory() const { return *handler_memory_; }

 private:
  using Invoke = std::function<Task<Status>(RequestContext&, Buffer, kafka::protocol::Encoder&)>;
  struct Versions {
    int min;
    int max;
    int first_flexible;
  };
  struct Route;
  template <class Response>
  static constexpr bool kHasThrottleTime = requires(Response response) { response.throttle_time_ms; };

  template <class Request>
  static Task<Status> Call(const Handler<Request>& handler, RequestContext& context, Buffer body,
                           kafka::protocol::Encoder& out) {
    Request request;
    const Status decoded = kafka::protocol::Decode(std::move(body), context.version(), request);
    if (!decoded.ok()) co_return decoded;
    Task<typename Request::Response> call = handler(context, std::move(request));
    typename Request::Response response = co_await call;
    ReplaceHarmfulErrors(context, Request::kApiKey, Request::Response::kLayout, &response);
    if (context.failed_types_ != 0) context.ReportDenials(Request::Response::kLayout, &response);
    if constexpr (kHasThrottleTime<typename Request::Response>) {
      const auto throttle_ms = static_cast<std::int32_t>(ToMillis(context.throttle_));
      response.throttle_time_ms = std::max(response.throttle_time_ms, throttle_ms);
    }
    kafka::protocol::Encode(response, context.version(), out);
    co_return OkStatus();
  }

  void AddRoute(kafka::protocol::ApiKey key, const kafka::protocol::MessageLayout& layout, Versions versions,
                ApiTraits traits, Invoke invoke);
  void AddApiVersions();
  /// Refuses a request that is too large, and waits until there is memory for any other.
  Task<Status> Admit(RequestContext& context, const Route& route, const Buffer& body);
  Task<Status> Dispatch(RequestContext& context, Buffer frame, kafka::protocol::Encoder& out);

  Runtime& runtime_;
  const std::shared_ptr<SharedPool> handler_memory_;
  Limit& request_size_;
  const Authorizer* authorizer_ = nullptr;
  ClientQuotas* quotas_ = nullptr;
  std::map<std::int16_t, std::unique_ptr<Route>> routes_;
  std::map<kafka::protocol::ApiKey, std::shared_ptr<void>> handlers_;  ///< each is the Handler of its API
  std::map<std::string, std::int16_t> features_;
  std::atomic<std::int64_t> refused_ = 0;
};

}  // namespace lakestream::server

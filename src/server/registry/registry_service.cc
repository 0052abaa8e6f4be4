#include "server/registry/registry_service.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "codec/utf8.h"
#include "runtime/backoff.h"
#include "schema/protobuf/protobuf_schema.h"
#include "server/core/admin_log.h"
#include "server/registry/client_turns.h"
#include "server/registry/registry_apis.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {
namespace {

using namespace registry;

constexpr char kRegistryContentType[] = "application/vnd.schemaregistry.v1+json";
constexpr int kMaxRegistryAttempts = 30;
constexpr Backoff kRegistryBackoff{std::chrono::milliseconds(2), std::chrono::milliseconds(200)};
constexpr Duration kCommitTimeout = std::chrono::seconds(10);
// Of each kind of request. Leaves most of the blocking pool to the rest of the gateway.
constexpr int kConcurrentRequests = 3;
constexpr std::size_t kMaxBatchTexts = 200;
constexpr std::int64_t kBatchBytes = 256 << 10;

Result<JsonValue> GetRoot(RegistryCall&) { return JsonValue::Object(); }

Result<JsonValue> GetClusterId(RegistryCall& call) {
  JsonValue clusters = JsonValue::Object();
  clusters.Add("kafka-cluster", JsonValue::String(call.cluster_id))
      .Add("schema-registry-cluster", JsonValue::String("schema-registry"));
  JsonValue scope = JsonValue::Object();
  scope.Add("path", JsonValue::Array()).Add("clusters", std::move(clusters));
  return JsonValue::Object().Add("scope", std::move(scope)).Add("id", JsonValue::String(""));
}

Result<JsonValue> ListSchemaTypes(RegistryCall&) {
  JsonValue types = JsonValue::Array();
  for (const char* name : {"JSON", "PROTOBUF", "AVRO"}) types.Append(JsonValue::String(name));
  return types;
}

struct RegistryRoute {
  std::string_view method;
  std::string_view pattern;
  Result<JsonValue> (*blocking)(RegistryCall&) = nullptr;
  Task<Result<JsonValue>> (*coroutine)(RegistryCall&) = nullptr;

  bool always_writes() const { return method == "PUT" || method == "DELETE"; }
  bool is_costly() const {
    return coroutine != nullptr || blocking == ListSchemas || blocking == ListSubjects || blocking == ListReferrers;
  }
};

constexpr RegistryRoute kRegistryRoutes[] = {
    {"GET", "/", GetRoot},
    {"GET", "/contexts", ListContexts},
    {"GET", "/v1/metadata/id", GetClusterId},
    {"GET", "/schemas", ListSchemas},
    {"GET", "/schemas/types", ListSchemaTypes},
    {"GET", "/schemas/ids/{}", GetSchema},
    {"GET", "/schemas/ids/{}/schema", GetSchema},
    {"GET", "/schemas/ids/{}/subjects", ListSubjectsOfSchema},
    {"GET", "/schemas/ids/{}/versions", ListVersionsOfSchema},
    {"GET", "/schemas/guids/{}", GetSchemaByGuid},
    {"GET", "/schemas/guids/{}/ids", ListIdsOfGuid},
    {"GET", "/subjects", ListSubjects},
    {"POST", "/subjects/{}", nullptr, LookUpSchema},
    {"DELETE", "/subjects/{}", DeleteSubject},
    {"GET", "/subjects/{}/versions", ListVersions},
    {"POST", "/subjects/{}/versions", nullptr, RegisterSchema},
    {"GET", "/subjects/{}/versions/{}", GetVersion},
    {"DELETE", "/subjects/{}/versions/{}", DeleteVersion},
    {"GET", "/subjects/{}/versions/{}/schema", GetVersion},
    {"GET", "/subjects/{}/versions/{}/referencedby", ListReferrers},
    {"POST", "/compatibility/subjects/{}/versions", nullptr, TestCompatibility},
    {"POST", "/compatibility/subjects/{}/versions/{}", nullptr, TestCompatibility},
    {"GET", "/config", GetConfig},
    {"PUT", "/config", PutConfig},
    {"DELETE", "/config", DeleteConfig},
    {"GET", "/config/{}", GetConfig},
    {"PUT", "/config/{}", PutConfig},
    {"DELETE", "/config/{}", DeleteConfig},
    {"GET", "/mode", GetMode},
    {"PUT", "/mode", PutMode},
    {"DELETE", "/mode", DeleteMode},
    {"GET", "/mode/{}", GetMode},
    {"PUT", "/mode/{}", PutMode},
    {"DELETE", "/mode/{}", DeleteMode},
};

/// The first versions, as many as one call of the metadata store should read.
std::span<const schema::SubjectVersion* const> NextBatch(std::span<const schema::SubjectVersion* const> versions) {
  std::size_t count = 0;
  for (std::int64_t bytes = 0; count < std::min(versions.size(), kMaxBatchTexts) && bytes < kBatchBytes; ++count) {
    bytes += versions[count]->bytes;
  }
  return versions.first(count);
}

void LogRegistryChange(const RegistryRoute& route, const RegistryCall& call, bool in_doubt) {
  std::string action = route.method == "POST" ? "register" : route.method == "PUT" ? "alter" : "delete";
  if (!route.pattern.starts_with("/subjects")) action += route.pattern.starts_with("/mode") ? "_mode" : "_config";
  const auto& names = call.request.captures;
  const std::string subject = names.empty() ? std::string("<default>") : std::string(names[0]);
  const AdminChange change{action, "Subject", subject, in_doubt};
  if (names.size() < 2) return LogAdminChange(call.context, change);
  LogAdminChange(call.context, change, {{"version", names[1]}});
}

HttpResponse RegistryFailure(RegistryError error, const Status& status) {
  std::string message(status.message().substr(0, 4000));
  if (error == RegistryError::kNone) {
    const bool unknown = status.code() == StatusCode::kIndeterminate;
    error = unknown ? RegistryError::kOutcomeUnknown : RegistryError::kStoreFailed;
    // The store's messages name its addresses and keys.
    if (!unknown) message = "the request failed and changed nothing: " + std::string(StatusCodeName(status.code()));
  }
  const auto code = static_cast<int>(error);
  JsonValue json = JsonValue::Object();
  json.Add("error_code", JsonValue::Int(code)).Add("message", JsonValue::String(Printable(message)));
  return HttpResponse{code < 1000 ? code : code / 100, kRegistryContentType, DumpJson(json)};
}

}  // namespace

class RegistryService::Impl {
 public:
  Impl(Runtime& runtime, MetadataStore& metadata, std::string cluster_id, TopicTest topic_exists)
      : runtime_(runtime),
        metadata_(metadata),
        reader_(runtime_, metadata_),
        cluster_id_(std::move(cluster_id)),
        topic_exists_(std::move(topic_exists)),
        cheap_(runtime_.executor, kConcurrentRequests),
        costly_(runtime_.executor, kConcurrentRequests),
        writes_(runtime_.executor, 1) {}

  Task<HttpResponse> Serve(const RegistryRoute& route, RequestContext& context, HttpRequest request) {
    Turns turns;
    RequestWork work(results_);
    Status status = co_await TakeTurn(route, context, route.always_writes(), turns);
    for (int attempt = 0; status.ok() && attempt < kMaxRegistryAttempts; ++attempt) {
      const Result<schema::StatePtr> state = co_await reader_.Current(context.op());
      status = state.status();
      if (!status.ok()) break;
      RegistryCall call{runtime_, reader_, work, topic_exists_, cluster_id_, context, request, **state};
      Result<std::string> body = co_await Attempt(route, call, turns);
      if (body.ok()) co_return HttpResponse{200, kRegistryContentType, *std::move(body)};
      status = body.status();
      if (call.error != RegistryError::kNone) co_return RegistryFailure(call.error, status);
      if (status.code() != StatusCode::kPreconditionFailed) break;
      status = co_await kRegistryBackoff.Sleep(runtime_, context.op(), attempt);
    }
    if (status.ok()) status = Unavailable("too many concurrent changes");
    if (status.code() != StatusCode::kCancelled) LogMessage(LogLevel::kWarning, "a registry request failed", status);
    co_return RegistryFailure(RegistryError::kNone, status);
  }

 private:
  /// A request holds one of the two.
  struct Turns {
    std::unique_ptr<ClientTurns::Turn> reading;
    FairQueue::Turn writing;
  };

  Task<Status> TakeTurn(const RegistryRoute& route, const RequestContext& context, bool writes, Turns& turns) {
    const std::string& client = context.session().principal;
    ClientTurns& readers = route.is_costly() ? costly_ : cheap_;
    turns.reading.reset();
    if (writes) {
      LS_CO_ASSIGN(turns.writing, co_await writes_.Acquire(context.op(), client));
    } else {
      LS_CO_ASSIGN(turns.reading, co_await readers.Acquire(context.op(), client));
    }
    co_return OkStatus();
  }

  /// Errors: precondition_failed if the registry was changed meanwhile.
  Task<Result<std::string>> Attempt(const RegistryRoute& route, RegistryCall& call, Turns& turns) {
    Task<Result<JsonValue>> handling = route.coroutine != nullptr
                                           ? route.coroutine(call)
                                           : RunBlocking(runtime_, [&] { return route.blocking(call); });
    LS_CO_ASSIGN(JsonValue result, co_await handling);
    // Most registrations find their schema, and so need not wait for other changes.
    if (call.change && turns.writing == nullptr) {
      LS_CO_TRY(co_await TakeTurn(route, call.context, true, turns));
      LS_CO_ASSIGN(const schema::StatePtr now, co_await reader_.Current(call.context.op()));
      if (now->head_version != call.state.head_version) co_return PreconditionFailed("the schema registry has changed");
    }
    if (call.change) {
      // A client that disconnects must not leave the outcome in doubt.
      const OpContext op = OpContext().WithDeadline(runtime_.Now() + kCommitTimeout);
      const Status committed =
          co_await schema::CommitChange(runtime_, metadata_, op, call.state, std::move(*call.change));
      if (committed.ok() || committed.code() == StatusCode::kIndeterminate)
        LogRegistryChange(route, call, !committed.ok());
      LS_CO_TRY(committed);
    }
    std::vector<schema::SchemaText> batch;
    for (std::size_t i = 0, next = 0; i < call.texts.size(); ++i) {
      if (next == batch.size()) {
        const auto versions = NextBatch(std::span(call.texts).subspan(i));
        LS_CO_ASSIGN(batch, co_await reader_.ReadTexts(call.context.op(), call.state, versions));
        next = 0;
      }
      schema::SchemaText& text = batch[next++];
      LS_CO_TRY(co_await ConvertToRequestedFormat(call, *call.texts[i], text));
      if (call.text_only) co_return std::move(text.text);
      JsonValue& holder = result.kind == JsonValue::Kind::kArray ? result.items[i] : result;
      holder.Add("guid", JsonValue::String(schema::GuidText(call.texts[i]->guid())));
      JsonValue json = schema::SchemaTextToJson(text);
      for (JsonMember& member : json.members) holder.members.push_back(std::move(member));
    }
    Task<std::string> dumping = RunBlocking(runtime_, [&] { return DumpJson(result); });
    co_return co_await dumping;
  }

  Task<Status> ConvertToRequestedFormat(RegistryCall& call, const schema::SubjectVersion& version,
                                        schema::SchemaText& text) {
    const bool serialized = call.request.Query("format") == "serialized";
    if (text.language != schema::Language::kProtobuf || (!serialized && !schema::IsSerializedProtobuf(text.text))) {
      co_return OkStatus();
    }
    // The parsed schemas of a listing may not fit the reader's cache, but its texts are far smaller.
    const std::string key = (serialized ? "descriptor " : "text ") + version.part;
    text.text = call.work.Recall(key);
    if (!text.text.empty()) co_return OkStatus();
    LS_CO_TRY(call.CheckWork());
    LS_CO_ASSIGN(const schema::LoadedPtr loaded, co_await call.Load(version, schema::Detail::kForms));
    text.text = serialized ? loaded->forms.proto_base64 : loaded->forms.canonical;
    call.work.Remember(key, text.text);
    co_return OkStatus();
  }

  Runtime& runtime_;
  MetadataStore& metadata_;
  schema::RegistryReader reader_;
  const std::string cluster_id_;
  const TopicTest topic_exists_;
  ResultCache results_;
  ClientTurns cheap_;
  ClientTurns costly_;
  FairQueue writes_;  // one at a time, so that this gateway's changes do not conflict with each other
};

RegistryService::RegistryService(Runtime& runtime, MetadataStore& metadata, std::string cluster_id,
                                 TopicTest topic_exists)
    : impl_(std::make_unique<Impl>(runtime, metadata, std::move(cluster_id), std::move(topic_exists))) {}

RegistryService::RegistryService(GatewayContext& context, TopicsService& topics)
    : RegistryService(context.runtime, context.metadata, context.cluster_id, [&topics](std::string_view name) {
        const Result<TopicPtr> topic = topics.cache().Lookup(name);
        return !topic.ok() || *topic != nullptr;
      }) {}

RegistryService::~RegistryService() = default;

void RegistryService::RegisterHttp(HttpRouter& router) {
  for (const RegistryRoute& route : kRegistryRoutes) {
    router.Add(std::string(route.method), route.pattern, [this, &route](RequestContext& context, HttpRequest request) {
      return impl_->Serve(route, context, std::move(request));
    });
  }
}

}  // namespace lakestream::server

#include "server/tables/catalog_api.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "codec/utf8.h"
#include "iceberg/file_catalog.h"
#include "objstore/cloud/bucket_url.h"

namespace lakestream::server {
namespace {

constexpr std::string_view kOnlyNamespace = "default";

HttpResponse CatalogJson(std::string body, int status = 200) {
  return HttpResponse{status, "application/json", std::move(body), {}};
}

HttpResponse CatalogError(int status, std::string_view type, std::string_view message) {
  JsonValue error = JsonValue::Object();
  error.Add("message", JsonValue::String(Printable(message)))
      .Add("type", JsonValue::String(type))
      .Add("code", JsonValue::Int(status));
  return CatalogJson(DumpJson(JsonValue::Object().Add("error", std::move(error))), status);
}

HttpResponse NoSuchNamespace() {
  return CatalogError(404, "NoSuchNamespaceException", "the only namespace is default");
}

HttpResponse NoSuchTableError(std::string_view name) {
  return CatalogError(404, "NoSuchTableException",
                      "no such table: " + std::string(name) + "; set the topic config lakestream.table");
}

/// The cause goes to the log only, since it may name tables and places that the client has no right to see.
HttpResponse CatalogUnavailable(const Status& why) {
  LogMessage(LogLevel::kWarning, "a request to the table catalog failed", why);
  return CatalogError(503, "ServiceUnavailableException", "the catalog cannot be read; see the gateway's log");
}

HttpResponse NoContent() { return HttpResponse{204, {}, {}, {}}; }

bool IsServed(const iceberg::TableRecord& record) {
  return record.state == iceberg::TableRecord::State::kActive && record.catalog.uri.empty();
}

/// Several engines take a dot for the end of a namespace, so each becomes an underscore.
std::string NameWithoutDots(std::string name) {
  std::ranges::replace(name, '.', '_');
  return name;
}

/// The table that each name without dots stands for: the one of exactly that name, or else the latest topic's.
std::map<std::string, const iceberg::TableRecord*> TablesByPlainName(const std::vector<iceberg::TableRecord>& records) {
  std::map<std::string, const iceberg::TableRecord*> tables;
  for (const iceberg::TableRecord& record : records) {
    if (!record.catalog.uri.empty()) continue;
    const std::string plain = NameWithoutDots(record.name);
    const iceberg::TableRecord*& holder = tables[plain];
    const bool displaces =
        holder == nullptr || record.name == plain || (holder->name != plain && record.first_log > holder->first_log);
    if (displaces) holder = &record;
  }
  return tables;
}

/// The table's own name for one that ListTables returns. Any other name stays as it is, and so does that of a table
/// which the client may not see.
Task<Result<std::string>> ResolveTableName(GatewayContext& gateway, RequestContext& context, std::string name) {
  if (name.find('_') == std::string::npos || name.find('.') != std::string::npos) co_return name;
  // That spares most requests the list of all tables.
  const Result<iceberg::TableRecord> exact = co_await iceberg::FindTableRecord(gateway.metadata, context.op(), name);
  if (exact.ok() && exact->catalog.uri.empty()) co_return name;
  LS_CO_ASSIGN(const auto records, co_await iceberg::ListTableRecords(gateway.metadata, context.op(), std::string(),
                                                                      /*skip_unreadable=*/true));
  const auto tables = TablesByPlainName(records);
  const auto found = tables.find(name);
  const bool visible =
      found != tables.end() && context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, found->second->topic);
  co_return visible ? found->second->name : name;
}

Task<HttpResponse> Respond(HttpResponse response) { co_return response; }

/// The defaults say where the object store is. Clients bring their own credentials.
HttpResponse CatalogConfig(const Result<std::string>& root) {
  JsonValue defaults = JsonValue::Object();
  if (const Result<S3Url> url = ParseS3Url(root.ok() ? *root : ""); url.ok()) {
    if (!url->region.empty()) defaults.Add("client.region", JsonValue::String(url->region));
    if (!url->endpoint.empty()) {
      const bool path_style = url->addressing != S3Addressing::kVirtualHost;
      defaults.Add("s3.endpoint", JsonValue::String(url->endpoint))
          .Add("s3.path-style-access", JsonValue::String(path_style ? "true" : "false"));
    }
  }
  if (const Result<BucketUrl> url = ParseBucketUrl(root.ok() ? *root : ""); url.ok() && !url->endpoint.empty()) {
    if (url->service == BucketService::kGcs) defaults.Add("gcs.service.host", JsonValue::String(url->endpoint));
  }
  return CatalogJson(R"({"defaults":)" + DumpJson(defaults) +
                     R"(,"overrides":{},"endpoints":["GET /v1/{prefix}/namespaces",)"
                     R"("GET /v1/{prefix}/namespaces/{namespace}","HEAD /v1/{prefix}/namespaces/{namespace}",)"
                     R"("GET /v1/{prefix}/namespaces/{namespace}/tables",)"
                     R"("GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",)"
                     R"("HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}"]})");
}

HttpResponse ListNamespaces(const HttpRequest& request) {
  const std::string parent = request.Query("parent").value_or("");
  if (!parent.empty() && parent != kOnlyNamespace) return NoSuchNamespace();
  return CatalogJson(parent.empty() ? R"({"namespaces":[["default"]]})" : R"({"namespaces":[]})");
}

HttpResponse LoadNamespace(const HttpRequest& request) {
  if (request.captures[0] != kOnlyNamespace) return NoSuchNamespace();
  return request.method == "HEAD" ? NoContent() : CatalogJson(R"({"namespace":["default"],"properties":{}})");
}

Task<HttpResponse> ListTables(GatewayContext& gateway, RequestContext& context, HttpRequest request) {
  if (request.captures[0] != kOnlyNamespace) co_return NoSuchNamespace();
  const auto records =
      co_await iceberg::ListTableRecords(gateway.metadata, context.op(), std::string(), /*skip_unreadable=*/true);
  if (!records.ok()) co_return CatalogUnavailable(records.status());
  const auto tables = TablesByPlainName(*records);
  JsonValue identifiers = JsonValue::Array();
  for (const iceberg::TableRecord& record : *records) {
    if (!IsServed(record) || !context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, record.topic)) continue;
    const std::string plain = NameWithoutDots(record.name);
    identifiers.Append(JsonValue::Object()
                           .Add("namespace", JsonValue::Array().Append(JsonValue::String(kOnlyNamespace)))
                           .Add("name", JsonValue::String(tables.at(plain) == &record ? plain : record.name)));
  }
  co_return CatalogJson(DumpJson(JsonValue::Object().Add("identifiers", std::move(identifiers))));
}

Task<HttpResponse> LoadTable(GatewayContext& gateway, iceberg::TopicTables& tables, RequestContext& context,
                             HttpRequest request) {
  if (request.captures[0] != kOnlyNamespace) co_return NoSuchTableError(request.captures[1]);
  const Result<std::string> resolved = co_await ResolveTableName(gateway, context, request.captures[1]);
  if (!resolved.ok()) co_return CatalogUnavailable(resolved.status());
  const std::string& name = *resolved;
  // As in Kafka, the refusal does not depend on whether the topic exists.
  const bool exists_only = request.method == "HEAD";
  const AclOperation needed = exists_only ? AclOperation::kDescribe : AclOperation::kRead;
  if (!context.Allowed(needed, ResourceType::kTopic, iceberg::TopicOfTable(name))) {
    co_return CatalogError(403, "ForbiddenException", "not authorized to read the table's topic");
  }
  const Result<iceberg::TableRecord> record = co_await iceberg::FindTableRecord(gateway.metadata, context.op(), name);
  if (!record.ok() && record.status().code() != StatusCode::kNotFound) co_return CatalogUnavailable(record.status());
  if (!record.ok() || !IsServed(*record)) co_return NoSuchTableError(name);
  if (exists_only) co_return NoContent();
  Task<Result<iceberg::TableFiles>> open =
      RunBlocking(gateway.runtime, [&tables, found = *record, op = context.op()] { return tables.FilesOf(found, op); });
  const Result<iceberg::TableFiles> files = co_await open;
  if (!files.ok()) co_return CatalogUnavailable(files.status());
  const auto current = co_await iceberg::ReadCurrentMetadata(*files);
  if (!current.ok()) co_return CatalogUnavailable(current.status());
  const std::optional<iceberg::MetadataFile>& file = *current;
  if (!file) co_return CatalogUnavailable(NotFound("the table is missing").With("location", files->location()));
  if (!context.TryCharge(2 * file->text.size())) {
    co_return CatalogError(503, "ServiceUnavailableException", "the gateway is short of memory; try again");
  }
  std::string body =
      R"({"metadata-location":)" + DumpJson(JsonValue::String(file->uri)) + R"(,"config":{},"metadata":)";
  body.append(file->text.text()).append("}");
  co_return CatalogJson(std::move(body));
}

}  // namespace

void AddCatalogApi(HttpRouter& router, GatewayContext& gateway, iceberg::TopicTables& tables, const std::string& root) {
  const HttpResponse config = CatalogConfig(tables.ResolveRoot(root));
  const std::string namespaces = "/iceberg/v1/namespaces";
  router.Add("GET", "/iceberg/v1/config",
             [config](RequestContext& /*context*/, const HttpRequest& /*request*/) { return Respond(config); });
  router.Add("GET", namespaces,
             [](RequestContext& /*context*/, const HttpRequest& request) { return Respond(ListNamespaces(request)); });
  router.Add("GET", namespaces + "/{}",
             [](RequestContext& /*context*/, const HttpRequest& request) { return Respond(LoadNamespace(request)); });
  router.Add("GET", namespaces + "/{}/tables", [&](RequestContext& context, HttpRequest request) {
    return ListTables(gateway, context, std::move(request));
  });
  router.Add("GET", namespaces + "/{}/tables/{}", [&](RequestContext& context, HttpRequest request) {
    return LoadTable(gateway, tables, context, std::move(request));
  });
  for (const char* method : {"POST", "DELETE"}) {
    for (const char* rest : {"", "/{}", "/{}/tables", "/{}/tables/{}"}) {
      router.Add(method, namespaces + rest, [](RequestContext& /*context*/, const HttpRequest& /*request*/) {
        return Respond(CatalogError(403, "ForbiddenException", "the gateway's catalog is read-only"));
      });
    }
  }
}

}  // namespace lakestream::server

#include "server/quotas/quota_table.h"

#include <fmt/format.h>

#include <cmath>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "base/try.h"
#include "format/json.h"

namespace lakestream::server {
namespace {

constexpr std::int64_t kQuotaFormat = 1;
constexpr double kTwoTo63 = 0x1p63;

Status DecodeQuotaRows(std::vector<JsonValue> rows, QuotaTable& table) {
  for (JsonValue& json : rows) {
    JsonFields row(std::move(json), kQuotasKey, "quotas.");
    QuotaEntity entity;
    LS_ASSIGN(entity.user, row.TakeOptionalString("user"));
    LS_ASSIGN(entity.client_id, row.TakeOptionalString("client_id"));
    LS_ASSIGN(entity.ip, row.TakeOptionalString("ip"));
    if ((entity.user || entity.client_id) == entity.ip.has_value()) return row.Fail("invalid quota", "user");
    QuotaRates& rates = table[entity];
    for (std::size_t kind = 0; kind < rates.size(); ++kind) {
      const std::optional<JsonValue> rate = row.Take(kQuotaNames[kind]);
      if (!rate) continue;
      if (rate->kind == JsonValue::Kind::kInt) rates[kind] = static_cast<double>(rate->integer);
      if (rate->kind == JsonValue::Kind::kNumber) rates[kind] = LeadingNumber(rate->text, rates[kind]);
      if (!IsValidQuota(kind, rates[kind])) return row.Fail("invalid quota", kQuotaNames[kind]);
    }
  }
  return OkStatus();
}

}  // namespace

bool IsValidQuota(std::size_t kind, double rate) {
  if (kind == kRequestQuota || kind == kMutationQuota) return rate > 0 && std::isfinite(rate);
  return rate >= 1 && rate <= (kind == kConnectionQuota ? INT32_MAX : kTwoTo63) && rate == std::floor(rate);
}

JsonValue QuotaRateJson(double rate) {
  if (rate == kTwoTo63) return JsonValue::Int(INT64_MAX);
  if (rate < kTwoTo63 && rate == std::floor(rate)) return JsonValue::Int(static_cast<std::int64_t>(rate));
  JsonValue number;
  number.kind = JsonValue::Kind::kNumber;
  number.text = fmt::format("{}", rate);
  return number;
}

std::string QuotaEntityName(const QuotaEntity& entity) {
  const auto part = [](std::string_view type, const std::optional<std::string>& name) {
    return name ? "/" + std::string(type) + "/" + (name->empty() ? "<default>" : *name) : std::string();
  };
  return (part("users", entity.user) + part("clients", entity.client_id) + part("ips", entity.ip)).substr(1);
}

double FindConnectionQuota(const QuotaTable& table, std::string_view address) {
  auto found = table.find(QuotaEntity{.ip = std::string(address)});
  if (found == table.end()) found = table.find(QuotaEntity{.ip = ""});
  return found == table.end() ? 0 : found->second[kConnectionQuota];
}

std::optional<AppliedQuota> FindQuota(const QuotaTable& table, QuotaKind kind, std::string_view user,
                                      std::string_view client_id) {
  using Part = std::optional<std::string_view>;
  QuotaEntity entity;
  for (const Part& user_part : {Part(user), Part(""), Part()}) {
    entity.user = user_part;
    for (const Part& client_part : {Part(client_id), Part(""), Part()}) {
      entity.client_id = client_part;
      const auto found = table.find(entity);
      if (found == table.end() || found->second[kind] == 0) continue;
      return AppliedQuota{found->second[kind], user_part.has_value(), client_part.has_value()};
    }
  }
  return std::nullopt;
}

Result<std::string> EncodeQuotas(const QuotaTable& table) {
  JsonValue rows = JsonValue::Array();
  JsonValue ip_rows = JsonValue::Array();  // apart, because earlier releases would take them for damage
  for (const auto& [entity, rates] : table) {
    JsonValue row = JsonValue::Object();
    if (entity.user) row.Add("user", JsonValue::String(*entity.user));
    if (entity.client_id) row.Add("client_id", JsonValue::String(*entity.client_id));
    if (entity.ip) row.Add("ip", JsonValue::String(*entity.ip));
    for (std::size_t kind = 0; kind < rates.size(); ++kind) {
      if (rates[kind] != 0) row.Add(kQuotaNames[kind], QuotaRateJson(rates[kind]));
    }
    (entity.ip ? ip_rows : rows).Append(std::move(row));
  }
  JsonValue json = JsonValue::Object();
  json.Add("version", JsonValue::Int(kQuotaFormat)).Add("quotas", std::move(rows));
  if (!ip_rows.items.empty()) json.Add("ip_quotas", std::move(ip_rows));
  std::string value = DumpJson(json);
  if (value.size() > kMaxQuotaBytes) return ResourceExhausted("the quotas would exceed 1 MiB; use default quotas");
  return value;
}

Result<QuotaTable> DecodeQuotas(std::string_view value) {
  QuotaTable table;
  if (value.empty()) return table;
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(value, kQuotasKey));
  LS_ASSIGN(const std::int64_t version, fields.TakeInt("version", 1));
  if (version != kQuotaFormat) return Unimplemented("the quotas were written by a newer release");
  LS_ASSIGN(std::vector<JsonValue> rows, fields.TakeArray("quotas"));
  LS_TRY(DecodeQuotaRows(std::move(rows), table));
  if (std::optional<JsonValue> ip_rows = fields.Take("ip_quotas"))
    LS_TRY(DecodeQuotaRows(std::move(ip_rows->items), table));
  return table;
}

}  // namespace lakestream::server

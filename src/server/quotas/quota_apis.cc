#include "server/quotas/quota_apis.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <functional>
#include <set>

#include "base/try.h"
#include "kafka/protocol/messages/alter_client_quotas.h"
#include "kafka/protocol/messages/describe_client_quotas.h"
#include "server/core/admin_log.h"
#include "server/core/router.h"
#include "server/quotas/quota_store.h"
#include "server/security/admin_apis.h"

namespace lakestream::server {
namespace {

using kafka::protocol::AlterClientQuotasRequest;
using kafka::protocol::AlterClientQuotasResponse;
using kafka::protocol::DescribeClientQuotasRequest;
using kafka::protocol::DescribeClientQuotasResponse;
using kafka::protocol::ErrorCode;

constexpr std::string_view kUserEntity = "user";
constexpr std::string_view kClientIdEntity = "client-id";
constexpr std::string_view kIpEntity = "ip";
constexpr std::int8_t kMatchExact = 0;
constexpr std::int8_t kMatchDefault = 1;
constexpr std::int8_t kMatchAny = 2;
constexpr std::size_t kDescribedQuotaBytes = 512;

Status CheckQuotaFilter(const DescribeClientQuotasRequest& request) {
  std::set<std::string_view> types;
  for (const auto& component : request.components) {
    const std::string& type = component.entity_type;
    if (type.empty() || !types.insert(type).second) return InvalidArgument("an entity type is empty or repeated");
    if (type != kUserEntity && type != kClientIdEntity && type != kIpEntity) {
      return Unimplemented("the entity type must be user, client-id or ip");
    }
    if (component.match_type < kMatchExact || component.match_type > kMatchAny) {
      return InvalidArgument("unknown match type");
    }
    if (component.match.has_value() != (component.match_type == kMatchExact)) {
      return InvalidArgument("an exact match needs a name, and other matches take none");
    }
  }
  if (types.contains(kIpEntity) && types.size() > 1) return InvalidArgument("ip cannot be combined with other types");
  return OkStatus();
}

/// Requires: one of the three types.
template <class Entity>
auto& PartOf(Entity& entity, std::string_view type) {
  return type == kUserEntity ? entity.user : type == kClientIdEntity ? entity.client_id : entity.ip;
}

/// As a connection's address is spelled. Empty if it is none.
std::string CanonicalAddress(const std::string& text) {
  for (const int family : {AF_INET, AF_INET6}) {
    in6_addr bytes{};
    std::array<char, INET6_ADDRSTRLEN> canonical{};
    if (inet_pton(family, text.c_str(), &bytes) != 1) continue;
    if (inet_ntop(family, &bytes, canonical.data(), canonical.size()) != nullptr) return canonical.data();
  }
  return {};
}

bool MatchesQuotaFilter(const DescribeClientQuotasRequest& request, const QuotaEntity& entity) {
  for (const auto& component : request.components) {
    const std::optional<std::string>& name = PartOf(entity, component.entity_type);
    if (!name) return false;
    const std::string given = component.match.value_or("");
    const std::string wanted = component.entity_type == kIpEntity ? CanonicalAddress(given) : given;
    if (component.match_type == kMatchExact && (name->empty() || name != wanted)) return false;
    if (component.match_type == kMatchDefault && !name->empty()) return false;
  }
  return !request.strict || std::ssize(request.components) == (entity.user && entity.client_id ? 2 : 1);
}

void DescribeQuota(const QuotaEntity& entity, const QuotaRates& rates, DescribeClientQuotasResponse::EntryData& out) {
  const auto add = [&out](std::string_view type, const std::optional<std::string>& name) {
    if (name) out.entity.push_back({std::string(type), name->empty() ? std::nullopt : name});
  };
  add(kUserEntity, entity.user);
  add(kClientIdEntity, entity.client_id);
  add(kIpEntity, entity.ip);
  for (std::size_t kind = 0; kind < rates.size(); ++kind) {
    if (rates[kind] == 0) continue;
    const auto bits = std::bit_cast<std::int64_t>(rates[kind]);
    out.values.push_back({std::string(kQuotaNames[kind]), bits});
  }
}

Task<DescribeClientQuotasResponse> DescribeQuotas(Runtime* runtime, QuotaStore* store, RequestContext& context,
                                                  DescribeClientQuotasRequest request) {
  DescribeClientQuotasResponse response;
  if (!context.AllowedOnCluster(AclOperation::kDescribeConfigs)) {
    response.error_code = ErrorCode::kClusterAuthorizationFailed;
    co_return response;
  }
  Status status = CheckQuotaFilter(request);
  const bool unknown_type = status.code() == StatusCode::kUnimplemented;
  // Reads the store, so that a change made through another gateway is always listed.
  if (status.ok()) status = co_await store->Refresh(SecurityAdminOp(*runtime, context));
  const QuotaStore::TablePtr table = store->table();
  if (status.ok() && table != nullptr && !context.TryCharge(table->size() * kDescribedQuotaBytes)) {
    status = DeadlineExceeded("the gateway is short of memory for responses; try again");
  }
  SetSecurityError(response, status);
  if (unknown_type) response.error_code = ErrorCode::kUnsupportedVersion;
  if (!status.ok() || table == nullptr) co_return response;
  context.ChargeWork(kItemWork, table->size());
  for (const auto& [entity, rates] : *table) {
    if (MatchesQuotaFilter(request, entity)) DescribeQuota(entity, rates, response.entries->emplace_back());
  }
  co_return response;
}

struct QuotaChange {
  QuotaEntity entity;
  std::map<std::size_t, double> rates;  ///< by kind; 0 removes the quota
};

Result<QuotaEntity> ParseQuotaEntity(const AlterClientQuotasRequest::EntryData& entry) {
  QuotaEntity entity;
  for (const auto& part : entry.entity) {
    if (part.entity_type != kUserEntity && part.entity_type != kClientIdEntity && part.entity_type != kIpEntity) {
      return InvalidArgument("the entity type must be user, client-id or ip");
    }
    std::optional<std::string>& name = PartOf(entity, part.entity_type);
    if (name || part.entity_name == "") return InvalidArgument("an entity type is repeated, or its name is empty");
    name = part.entity_name.value_or("");
  }
  if (entry.entity.empty()) return InvalidArgument("the entity is empty");
  if (entity.ip && entry.entity.size() > 1) return InvalidArgument("ip cannot be combined with other types");
  if (!entity.ip || entity.ip->empty()) return entity;
  entity.ip = CanonicalAddress(*entity.ip);
  if (entity.ip->empty()) return InvalidArgument("the name of an ip entity must be an IP address");
  return entity;
}

Result<QuotaChange> ParseQuotaChange(const AlterClientQuotasRequest::EntryData& entry) {
  QuotaChange change;
  LS_ASSIGN(change.entity, ParseQuotaEntity(entry));
  for (const auto& op : entry.ops) {
    const auto kind = static_cast<std::size_t>(std::ranges::find(kQuotaNames, op.key) - kQuotaNames.begin());
    if (kind == kQuotaNames.size() || (kind == kConnectionQuota) != change.entity.ip.has_value()) {
      // Tools that keep quotas as declared remove every key that they know.
      if (op.remove) continue;
      return InvalidArgument(op.key + " is not a quota of this type of entity");
    }
    const double rate = op.remove ? 0 : std::bit_cast<double>(op.value);
    if (!op.remove && !IsValidQuota(kind, rate)) {
      return InvalidArgument(op.key + (IsValidQuota(kind, 0.5) ? " must be positive" : " must be a positive integer"));
    }
    if (!change.rates.emplace(kind, rate).second) return InvalidArgument(op.key + " is repeated");
  }
  return change;
}

void LogQuotaChange(const RequestContext& context, const QuotaChange& change, bool in_doubt) {
  const std::string name = QuotaEntityName(change.entity);
  std::string rates;
  for (const auto& [kind, rate] : change.rates) {
    rates.append(rates.empty() ? "" : ",").append(kQuotaNames[kind]).append(":");
    rates.append(rate == 0 ? "removed" : fmt::format("{}", rate));
  }
  LogAdminChange(context, {"alter", "Quota", name, in_doubt}, {{"quotas", rates}});
}

Task<AlterClientQuotasResponse> AlterQuotas(Runtime* runtime, QuotaStore* store, RequestContext& context,
                                            AlterClientQuotasRequest request) {
  AlterClientQuotasResponse response;
  const bool allowed = context.AllowedOnCluster(AclOperation::kAlterConfigs);
  std::vector<QuotaChange> changes;
  std::set<QuotaEntity> seen;
  for (const auto& entry : request.entries) {
    auto& out = response.entries.emplace_back();
    for (const auto& part : entry.entity) out.entity.push_back({part.entity_type, part.entity_name});
    if (!allowed || request.entries.size() > kMaxSecurityEntries) {
      out.error_code = allowed ? ErrorCode::kPolicyViolation : ErrorCode::kClusterAuthorizationFailed;
      continue;
    }
    Result<QuotaChange> change = ParseQuotaChange(entry);
    if (change.ok() && !seen.insert(change->entity).second) change = InvalidArgument("the entity is repeated");
    SetSecurityError(out, change.status());
    if (change.ok()) changes.push_back(*std::move(change));
  }
  if (changes.empty() || request.validate_only) co_return response;
  Task<Status> update = store->Update(SecurityAdminOp(*runtime, context), [&changes](QuotaTable& table) {
    for (const QuotaChange& change : changes) {
      QuotaRates& rates = table[change.entity];
      for (const auto& [kind, rate] : change.rates) rates[kind] = rate;
      if (rates == QuotaRates()) table.erase(change.entity);
    }
  });
  const Status stored = co_await update;
  for (auto& out : response.entries) {
    if (out.error_code == ErrorCode::kNone) SetSecurityError(out, stored);
  }
  if (!MayBeStored(stored)) co_return response;
  for (const QuotaChange& change : changes) LogQuotaChange(context, change, !stored.ok());
  co_return response;
}

}  // namespace

std::vector<Status> AddDescribedQuotas(const DescribeClientQuotasResponse::EntryData& entry, QuotaTable& table) {
  AlterClientQuotasRequest::EntryData one;
  std::string name;
  for (const auto& part : entry.entity) {
    one.entity.push_back({part.entity_type, part.entity_name});
    name += (name.empty() ? "" : "/") + part.entity_type + "/" + part.entity_name.value_or("<default>");
  }
  std::vector<Status> refused;
  for (const auto& value : entry.values) {
    one.ops.assign(1, {value.key, value.value, false});
    const Result<QuotaChange> change = ParseQuotaChange(one);
    if (change.ok()) {
      for (const auto& [kind, rate] : change->rates) table[change->entity][kind] = rate;
    } else {
      refused.push_back(change.status().With("entity", name));
    }
  }
  return refused;
}

void AddQuotaApis(Router& router, Runtime& runtime, QuotaStore& store) {
  router.Add<DescribeClientQuotasRequest>(std::bind_front(DescribeQuotas, &runtime, &store));
  router.Add<AlterClientQuotasRequest>(std::bind_front(AlterQuotas, &runtime, &store));
}

}  // namespace lakestream::server

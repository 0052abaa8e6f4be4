#include "mirror/access.h"

#include "base/try.h"
#include "kafka/protocol/messages/describe_acls.h"
#include "kafka/protocol/messages/describe_client_quotas.h"
#include "kafka/protocol/messages/describe_user_scram_credentials.h"
#include "server/quotas/quota_apis.h"

namespace lakestream::mirror {
namespace {

Status TakeSourceAcl(server::Acl acl, SourceAccess& access) {
  const auto named = [&acl](const Status& why) {
    return why.With("principal", acl.principal).With("resource", acl.resource_name);
  };
  const bool denies = acl.permission != server::Permission::kAllow;
  if (const Status valid = acl.Validate(); !valid.ok()) {
    const std::string why(named(valid).message());
    if (denies) return PreconditionFailed("nothing was imported, because a denial cannot be stored here: " + why);
    access.warnings.push_back("an ACL is left out: " + why);
    return OkStatus();
  }
  // Such as the groups of a vendor's authorizer.
  if (!acl.principal.starts_with("User:")) {
    const char* const text = denies ? "a denial has no effect here, so deny each of its users"
                                    : "an ACL has no effect here, so allow each of its users";
    access.warnings.emplace_back(named(Unimplemented(text)).message());
  }
  access.acls.insert(std::move(acl));
  return OkStatus();
}

Task<Status> ReadSourceAcls(Client& source, OpContext context, SourceAccess& access) {
  constexpr std::int8_t kAny = 1;
  const wire::DescribeAclsRequest request{kAny, std::nullopt, kAny, std::nullopt, std::nullopt, kAny, kAny};
  wire::DescribeAclsResponse response;
  LS_CO_TRY(co_await source.CallAny(context, Rpc(request, response)));
  if (response.error_code == wire::ErrorCode::kSecurityDisabled) {
    access.warnings.emplace_back("the source has no authorizer, but a gateway with logins denies what no ACL allows");
    co_return OkStatus();
  }
  LS_CO_TRY(Refusal(response.error_code, "list the source's ACLs"));
  for (const auto& resource : response.resources) {
    for (const auto& entry : resource.acls) {
      const server::Acl acl{server::ResourceType{resource.resource_type},
                            resource.resource_name,
                            server::PatternType{resource.pattern_type},
                            entry.principal,
                            entry.host,
                            server::AclOperation{entry.operation},
                            server::Permission{entry.permission_type}};
      LS_CO_TRY(TakeSourceAcl(acl, access));
    }
  }
  co_return OkStatus();
}

Task<Status> ReadSourceQuotas(Client& source, OpContext context, SourceAccess& access) {
  const wire::DescribeClientQuotasRequest request;
  wire::DescribeClientQuotasResponse response;
  const Status called = co_await source.CallAny(context, Rpc(request, response));
  if (called.code() == StatusCode::kUnimplemented) {
    access.warnings.emplace_back("the source cannot list its quotas, so set them with kafka-configs.sh");
    co_return OkStatus();
  }
  LS_CO_TRY(called);
  LS_CO_TRY(Refusal(response.error_code, "list the source's quotas"));
  if (!response.entries) co_return OkStatus();
  for (const auto& entry : *response.entries) {
    for (const Status& why : server::AddDescribedQuotas(entry, access.quotas)) {
      access.warnings.push_back("a quota is left out: " + std::string(why.message()));
    }
  }
  co_return OkStatus();
}

Task<Status> ReadScramUsers(Client& source, OpContext context, SourceAccess& access) {
  const wire::DescribeUserScramCredentialsRequest request{std::nullopt};
  wire::DescribeUserScramCredentialsResponse response;
  LS_CO_TRY(co_await source.CallAny(context, Rpc(request, response)));
  for (const auto& result : response.results) access.scram_users.insert(result.user);
  co_return Refusal(response.error_code, "list the users");
}

}  // namespace

Task<Result<SourceAccess>> ReadAccess(Client& source, OpContext context) {
  SourceAccess access;
  LS_CO_TRY(co_await ReadSourceAcls(source, context, access));
  LS_CO_TRY(co_await ReadSourceQuotas(source, context, access));
  // Hosted services keep their users elsewhere, and nothing that is stored depends on this list.
  const Status users = co_await ReadScramUsers(source, context, access);
  if (!users.ok()) access.warnings.push_back("the source's SCRAM users are unknown: " + std::string(users.message()));
  co_return access;
}

}  // namespace lakestream::mirror

#include "server/security/security_service.h"

#include <algorithm>
#include <stop_token>

#include "base/try.h"
#include "runtime/gate.h"
#include "server/core/router.h"
#include "server/core/settings.h"
#include "server/security/acl_authorizer.h"
#include "server/security/admin_apis.h"
#include "server/security/authenticator.h"

namespace lakestream::server {
namespace {

bool AuthenticatesClients(GatewayContext& gateway) {
  const bool certificates = gateway.settings.Choice("ssl.client.auth", {"none", "requested", "required"}) != "none";
  return std::ranges::any_of(gateway.listeners, [certificates](const Endpoint& listener) {
    return UsesSasl(listener.protocol) || (certificates && UsesTls(listener.protocol));
  });
}

}  // namespace

struct SecurityService::Impl {
  Impl(GatewayContext& gateway, Connections& connections)
      : runtime(gateway.runtime),
        metadata(gateway.metadata),
        uses_sasl(std::ranges::any_of(gateway.listeners, UsesSasl, &Endpoint::protocol)),
        acls_enabled(gateway.settings.Bool("authorizer.enable", AuthenticatesClients(gateway))),
        users(gateway.runtime, gateway.metadata),
        logins(gateway, users, connections),
        authenticator(gateway, users, logins),
        authorizer(gateway.runtime, gateway.metadata, gateway.settings),
        gate(gateway.runtime) {}

  Runtime& runtime;
  MetadataStore& metadata;
  const bool uses_sasl;
  const bool acls_enabled;
  UserStore users;
  LoginWatcher logins;
  Authenticator authenticator;
  AclAuthorizer authorizer;
  std::stop_source stop;
  Gate gate;
};

SecurityService::SecurityService(GatewayContext& gateway, Connections& connections)
    : impl_(std::make_unique<Impl>(gateway, connections)) {}

SecurityService::~SecurityService() = default;

void SecurityService::Register(Router& router) {
  AclAuthorizer* const authorizer = impl_->acls_enabled ? &impl_->authorizer : nullptr;
  router.SetAuthorizer(authorizer);
  impl_->authenticator.Register(router);
  RegisterAclApis(router, impl_->runtime, authorizer);
  RegisterUserApis(router, impl_->runtime, impl_->users);
}

Task<Status> SecurityService::Start(OpContext context) {
  if (impl_->uses_sasl) LS_CO_TRY(co_await impl_->authenticator.ShareDecoySeed(context, impl_->metadata));
  const OpContext until_stopped = OpContext().WithCancel(impl_->stop.get_token());
  impl_->gate.Spawn(impl_->logins.Watch(until_stopped));
  if (!impl_->acls_enabled) co_return OkStatus();
  const Result<std::shared_ptr<const AclIndex>> loaded = co_await impl_->authorizer.Refresh(context);
  LS_CO_TRY(loaded.status());
  impl_->gate.Spawn(impl_->authorizer.Watch(until_stopped));
  co_return OkStatus();
}

Task<void> SecurityService::Stop(OpContext /*context*/) {
  impl_->stop.request_stop();
  co_await impl_->gate.Close();
}

void SecurityService::Collect(MetricSink& sink) const {
  impl_->authenticator.Collect(sink);
  if (impl_->acls_enabled) impl_->authorizer.Collect(sink);
}

}  // namespace lakestream::server

#include "server/security/authenticator.h"

#include <algorithm>

#include "base/try.h"
#include "codec/base64.h"
#include "meta/record_update.h"
#include "server/core/jaas.h"
#include "server/core/mechanisms.h"
#include "server/core/metric_sink.h"
#include "server/core/router.h"
#include "server/core/settings.h"
#include "server/http/http_access.h"
#include "server/security/catalog_token.h"

namespace lakestream::server {
namespace {

namespace protocol = kafka::protocol;

constexpr std::size_t kMaxSaslTokenBytes = std::size_t{16} << 10;
// The exchange keeps up to four copies of it. It fits the longest user name, fully escaped.
constexpr std::size_t kMaxScramFirstBytes = std::size_t{4} << 10;
constexpr Duration kLoginStepTimeout = std::chrono::seconds(5);
// The blocking pool also serves the stores, which a burst of logins must not starve.
constexpr int kMaxConcurrentHashes = 1;

}  // namespace

// Lives in the session from the handshake until the exchange ends.
struct Authenticator::Login {
  std::string mechanism;
  std::string listener;
  std::string host;
  std::optional<ScramExchange> scram;
  std::optional<oauth::VerifiedToken> token;
  MonotonicTime token_checked;
  std::string user;        // set only if the account exists: a mistyped name may be a password, and is not logged
  bool unchecked = false;  // the login failed without a verdict on the credentials
  bool complete = false;
  bool stored = true;  // false for a user in sasl.jaas.config
  std::int64_t user_created_ms = 0;
  Duration lifetime{};  // as the client is told; zero for no limit
};

Authenticator::Authenticator(GatewayContext& gateway, const UserStore& users, LoginWatcher& logins,
                             oauth::TokenVerifier& tokens)
    : runtime_(gateway.runtime),
      users_(users),
      logins_(logins),
      tokens_(tokens),
      decoy_seed_(Base64Encode(AsBytes(SecureRandomBytes(32)))),
      settings_(gateway.settings),
      failure_delay_(gateway.settings.Millis("connection.failed.authentication.delay.ms")),
      hashing_(gateway.runtime.executor, kMaxConcurrentHashes),
      hashing_limit_(gateway.limits.Add("password_checks", nullptr)) {}

// A decoy's salt must be the same on every gateway, like a real one, and clients must not be able to compute it.
Task<Status> Authenticator::ShareDecoySeed(OpContext op, MetadataStore& metadata) {
  const std::string key = "/lakestream/gateway/decoy-seed";
  const RecordEdit adopt = [this](std::string_view stored) -> Result<std::string> {
    if (!stored.empty()) decoy_seed_ = stored;
    return decoy_seed_;
  };
  const Status shared = co_await UpdateRecord(runtime_, metadata, std::move(op), key, adopt);
  // On a read-only deployment, this process keeps its own.
  co_return shared.code() == StatusCode::kPermissionDenied ? OkStatus() : shared;
}

void Authenticator::LoadJaasUsers() {
  const Endpoint& http = settings_.listeners()[HttpModelListener(settings_)].bind;
  for (const ListenerConfig& config : settings_.listeners()) {
    const Endpoint& listener = config.bind;
    if (!UsesSasl(listener.protocol)) continue;
    const bool like_http =
        listener.protocol == http.protocol && settings_.ClientAuth(listener) == settings_.ClientAuth(http);
    for (const std::string& mechanism : EnabledMechanisms(settings_, listener.Name())) {
      if (mechanism == kOAuthBearer) continue;
      const ScramMechanism hash = ParseScramName(mechanism).value_or(ScramMechanism::kSha256);
      for (const auto& [name, password] : JaasUsers(settings_, listener.Name(), mechanism)) {
        // A decoy's salt is the same on every gateway, and does not reveal that the user exists.
        const ScramCredential credential = ScramCredential::FromPassword(
            hash, kMinScramIterations, ScramCredential::Decoy(hash, decoy_seed_ + name).salt, password);
        jaas_users_[{name, std::string(listener.Name()), mechanism}] = credential;
        if (like_http) jaas_users_.try_emplace({name, "", "HTTP"}, credential);
      }
    }
  }
}

Task<Result<User>> Authenticator::FindHttpUser(OpContext op, std::string name) const {
  LS_CO_ASSIGN(User user, co_await users_.Get(op, name));
  const auto configured = jaas_users_.find(std::make_tuple(name, "", "HTTP"));
  if (user.credentials.empty() && configured != jaas_users_.end()) {
    user.credentials[configured->second.mechanism] = configured->second;
  }
  co_return user;
}

void Authenticator::Register(Router& router) {
  const ApiTraits traits{.before_authentication = true};
  router.Add<protocol::SaslHandshakeRequest>(std::bind_front(&Authenticator::Handshake, this), traits);
  router.Add<protocol::SaslAuthenticateRequest>(std::bind_front(&Authenticator::Authenticate, this), traits);
}

Task<protocol::SaslHandshakeResponse> Authenticator::Handshake(RequestContext& context,
                                                               protocol::SaslHandshakeRequest request) {
  ClientSession& session = context.session();
  protocol::SaslHandshakeResponse response;
  const bool may_repeat = session.expires_at != MonotonicTime::max() && context.version() > 0;
  if (session.sasl_state || (session.authenticated && !may_repeat)) {
    response.error_code = protocol::ErrorCode::kIllegalSaslState;
    if (session.sasl_state) context.CloseConnection();
    co_return response;
  }
  response.mechanisms = EnabledMechanisms(settings_, context.session().listener);
  if (std::ranges::count(response.mechanisms, request.mechanism) == 0) {
    response.error_code = protocol::ErrorCode::kUnsupportedSaslMechanism;
    ++failures_;
    const Status why = InvalidArgument("the mechanism is not enabled")
                           .With("host", session.host)
                           .With("mechanism", ClientLog::Cut(request.mechanism));
    failure_log_.Write(session.host, "authentication failed: " + why.ToString());
    context.CloseConnection();
    co_return response;
  }
  auto login = std::make_shared<Login>();
  login->mechanism = std::move(request.mechanism);
  login->listener = session.listener;
  login->host = session.host;
  session.sasl_state = std::move(login);
  if (context.version() == 0) session.raw_token_handler = std::bind_front(&Authenticator::AuthenticateRaw, this);
  co_return response;
}

Task<protocol::SaslAuthenticateResponse> Authenticator::Authenticate(RequestContext& context,
                                                                     protocol::SaslAuthenticateRequest request) {
  protocol::SaslAuthenticateResponse response;
  const auto login = std::static_pointer_cast<Login>(context.session().sasl_state);
  if (!login) {
    response.error_code = protocol::ErrorCode::kIllegalSaslState;
    response.error_message = "no SASL handshake is in progress";
    if (!context.session().authenticated) context.CloseConnection();
    co_return response;
  }
  Result<std::string> reply = co_await Step(context, *login, request.auth_bytes);
  if (reply.ok()) {
    response.auth_bytes = Buffer(*std::move(reply));
    response.session_lifetime_ms = ToMillis(login->lifetime);
  } else if (login->unchecked) {
    // Clients give up after an authentication error, but retry after a disconnect.
    context.SuppressResponse();
  } else {
    response.error_code = protocol::ErrorCode::kSaslAuthenticationFailed;
    response.error_message = std::string("Authentication failed: ").append(reply.status().message());
  }
  co_return response;
}

Task<std::optional<Buffer>> Authenticator::AuthenticateRaw(RequestContext& context, Buffer token) {
  const auto login = std::static_pointer_cast<Login>(context.session().sasl_state);
  if (!login) co_return std::nullopt;
  Result<std::string> reply = co_await Step(context, *login, std::move(token));
  if (!reply.ok()) co_return std::nullopt;
  co_return Buffer(*std::move(reply));
}

Task<Result<std::string>> Authenticator::Step(RequestContext& context, Login& login, Buffer token) {
  ClientSession& session = context.session();
  const OpContext op = context.op().WithDeadline(runtime_.Now() + kLoginStepTimeout);
  Result<std::string> reply = InvalidArgument("SASL message is longer than 16 KiB");
  if (token.size() <= kMaxSaslTokenBytes) {
    const auto handler = login.mechanism == "PLAIN"        ? &Authenticator::StepPlain
                         : login.mechanism == kOAuthBearer ? &Authenticator::StepBearer
                                                           : &Authenticator::StepScram;
    Task<Result<std::string>> step = (this->*handler)(op, login, std::move(token));
    reply = co_await step;
  }
  if (reply.ok() && !login.complete) co_return reply;

  session.sasl_state = nullptr;
  session.raw_token_handler = nullptr;
  if (reply.ok() && session.authenticated && session.principal != "User:" + login.user) {
    reply = PermissionDenied("re-authentication cannot change the user");
  }
  if (reply.ok()) {
    Admit(session, login);
    co_return reply;
  }
  context.CloseConnection();
  co_await Fail(context.op(), login, reply.status());
  co_return reply;
}

void Authenticator::Admit(ClientSession& session, Login& login) {
  session.principal = "User:" + login.user;
  session.authenticated = true;
  Succeed(login);
  login.lifetime = settings_.Millis("connections.max.reauth.ms", login.listener);
  const bool limited = login.lifetime > Duration::zero();
  session.expires_at = limited ? runtime_.Now() + login.lifetime : MonotonicTime::max();
  if (!login.token) {
    if (login.stored) logins_.Add(session.connection_id, login.user, login.user_created_ms);
    return;
  }
  session.expires_at = std::min(session.expires_at, login.token_checked + login.token->accepted_for);
  // The client is asked to return before the token expires, unless only the clock skew is left.
  const bool expiring = login.token->expires_in < std::chrono::seconds(1);
  const Duration left = expiring ? login.token->accepted_for : login.token->expires_in;
  login.lifetime = limited ? std::min(login.lifetime, left) : left;
}

void Authenticator::Succeed(const Login& login) {
  ++successes_;
  LogLogin(success_log_, "User:" + login.user, login.host, login.mechanism);
}

Task<void> Authenticator::Fail(OpContext op, const Login& login, Status failure) {
  ++(login.unchecked ? errors_ : failures_);
  Status why = failure.With("host", login.host).With("mechanism", login.mechanism);
  if (!login.user.empty()) why = why.With("user", login.user);
  failure_log_.Write(login.host,
                     (login.unchecked ? "cannot check credentials: " : "authentication failed: ") + why.ToString());
  (void)co_await SleepFor(runtime_, std::move(op), failure_delay_);
}

Task<Status> Authenticator::CheckPassword(OpContext op, std::string host, std::string user, std::string password) {
  Login login;
  login.mechanism = "HTTP";
  login.host = std::move(host);
  const Buffer token('\0' + user + '\0' + password);
  const Result<std::string> checked =
      co_await StepPlain(op.WithDeadline(runtime_.Now() + kLoginStepTimeout), login, token);
  if (checked.ok()) {
    Succeed(login);
    co_return OkStatus();
  }
  co_await Fail(op, login, checked.status());
  co_return checked.status().As(login.unchecked ? StatusCode::kUnavailable : StatusCode::kPermissionDenied);
}

Task<Result<std::string>> Authenticator::GrantCatalogToken(OpContext op, std::string host, std::string user,
                                                           std::string password, Duration lifetime) {
  // Read first, so that an old password never gets a token of the new one.
  Result<User> stored = CheckUserName(user).ok() ? Result<User>(User()) : Result<User>(InvalidCredentials());
  if (stored.ok()) stored = co_await FindHttpUser(op.WithDeadline(runtime_.Now() + kLoginStepTimeout), user);
  LS_CO_TRY(co_await CheckPassword(std::move(op), std::move(host), std::move(user), std::move(password)));
  if (!stored.ok()) co_return stored.status().As(StatusCode::kUnavailable);
  co_return SignCatalogToken(*stored, decoy_seed_, ToMillis(runtime_.clock.Wall()) + ToMillis(lifetime));
}

Task<Result<std::string>> Authenticator::CheckCatalogToken(OpContext op, std::string host, std::string token) {
  Login login;
  login.mechanism = "HTTP-Catalog";
  login.host = std::move(host);
  Status failure = PermissionDenied("the token is invalid or has expired; log in with the credential USER:PASSWORD");
  if (const std::optional<CatalogToken> parsed = ParseCatalogToken(token)) {
    const Result<User> user = co_await FindHttpUser(op.WithDeadline(runtime_.Now() + kLoginStepTimeout), parsed->user);
    if (user.ok() && IsValidCatalogToken(*parsed, *user, decoy_seed_, ToMillis(runtime_.clock.Wall()))) {
      login.user = parsed->user;
      Succeed(login);
      co_return parsed->user;
    }
    login.unchecked = !user.ok();
    if (login.unchecked) failure = user.status().As(StatusCode::kUnavailable);
  }
  co_await Fail(std::move(op), login, failure);
  co_return failure;
}

Task<Status> Authenticator::CheckToken(OpContext op, std::string listener, ClientSession& session, std::string token) {
  Login login;
  login.mechanism = "HTTP-Bearer";
  login.listener = std::move(listener);
  login.host = session.host;
  const Status checked =
      co_await AcceptToken(op.WithDeadline(runtime_.Now() + kLoginStepTimeout), login, std::move(token));
  if (checked.ok()) {
    Admit(session, login);
    co_return OkStatus();
  }
  co_await Fail(op, login, checked);
  co_return checked.As(login.unchecked ? StatusCode::kUnavailable : StatusCode::kPermissionDenied);
}

// A refusal is sent as Kafka's error, not as the challenge of RFC 7628, which would hide the reason from most clients.
Task<Result<std::string>> Authenticator::StepBearer(OpContext op, Login& login, Buffer token) {
  LS_CO_ASSIGN(const oauth::BearerMessage message, oauth::ParseBearerMessage(token.text()));
  LS_CO_TRY(co_await AcceptToken(op, login, message.token));
  if (!message.authorization_id.empty() && message.authorization_id != login.user) {
    co_return InvalidArgument("the authorization ID must equal the token's principal");
  }
  login.complete = true;
  co_return std::string();
}

Task<Status> Authenticator::AcceptToken(OpContext op, Login& login, std::string token) {
  Result<oauth::VerifiedToken> verified = co_await tokens_.Verify(op, login.listener, login.host, std::move(token));
  login.unchecked = verified.status().code() == StatusCode::kUnavailable;
  LS_CO_ASSIGN(login.token, std::move(verified));
  login.token_checked = runtime_.Now();
  LS_CO_TRY(CheckUserName(login.token->subject));
  login.user = login.token->subject;
  // Whoever can choose a name at the provider must not inherit the rights of these.
  if (login.user == "ANONYMOUS") co_return PermissionDenied("a token cannot name the principal ANONYMOUS");
  if (settings_.Bool("sasl.oauthbearer.allow.stored.users", login.listener)) co_return OkStatus();
  const Result<User> stored = co_await users_.Get(op, login.user);
  login.unchecked = !stored.ok();
  LS_CO_TRY(stored.status());
  const auto configured = jaas_users_.lower_bound(std::make_tuple(login.user, "", ""));
  const bool in_jaas = configured != jaas_users_.end() && std::get<0>(configured->first) == login.user;
  if (stored->credentials.empty() && !in_jaas) co_return OkStatus();
  co_return PermissionDenied("the token names a user with a password; see sasl.oauthbearer.allow.stored.users");
}

// RFC 4616: the authorization ID, the user name and the password, separated by NUL.
Task<Result<std::string>> Authenticator::StepPlain(OpContext op, Login& login, Buffer token) {
  const std::string_view text = token.text();
  if (std::ranges::count(text, '\0') != 2) co_return InvalidArgument("malformed PLAIN message");
  const std::size_t first = text.find('\0');
  const std::size_t second = text.rfind('\0');
  const std::string name(text.substr(first + 1, second - first - 1));
  const std::string_view password = text.substr(second + 1);
  if (name.empty() || password.empty()) co_return InvalidArgument("user name and password are required");
  if (first != 0 && text.substr(0, first) != name) {
    co_return InvalidArgument("the authorization ID must equal the user name");
  }
  LS_CO_ASSIGN(const ScramCredential credential, co_await FindCredential(op, login, name));
  const Result<FairQueue::Turn> turn = co_await hashing_.Acquire(op, login.host);
  login.unchecked = !turn.ok();
  if (turn.status().code() == StatusCode::kDeadlineExceeded) hashing_limit_.Reached(login.host);
  LS_CO_TRY(turn.status());
  Task<bool> hashing = RunBlocking(runtime_, [&credential, password] { return credential.MatchesPassword(password); });
  login.complete = co_await hashing;
  if (!login.complete) co_return InvalidCredentials();
  co_return std::string();
}

Task<Result<std::string>> Authenticator::StepScram(OpContext op, Login& login, Buffer token) {
  if (login.scram) {
    Result<std::string> reply = login.scram->Finish(token.text());
    login.complete = reply.ok();
    co_return reply;
  }
  if (token.size() > kMaxScramFirstBytes) co_return InvalidArgument("the first SCRAM message is longer than 4 KiB");
  LS_CO_ASSIGN(ScramExchange exchange, ScramExchange::Begin(token.text()));
  LS_CO_ASSIGN(ScramCredential credential, co_await FindCredential(op, login, exchange.user()));
  std::string challenge = exchange.Challenge(std::move(credential), Base64Encode(AsBytes(SecureRandomBytes(24))));
  login.scram = std::move(exchange);
  co_return challenge;
}

// Returns a decoy if the user has no credential for the mechanism. PLAIN can use either credential.
Task<Result<ScramCredential>> Authenticator::FindCredential(OpContext op, Login& login, std::string name) {
  const Result<User> user = co_await users_.Get(op, name);
  login.unchecked = !user.ok();
  LS_CO_TRY(user.status());
  if (!user->credentials.empty()) login.user = name;
  login.user_created_ms = user->created_ms;
  const std::optional<ScramMechanism> wanted = ParseScramName(login.mechanism);
  const auto found = wanted ? user->credentials.find(*wanted) : user->credentials.begin();
  if (found != user->credentials.end()) co_return found->second;
  const auto configured = jaas_users_.find(std::make_tuple(name, login.listener, login.mechanism));
  // A revoked credential had overridden the configured password, which must not come back.
  if (configured != jaas_users_.end() && !user->one_password) {
    login.user = name;
    login.stored = false;
    co_return configured->second;
  }
  co_return ScramCredential::Decoy(wanted.value_or(ScramMechanism::kSha256), decoy_seed_ + name);
}

void Authenticator::Collect(MetricSink& sink) const {
  for (const auto& [result, count] : {std::pair("success", successes_.load()), std::pair("failure", failures_.load()),
                                      std::pair("error", errors_.load())}) {
    sink.Counter("lakestream_gateway_authentications_total", "SASL logins; error means that they could not be checked.",
                 static_cast<double>(count), {{"result", result}});
  }
}

}  // namespace lakestream::server

#include <functional>
#include <map>
#include <set>

#include "base/logging.h"
#include "kafka/protocol/messages/alter_user_scram_credentials.h"
#include "kafka/protocol/messages/describe_user_scram_credentials.h"
#include "server/core/router.h"
#include "server/security/admin_apis.h"
#include "server/security/user_store.h"

namespace lakestream::server {
namespace {

namespace protocol = kafka::protocol;
using protocol::ErrorCode;

constexpr std::size_t kMaxSaltBytes = 1024;

void DescribeUser(const User& user, protocol::DescribeUserScramCredentialsResponse& response) {
  auto& result = response.results.emplace_back();
  result.user = user.name;
  if (user.credentials.empty()) SetSecurityError(result, NotFound("the user does not exist"));
  for (const auto& [mechanism, credential] : user.credentials) {
    result.credential_infos.push_back({static_cast<std::int8_t>(mechanism), credential.iterations});
  }
}

Task<protocol::DescribeUserScramCredentialsResponse> DescribeUsers(
    Runtime* runtime, const UserStore* users, RequestContext& context,
    protocol::DescribeUserScramCredentialsRequest request) {
  protocol::DescribeUserScramCredentialsResponse response;
  if (!context.AllowedOnCluster(AclOperation::kDescribe)) {
    response.error_code = ErrorCode::kClusterAuthorizationFailed;
    co_return response;
  }
  const OpContext op = SecurityAdminOp(*runtime, context);
  if (!request.users || request.users->empty()) {
    const Result<std::vector<User>> all = co_await users->List(op);
    SetSecurityError(response, all.status());
    if (!all.ok()) co_return response;
    context.ChargeWork(kScannedRecordWork, all->size());
    for (const User& user : *all) DescribeUser(user, response);
    co_return response;
  }
  if (request.users->size() > kMaxSecurityEntries) {
    response.error_code = ErrorCode::kPolicyViolation;
    co_return response;
  }
  std::map<std::string, int> mentions;
  for (const auto& user : *request.users) ++mentions[user.name];
  context.ChargeWork(kLookupWork, mentions.size());
  for (const auto& mention : mentions) {
    if (mention.second > 1) {
      response.results.push_back({mention.first, ErrorCode::kDuplicateResource, "the user is listed twice", {}});
      continue;
    }
    const Result<User> user = co_await users->Get(op, mention.first);
    if (user.ok()) {
      DescribeUser(*user, response);
    } else {
      response.results.emplace_back().user = mention.first;
      SetSecurityError(response.results.back(), user.status());
    }
  }
  co_return response;
}

// All changes to one user in a request. They succeed or fail together.
struct UserChange {
  protocol::AlterUserScramCredentialsResponse::AlterUserScramCredentialsResult result;
  std::map<ScramMechanism, std::optional<ScramCredential>> credentials;  // nullopt deletes
  // What ApplyTo has done to the other credential, if the request names only one.
  bool other_revoked = false;
  bool other_remains = false;
  bool deletion_may_follow = false;  // of the other credential, although the user's record is gone

  ScramMechanism other() const {
    return credentials.contains(ScramMechanism::kSha256) ? ScramMechanism::kSha512 : ScramMechanism::kSha256;
  }

  bool failed() const { return result.error_code != ErrorCode::kNone; }
  void Fail(ErrorCode code, std::string_view message) {
    result.error_code = code;
    result.error_message = message;
  }

  void Delete(const std::string& name, ScramMechanism mechanism) {
    if (failed()) return;
    if (const Status valid = CheckUserName(name); !valid.ok()) {
      Fail(ErrorCode::kUnacceptableCredential, valid.message());
    } else if (mechanism != ScramMechanism::kSha256 && mechanism != ScramMechanism::kSha512) {
      Fail(ErrorCode::kUnsupportedSaslMechanism, "unknown SCRAM mechanism");
    } else if (!credentials.try_emplace(mechanism).second) {
      Fail(ErrorCode::kDuplicateResource, "a credential cannot be altered twice in one request");
    }
  }

  void Upsert(const protocol::AlterUserScramCredentialsRequest::ScramCredentialUpsertion& wire) {
    const ScramMechanism mechanism{wire.mechanism};
    Delete(wire.name, mechanism);
    if (failed()) return;
    if (wire.iterations < kMinScramIterations || wire.iterations > kMaxScramIterations) {
      Fail(ErrorCode::kUnacceptableCredential, "iterations must be between 4096 and 16384");
    } else if (wire.salt.empty() || wire.salted_password.empty() || wire.salt.size() > kMaxSaltBytes ||
               wire.salted_password.size() > kMaxSaltBytes) {
      Fail(ErrorCode::kUnacceptableCredential, "salt and salted password must be 1 to 1,024 bytes");
    } else {
      credentials[mechanism] = ScramCredential::FromSaltedPassword(
          mechanism, wire.iterations, std::string(wire.salt.text()), wire.salted_password.text());
    }
  }

  void Log(const RequestContext& context, bool in_doubt) const {
    for (const auto& [mechanism, credential] : credentials) {
      LogAdminChange(context, {credential ? "set_credential" : "delete_credential", "User", result.user, in_doubt},
                     {{"mechanism", ScramName(mechanism)}});
    }
    if (other_revoked) {
      LogAdminChange(context, {"delete_credential", "User", result.user, in_doubt},
                     {{"mechanism", ScramName(other())}, {"reason", "made_together"}});
    }
    if (other_remains) {
      const Status line = AlreadyExists("the user's other credential remains, and its password still works");
      LogMessage(LogLevel::kWarning, line.With("user", result.user).With("mechanism", ScramName(other())).message());
    }
  }

  Status ApplyTo(User& user) {
    const bool names_one = credentials.size() == 1;
    other_revoked = names_one && user.one_password && user.credentials.size() == 2;
    if (other_revoked) user.credentials.erase(other());
    for (const auto& [mechanism, credential] : credentials) {
      if (credential) {
        user.credentials[mechanism] = *credential;
      } else if (user.credentials.erase(mechanism) == 0 && !user.one_password) {
        return NotFound("the credential does not exist");
      }
    }
    other_remains = names_one && user.credentials.contains(other());
    deletion_may_follow = names_one && user.one_password && user.credentials.empty();
    if (user.credentials.size() == 2) user.one_password = !names_one;
    return OkStatus();
  }

  // A script may delete a user's two credentials in two requests, of which the first has deleted both.
  Task<Status> Store(const UserStore& users, OpContext op) {
    Task<Status> update = users.Update(op, result.user, std::bind_front(&UserChange::ApplyTo, this));
    Status stored = co_await update;
    if (stored.ok() && deletion_may_follow) (void)co_await users.NoteRevoked(op, result.user, other());
    if (stored.code() == StatusCode::kNotFound && credentials.size() == 1) {
      stored = co_await users.TakeRevoked(op, result.user, credentials.begin()->first);
    }
    co_return stored;
  }
};

Task<protocol::AlterUserScramCredentialsResponse> AlterUsers(Runtime* runtime, const UserStore* users,
                                                             RequestContext& context,
                                                             protocol::AlterUserScramCredentialsRequest request) {
  protocol::AlterUserScramCredentialsResponse response;
  const bool allowed = context.AllowedOnCluster(AclOperation::kAlter);
  if (!allowed || request.deletions.size() + request.upsertions.size() > kMaxSecurityEntries) {
    const ErrorCode code = allowed ? ErrorCode::kPolicyViolation : ErrorCode::kClusterAuthorizationFailed;
    std::set<std::string_view> names;
    for (const auto& wire : request.deletions) names.insert(wire.name);
    for (const auto& wire : request.upsertions) names.insert(wire.name);
    for (const std::string_view name : names) response.results.push_back({std::string(name), code, {}});
    co_return response;
  }
  std::map<std::string, UserChange> changes;
  for (const auto& wire : request.deletions) changes[wire.name].Delete(wire.name, ScramMechanism{wire.mechanism});
  for (const auto& wire : request.upsertions) changes[wire.name].Upsert(wire);
  const OpContext op = SecurityAdminOp(*runtime, context);
  for (auto& entry : changes) {
    UserChange& change = entry.second;
    change.result.user = entry.first;
    if (!change.failed()) {
      const Status stored = co_await change.Store(*users, op);
      SetSecurityError(change.result, stored);
      if (MayBeStored(stored)) change.Log(context, !stored.ok());
    }
    response.results.push_back(std::move(change.result));
  }
  co_return response;
}

}  // namespace

void RegisterUserApis(Router& router, Runtime& runtime, const UserStore& users) {
  router.Add<protocol::DescribeUserScramCredentialsRequest>(std::bind_front(DescribeUsers, &runtime, &users));
  router.Add<protocol::AlterUserScramCredentialsRequest>(std::bind_front(AlterUsers, &runtime, &users));
}

}  // namespace lakestream::server

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"
#include "server/security/scram.h"

namespace lakestream::server {

/// A user exists while it has a credential.
struct User {
  std::string name;
  std::map<ScramMechanism, ScramCredential> credentials;
  /// Set by Get. It tells a user from an earlier one of the same name.
  std::int64_t created_ms = 0;
  /// Set by Update if the stored record cannot be decoded. The user then has no credentials.
  bool damaged = false;
  /// The credentials were made together, and so stand for one password. If one is missing, a change has revoked it.
  bool one_password = false;
};

/// Errors: kInvalidArgument unless the name is 1 to 1,024 bytes of UTF-8 without control characters.
Status CheckUserName(std::string_view name);

std::string EncodeUser(const User& user);
/// Errors: kCorrupt; kUnimplemented for a newer format. They never quote the value.
Result<User> DecodeUser(std::string_view value, std::string_view key);

/// The users in the metadata store. Nothing is cached, so a change applies to the next login on every gateway.
/// Thread safety: any thread.
class UserStore {
 public:
  UserStore(Runtime& runtime, MetadataStore& metadata) : runtime_(runtime), metadata_(metadata) {}

  /// An unknown user is returned without credentials.
  Task<Result<User>> Get(OpContext op, std::string name) const;
  /// Sorted by name.
  Task<Result<std::vector<User>>> List(OpContext op) const;
  /// Changes a user's credentials in one atomic step. `edit` runs on the blocking pool, and again after a conflict.
  /// If it fails, nothing changes. Otherwise a damaged record is replaced.
  Task<Status> Update(OpContext op, const std::string& name, std::function<Status(User&)> edit) const;

  /// Remembers that a user's last credential was deleted along with the one that a client named. Only the latest
  /// 1,000 are kept.
  Task<Status> NoteRevoked(OpContext op, const std::string& name, ScramMechanism mechanism) const;
  /// Forgets such a note. Errors: kNotFound if there is none.
  Task<Status> TakeRevoked(OpContext op, const std::string& name, ScramMechanism mechanism) const;

 private:
  Runtime& runtime_;
  MetadataStore& metadata_;
};

}  // namespace lakestream::server

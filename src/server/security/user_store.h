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

 private:
  Runtime& runtime_;
  MetadataStore& metadata_;
};

}  // namespace lakestream::server

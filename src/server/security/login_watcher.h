#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "server/core/connections.h"
#include "server/core/service.h"
#include "server/security/user_store.h"

namespace lakestream::server {

/// Closes the connections of users that have been deleted. Thread safety: any thread.
class LoginWatcher {
 public:
  LoginWatcher(GatewayContext& gateway, const UserStore& users, Connections& connections);

  /// Records a successful login. `created_ms` is that of the user whose credential was checked.
  void Add(std::uint64_t connection, std::string user, std::int64_t created_ms);
  /// Polls the users that are logged in, until `op` is cancelled.
  Task<void> Watch(OpContext op);

 private:
  struct Account {
    std::string user;
    std::int64_t created_ms = 0;
    friend auto operator<=>(const Account&, const Account&) = default;
  };

  /// Forgets closed connections.
  void Prune() LS_REQUIRES(mutex_);
  std::map<Account, std::vector<std::uint64_t>> OpenLogins();
  Task<void> RevokeDeletedUsers(OpContext op);

  Runtime& runtime_;
  const UserStore& users_;
  Connections& connections_;
  const Duration interval_;
  Mutex mutex_;
  std::map<std::uint64_t, Account> logins_ LS_GUARDED_BY(mutex_);  // by connection
  std::size_t prune_at_ LS_GUARDED_BY(mutex_) = 0;
};

}  // namespace lakestream::server

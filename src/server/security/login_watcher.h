#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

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

  /// Forgets closed connections. Requires: mutex_ is held.
  void Prune();
  std::map<Account, std::vector<std::uint64_t>> OpenLogins();

  Runtime& runtime_;
  const UserStore& users_;
  Connections& connections_;
  const Duration interval_;
  std::mutex mutex_;
  std::map<std::uint64_t, Account> logins_;  // by connection; guarded by mutex_
  std::size_t prune_at_ = 0;                 // guarded by mutex_
};

}  // namespace lakestream::server

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/time.h"

namespace lakestream::server::txn {

/// An EndTxn of the older protocol does not say which transaction it ends, and a delayed one would end the next
/// (KAFKA-17754). This decides by the request's connection whether it is for the open one
/// (docs/adr/0042-transactions.md). Thread safety: any thread.
class EndGuard {
 public:
  struct Sender {
    std::uint64_t connection = 0;                               ///< later connections have greater IDs
    std::int16_t version = 0;                                   ///< of the request
    std::optional<MonotonicTime> introduced_at = std::nullopt;  ///< as in ClientSession
  };

  /// The connection has added to the open transaction `number` of the ID with this digest.
  void OnEnlisted(const std::string& digest, std::int64_t number, std::uint64_t connection, MonotonicTime now);
  bool Admits(const std::string& digest, std::int64_t number, const Sender& sender) const;
  /// Returns whether to close the connection, because only a new one can be admitted.
  bool OnRefused(const std::string& digest, std::int64_t number, const Sender& sender, MonotonicTime now);
  void OnEnded(const std::string& digest, std::int64_t number);

 private:
  /// What this gateway knows of an open transaction.
  struct Open {
    std::int64_t number = 0;
    MonotonicTime since;  ///< it was open by then
    std::optional<std::uint64_t> enlister = std::nullopt;
    std::optional<std::uint64_t> refused = std::nullopt;  ///< the last connection that was
    int refusals = 0;                                     ///< of that connection

    bool Supersedes(const Sender& sender) const { return enlister && sender.connection < *enlister; }
  };

  Open& Note(const std::string& digest, std::int64_t number, MonotonicTime now) LS_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::map<std::string, Open, std::less<>> open_ LS_GUARDED_BY(mutex_);  ///< by digest; losing one costs a retry
};

}  // namespace lakestream::server::txn

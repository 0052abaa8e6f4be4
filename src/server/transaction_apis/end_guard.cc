#include "server/transaction_apis/end_guard.h"

#include <cstddef>

namespace lakestream::server::txn {
namespace {

constexpr std::size_t kMaxGuardedTransactions = 100'000;
// A superseded connection is almost always abandoned. If it persists, its client has several, as Flink has.
constexpr int kMaxRefusalsOfSuperseded = 3;

// kafkajs never repeats an EndTxn, so it leaves no delayed copy, and any error ends its producer. librdkafka sends the
// same versions, but introduces itself.
bool MayNotRetry(const EndGuard::Sender& sender) { return sender.version <= 1 && !sender.introduced_at; }

}  // namespace

EndGuard::Open& EndGuard::Note(const std::string& digest, std::int64_t number, MonotonicTime now) {
  const auto found = open_.find(digest);
  if (found != open_.end() && found->second.number == number) return found->second;
  if (open_.size() >= kMaxGuardedTransactions) open_.clear();
  return open_[digest] = Open{number, now};
}

void EndGuard::OnEnlisted(const std::string& digest, std::int64_t number, std::uint64_t connection, MonotonicTime now) {
  const MutexLock lock(mutex_);
  Note(digest, number, now).enlister = connection;
}

bool EndGuard::Admits(const std::string& digest, std::int64_t number, const Sender& sender) const {
  const MutexLock lock(mutex_);
  const auto found = open_.find(digest);
  if (found == open_.end() || found->second.number != number) return MayNotRetry(sender);
  const Open& open = found->second;
  if (open.enlister == sender.connection) return true;
  // The client sent this request after the response to its introduction, and so after the transaction had begun.
  if (sender.introduced_at && *sender.introduced_at > open.since) return true;
  if (sender.introduced_at || open.Supersedes(sender)) return false;
  // Without such proof, a request counts as live when it is repeated after a refusal.
  return MayNotRetry(sender) || open.refused == sender.connection;
}

bool EndGuard::OnRefused(const std::string& digest, std::int64_t number, const Sender& sender, MonotonicTime now) {
  const MutexLock lock(mutex_);
  Open& open = Note(digest, number, now);
  open.refusals = open.refused == sender.connection ? open.refusals + 1 : 1;
  open.refused = sender.connection;
  return open.Supersedes(sender) ? open.refusals >= kMaxRefusalsOfSuperseded : sender.introduced_at.has_value();
}

void EndGuard::OnEnded(const std::string& digest, std::int64_t number) {
  const MutexLock lock(mutex_);
  const auto found = open_.find(digest);
  if (found != open_.end() && found->second.number == number) open_.erase(found);
}

}  // namespace lakestream::server::txn

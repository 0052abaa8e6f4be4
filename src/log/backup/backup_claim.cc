#include "log/backup/backup_claim.h"

#include <cstdlib>
#include <string>
#include <utility>

#include "base/try.h"
#include "format/backup_pins.h"

namespace lakestream {
namespace {

/// No pin has this name. Every release leaves the keys of names that begin with "auto" out when it looks for changes.
constexpr std::string_view kBackupClaimName = "autoclaim";
constexpr Duration kBackupClaimTimeout = std::chrono::seconds(30);

}  // namespace

Task<Result<bool>> BackupClaim::Acquire(OpContext context, Duration interval) {
  context = context.WithDeadline(runtime_.Now() + kBackupClaimTimeout);
  const Partition partition = Partition::Named(kPinPartition);
  const std::string key = PinLivenessKey(kBackupClaimName);
  LS_CO_ASSIGN(const ReadAnswer held, co_await meta_.Get(context, partition, key));
  if (held) {
    // A claim from the future, by a wrong clock, must not last longer for that.
    const std::int64_t age_ms = std::abs(ToMillis(runtime_.clock.Wall()) - held->created_ms);
    if (age_ms < kMaxBackupWaitIntervals * ToMillis(interval)) co_return false;
    WriteGuard unchanged;
    unchanged.delete_version = held->version;
    const Status deleted = co_await meta_.Delete(context, partition, key, unchanged);
    if (deleted.code() != StatusCode::kPreconditionFailed) LS_CO_TRY(deleted);
  }
  LS_CO_ASSIGN(session_, co_await sessions_.OpenSession(context, kBackupClaimTimeout));
  const Result<WriteAnswer> made = co_await meta_.CreateEphemeral(context, partition, key, Buffer(), session_);
  if (made.status().code() == StatusCode::kAlreadyExists) co_return false;
  LS_CO_TRY(made.status());
  co_return true;
}

Task<void> BackupClaim::Release() {
  const std::shared_ptr<MetadataSession> session = std::exchange(session_, nullptr);
  if (session == nullptr) co_return;
  (void)co_await session->Close(OpContext().WithDeadline(runtime_.Now() + kBackupClaimTimeout));
}

}  // namespace lakestream

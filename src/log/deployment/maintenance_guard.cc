#include "log/deployment/maintenance_guard.h"

#include <utility>

#include "base/try.h"
#include "format/catalog_records.h"
#include "log/deployment/record_store.h"
#include "log/deployment/store_match.h"

namespace lakestream {

Task<Status> MaintenanceGuard::Permit(OpContext context, std::optional<LogId> trimmed) {
  LS_CO_TRY(CheckMaintenance(opened_));
  // Nothing is cached, so that turning maintenance off stops running processes at their next step.
  LS_CO_ASSIGN(const VersionedRecord current, co_await RereadDeploymentRecord(meta_, context));
  LS_CO_TRY(CheckMaintenance(current.record));
  if (current.record.epoch != opened_.epoch) {
    co_return Fenced("the deployment was corrected or restored; start this process again");
  }
  if (current.record.adopted && !current.record.takeover_confirmed) {
    // Release 0.7.0 took over without evidence, and never applied retention to Ursa's logs.
    LS_CO_TRY(co_await CheckStoresOnce(context));
    if (trimmed) LS_CO_TRY(co_await CheckLogIsOwn(context, *trimmed));
  }
  co_return co_await CheckUrsaCompactorStopped(meta_, context);
}

Task<Status> MaintenanceGuard::CheckStoresOnce(OpContext context) {
  std::optional<Status> known;
  {
    const MutexLock lock(mutex_);
    known = stores_match_;
  }
  if (known) co_return *known;
  // A large catalog takes longer than one step may.
  Status verdict = (co_await CheckStoresMatch(meta_, roots_, OpContext().WithCancel(context.cancel))).status();
  if (verdict.code() != StatusCode::kPreconditionFailed) LS_CO_TRY(verdict);
  if (!verdict.ok()) {
    // Not precondition_failed, which a conditional write's caller would take for a lost race.
    verdict = PermissionDenied(
                  "nothing is deleted, because the deployment was adopted with stores that do not belong together; "
                  "\"lakestream doctor\" says how to correct it")
                  .With("cause", verdict.message());
  }
  const MutexLock lock(mutex_);
  stores_match_ = verdict;
  co_return verdict;
}

Task<Status> MaintenanceGuard::CheckLogIsOwn(OpContext context, LogId log) {
  const std::string key = LogRegistrationKey(log);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta_.Get(std::move(context), Partition::OfKey(key), key));
  if (!stored) co_return OkStatus();
  LS_CO_ASSIGN(const LogRegistrationRecord registered, DecodeLogRegistration(stored->value.text(), key));
  if (IsOwnMappingName(registered.key.value_or(""))) co_return OkStatus();
  co_return PermissionDenied(
      "Ursa's streams are not trimmed until you repeat \"lakestream adopt --maintenance on\", which shows what "
      "retention will delete");
}

}  // namespace lakestream

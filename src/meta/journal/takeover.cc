#include "meta/journal/takeover.h"

#include <optional>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "meta/journal/replayer.h"
#include "meta/journal/snapshots.h"

namespace lakestream {
namespace {

constexpr int kMaxTakeoverRounds = 50;
constexpr Duration kStandbyInterval = std::chrono::seconds(1);
constexpr int kProbesBeforeClaim = 2;
constexpr Duration kQuietAfterRefusal = std::chrono::minutes(1);

Status HeldElsewhere(const JournalHolder& holder, const JournalHolder& self) {
  if (!self.address.empty()) {
    const Status held = PreconditionFailed(
        "another machine holds this deployment; stop it, wait for it with --standby, or replace it with --takeover");
    const Status named = held.With("holder", holder.name);
    return holder.address.empty() ? named : named.With("address", holder.address);
  }
  if (holder.address.empty()) {
    return PreconditionFailed("another machine holds this deployment; run this there, or wait until it has finished")
        .With("holder", holder.name);
  }
  return PreconditionFailed(
             "a gateway on another machine holds this deployment; run this there, or use its Kafka admin API; if it "
             "is gone, start it again, or set LAKESTREAM_JOURNAL_TAKEOVER=true")
      .With("holder", holder.name)
      .With("address", holder.address);
}

}  // namespace

Task<Status> TakeOver(Journal& journal, WorkingCopy& copy, OpContext context, JournalHolder self, bool force) {
  LS_CO_TRY(co_await journal.CheckConditionalWrites(context));
  Replayer replayer(journal, copy);
  std::optional<std::int64_t> claimed;
  for (int round = 0; round < kMaxTakeoverRounds; ++round) {
    LS_CO_TRY(co_await replayer.Refresh(context, false));
    LS_CO_ASSIGN(const JournalHead head, co_await copy.Head(context));
    if (!head.released && claimed != head.term) {
      // A claim deposes a gateway that is merely slow, which a command must not risk.
      const bool spared = self.address.empty() && !head.holder.address.empty();
      if (!force && (claimed || spared)) co_return HeldElsewhere(head.holder, self);
      const JournalClaim claim = force ? JournalClaim::kForced : JournalClaim::kIfDead;
      LS_CO_TRY(co_await journal.Claim(context, head.term, claim));
      claimed = head.term;
      LS_CO_TRY(co_await SleepFor(journal.runtime(), context, kClaimWait));
      continue;
    }
    JournalEntry fence = NextFence(head, self);
    const Buffer bytes = SealJournalEntry(fence);
    LS_CO_ASSIGN(const Buffer stored, co_await journal.Offer(context, fence.head.number, bytes));
    if (stored != bytes) continue;
    // The slot may have been free because its entry was deleted. Only entries below the newest snapshot ever are.
    LS_CO_ASSIGN(const std::vector<JournalSnapshot> snapshots, co_await ListSnapshots(journal, context));
    if (snapshots.empty() || snapshots.back().number < fence.head.number) {
      co_return co_await copy.Apply(context, std::make_shared<const JournalEntry>(std::move(fence)));
    }
    LS_CO_TRY(co_await replayer.Load(context));
  }
  co_return Unavailable("other machines keep writing to this deployment; stop them and try again");
}

Task<Status> AwaitVacancy(Journal& journal, WorkingCopy& copy, OpContext context, HolderProbe probe, bool refused) {
  Runtime& runtime = journal.runtime();
  Replayer replayer(journal, copy);
  MonotonicTime quiet_until = runtime.Now() + (refused ? kQuietAfterRefusal : Duration::zero());
  bool failing = false;
  for (int silent = 0;;) {
    const Status refreshed = co_await replayer.Refresh(context, true);
    if (!refreshed.ok() && refreshed.code() != StatusCode::kUnavailable) co_return refreshed;
    if (!refreshed.ok() && !failing) LogMessage(LogLevel::kWarning, "the standby cannot read the journal", refreshed);
    failing = !refreshed.ok();
    LS_CO_ASSIGN(const JournalHead head, co_await copy.Head(context));
    if (!failing && head.released) co_return OkStatus();
    LS_CO_ASSIGN(const bool responds, co_await probe(head.holder.address));
    silent = responds ? 0 : silent + 1;
    if (responds) quiet_until = runtime.Now();
    if (!failing && silent >= kProbesBeforeClaim && runtime.Now() >= quiet_until) co_return OkStatus();
    LS_CO_TRY(co_await SleepFor(runtime, context, kStandbyInterval));
  }
}

}  // namespace lakestream

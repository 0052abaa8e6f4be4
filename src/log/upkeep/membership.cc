#include "log/upkeep/membership.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <optional>
#include <string_view>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "format/log_records.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

constexpr std::string_view kMemberPrefix = "/lakestream/maintenance/";
constexpr Duration kMemberSessionTimeout = std::chrono::seconds(15);
constexpr Duration kMemberCallTimeout = std::chrono::seconds(3);
constexpr std::int64_t kMinMemberPollMs = 100;
constexpr std::int64_t kMaxMemberPollMs = 5000;
/// On an embedded store a stopped process keeps its session, so a record must also be renewed to count.
constexpr Duration kRenewMemberEvery = std::chrono::minutes(1);
constexpr Duration kMemberExpiry = std::chrono::minutes(3);
/// After this long without a list of members, a process assumes that it is alone.
constexpr Duration kMemberListExpiry = std::chrono::minutes(1);
/// In place of a job's interval. It equals no other member's, so they leave this one out.
constexpr std::int64_t kWithdrawn = 0;

std::int64_t IntervalMillis(Duration interval) { return std::max<std::int64_t>(ToMillis(interval), 1); }

void LogShareChange(std::string_view job, std::int64_t before, std::int64_t after) {
  if (before == after) return;
  const std::string_view change = after == kWithdrawn ? "the job keeps failing; leaving its logs to other processes"
                                                      : "taking a share of the logs again";
  LogMessage(after == kWithdrawn ? LogLevel::kWarning : LogLevel::kInfo, fmt::format("{} job={}", change, job));
}

Partition MemberPartition() { return Partition::Named(kMemberPrefix); }

std::string MemberKey(std::uint64_t id, std::int64_t generation) {
  return fmt::format("{}{}-{:020}", kMemberPrefix, id, generation);
}

/// The numbers at the start of the value. Releases without sweeps write three, and later ones may add more.
std::vector<std::int64_t> MemberFields(std::string_view value) {
  std::vector<std::int64_t> fields;
  while (true) {
    const std::size_t end = std::min(value.find(' '), value.size());
    const std::optional<std::int64_t> number = ParseDecimal(value.substr(0, end));
    if (!number) return fields;
    fields.push_back(*number);
    value.remove_prefix(std::min(end + 1, value.size()));
  }
}

/// SplitMix64's output function. All releases must agree on it, or a log could fall to nobody.
std::uint64_t RendezvousWeight(std::uint64_t member, LogId log) {
  std::uint64_t x = member + static_cast<std::uint64_t>(log.value()) * 0x9e3779b97f4a7c15;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

}  // namespace

bool LogShare::Contains(LogId log) const {
  const std::uint64_t own = RendezvousWeight(self_, log);
  return std::none_of(peers_.begin(), peers_.end(),
                      [&](std::uint64_t peer) { return RendezvousWeight(peer, log) > own; });
}

bool SweepShare::Wins(std::uint16_t writer) const {
  const std::uint64_t own = RendezvousWeight(self_.id, LogId(writer));
  return std::ranges::none_of(peers_,
                              [&](const Sweeper& peer) { return RendezvousWeight(peer.id, LogId(writer)) > own; });
}

bool SweepShare::Takes(std::uint16_t writer) const {
  if (!divided_) return is_first();
  return writer == self_.writer || (std::ranges::count(peers_, writer, &Sweeper::writer) == 0 && Wins(writer));
}

Membership::Membership(Runtime& runtime, MetadataStore& meta, MetadataStore& sessions, Duration compact_every,
                       Duration retain_every, std::uint16_t writer)
    : runtime_(runtime),
      meta_(meta),
      self_{runtime.random.Below(std::numeric_limits<std::int64_t>::max()), IntervalMillis(compact_every),
            IntervalMillis(retain_every), 0, writer},
      session_(runtime, meta, sessions, kMemberSessionTimeout),
      announced_(self_),
      compaction_(compact_every),
      retention_(retain_every) {}

void Membership::NoteCompactionPass(std::int64_t succeeded, std::int64_t failed) {
  const MutexLock lock(mutex_);
  compaction_.NotePass(succeeded, failed, runtime_.Now());
}

void Membership::NoteRetentionPass(std::int64_t succeeded, std::int64_t failed) {
  const MutexLock lock(mutex_);
  retention_.NotePass(succeeded, failed, runtime_.Now());
}

Membership::Member Membership::Advertised() const {
  Member member = self_;
  member.asks_for_help = asks_for_help_;
  const MutexLock lock(mutex_);
  if (compaction_.Failing(runtime_.Now())) member.compact_ms = kWithdrawn;
  if (retention_.Failing(runtime_.Now())) member.retain_ms = kWithdrawn;
  return member;
}

Task<Status> Membership::Announce(OpContext context) {
  LS_CO_ASSIGN(const ClaimKeeper::SessionPtr session, co_await session_.Live(context));
  const Member member = Advertised();
  const bool same = member.compact_ms == announced_.compact_ms && member.retain_ms == announced_.retain_ms &&
                    member.asks_for_help == announced_.asks_for_help;
  if (same && session == announced_in_ && runtime_.Now() - announced_at_ < kRenewMemberEvery) co_return OkStatus();
  const std::string key = MemberKey(self_.id, ++generation_);
  const Buffer value = Buffer::CopyOf(fmt::format("{} {} {} {} {:d}", member.id, member.compact_ms, member.retain_ms,
                                                  member.writer, member.asks_for_help));
  const Result<WriteAnswer> created = co_await meta_.CreateEphemeral(context, MemberPartition(), key, value, session);
  if (created.status().code() == StatusCode::kFenced) session_.Forget(session);
  LS_CO_TRY(created.status());
  LogShareChange("compaction", announced_.compact_ms, member.compact_ms);
  LogShareChange("retention", announced_.retain_ms, member.retain_ms);
  announced_ = member;
  announced_in_ = session;
  announced_at_ = runtime_.Now();
  if (generation_ == 1) co_return OkStatus();
  co_return co_await meta_.DeleteRange(std::move(context), MemberPartition(), MemberKey(self_.id, 0), key);
}

Task<Status> Membership::ReadMembers(OpContext context) {
  KeyRange range;
  range.partition = MemberPartition();
  range.from = kMemberPrefix;
  range.to = range.from + "~";
  std::vector<Member> members;
  std::int64_t newest_ms = 0;
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta_, context, range)) {
    const std::vector<std::int64_t> fields = MemberFields(record.value.text());
    if (fields.size() < 3 || !record.ephemeral) continue;
    const bool sweeps = fields.size() >= 5;
    members.push_back(Member{static_cast<std::uint64_t>(fields[0]), fields[1], fields[2], record.created_ms,
                             sweeps ? fields[3] : -1, sweeps && fields[4] == 1});
    newest_ms = std::max(newest_ms, record.created_ms);
  }
  std::erase_if(members, [&](const Member& member) {
    return member.id == self_.id || newest_ms - member.renewed_ms > ToMillis(kMemberExpiry);
  });
  const MutexLock lock(mutex_);
  peers_ = std::move(members);
  read_at_ = runtime_.Now();
  co_return OkStatus();
}

Task<void> Membership::Refresh(OpContext context) {
  const Status announced = co_await Announce(context.WithDeadline(runtime_.Now() + kMemberCallTimeout));
  const Status read = co_await ReadMembers(context.WithDeadline(runtime_.Now() + kMemberCallTimeout));
  const Status& status = announced.ok() ? read : announced;
  if (!status.ok()) LogMessage(LogLevel::kDebug, "cannot refresh the list of maintenance processes", status);
}

Task<Status> Membership::Run(OpContext context) {
  const std::int64_t shortest_ms = std::min(self_.compact_ms, self_.retain_ms);
  const Duration interval = std::chrono::milliseconds(std::clamp(shortest_ms, kMinMemberPollMs, kMaxMemberPollMs));
  while (true) {
    const Status slept = co_await SleepFor(runtime_, context, interval);
    if (!slept.ok()) co_return OkStatus();
    co_await Refresh(context);
  }
}

SweepShare Membership::ShareOfSweeps() const {
  std::vector<SweepShare::Sweeper> sweepers;
  bool divided = asks_for_help_;
  const MutexLock lock(mutex_);
  for (const Member& peer : peers_) {
    if (runtime_.Now() - read_at_ >= kMemberListExpiry || peer.writer < 0 || peer.compact_ms != self_.compact_ms)
      continue;
    sweepers.push_back({peer.id, peer.writer});
    divided = divided || peer.asks_for_help;
  }
  return SweepShare({self_.id, self_.writer}, std::move(sweepers), divided);
}

LogShare Membership::ShareOf(std::int64_t Member::* interval) const {
  std::vector<std::uint64_t> ids;
  const MutexLock lock(mutex_);
  if (runtime_.Now() - read_at_ < kMemberListExpiry) {
    // A process with a longer interval would serve its share later than this one was asked to.
    for (const Member& peer : peers_) {
      if (peer.*interval == self_.*interval) ids.push_back(peer.id);
    }
  }
  return LogShare(self_.id, std::move(ids));
}

}  // namespace lakestream

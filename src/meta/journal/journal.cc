#include "meta/journal/journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "objstore/iterator.h"
#include "runtime/backoff.h"

namespace lakestream {
namespace {

constexpr std::string_view kEntryPrefix = "journal/";
constexpr std::string_view kForcedClaim = "forced\n";
constexpr std::string_view kDrainClaim = "drain\n";
constexpr std::string_view kIfDeadClaim = "if-dead\n";
constexpr Duration kOfferTimeout = std::chrono::seconds(30);
constexpr Backoff kOfferBackoff = {std::chrono::milliseconds(50), std::chrono::seconds(2)};
/// A history begins at the time in nanoseconds, which grows far faster than any journal's numbers.
constexpr std::int64_t kNumbersPerMilli = 1'000'000;

std::string ClaimKey(std::int64_t term) { return fmt::format("claims/{:020}", term); }

bool IsWorthRepeating(const Status& status) {
  const StatusCode code = status.code();
  return code == StatusCode::kUnavailable || code == StatusCode::kIndeterminate || code == StatusCode::kNotFound;
}

}  // namespace

Journal::Journal(Runtime& runtime, std::unique_ptr<ObjectStore> backend, const RemoteStoreOptions& options)
    : runtime_(runtime), backend_(std::move(backend)), remote_(runtime, *backend_, options) {}

std::string Journal::EntryKey(std::int64_t number) { return fmt::format("{}{:020}", kEntryPrefix, number); }

Task<Result<JournalEntry>> Journal::ReadOrigin(OpContext context, bool create) {
  Result<JournalEntry> origin = co_await Read(context, 0);
  if (origin.status().code() == StatusCode::kNotFound) {
    LS_CO_ASSIGN(const std::vector<ListedEntry> entries, co_await List(context, -1, 0));
    if (!entries.empty() && entries.front().number > 0) {
      co_return Corrupt("the journal has lost its first entry; check the bucket's lifecycle rules")
          .With("object", EntryKey(0));
    }
    if (entries.empty() && !create) co_return NotFound("the bucket holds no journal");
    if (entries.empty()) LS_CO_TRY(co_await CreateOrigin(context));
    origin = co_await Read(context, 0);
  }
  const MutexLock lock(mutex_);
  if (origin.ok()) origin_ = *origin;
  co_return origin;
}

JournalEntry Journal::NewOrigin(std::optional<std::int64_t> highest) {
  JournalHolder nobody;
  nobody.id = runtime_.random.Uuid();
  if (highest) {
    const std::int64_t now = ToMillis(runtime_.clock.Wall()) * kNumbersPerMilli;
    nobody.name = std::to_string(std::max(now, *highest + 2 * kHistoryGap));
  }
  JournalEntry origin = NextFence(JournalHead(), nobody);
  origin.head.released = true;
  return origin;
}

Task<Status> Journal::CreateOrigin(OpContext context) {
  // The holder of a journal that was emptied may have completed a snapshot since.
  LS_CO_ASSIGN(const ListPage snapshots, co_await remote_.List(context, std::string(kSnapshotPrefix), "", 1));
  JournalEntry origin = NewOrigin(snapshots.objects.empty() ? std::nullopt : std::optional<std::int64_t>(0));
  co_return (co_await Offer(std::move(context), 0, SealJournalEntry(origin))).status();
}

Task<Status> Journal::ReplaceOrigin(OpContext context, std::int64_t highest) {
  JournalEntry origin = NewOrigin(highest);
  const BufferChain bytes(SealJournalEntry(origin));
  const Status put = co_await remote_.Put(std::move(context), EntryKey(0), bytes, PutMode::kOverwrite);
  // Either way the journal holds no deployment, and the caller may begin again.
  co_return put.code() == StatusCode::kIndeterminate ? put.As(StatusCode::kUnavailable) : put;
}

Task<Status> Journal::VerifyOrigin(OpContext context) {
  LS_CO_ASSIGN(const JournalEntry origin, co_await Read(std::move(context), 0));
  const MutexLock lock(mutex_);
  if (!origin_) origin_ = origin;
  if (origin_->head.hash == origin.head.hash) co_return OkStatus();
  co_return Fenced("a restore has replaced the deployment's journal; start this process again");
}

Task<Status> Journal::RewriteOrigin(OpContext context) {
  const Status found = co_await VerifyOrigin(context);
  // Never an overwrite or a deletion, which could arrive after a restore.
  if (found.code() != StatusCode::kNotFound) co_return found;
  JournalEntry origin;
  {
    const MutexLock lock(mutex_);
    if (!origin_) co_return found;
    origin = *origin_;
  }
  co_return (co_await Offer(std::move(context), 0, SealJournalEntry(origin))).status();
}

std::optional<JournalHead> Journal::BaseHead() const {
  const MutexLock lock(mutex_);
  if (!origin_ || origin_->head.holder.name.empty()) return std::nullopt;
  JournalHead head = origin_->head;
  head.number = LeadingNumber(head.holder.name, head.number);
  head.term = head.number;
  head.holder.name = "a restore";
  // So the first holder waits, as for a claim, until the leases of the earlier history have ended.
  head.released = false;
  return head;
}

Task<Status> Journal::CheckConditionalWrites(OpContext context) {
  // With its own bytes, so that a store that overwrites does no harm.
  LS_CO_ASSIGN(const Buffer origin, co_await remote_.Get(context, EntryKey(0), ByteRange()));
  context = context.WithDeadline(runtime_.Now() + kOfferTimeout);
  for (int retry = 0;; ++retry) {
    const Status put =
        co_await remote_.single_attempt().Put(context, EntryKey(0), BufferChain(origin), PutMode::kCreate);
    if (put.code() == StatusCode::kAlreadyExists) co_return OkStatus();
    if (put.ok()) {
      co_return Unimplemented(
          "the object store ignores conditional writes, so it cannot hold the metadata; upgrade it, or keep the "
          "metadata in LMDB or PostgreSQL");
    }
    if (!IsWorthRepeating(put)) co_return put;
    const Status slept = co_await kOfferBackoff.Sleep(runtime_, context, retry);
    if (!slept.ok()) co_return put.As(StatusCode::kUnavailable);
  }
}

Task<Result<Buffer>> Journal::Offer(OpContext context, std::int64_t number, Buffer bytes) {
  context = context.WithDeadline(runtime_.Now() + kOfferTimeout);
  const std::string key = EntryKey(number);
  for (int retry = 0;; ++retry) {
    Status status = co_await remote_.single_attempt().Put(context, key, BufferChain(bytes), PutMode::kCreate);
    if (status.ok()) co_return bytes;
    if (status.code() == StatusCode::kAlreadyExists) {
      Result<Buffer> stored = co_await remote_.Get(context, key, ByteRange());
      if (stored.ok()) co_return stored;
      status = stored.status();
    }
    if (!IsWorthRepeating(status)) co_return status;
    const Duration delay = kOfferBackoff.Delay(runtime_.random, retry) + status.retry_after();
    const Status slept = co_await SleepFor(runtime_, context, delay);
    if (!slept.ok()) co_return status.As(StatusCode::kUnavailable);
  }
}

Task<Result<JournalEntry>> Journal::Read(OpContext context, std::int64_t number) {
  const std::string key = EntryKey(number);
  LS_CO_ASSIGN(const Buffer bytes, co_await remote_.Get(std::move(context), key, ByteRange()));
  co_return DecodeJournalEntry(bytes, key);
}

Task<Result<bool>> Journal::Exists(OpContext context, std::int64_t number) {
  const Status found = (co_await remote_.Head(std::move(context), EntryKey(number))).status();
  if (found.code() == StatusCode::kNotFound) co_return false;
  LS_CO_TRY(found);
  co_return true;
}

Task<Result<std::vector<ListedEntry>>> Journal::List(OpContext context, std::int64_t after, std::int64_t through) {
  std::vector<ListedEntry> entries;
  auto objects = IterateObjects(remote_, context, std::string(kEntryPrefix), after >= 0 ? EntryKey(after) : "");
  while (!objects.done() && (entries.empty() || entries.back().number < through)) {
    LS_CO_ASSIGN(const std::vector<ObjectInfo> page, co_await objects.NextPage());
    for (const ObjectInfo& object : page) {
      ListedEntry entry{0, object.size};
      entry.number = LeadingNumber(object.key.substr(kEntryPrefix.size()), entry.number);
      if (object.key == EntryKey(entry.number)) entries.push_back(entry);
    }
  }
  co_return entries;
}

Task<Status> Journal::Truncate(OpContext context, std::int64_t after, std::int64_t through) {
  LS_CO_ASSIGN(const std::vector<ListedEntry> entries, co_await List(context, after, through));
  std::vector<std::string> keys;
  for (const ListedEntry& entry : entries) {
    // A paused holder would create a deleted fence's slot again, and acknowledge what nobody replays.
    if (entry.number <= through && entry.size != kFenceBytes) keys.push_back(EntryKey(entry.number));
  }
  if (keys.empty()) co_return OkStatus();
  co_return co_await remote_.Delete(std::move(context), std::move(keys));
}

Task<Status> Journal::Claim(OpContext context, std::int64_t term, JournalClaim claim) {
  const std::string_view gentle = claim == JournalClaim::kDrain ? kDrainClaim : kIfDeadClaim;
  const BufferChain bytes(Buffer::CopyOf(claim == JournalClaim::kForced ? kForcedClaim : gentle));
  const Status put = co_await remote_.Put(context, ClaimKey(term), bytes, PutMode::kCreate);
  if (put.code() == StatusCode::kAlreadyExists) co_return OkStatus();
  if (put.code() != StatusCode::kIndeterminate) co_return put;
  LS_CO_ASSIGN(const JournalClaim found, co_await ReadClaim(context, term));
  co_return found == JournalClaim::kNone ? put.As(StatusCode::kUnavailable) : OkStatus();
}

Task<Result<JournalClaim>> Journal::ReadClaim(OpContext context, std::int64_t term) {
  const Result<Buffer> claim = co_await remote_.Get(std::move(context), ClaimKey(term), ByteRange());
  if (claim.status().code() == StatusCode::kNotFound) co_return JournalClaim::kNone;
  LS_CO_TRY(claim.status());
  if (claim->text() == kDrainClaim) co_return JournalClaim::kDrain;
  co_return claim->text() == kForcedClaim ? JournalClaim::kForced : JournalClaim::kIfDead;
}

}  // namespace lakestream

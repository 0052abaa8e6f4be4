#include "server/groups/group_slot.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "server/groups/group_records.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server::groups {
namespace {

// How long a group without members stays in memory. Consumers that assign partitions themselves commit every five
// seconds by default.
constexpr Duration kKeepAfterRead = std::chrono::seconds(1);
constexpr Duration kKeepAfterCommit = std::chrono::seconds(12);
constexpr Duration kSweepRetry = std::chrono::seconds(5);

}  // namespace

struct GroupSlot::Entry {
  Entry(Executor& executor, GroupKey group_key, std::string group_id)
      : key(std::move(group_key)), id(std::move(group_id)), settled(executor) {}
  bool dirty() const { return changed || group.offsets().dirty() || !replies.empty(); }

  const GroupKey key;
  const std::string id;
  Event settled;  // once loaded or dropped
  bool damaged = false;
  std::optional<ErrorCode> dropped;  // kNone if it was only evicted
  Group group;
  RecordVersions versions;  // used only by Run

  bool changed = false;
  bool writing = false;
  bool membership_written = false;  // since the group was loaded
  std::vector<std::pair<Ticket, Outcome>> replies;  // for the next round
  std::map<Ticket, Future<Outcome>> waiting;

  std::shared_ptr<Event> wake;  // set while Run sleeps
  MonotonicTime wake_at;
  MonotonicTime keep_until;
};

// What Run does next: end, sleep, or write and then reply.
struct GroupSlot::Round {
  bool end = false;
  std::shared_ptr<Event> wake;
  OpContext sleep;
  RecordWrites writes;
  OffsetsTopic::Changes offsets;
  std::vector<std::pair<Ticket, Outcome>> replies;
};

GroupSlot::GroupSlot(SlotContext& context, int index, std::shared_ptr<MetadataSession> session,
                     std::int64_t owner_epoch)
    : context_(context),
      index_(index),
      session_(std::move(session)),
      owner_epoch_(owner_epoch),
      gate_(context.runtime) {}

GroupSlot::~GroupSlot() = default;

void GroupSlot::Start() { gate_.Spawn(Maintain()); }

Task<void> GroupSlot::Close() {
  closing_.request_stop();
  co_await gate_.Close();
}

Step GroupSlot::NewStep() const {
  return Step{context_.config, context_.runtime.Now(), ToMillis(context_.runtime.clock.Wall())};
}

std::variant<ErrorCode, std::shared_ptr<GroupSlot::Entry>> GroupSlot::EntryFor(const GroupKey& key,
                                                                               const std::string& group_id) {
  const std::lock_guard lock(mutex_);
  if (const auto it = entries_.find(group_id); it != entries_.end()) return it->second;
  if (context_.active_groups >= context_.config.max_active_groups) return ErrorCode::kCoordinatorLoadInProgress;
  auto entry = std::make_shared<Entry>(context_.runtime.executor, key, group_id);
  if (!gate_.Spawn(Run(entry))) return ErrorCode::kNotCoordinator;
  ++context_.active_groups;
  return entries_[group_id] = entry;
}

Task<Outcome> GroupSlot::Execute(OpContext context, GroupKey key, std::string group_id, GroupOperation operation) {
  std::optional<Future<Outcome>> outcome;
  while (true) {
    const std::variant<ErrorCode, std::shared_ptr<Entry>> found = EntryFor(key, group_id);
    if (const auto* error = std::get_if<ErrorCode>(&found)) co_return *error;
    Entry& entry = *std::get<1>(found);
    co_await entry.settled.Wait();

    const std::lock_guard lock(mutex_);
    if (closing_.stop_requested() || !alive()) co_return ErrorCode::kNotCoordinator;
    if (entry.dropped == ErrorCode::kNone) continue;
    if (entry.dropped) co_return *entry.dropped;
    if (entry.damaged && !operation.accepts_damaged) co_return ErrorCode::kUnknownServerError;
    outcome = Apply(entry, operation);
    break;
  }
  if (operation.applied) operation.applied();
  if (!outcome) co_return ErrorCode::kNone;
  const Status ready = co_await outcome->Ready(context);
  if (!ready.ok()) co_return ErrorCode::kNotCoordinator;
  co_return std::move(outcome->value());
}

std::optional<Future<Outcome>> GroupSlot::Apply(Entry& entry, const GroupOperation& operation) {
  Step step = NewStep();
  step.ticket = ++last_ticket_;
  if (operation.apply) operation.apply(entry.group, step);
  entry.damaged = entry.damaged && entry.group.exists();
  Absorb(entry, step);
  const bool committed = operation.by_consumer && !entry.group.offsets().empty();
  entry.keep_until = std::max(entry.keep_until, step.now + (committed ? kKeepAfterCommit : kKeepAfterRead));

  std::optional<Future<Outcome>> outcome;
  const bool barrier = operation.wait == GroupOperation::Wait::kDurable && (entry.dirty() || entry.writing);
  if (barrier) entry.replies.emplace_back(step.ticket, ErrorCode::kNone);
  if (barrier || operation.wait == GroupOperation::Wait::kReply) {
    entry.waiting.emplace(step.ticket, outcome.emplace(context_.runtime.executor));
  }
  // A heartbeat only postpones a deadline, which Run finds out when it wakes up.
  if (entry.wake && (entry.dirty() || entry.group.NextDeadline() < entry.wake_at)) {
    std::exchange(entry.wake, nullptr)->Set();
  }
  return outcome;
}

void GroupSlot::Absorb(Entry& entry, Step& step) {
  entry.changed = entry.changed || step.changed;
  context_.rebalances += step.rebalances;
  std::ranges::move(step.replies, std::back_inserter(entry.replies));
}

void GroupSlot::Drop(Entry& entry, ErrorCode error) {
  entry.dropped = error;
  for (const auto& [ticket, outcome] : entry.waiting) {
    outcome.Set(error == ErrorCode::kNone ? ErrorCode::kNotCoordinator : error);
  }
  entry.waiting.clear();
  entry.settled.Set();
  entries_.erase(entry.id);
  --context_.active_groups;
}

Task<void> GroupSlot::Run(std::shared_ptr<Entry> entry) {
  Runtime& runtime = context_.runtime;
  const OpContext load = OpContext().WithCancel(closing_.get_token()).WithDeadline(runtime.Now() + kStoreTimeout);
  Result<StoredGroup> stored = co_await context_.store.Load(load, entry->key);
  if (!FinishLoad(*entry, std::move(stored))) co_return;
  while (true) {
    Round round = NextRound(*entry);
    if (round.end) co_return;
    if (round.wake) {
      (void)co_await round.wake->WaitFor(round.sleep);
      continue;
    }
    Status written;
    if (!round.writes.empty()) {
      context_.records_written += std::ssize(round.writes);
      const OpContext write = OpContext().WithDeadline(runtime.Now() + kStoreTimeout);
      written = co_await context_.store.Write(write, entry->key, std::move(round.writes), entry->versions, session_);
    }
    if (!FinishRound(*entry, round, written)) co_return;
    context_.offsets_topic.Add(index_, entry->id, round.offsets);
    co_await Yield(runtime);
  }
}

bool GroupSlot::FinishLoad(Entry& entry, Result<StoredGroup> stored) {
  const std::lock_guard lock(mutex_);
  if (!stored.ok()) {
    Drop(entry, NoteFailure(entry, stored.status()));
    return false;
  }
  entry.damaged = !stored->damage.ok();
  if (entry.damaged) {
    LogMessage(LogLevel::kError, "a consumer group is unusable until it is deleted",
               stored->damage.With("group", entry.id));
  }
  entry.group = std::move(stored->group);
  entry.versions = std::move(stored->versions);
  Step step = NewStep();
  entry.group.Resume(step);
  Absorb(entry, step);
  entry.keep_until = step.now + kKeepAfterRead;
  entry.settled.Set();
  return true;
}

GroupSlot::Round GroupSlot::NextRound(Entry& entry) {
  const std::lock_guard lock(mutex_);
  Round round;
  Group& group = entry.group;
  const bool closing = closing_.stop_requested();
  Step step = NewStep();
  entry.wake = nullptr;
  if (!closing && group.NextDeadline() <= step.now) group.Tick(step);
  Absorb(entry, step);

  if (entry.dirty()) {
    // An earlier deletion with an unknown outcome could otherwise still remove the group, and with it these offsets.
    if (group.offsets().dirty() && !entry.membership_written) entry.changed = true;
    if (std::exchange(entry.changed, false)) {
      entry.membership_written = true;
      std::optional<std::string>& body = round.writes[kMembershipRecord];
      if (group.exists()) body = EncodeGroupBody(entry.id, group);
    }
    for (const std::int32_t number : group.offsets().TakeDirty()) {
      std::optional<std::string>& body = round.writes[number];
      const OffsetPage& page = group.offsets().page(number);
      if (!page.empty()) body = EncodePageBody(owner_epoch_, page);
    }
    const std::vector<TopicPartition> changed = group.offsets().TakeChanged();
    if (!changed.empty() && context_.offsets_topic.exists()) {
      for (const TopicPartition& partition : changed) {
        const CommittedOffset* const offset = group.offsets().Find(partition);
        round.offsets.emplace_back(partition, offset != nullptr ? std::optional(*offset) : std::nullopt);
      }
    }
    round.replies = std::exchange(entry.replies, {});
    entry.writing = true;
    return round;
  }
  const MonotonicTime deadline = group.NextDeadline();
  if (closing || (deadline == kNever && entry.keep_until <= step.now)) {
    Drop(entry, closing ? ErrorCode::kNotCoordinator : ErrorCode::kNone);
    round.end = true;
    return round;
  }
  entry.wake_at = deadline == kNever ? entry.keep_until : deadline;
  entry.wake = std::make_shared<Event>(context_.runtime.executor);
  round.wake = entry.wake;
  round.sleep = OpContext().WithCancel(closing_.get_token()).WithDeadline(entry.wake_at);
  return round;
}

bool GroupSlot::FinishRound(Entry& entry, Round& round, const Status& written) {
  const std::lock_guard lock(mutex_);
  if (!written.ok()) {
    Drop(entry, NoteFailure(entry, written));
    return false;
  }
  entry.writing = false;
  for (auto& [ticket, outcome] : round.replies) {
    if (const auto node = entry.waiting.extract(ticket)) node.mapped().Set(std::move(outcome));
  }
  return true;
}

ErrorCode GroupSlot::NoteFailure(const Entry& entry, const Status& status) {
  if (status.code() == StatusCode::kCancelled) return ErrorCode::kNotCoordinator;
  ++context_.store_failures;
  LogMessage(LogLevel::kWarning, "cannot load or store a consumer group", status.With("group", entry.id));
  if (status.code() == StatusCode::kFenced) return ErrorCode::kNotCoordinator;
  // A state that is too large would be refused again. Kafka reports it with the same code.
  if (status.code() == StatusCode::kInvalidArgument) return ErrorCode::kUnknownServerError;
  return ErrorCode::kCoordinatorNotAvailable;
}

Task<void> GroupSlot::Maintain() {
  const OpContext context = OpContext().WithCancel(closing_.get_token());
  for (bool expire = false; !closing_.stop_requested();) {
    const Status swept = co_await Sweep(context, expire);
    Duration pause = context_.config.retention_check_interval;
    if (swept.ok()) {
      expire = true;
    } else if (!closing_.stop_requested()) {
      LogMessage(LogLevel::kWarning, "cannot scan consumer groups", swept.With("slot", index_));
      pause = std::min(pause, kSweepRetry);
    }
    (void)co_await SleepFor(context_.runtime, context, pause);
  }
}

Task<Status> GroupSlot::Sweep(OpContext context, bool expire) {
  std::vector<std::string> ids;
  const GroupStore::Visitor collect = [&](const std::string& id, const Group& group) {
    if (expire || group.size() != 0) ids.push_back(id);
  };
  LS_CO_TRY(co_await context_.store.Scan(context, kStoreTimeout, index_, collect));

  GroupOperation operation;
  if (expire && !ids.empty()) {
    // A topic that is missing after this has been deleted: later commits refresh the cache themselves.
    LS_CO_TRY(co_await context_.topics.Refresh(context));
    operation.apply = [this](Group& group, Step& step) {
      group.Expire(step, [this](const Uuid& id) {
        const Result<TopicPtr> topic = context_.topics.Lookup(id);
        if (topic.ok()) return *topic ? std::optional((*topic)->name) : std::nullopt;
        // A topic that cannot be read may be repaired, so its offsets are kept like those of any other.
        for (const UnreadableTopic& unreadable : context_.topics.ListUnreadable()) {
          if (unreadable.id == id) return std::optional(unreadable.name);
        }
        return std::optional<std::string>("");
      });
    };
  }
  for (const std::string& id : ids) {
    if (closing_.stop_requested()) break;
    co_await Execute(context, GroupKey::Of(id), id, operation);
    // Paced, since each group stays in memory for a moment.
    if (expire) (void)co_await SleepFor(context_.runtime, context, std::chrono::milliseconds(10));
  }
  co_return OkStatus();
}

}  // namespace lakestream::server::groups

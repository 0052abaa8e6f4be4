#include "mirror/runner.h"

#include "base/logging.h"
#include "base/try.h"
#include "format/mirror_marks.h"
#include "mirror/group_copy.h"
#include "mirror/topics.h"

namespace lakestream::mirror {

using namespace std::chrono_literals;

Runner::Runner(Destination here, RunOptions options)
    : runtime_(*here.runtime), options_(std::move(options)), here_(std::move(here)), groups_copied_(runtime_.Now()) {}

Task<Status> Runner::Run(OpContext context) {
  LS_CO_TRY(here_.CheckSupported());
  LS_CO_TRY(co_await here_.OpenSession(Briefly(context)));
  Every(1s, "cannot follow the topics of the source", &Runner::Discover);
  Every(200ms, "cannot resume partitions", &Runner::Resume);
  Every(5s, "cannot delete the records that the source has deleted", &Runner::FollowStarts);
  Every(5s, "cannot compare a compacted partition with its source", &Runner::Audit);
  Every(2s, "cannot report why partitions make no progress", &Runner::ReportStalls);
  if (options_.gateway != nullptr) Every(5s, "cannot copy all groups", &Runner::CopyGroups);
  FailureLog failures("cannot keep the claims of the mirrors");
  Status status;
  for (std::int64_t pass = 1; status.code() != StatusCode::kFenced && !context.cancel.stop_requested(); ++pass) {
    if (pass % 20 == 0) co_await here_.deployment->CheckCurrent(Briefly(context));
    status = co_await KeepClaims(context);
    if (const Status superseded = here_.deployment->superseded(); !superseded.ok())
      status = superseded.As(StatusCode::kFenced);
    failures.Note(status);
    (void)co_await SleepFor(runtime_, context, 500ms);
  }
  co_await work_.Stop();
  // The end of the session gives up all claims, and fences what is still in flight.
  const OpContext closing = OpContext().WithDeadline(runtime_.Now() + 10s);
  const std::map<std::string, Held> topics = held();
  for (const auto& topic : topics) {
    for (const auto& copy : topic.second.copies) (void)co_await copy->Close(closing);
  }
  (void)co_await here_.session->Close(OpContext().WithDeadline(runtime_.Now() + 5s));
  co_return status.code() == StatusCode::kFenced ? status : OkStatus();
}

void Runner::Every(Duration interval, const char* failure, Pass pass) {
  const auto once = [this, interval, pass](OpContext context) -> Task<PassResult> {
    const Status status = co_await (this->*pass)(std::move(context));
    co_return PassResult{status, interval};
  };
  work_.Spawn(Repeat(runtime_, work_.context(), 0s, FailureLog(failure), once));
}

std::map<std::string, Runner::Held> Runner::held() const {
  const MutexLock lock(mutex_);
  return held_;
}

Task<Status> Runner::KeepClaims(OpContext context) {
  LS_CO_ASSIGN(const AsyncMutex::Lock claims, co_await claims_.Acquire(context));
  const bool lost = session_spoiled_ || !here_.session->ProvablyAlive();
  LS_CO_ASSIGN(const std::set<LogId> wanted, co_await here_.Claimed(Briefly(context), Claim::kPromotion));
  if (!lost && wanted.empty()) co_return OkStatus();
  std::vector<std::string> leaving;
  for (const auto& [name, topic] : held()) {
    if (lost || wanted.contains(topic.stream->logs[0])) leaving.push_back(name);
    // Only a source that responds lets it take the claim again. Until then, the topic must not vanish from the metrics.
    if (lost) Report(name, Unavailable("the session with the metadata store was lost; claiming the mirror again"));
  }
  co_await Release(context, leaving);
  if (!lost) co_return OkStatus();
  LS_CO_ASSIGN(const AsyncMutex::Lock groups, co_await groups_.Acquire(context));
  const Status opened = co_await here_.OpenSession(Briefly(context));
  session_spoiled_ = !opened.ok();
  reported_.reset();
  co_return opened;
}

Task<void> Runner::Release(OpContext context, std::vector<std::string> topics) {
  if (topics.empty()) co_return;
  releasing_ = true;
  const Result<AsyncMutex::Lock> groups = co_await groups_.Acquire(context);
  releasing_ = false;
  if (!groups.ok()) co_return;
  const IndexedWork release = [&](std::size_t i) -> Task<Status> {
    Held topic;
    {
      const MutexLock lock(mutex_);
      topic = held_.extract(topics[i]).mapped();
    }
    const IndexedWork close = [&](std::size_t k) { return topic.copies[k]->Close(Briefly(context)); };
    LS_CO_TRY(co_await ForEach(runtime_, topic.copies.size(), 64, close));
    co_return co_await here_.Release(Briefly(context), *topic.stream);
  };
  const Status released = co_await ForEach(runtime_, topics.size(), 16, release);
  if (!released.ok()) session_spoiled_ = true;
  Assign();
}

Task<Status> Runner::Discover(OpContext context) {
  const bool aligns = runtime_.Now() >= next_alignment_;
  if (!leaders_in_doubt_.exchange(false) && !aligns) co_return Cancelled("nothing is due");
  LS_CO_ASSIGN(SourceView view, co_await DescribeSource(options_.source, context, options_.selected));
  std::vector<SourceTopic*> topics;
  for (auto& topic : view.topics) topics.push_back(&topic.second);
  if (aligns) LS_CO_TRY(co_await ReadConfigs(options_.source, context, topics));
  LS_CO_ASSIGN(const AsyncMutex::Lock claims, co_await claims_.Acquire(context));
  LS_CO_ASSIGN(const std::set<LogId> promoting, co_await here_.Claimed(Briefly(context), Claim::kPromotion));
  const std::map<std::string, Held> before = held();
  std::vector<std::string> leaving;
  const IndexedWork follow = [&](std::size_t i) -> Task<Status> {
    const SourceTopic& topic = *topics[i];
    std::optional<Held> now;
    if (before.contains(topic.name)) now = before.at(topic.name);
    Status problem = topic.problem;
    if (aligns && problem.ok()) problem = co_await Adopt(Briefly(context), topic, promoting, now);
    if (aligns) Report(topic.name, problem);
    const MutexLock lock(mutex_);
    if (!now && before.contains(topic.name)) leaving.push_back(topic.name);
    if (!now || !CheckOrigin(*now->stream, topic).ok()) co_return OkStatus();
    for (std::size_t k = 0; k < std::min(now->stream->logs.size(), topic.partitions.size()); ++k) {
      if (k == now->copies.size())
        now->copies.push_back(std::make_shared<PartitionCopy>(here_, now->stream->logs[k], options_.accept_loss));
      now->copies[k]->Update(now->stream, topic.partitions[k]);
    }
    held_[topic.name] = *now;
    co_return OkStatus();
  };
  (void)co_await ForEach(runtime_, topics.size(), 8, follow);
  for (const auto& topic : before) {
    if (view.topics.contains(topic.first)) continue;
    Report(topic.first, NotFound("the source no longer has the topic, or hides it from this user; the copy is kept"));
    leaving.push_back(topic.first);
  }
  co_await Release(context, leaving);
  Assign();
  if (!aligns) co_return OkStatus();
  next_alignment_ = runtime_.Now() + 4s + 10ms * std::ssize(topics);
  co_await ForgetProblems(context, view);
  co_return OkStatus();
}

/// Sets `held` to the mirror that this process is to copy, if any.
Task<Status> Runner::Adopt(OpContext context, const SourceTopic& topic, const std::set<LogId>& promoting,
                           std::optional<Held>& held) {
  LS_CO_ASSIGN(StreamMetadata stream, co_await LoadOrCreate(here_, context, topic));
  const Status related = CheckOrigin(stream, topic);
  if (!related.ok() || !IsMirror(stream.properties) || promoting.contains(stream.logs[0]) ||
      (held && held->stream->id != stream.id)) {
    held.reset();
    if (related.ok() || !stream.properties.contains(std::string(kPromotedProperty))) co_return related;
    // A promoted topic is live, whatever becomes of its source, so it needs no operator.
    const MutexLock lock(mutex_);
    if (left_alone_.insert(topic.name).second)
      LogMessage(LogLevel::kWarning, "not copying a topic", related.With("topic", topic.name));
    co_return OkStatus();
  }
  if (!held) {
    const Status taken = co_await here_.Take(context, Claim::kCopy, stream);
    if (taken.code() == StatusCode::kAlreadyExists) co_return taken;
    // A promotion may have ended just before.
    const Result<StreamMetadata> current = co_await here_.deployment->catalog().LoadStream(context, stream.id);
    if (!taken.ok() || !current.ok()) session_spoiled_ = true;
    LS_CO_TRY(taken);
    LS_CO_ASSIGN(stream, current);
    if (!IsMirror(stream.properties)) co_return co_await here_.Release(context, stream);
    held.emplace();
  }
  const Status aligned = co_await Align(here_, context, topic, stream);
  held->stream = std::make_shared<const StreamMetadata>(std::move(stream));
  co_return aligned;
}

void Runner::Report(const std::string& topic, const Status& problem) {
  const MutexLock lock(mutex_);
  if (problem.ok() || work_.stopping()) {
    problems_.erase(topic);
  } else if (std::exchange(problems_[topic], problem).code() != problem.code()) {
    const bool standby = problem.code() == StatusCode::kAlreadyExists;
    LogMessage(LogLevel::kWarning, standby ? "standing by" : "cannot follow a topic", problem.With("topic", topic));
  }
}

/// A topic that has left the source is a problem until its mirror is dropped or promoted.
Task<void> Runner::ForgetProblems(OpContext context, const SourceView& view) {
  const std::map<std::string, TopicProgress> topics = progress();
  for (const auto& topic : topics) {
    if (view.topics.contains(topic.first)) continue;
    const StreamIdentifier id{.name = topic.first};
    const Result<StreamMetadata> stream = co_await here_.deployment->catalog().LoadStream(Briefly(context), id);
    if (stream.ok() ? !IsMirror(stream->properties) : stream.status().code() == StatusCode::kNotFound)
      Report(id.name, OkStatus());
  }
}

void Runner::Assign() {
  const MutexLock lock(mutex_);
  std::map<std::string, Copies> leaders;
  for (const auto& leader : by_leader_) leaders.try_emplace(leader.first);
  for (const auto& topic : held_) {
    for (const auto& copy : topic.second.copies) leaders[copy->source().leader].push_back(copy);
  }
  for (auto& [leader, copies] : leaders) {
    const bool added = by_leader_.insert_or_assign(leader, std::make_shared<const Copies>(std::move(copies))).second;
    if (added) work_.Spawn(FetchFrom(leader));
  }
}

Task<void> Runner::FetchFrom(std::string leader) {
  Fetcher fetcher(options_.source, leader);
  while (!work_.stopping()) {
    std::shared_ptr<const Copies> copies;
    {
      const MutexLock lock(mutex_);
      copies = by_leader_.at(leader);
      if (copies->empty()) by_leader_.erase(leader);
    }
    if (copies->empty()) break;
    co_await fetcher.Poll(work_.context(), *copies);
  }
}

Copies Runner::Wanting(bool PartitionCopy::Progress::* what) const {
  const MutexLock lock(mutex_);
  Copies copies;
  for (const auto& topic : held_) {
    for (const auto& copy : topic.second.copies) {
      if (copy->progress().*what) copies.push_back(copy);
    }
  }
  return copies;
}

Task<Status> Runner::Resume(OpContext context) {
  const Copies copies = Wanting(&PartitionCopy::Progress::wants_resume);
  if (copies.empty()) co_return OkStatus();
  leaders_in_doubt_ = true;
  std::vector<SourcePartition> partitions;
  for (const auto& copy : copies) partitions.push_back(copy->source());
  const auto ranges = co_await ReadRanges(options_.source, context.WithDeadline(runtime_.Now() + 15s), partitions);
  const IndexedWork resume = [&](std::size_t i) -> Task<Status> {
    co_await copies[i]->Resume(Briefly(context), options_.source, ranges[i]);
    co_return OkStatus();
  };
  co_return co_await ForEach(runtime_, copies.size(), 64, resume);
}

Task<Status> Runner::FollowStarts(OpContext context) {
  const Copies copies = Wanting(&PartitionCopy::Progress::wants_trim);
  const IndexedWork follow = [&](std::size_t i) { return copies[i]->FollowStart(Briefly(context)); };
  co_return co_await ForEach(runtime_, copies.size(), 16, follow);
}

Task<Status> Runner::ReportStalls(OpContext context) {
  LS_CO_ASSIGN(const AsyncMutex::Lock claims, co_await claims_.Acquire(context));
  MirrorStalls stalls;
  {
    const MutexLock lock(mutex_);
    for (const auto& [name, topic] : held_) {
      if (problems_.contains(name)) stalls[topic.stream->logs[0]] = problems_.at(name).message();
      for (std::size_t i = 0; i < topic.copies.size(); ++i) {
        if (const Status why = topic.copies[i]->stall(); !why.ok()) stalls[topic.stream->logs[i]] = why.message();
      }
    }
  }
  if (reported_ == stalls) co_return OkStatus();
  reported_.reset();
  LS_CO_TRY(co_await ReportMirrorStalls(here_.deployment->metadata(), Briefly(context), here_.session, id_, stalls));
  reported_ = std::move(stalls);
  co_return OkStatus();
}

Task<Status> Runner::Audit(OpContext context) {
  const Copies copies = Wanting(&PartitionCopy::Progress::wants_audit);
  const IndexedWork audit = [&](std::size_t i) { return copies[i]->Audit(context, options_.source); };
  const Status audited = co_await ForEach(runtime_, copies.size(), 1, audit);
  // Each attempt may read a whole partition.
  if (!audited.ok()) LS_CO_TRY(co_await SleepFor(runtime_, context, 1min));
  co_return audited;
}

/// Waits for the partitions that are being fetched, but not for long, since one slow leader must not delay all groups.
Task<Status> Runner::AwaitConfirmations(OpContext context, BootTime since) {
  const MonotonicTime until = runtime_.Now() + 30s;
  const std::map<std::string, Held> topics = held();
  for (const auto& topic : topics) {
    for (const auto& copy : topic.second.copies) {
      while (copy->position() && !copy->ConfirmedSince(since) && runtime_.Now() < until) {
        LS_CO_TRY(co_await SleepFor(runtime_, context, 100ms));
      }
    }
  }
  co_return OkStatus();
}

Task<Status> Runner::CopyGroups(OpContext context) {
  const MonotonicTime began = runtime_.Now();
  if (!held().empty()) {
    const bool thorough = began >= next_thorough_copy_;
    std::vector<StreamMetadata> renewed;
    if (thorough) {
      for (const auto& topic : held()) renewed.push_back(*topic.second.stream);
    }
    LS_CO_ASSIGN(const auto known,
                 co_await CopiedGroups(here_.deployment->metadata(), context.WithDeadline(began + 10min), renewed));
    LS_CO_ASSIGN(GroupSurvey found, co_await ReadGroups(options_.source, context, false, known));
    const BootTime read_at = runtime_.clock.Boot();
    LS_CO_TRY(co_await AwaitConfirmations(context, read_at));
    LS_CO_ASSIGN(const AsyncMutex::Lock groups, co_await groups_.Acquire(context));
    GroupCopy copy{.here = here_, .gateway = *options_.gateway, .interrupted = [this] { return releasing_.load(); }};
    copy.thorough = thorough;
    if (copy.thorough) next_thorough_copy_ = began + 1h;
    for (const auto& topic : held()) {
      const std::vector<LogId>& logs = copy.mirrors.emplace_back(*topic.second.stream).logs;
      const Copies& copies = topic.second.copies;
      for (std::size_t i = 0; i < logs.size(); ++i) {
        if (i >= copies.size() || !copies[i]->ConfirmedSince(read_at)) copy.unconfirmed.insert(logs[i]);
      }
    }
    LS_CO_ASSIGN(const GroupReport report,
                 co_await copy.Run(context.WithDeadline(runtime_.Now() + 10min), std::move(found.groups)));
    if (std::exchange(group_warnings_, report.warnings) != report.warnings) {
      for (const std::string& warning : report.warnings)
        LogMessage(LogLevel::kWarning, "a config is not copied", InvalidArgument(warning));
    }
    LS_CO_TRY(found.incomplete);
  }
  groups_copied_ = began;
  co_return OkStatus();
}

std::map<std::string, TopicProgress> Runner::progress() const {
  const MutexLock lock(mutex_);
  std::map<std::string, TopicProgress> topics;
  for (const auto& [name, topic] : held_) {
    TopicProgress& sum = topics[name];
    for (const auto& copy : topic.copies) {
      const PartitionCopy::Progress one = copy->progress();
      sum = {sum.partitions + 1, sum.stopped + (one.stopped ? 1 : 0), sum.lag + one.lag, std::max(sum.age, one.age)};
    }
  }
  for (const auto& [name, problem] : problems_) {
    TopicProgress& sum = topics[name];
    if (problem.code() != StatusCode::kAlreadyExists && sum.stopped == 0) sum.stopped = 1;
  }
  return topics;
}

}  // namespace lakestream::mirror

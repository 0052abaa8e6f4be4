#include "server/tables/tables_service.h"

#include <algorithm>
#include <condition_variable>
#include <map>
#include <set>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

#include "api/engine_access.h"
#include "base/logging.h"
#include "base/mutex.h"
#include "iceberg/topic_deletion.h"
#include "log/catalog/binding.h"
#include "log/deployment/deployment.h"
#include "runtime/backoff.h"
#include "runtime/wait.h"
#include "server/cluster/membership.h"
#include "server/core/metric_sink.h"
#include "server/core/settings.h"
#include "server/tables/catalog_api.h"
#include "server/tables/table_job.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {
namespace {

constexpr Backoff kTableRetryBackoff = {std::chrono::milliseconds(500), std::chrono::minutes(1)};
constexpr Duration kRetiredTablesInterval = std::chrono::hours(6);
constexpr Duration kRetiredTablesRetry = std::chrono::minutes(1);
constexpr Duration kLastRoundTimeout = std::chrono::seconds(10);
constexpr Duration kLastRoundPoll = std::chrono::milliseconds(20);

TableSettings ReadTableSettings(const Settings& settings) {
  return {settings.Text("table.root"),
          {settings.Text("table.catalog.uri"), settings.Text("table.catalog.warehouse"),
           settings.Text("table.catalog.namespace")},
          settings.Int("table.threads"),
          settings.Int("max.tables"),
          settings.Bool("authorizer.enable")};
}

bool HasTable(const TopicPtr& topic) { return topic != nullptr && model::ParseTableConfig(topic->stream.properties); }

/// A table that this gateway works on.
struct Assignment {
  std::string name;
  std::shared_ptr<TableJob> job;
  TopicPtr topic;  ///< Null for a retired table, which is visited once.
  Duration interval{};
  MonotonicTime due;
  MonotonicTime caught_up;
  MonotonicTime concluded = MonotonicTime::min();  ///< The start of the last round that caught up or failed.
  int failures = 0;
  bool running = false;
  bool withdrawn = false;  ///< Removed when its round ends.
};

}  // namespace

class TablesService::Impl {
 public:
  Impl(GatewayContext& gateway, TopicCache& topics)
      : gateway_(gateway),
        topics_(topics),
        tables_(gateway.runtime, DeploymentOf(gateway.catalog).options()),
        reserve_(gateway.runtime, gateway.metadata, DeploymentOf(gateway.catalog).options()),
        registry_(gateway.runtime, gateway.metadata),
        context_{gateway,   ReadTableSettings(gateway.settings),      tables_, reserve_,
                 registry_, OpContext().WithCancel(stop_.get_token())} {
    gateway.membership.OnChange([this] { Reassign(); });
    topics.OnChange([this](const TopicPtr& before, const TopicPtr& after) {
      if (!HasTable(before) && !HasTable(after)) return;
      Reassign();
      StartThreads();
    });
  }

  void RegisterHttp(HttpRouter& router) { AddCatalogApi(router, gateway_, tables_, context_.settings.root); }

  /// A gateway has no threads for tables until the deployment has one.
  Task<void> Start(OpContext context) {
    const auto records = co_await iceberg::ListTableRecords(gateway_.metadata, std::move(context), std::string(),
                                                            /*skip_unreadable=*/true);
    const bool needed = (records.ok() && !records->empty()) || std::ranges::any_of(topics_.List(), HasTable);
    if (needed) StartThreads();
  }

  Task<void> BeforeDrop(OpContext context, std::string stream) {
    const TopicPtr topic = IsTopicStreamName(stream) ? topics_.Find(TopicOfStreamName(stream)) : nullptr;
    if (HasTable(topic) && topic->stream.id.name == stream) co_await AwaitLastRound(context, topic);
    co_await iceberg::NoteTopicDeletion(gateway_.catalog, std::move(context), std::move(stream));
  }

  void Cancel() {
    stop_.request_stop();
    Reassign();
  }

  Task<Status> Join() {
    return RunBlocking(gateway_.runtime, [this] {
      MutexLock lock(mutex_);
      std::vector<std::jthread> threads = std::move(threads_);
      lock.unlock();
      threads.clear();
      lock.lock();
      assignments_.clear();
      return OkStatus();
    });
  }

  void Collect(MetricSink& sink) const {
    double tables = 0;
    double failing = 0;
    Duration lag{};
    {
      const MutexLock lock(mutex_);
      for (const auto& [id, assignment] : assignments_) {
        if (assignment.topic == nullptr || assignment.withdrawn) continue;
        tables += 1;
        failing += assignment.failures > 0 ? 1 : 0;
        lag = std::max(lag, gateway_.runtime.Now() - assignment.caught_up);
      }
    }
    sink.Gauge("lakestream_gateway_tables", "Tables that this gateway maintains.", tables);
    sink.Gauge("lakestream_gateway_failing_tables", "Tables whose last round failed.", failing);
    sink.Gauge("lakestream_gateway_table_lag_seconds",
               "Time since the most outdated table was last known to hold all of its topic's records.",
               std::chrono::duration<double>(lag).count());
    const auto count = [&sink](const char* name, const char* help, std::int64_t value) {
      sink.Counter(name, help, static_cast<double>(value));
    };
    count("lakestream_gateway_table_commits_total", "Commits that appended to tables.", context_.commits);
    count("lakestream_gateway_table_records_total", "Records added to tables.", context_.records);
    count("lakestream_gateway_table_parse_errors_total", "Rows added with a parse_error.", context_.parse_errors);
    count("lakestream_gateway_table_missing_records_total", "Records that were deleted before they reached a table.",
          context_.missing_records);
  }

 private:
  void StartThreads() {
    const MutexLock lock(mutex_);
    if (stop_.stop_requested() || DeploymentOf(gateway_.catalog).options().read_only) return;
    while (std::ssize(threads_) < context_.settings.threads) threads_.emplace_back([this] { Work(); });
  }

  void Reassign() {
    const MutexLock lock(mutex_);
    outdated_ = true;
    wake_.notify_all();
  }

  /// Copies the records since the table's last commit, also if it falls to another gateway.
  Task<void> AwaitLastRound(OpContext context, TopicPtr topic) {
    const MonotonicTime since = gateway_.runtime.Now();
    context = context.WithDeadline(since + kLastRoundTimeout);
    StartThreads();
    SetDeleting(topic->id_text, true);
    while (HasTable(topics_.Find(topic->id)) && HurryRound(topic->id_text, since)) {
      const Status slept = co_await SleepFor(gateway_.runtime, context, kLastRoundPoll);
      if (!slept.ok()) break;
    }
    SetDeleting(topic->id_text, false);
  }

  void SetDeleting(const std::string& id, bool deleting) {
    const MutexLock lock(mutex_);
    if (deleting) {
      deleting_.insert(id);
    } else {
      deleting_.erase(deleting_.find(id));
    }
    outdated_ = true;
    wake_.notify_all();
  }

  /// Puts the table first in line. Returns false once a round has concluded since that time, or none can.
  bool HurryRound(const std::string& id, MonotonicTime since) {
    const MutexLock lock(mutex_);
    if (stop_.stop_requested() || threads_.empty()) return false;
    const auto found = assignments_.find(id);
    if (found == assignments_.end()) return true;
    Assignment& assignment = found->second;
    if (assignment.concluded >= since) return false;
    if (!assignment.running) {
      assignment.due = MonotonicTime::min();
      wake_.notify_all();
    }
    return true;
  }

  /// A table falls to the leader of its topic's first partition.
  bool Owns(LogId first_log) const {
    const std::shared_ptr<const ClusterView> view = gateway_.membership.view();
    return view->IsSelf(view->LeaderOf(first_log));
  }

  Assignment& Assign(const std::string& topic, const std::string& id) LS_REQUIRES(mutex_) {
    Assignment& assignment = assignments_[id];
    if (assignment.job != nullptr) return assignment;
    assignment.name = topic;
    assignment.job = std::make_shared<TableJob>(context_, topic, id);
    assignment.due = assignment.caught_up = gateway_.runtime.Now();
    return assignment;
  }

  void AssignTopics() LS_REQUIRES(mutex_) {
    for (auto& [id, assignment] : assignments_) assignment.withdrawn = assignment.topic != nullptr;
    for (const TopicPtr& topic : topics_.List()) {
      const std::optional<model::TableConfig> config = model::ParseTableConfig(topic->stream.properties);
      if (!config || (!Owns(topic->stream.logs.front()) && !deleting_.contains(topic->id_text))) continue;
      Assignment& assignment = Assign(topic->name, topic->id_text);
      if (assignment.topic != topic) assignment.due = std::min(assignment.due, gateway_.runtime.Now());
      assignment.topic = topic;
      assignment.interval = std::chrono::milliseconds(config->interval_ms);
      assignment.withdrawn = false;
    }
    std::erase_if(assignments_, [](const auto& each) { return each.second.withdrawn && !each.second.running; });
  }

  /// Tables that no longer grow still need upkeep now and then, as after the deployment's folder was moved.
  void AssignRetiredTables() {
    const auto records = Wait(iceberg::ListTableRecords(gateway_.metadata, context_.op, "", /*skip_unreadable=*/true));
    const MutexLock lock(mutex_);
    if (!records.ok()) {
      retired_due_ = gateway_.runtime.Now() + kRetiredTablesRetry;
      return;
    }
    for (const iceberg::TableRecord& record : *records) {
      if (Owns(record.first_log)) Assign(record.topic, record.topic_id);
    }
    outdated_ = true;
    wake_.notify_all();
  }

  void Work() {
    MutexLock lock(mutex_);
    while (!stop_.stop_requested()) {
      if (std::exchange(outdated_, false)) AssignTopics();
      const MonotonicTime now = gateway_.runtime.Now();
      if (now >= retired_due_ && gateway_.membership.view()->self_id >= 0) {
        retired_due_ = now + kRetiredTablesInterval;
        lock.unlock();
        AssignRetiredTables();
        lock.lock();
        continue;
      }
      const auto next = std::ranges::min_element(assignments_, {}, [](const auto& each) {
        return each.second.running ? MonotonicTime::max() : each.second.due;
      });
      const bool idle = next == assignments_.end() || next->second.running;
      if (idle || next->second.due > now) {
        wake_.wait_for(lock.native(),
                       idle ? kRetiredTablesRetry : std::min(next->second.due - now, kRetiredTablesRetry));
        continue;
      }
      Assignment& assignment = next->second;
      assignment.running = true;
      const TopicPtr topic = assignment.topic;
      TableJob& job = *assignment.job;
      lock.unlock();
      TableJob::Outcome outcome;
      const Status status = job.Run(topic, outcome);
      lock.lock();
      Finish(assignment, now, status, outcome);
      if (assignment.topic != topic) assignment.due = now;
      if (assignment.withdrawn || (assignment.topic == nullptr && !outcome.more)) assignments_.erase(next);
    }
  }

  void Finish(Assignment& assignment, MonotonicTime started, const Status& status, TableJob::Outcome outcome)
      LS_REQUIRES(mutex_) {
    const MonotonicTime now = gateway_.runtime.Now();
    assignment.running = false;
    if (outcome.caught_up) assignment.caught_up = started;
    if (outcome.caught_up || !status.ok()) assignment.concluded = started;
    assignment.due = outcome.more ? now : std::max(now, started + assignment.interval);
    wake_.notify_all();
    if (status.ok() || stop_.stop_requested() || assignment.withdrawn) {
      assignment.failures = 0;
      return;
    }
    LogMessage(LogLevel::kWarning, "cannot maintain a table; will retry", status.With("topic", assignment.name));
    const Duration delay = kTableRetryBackoff.Delay(gateway_.runtime.random, assignment.failures++);
    // A failure of upkeep does not hold back new rows.
    if (!outcome.more && !outcome.caught_up) assignment.due = now + delay;
  }

  GatewayContext& gateway_;
  TopicCache& topics_;
  iceberg::TopicTables tables_;
  iceberg::ReserveGuard reserve_;
  schema::RegistryReader registry_;
  std::stop_source stop_;
  TableJobContext context_;

  mutable Mutex mutex_;
  std::condition_variable wake_;
  std::map<std::string, Assignment> assignments_ LS_GUARDED_BY(mutex_);  // by topic ID
  std::multiset<std::string> deleting_ LS_GUARDED_BY(mutex_);            // IDs of topics that wait for a last round
  bool outdated_ LS_GUARDED_BY(mutex_) = true;
  MonotonicTime retired_due_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
  std::vector<std::jthread> threads_ LS_GUARDED_BY(mutex_);
};

TablesService::TablesService(GatewayContext& gateway, TopicsService& topics)
    : impl_(std::make_unique<Impl>(gateway, topics.cache())) {
  topics.BeforeDrop([this](OpContext context, std::string stream) {
    return impl_->BeforeDrop(std::move(context), std::move(stream));
  });
}

TablesService::~TablesService() = default;

void TablesService::RegisterHttp(HttpRouter& router) { impl_->RegisterHttp(router); }

Task<Status> TablesService::Start(OpContext context) {
  co_await impl_->Start(std::move(context));
  co_return OkStatus();
}

Task<void> TablesService::Drain(OpContext /*context*/) {
  impl_->Cancel();
  co_return;
}

Task<void> TablesService::Stop(OpContext /*context*/) {
  impl_->Cancel();
  const Status joined = co_await impl_->Join();
  (void)joined;
}

void TablesService::Collect(MetricSink& sink) const { impl_->Collect(sink); }

}  // namespace lakestream::server

#include "server/topics/topic_cache.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "api/direct_catalog.h"
#include "api/engine_access.h"
#include "base/logging.h"
#include "base/mutex.h"
#include "base/try.h"
#include "codec/base64url.h"
#include "format/broker_configs.h"
#include "format/catalog_records.h"
#include "format/gateway_keys.h"
#include "format/leader_epoch.h"
#include "format/topic_record.h"
#include "format/transaction_records.h"
#include "lakestream/catalog.h"
#include "log/catalog/binding.h"
#include "log/catalog/catalog_changes.h"
#include "log/catalog/stream_lister.h"
#include "log/deployment/deployment.h"
#include "log/key_ranges.h"
#include "meta/follow_changes.h"
#include "meta/iterators.h"
#include "meta/metadata_store.h"
#include "runtime/background.h"
#include "runtime/when_all.h"
#include "server/cluster/membership.h"
#include "server/core/service.h"
#include "server/topics/partition_epochs.h"
#include "server/topics/topic_configs.h"
#include "topic/topic_properties.h"

namespace lakestream::server {
namespace {

using kafka::protocol::Uuid;

constexpr Duration kRefreshTimeout = std::chrono::seconds(5);
constexpr Duration kSyncTimeout = std::chrono::seconds(30);
/// How often the change key is read without a hint.
constexpr Duration kChangePoll = std::chrono::seconds(5);
/// Bounds the delay of changes by programs that do not write the change key.
constexpr Duration kRescanInterval = std::chrono::seconds(60);
constexpr std::size_t kLoadsAtOnce = 64;
/// Beyond this many, topics are not scanned one by one.
constexpr std::size_t kMaxSingleScans = 32;

}  // namespace

Uuid TopicIdOfStream(std::string_view stored_name) {
  Uuid id;
  const Result<std::string> bytes = Base64UrlDecode(stored_name.substr(stored_name.size() - kTopicIdLength));
  if (bytes.ok()) std::ranges::copy(AsBytes(*bytes), id.bytes.begin());
  return id;
}

class TopicCache::Impl {
 public:
  explicit Impl(GatewayContext& gateway)
      : configs(std::make_shared<TopicConfigs>(gateway.settings, !DeploymentOf(gateway.catalog).record().adopted)),
        runtime_(gateway.runtime),
        catalog_(gateway.catalog),
        metadata_(gateway.metadata),
        membership_(gateway.membership),
        settings_(gateway.settings),
        work_(gateway.runtime) {
    // This gateway's own configs can be applied only once it has its node ID.
    membership_.OnChange([this] {
      if (NodeChanged()) work_.Spawn(SyncInBackground());
    });
  }

  /// What clients see under one name.
  struct Entry {
    TopicPtr topic;
    Status failure;  ///< set instead of `topic` if that cannot be read
    Uuid id;         ///< zero if neither is set
    std::vector<std::string> unfinished;

    Result<TopicPtr> result() const {
      if (!failure.ok()) return failure;
      return topic;
    }
  };

  /// Also reloads `names`.
  Task<Status> Sync(OpContext context, std::vector<std::string> names);
  Task<Status> Sync(OpContext context) { return Sync(std::move(context), {}); }
  Task<Status> Start(OpContext context);
  Task<void> Stop() { return work_.Stop(); }
  MonotonicTime Now() const { return runtime_.Now(); }
  std::shared_ptr<const TopicConfigs> CurrentConfigs() const {
    const ReaderMutexLock lock(index_mutex);
    return configs;
  }
  Entry CurrentEntry(const std::string& name) const {
    const ReaderMutexLock lock(index_mutex);
    const auto found = by_name.find(name);
    return found != by_name.end() ? found->second : Entry();
  }

  std::vector<Observer> observers;
  std::atomic<std::uint64_t> generation = 0;
  std::atomic<std::int64_t> scans = 0;
  std::atomic<bool> rescan_wanted = false;
  std::atomic<std::int64_t> weight = 0;
  mutable SharedMutex index_mutex;
  // Written only by the running round.
  std::shared_ptr<const TopicConfigs> configs LS_GUARDED_BY(index_mutex);
  std::map<std::string, Entry, std::less<>> by_name LS_GUARDED_BY(index_mutex);
  std::map<Uuid, const Entry*> by_id LS_GUARDED_BY(index_mutex);
  std::map<std::string, Uuid> unreadable LS_GUARDED_BY(index_mutex);

 private:
  /// The config record of a stream that has the name of a topic.
  struct Stream {
    std::int64_t version = -1;
    std::int64_t created_ms = 0;
    std::int32_t first_epoch = 0;
    bool unfinished = false;
    Status failure;  ///< of its last load
    TopicPtr topic;  ///< null unless it is a usable topic
    MonotonicTime loaded_at;
  };
  using Incarnations = std::map<std::string, Stream>;   ///< by stored name
  using Streams = std::map<std::string, Incarnations>;  ///< by topic name
  using Changed = std::vector<Incarnations::iterator>;

  Task<void> SyncInBackground() { (void)co_await Sync(work_.context()); }
  Task<void> RunRounds();
  Task<Status> RunRound(OpContext context, std::set<std::string> names);
  /// Adds the streams of one topic, or with an empty name of all, to `found`, and those to be loaded to `changed`.
  Task<Status> Scan(OpContext context, std::string only, Streams* found, Changed* changed);
  Task<Status> LoadTopics(OpContext context, const Changed* changed);
  Task<Status> LoadTopic(OpContext context, std::string stored_name, Stream* stream);
  Task<Status> LoadBrokerConfigs(OpContext context);
  Task<Status> NoticeRestore(OpContext context);
  bool NodeChanged() const {
    const std::int32_t node = membership_.view()->self_id;
    return node >= 0 && node != configured_node_;
  }
  void ApplyBrokerConfigs();
  static Entry EntryOf(const Incarnations& streams);
  /// Replaces the streams of the topics in `found`, and then the index.
  void Publish(Streams found);
  Task<ChangeWait> SyncAfterChange(OpContext context);

  Runtime& runtime_;
  const StreamCatalog& catalog_;
  MetadataStore& metadata_;
  Membership& membership_;
  Settings& settings_;
  const Partition change_partition_ = Partition::OfKey(kCatalogChangeKey);
  std::atomic<std::int32_t> configured_node_ = -1;

  Mutex round_mutex_;
  std::optional<Future<Status>> next_round_ LS_GUARDED_BY(round_mutex_);
  std::set<std::string> wanted_ LS_GUARDED_BY(round_mutex_);
  bool running_ LS_GUARDED_BY(round_mutex_) = false;

  // Used only by the running round.
  Streams streams_;
  std::optional<std::int64_t> synced_version_;  ///< of the change key before the last complete round
  CatalogChanges synced_changes_;               ///< its value
  MonotonicTime scanned_at_;                    ///< all topics
  BrokerConfigs broker_configs_;
  std::int64_t broker_configs_version_ = -1;
  std::string restore_;  ///< the value under kRestoreKey
  bool loaded_ = false;

  BackgroundWork work_;
};

// A round that is already running may have missed the caller's change, so the caller waits for the next one.
Task<Status> TopicCache::Impl::Sync(OpContext context, std::vector<std::string> names) {
  std::optional<Future<Status>> round;
  bool start = false;
  {
    const MutexLock lock(round_mutex_);
    if (!next_round_) next_round_.emplace(runtime_.executor);
    round = next_round_;
    wanted_.insert(names.begin(), names.end());
    start = !std::exchange(running_, true);
  }
  if ((start && !work_.Spawn(RunRounds())) || work_.stopping()) co_return Unavailable("the gateway is stopping");
  LS_CO_TRY(co_await round->Ready(std::move(context)));
  co_return round->value();
}

Task<void> TopicCache::Impl::RunRounds() {
  while (true) {
    std::optional<Future<Status>> round;
    std::set<std::string> names;
    {
      const MutexLock lock(round_mutex_);
      round.swap(next_round_);
      names.swap(wanted_);
      running_ = round.has_value();
    }
    if (!round) co_return;
    if (NodeChanged()) ApplyBrokerConfigs();
    const OpContext context = work_.context().WithDeadline(Now() + kSyncTimeout);
    const Status status = co_await RunRound(context, std::move(names));
    round->Set(status);
  }
}

Task<Status> TopicCache::Impl::RunRound(OpContext context, std::set<std::string> names) {
  if (rescan_wanted.exchange(false)) synced_version_.reset();
  const std::string key(kCatalogChangeKey);
  LS_CO_ASSIGN(const ReadAnswer change, co_await metadata_.Get(context, change_partition_, key));
  const std::int64_t version = change ? change->version : -1;
  bool all = !synced_version_ || Now() >= scanned_at_ + kRescanInterval;
  if (!all && synced_version_ == version && names.empty()) co_return OkStatus();
  CatalogChanges changes = CatalogChanges::Decode(change ? change->value.text() : std::string_view());
  if (synced_version_ != version) {
    const std::optional<std::vector<std::string>> announced = changes.Since(synced_changes_);
    if (announced) names.insert(announced->begin(), announced->end());
    all = all || !announced;
  }
  synced_version_.reset();  // after a failure, the next round scans all topics

  Streams found;
  Changed changed;
  if (all || names.size() > kMaxSingleScans) {
    LS_CO_TRY(co_await LoadBrokerConfigs(context));
    LS_CO_TRY(co_await NoticeRestore(context));
    for (const auto& [name, streams] : streams_) found.try_emplace(found.end(), name);
    LS_CO_TRY(co_await Scan(context, std::string(), &found, &changed));
    scanned_at_ = Now();
    ++scans;
  } else {
    for (const std::string& name : names) {
      found.try_emplace(name);
      LS_CO_TRY(co_await Scan(context, name, &found, &changed));
    }
  }
  Status loaded = co_await LoadTopics(context, &changed);
  Publish(std::move(found));
  loaded_ = true;
  if (!loaded.ok()) co_return loaded;
  synced_version_ = version;
  synced_changes_ = std::move(changes);
  co_return OkStatus();
}

Task<Status> TopicCache::Impl::Scan(OpContext context, std::string only, Streams* found, Changed* changed) {
  const std::size_t prefix = StreamConfigKey(kTopicNamespace, "").size();
  KeyBounds bounds = StreamConfigKeys(kTopicNamespace);
  if (!only.empty()) {
    bounds.first = StreamConfigKey(kTopicNamespace, TopicStreamName(only, ""));
    bounds.end = bounds.first + "\x7f";
  }
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(metadata_, context, InAllShards(bounds))) {
    const std::string stored_name = record.key.substr(prefix);
    if (!IsTopicStreamName(stored_name)) continue;
    const std::string name = TopicOfStreamName(stored_name);
    if (only.empty() ? !CheckTopicName(name).ok() : name != only) continue;
    const auto [at, added] = (*found)[name].try_emplace(stored_name);
    if (!added) continue;
    Stream& stream = at->second;
    if (const auto known = streams_.find(name); known != streams_.end() && known->second.contains(stored_name)) {
      stream = known->second.at(stored_name);
    }
    // Repairing a partition's records does not change the config record.
    const bool retry = !stream.failure.ok() && (!only.empty() || Now() >= stream.loaded_at + kRescanInterval);
    if (stream.version == record.version && !retry) continue;
    stream.loaded_at = Now();
    stream.version = record.version;
    stream.created_ms = record.created_ms;
    const Result<StreamConfigRecord> config = DecodeStreamConfig(record.value.text(), record.key);
    stream.failure = config.status();
    if (!config.ok()) {
      LogMessage(LogLevel::kWarning, "cannot read the definition of a topic", config.status());
      continue;
    }
    stream.first_epoch = FirstEpochOf(config->unknown);
    stream.unfinished = config->state != ProvisioningState::kActive;
    if (stream.unfinished) {
      stream.topic = nullptr;
    } else {
      changed->push_back(at);
    }
  }
  co_return OkStatus();
}

Task<Status> TopicCache::Impl::LoadTopics(OpContext context, const Changed* changed) {
  Status first_error;
  for (std::size_t from = 0; from < changed->size(); from += kLoadsAtOnce) {
    std::vector<Task<Status>> loads;
    for (std::size_t i = from; i < std::min(changed->size(), from + kLoadsAtOnce); ++i) {
      loads.push_back(LoadTopic(context, (*changed)[i]->first, &(*changed)[i]->second));
    }
    const std::vector<Status> statuses = co_await WhenAll(runtime_, std::move(loads));
    for (const Status& status : statuses) {
      if (first_error.ok()) first_error = status;
    }
  }
  co_return first_error;
}

Task<Status> TopicCache::Impl::LoadTopic(OpContext context, std::string stored_name, Stream* stream) {
  Result<StreamMetadata> loaded = co_await direct::LoadStream(catalog_, context, stored_name);
  const Result<Binding> binding = loaded.ok() ? loaded->binding() : Result<Binding>(loaded.status());
  const StatusCode code = binding.status().code();
  if (code == StatusCode::kNotFound) {
    stream->topic = nullptr;
    co_return OkStatus();
  }
  stream->failure = binding.status();
  if (code == StatusCode::kCorrupt || code == StatusCode::kInvalidArgument || code == StatusCode::kUnimplemented) {
    // One damaged topic must not hide the others.
    LogMessage(LogLevel::kWarning, "cannot load a topic", binding.status());
    co_return OkStatus();
  }
  if (!binding.ok()) {
    stream->version = -1;  // makes the next round load it
    co_return binding.status();
  }
  if (*binding != Binding::kKafka) co_return OkStatus();
  auto topic = std::make_shared<Topic>();
  topic->name = TopicOfStreamName(stored_name);
  topic->id_text = stored_name.substr(stored_name.size() - kTopicIdLength);
  topic->id = TopicIdOfStream(stored_name);
  topic->config = CurrentConfigs()->Parse(loaded->properties);
  for (const auto& [name, value] : loaded->properties) {
    const Status valid = model::CheckStreamProperty(name, value, true);
    if (!valid.ok())
      LogMessage(LogLevel::kWarning, "ignoring an invalid topic config", valid.With("topic", topic->name));
  }
  if (IsPlacedEvenly(loaded->properties)) topic->placement = std::make_shared<const Placement>(loaded->logs);
  topic->stream = *std::move(loaded);
  stream->failure = co_await LoadEpochs(metadata_, context, stream->first_epoch, restore_, topic.get());
  if (stream->failure.ok()) {
    stream->topic = std::move(topic);
  } else {
    stream->version = -1;
  }
  co_return stream->failure;
}

// Nothing prevents `restore --fence-producers` while gateways run, and they must then agree with those that start
// later.
Task<Status> TopicCache::Impl::NoticeRestore(OpContext context) {
  const std::string key(kRestoreKey);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await metadata_.Get(context, Partition::OfKey(key), key));
  if (!stored || stored->value.text() == restore_) co_return OkStatus();
  restore_ = stored->value.text();
  for (auto& [name, incarnations] : streams_) {
    for (auto& [stored_name, stream] : incarnations) stream.version = -1;
  }
  co_return OkStatus();
}

Task<Status> TopicCache::Impl::LoadBrokerConfigs(OpContext context) {
  const std::string key(kBrokerConfigsKey);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await metadata_.Get(context, Partition::OfKey(key), key));
  const std::int64_t version = stored ? stored->version : -1;
  if (std::exchange(broker_configs_version_, version) == version) co_return OkStatus();
  Result<BrokerConfigs> decoded = BrokerConfigs::Decode(stored ? stored->value.text() : std::string_view());
  if (decoded.ok()) {
    broker_configs_ = *std::move(decoded);
    ApplyBrokerConfigs();
  } else {
    LogMessage(LogLevel::kError, "ignoring the stored broker configs", decoded.status());
  }
  co_return OkStatus();
}

void TopicCache::Impl::ApplyBrokerConfigs() {
  if (const std::int32_t self = membership_.view()->self_id; self >= 0) configured_node_ = self;
  const std::int32_t node = configured_node_;
  settings_.SetDynamic(broker_configs_.resources[std::to_string(node)], broker_configs_.resources[""]);
  const auto next = std::make_shared<const TopicConfigs>(settings_, !DeploymentOf(catalog_).record().adopted,
                                                         model::DefaultRetentionOf(broker_configs_),
                                                         model::CleaningDefaultsOf(broker_configs_));
  const bool same_defaults = next->Parse(Properties()) == CurrentConfigs()->Parse(Properties());
  {
    const WriterMutexLock lock(index_mutex);
    configs = next;
  }
  if (same_defaults) return;
  Streams streams = streams_;
  for (auto& [name, incarnations] : streams) {
    for (auto& [stored_name, stream] : incarnations) {
      if (stream.topic == nullptr) continue;
      auto topic = std::make_shared<Topic>(*stream.topic);
      topic->config = next->Parse(topic->stream.properties);
      stream.topic = std::move(topic);
    }
  }
  Publish(std::move(streams));
}

TopicCache::Impl::Entry TopicCache::Impl::EntryOf(const Incarnations& streams) {
  Entry entry;
  const Stream* newest = nullptr;
  for (const auto& [stored_name, stream] : streams) {
    if (stream.unfinished) entry.unfinished.push_back(stored_name);
    if (stream.unfinished || (stream.topic == nullptr && stream.failure.ok())) continue;
    // A scan is not a snapshot, so it can see two incarnations of a topic.
    if (newest != nullptr && newest->created_ms >= stream.created_ms) continue;
    newest = &stream;
    entry.topic = stream.topic;
    entry.id = TopicIdOfStream(stored_name);
    entry.failure = stream.topic != nullptr ? OkStatus() : stream.failure.As(StatusCode::kUnavailable);
  }
  return entry;
}

void TopicCache::Impl::Publish(Streams found) {
  std::vector<std::pair<TopicPtr, TopicPtr>> changes;
  bool moved = false;
  for (auto& [name, streams] : found) {
    Entry next = EntryOf(streams);
    const Entry before = CurrentEntry(name);
    if (streams.empty()) {
      streams_.erase(name);
    } else {
      streams_[name] = std::move(streams);
    }
    if (next.topic == before.topic && next.id == before.id && next.unfinished == before.unfinished) continue;
    const bool replaced = before.topic != nullptr && next.id != before.id;
    if (replaced) changes.emplace_back(before.topic, nullptr);
    if (next.topic != nullptr && next.topic != before.topic) {
      changes.emplace_back(replaced ? nullptr : before.topic, next.topic);
    }
    // A topic that has been created again has other leaders too, and some clients know it only by its name.
    moved = moved || (before.topic != nullptr &&
                      (next.topic == nullptr || replaced || !before.topic->placement->SameAs(*next.topic->placement)));

    const WriterMutexLock lock(index_mutex);
    weight += TopicWeight(next.topic) - TopicWeight(before.topic);
    by_id.erase(before.id);
    unreadable.erase(name);
    if (!next.failure.ok()) unreadable[name] = next.id;
    if (next.id.IsZero() && next.topic == nullptr && next.unfinished.empty()) {
      by_name.erase(name);
    } else if (const Entry& entry = by_name[name] = std::move(next); !entry.id.IsZero()) {
      by_id[entry.id] = &entry;
    }
    ++generation;
  }
  if (!loaded_) return;
  if (moved && membership_.view()->nodes.size() > 1) membership_.NoteLeadersMoved();
  for (const auto& [before, after] : changes) {
    for (const Observer& observer : observers) observer(before, after);
  }
}

Task<ChangeWait> TopicCache::Impl::SyncAfterChange(OpContext context) {
  constexpr Duration kMinGap = std::chrono::milliseconds(20);
  constexpr Duration kRetryDelay = std::chrono::milliseconds(500);
  const MonotonicTime started = Now();
  const Status synced = co_await Sync(context);
  if (!synced.ok()) co_return ChangeWait{.gap = kRetryDelay};
  // The gap keeps a burst of changes from spending all the time on scans.
  co_return ChangeWait{std::clamp(4 * (Now() - started), kMinGap, kRetryDelay), kChangePoll};
}

Task<Status> TopicCache::Impl::Start(OpContext context) {
  LS_CO_TRY(co_await Sync(std::move(context)));
  work_.Spawn(FollowChanges(runtime_, metadata_, work_.context(), change_partition_,
                            std::bind_front(&Impl::SyncAfterChange, this)));
  co_return OkStatus();
}

TopicCache::TopicCache(GatewayContext& gateway) : impl_(std::make_unique<Impl>(gateway)) {}
TopicCache::~TopicCache() = default;

TopicPtr TopicCache::Find(std::string_view name) const {
  Result<TopicPtr> topic = Lookup(name);
  return topic.ok() ? *std::move(topic) : nullptr;
}

TopicPtr TopicCache::Find(const Uuid& id) const {
  Result<TopicPtr> topic = Lookup(id);
  return topic.ok() ? *std::move(topic) : nullptr;
}

Result<TopicPtr> TopicCache::Lookup(std::string_view name) const {
  const ReaderMutexLock lock(impl_->index_mutex);
  const auto found = impl_->by_name.find(name);
  return found == impl_->by_name.end() ? TopicPtr() : found->second.result();
}

Result<TopicPtr> TopicCache::Lookup(const Uuid& id) const {
  const ReaderMutexLock lock(impl_->index_mutex);
  const auto found = impl_->by_id.find(id);
  return found == impl_->by_id.end() ? TopicPtr() : found->second->result();
}

std::vector<TopicPtr> TopicCache::List() const {
  std::vector<TopicPtr> topics;
  const ReaderMutexLock lock(impl_->index_mutex);
  topics.reserve(impl_->by_name.size());
  for (const auto& [name, entry] : impl_->by_name) {
    if (entry.topic != nullptr) topics.push_back(entry.topic);
  }
  return topics;
}

std::vector<UnreadableTopic> TopicCache::ListUnreadable() const {
  std::vector<UnreadableTopic> topics;
  const ReaderMutexLock lock(impl_->index_mutex);
  topics.reserve(impl_->unreadable.size());
  for (const auto& [name, id] : impl_->unreadable) topics.push_back({name, id});
  return topics;
}

std::vector<std::string> TopicCache::UnfinishedStreams(std::string_view name) const {
  const ReaderMutexLock lock(impl_->index_mutex);
  const auto found = impl_->by_name.find(name);
  return found == impl_->by_name.end() ? std::vector<std::string>() : found->second.unfinished;
}

std::uint64_t TopicCache::generation() const { return impl_->generation; }
std::int64_t TopicCache::weight() const { return impl_->weight; }
std::int64_t TopicCache::scans() const { return impl_->scans; }

Task<Status> TopicCache::Refresh(OpContext context) {
  return impl_->Sync(context.WithDeadline(impl_->Now() + kRefreshTimeout));
}

Task<Status> TopicCache::Rescan(OpContext context) {
  impl_->rescan_wanted = true;
  return Refresh(std::move(context));
}

Task<Status> TopicCache::Reload(OpContext context, std::vector<std::string> names) {
  return impl_->Sync(std::move(context), std::move(names));
}

std::shared_ptr<const TopicConfigs> TopicCache::configs() const { return impl_->CurrentConfigs(); }

void TopicCache::OnChange(Observer observer) { impl_->observers.push_back(std::move(observer)); }
Task<Status> TopicCache::Start(OpContext context) { return impl_->Start(std::move(context)); }
Task<void> TopicCache::Stop() { return impl_->Stop(); }

}  // namespace lakestream::server

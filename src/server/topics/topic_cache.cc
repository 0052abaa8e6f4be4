#include "server/topics/topic_cache.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stop_token>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "format/catalog_records.h"
#include "format/gateway_keys.h"
#include "format/topic_record.h"
#include "lakestream/catalog.h"
#include "log/catalog/binding.h"
#include "log/catalog/stream_lister.h"
#include "meta/metadata_store.h"
#include "runtime/gate.h"
#include "runtime/when_all.h"
#include "server/core/service.h"
#include "server/topics/await.h"
#include "server/topics/topic_configs.h"

namespace lakestream::server {
namespace {

using kafka::protocol::Uuid;

constexpr std::string_view kTopicNamespace = "default";
constexpr Duration kRefreshTimeout = std::chrono::seconds(5);
constexpr Duration kSyncTimeout = std::chrono::seconds(30);
/// How often the change key is read without a hint.
constexpr Duration kChangePoll = std::chrono::seconds(5);
/// Bounds the delay of changes by programs that do not write the change key.
constexpr Duration kRescanInterval = std::chrono::seconds(60);
constexpr std::size_t kLoadsAtOnce = 64;

}  // namespace

Uuid TopicIdOfStream(std::string_view stored_name) {
  constexpr std::string_view kAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  Uuid id;
  std::uint32_t bits = 0;
  int count = 0;
  std::size_t at = 0;
  for (const char c : stored_name.substr(stored_name.size() - kTopicIdLength)) {
    bits = bits << 6 | static_cast<std::uint32_t>(kAlphabet.find(c));
    count += 6;
    if (count < 8) continue;
    count -= 8;
    id.bytes[at++] = static_cast<std::uint8_t>(bits >> count);
  }
  return id;
}

class TopicCache::Impl {
 public:
  explicit Impl(GatewayContext& gateway)
      : configs(gateway.settings),
        runtime_(gateway.runtime),
        catalog_(gateway.catalog),
        metadata_(gateway.metadata),
        gate_(gateway.runtime) {}

  struct Index {
    std::map<std::string, TopicPtr, std::less<>> by_name;
    std::map<Uuid, TopicPtr> by_id;
    std::multimap<std::string, std::string, std::less<>> unfinished;  ///< topic name to stored name
    bool complete = true;
  };

  Task<Status> Sync(OpContext context, bool rescan);
  Task<Status> Start(OpContext context);
  Task<void> Stop() {
    stop_.request_stop();
    return gate_.Close();
  }
  MonotonicTime Now() const { return runtime_.Now(); }

  const TopicConfigs configs;
  std::vector<Observer> observers;
  mutable std::shared_mutex index_mutex;
  Index index;  ///< written under index_mutex, and only by the running round
  std::atomic<std::uint64_t> generation = 0;

 private:
  /// The config record of a stream that has the name of a topic.
  struct Stream {
    std::int64_t version = -1;
    std::int64_t created_ms = 0;
    bool unfinished = false;
    bool unreadable = false;  ///< its last load failed
    TopicPtr topic;           ///< null unless it is a usable topic
    MonotonicTime loaded_at;
  };
  using Streams = std::map<std::string, Stream>;

  Task<void> RunRounds();
  Task<Status> RunRound(OpContext context, bool rescan);
  /// Fills `streams` from the store, and `changed` with those that must be loaded.
  Task<Status> Scan(OpContext context, Streams* streams, std::vector<Streams::iterator>* changed);
  Task<Status> LoadTopic(OpContext context, std::string stored_name, Stream* stream);
  void Publish();
  Task<void> Follow();

  Runtime& runtime_;
  const StreamCatalog& catalog_;
  MetadataStore& metadata_;
  const Partition change_partition_ = Partition::OfKey(kCatalogChangeKey);
  std::stop_source stop_;

  std::mutex round_mutex_;
  std::optional<Future<Status>> next_round_;  ///< guarded by round_mutex_, like the next two
  bool rescan_wanted_ = false;
  bool running_ = false;

  // Used only by the running round.
  Streams streams_;
  std::optional<std::int64_t> synced_version_;  ///< of the change key before the last complete scan
  MonotonicTime scanned_at_;
  bool loaded_ = false;

  Gate gate_;
};

// A round that is already running may have missed the caller's change, so the caller waits for the next one.
Task<Status> TopicCache::Impl::Sync(OpContext context, bool rescan) {
  std::optional<Future<Status>> round;
  bool start = false;
  {
    const std::lock_guard lock(round_mutex_);
    if (!next_round_) next_round_.emplace(runtime_.executor);
    round = next_round_;
    rescan_wanted_ |= rescan;
    start = !std::exchange(running_, true);
  }
  if ((start && !gate_.Spawn(RunRounds())) || gate_.closing()) co_return Unavailable("the gateway is stopping");
  LS_CO_TRY(co_await round->Ready(std::move(context)));
  co_return round->value();
}

Task<void> TopicCache::Impl::RunRounds() {
  while (true) {
    std::optional<Future<Status>> round;
    bool rescan = false;
    {
      const std::lock_guard lock(round_mutex_);
      round.swap(next_round_);
      rescan = std::exchange(rescan_wanted_, false);
      running_ = round.has_value();
    }
    if (!round) co_return;
    const OpContext context = OpContext().WithCancel(stop_.get_token()).WithDeadline(Now() + kSyncTimeout);
    const Status status = co_await RunRound(context, rescan);
    round->Set(status);
  }
}

Task<Status> TopicCache::Impl::RunRound(OpContext context, bool rescan) {
  if (rescan) synced_version_.reset();
  const std::string key(kCatalogChangeKey);
  LS_CO_ASSIGN(const ReadAnswer change, co_await metadata_.Get(context, change_partition_, key));
  const std::int64_t version = change ? change->version : -1;
  if (synced_version_ == version && Now() < scanned_at_ + kRescanInterval) co_return OkStatus();

  Streams streams;
  std::vector<Streams::iterator> changed;
  LS_CO_TRY(co_await Scan(context, &streams, &changed));
  Status first_error;
  for (std::size_t from = 0; from < changed.size(); from += kLoadsAtOnce) {
    std::vector<Task<Status>> loads;
    for (std::size_t i = from; i < std::min(changed.size(), from + kLoadsAtOnce); ++i) {
      loads.push_back(LoadTopic(context, changed[i]->first, &changed[i]->second));
    }
    const std::vector<Status> statuses = co_await WhenAll(runtime_, std::move(loads));
    for (const Status& status : statuses) {
      if (first_error.ok()) first_error = status;
    }
  }
  streams_ = std::move(streams);
  Publish();
  synced_version_ = first_error.ok() ? std::optional(version) : std::nullopt;
  scanned_at_ = Now();
  co_return first_error;
}

Task<Status> TopicCache::Impl::Scan(OpContext context, Streams* streams, std::vector<Streams::iterator>* changed) {
  const std::size_t prefix = StreamConfigKey(kTopicNamespace, "").size();
  RecordPages pages(metadata_, StreamConfigKeys(kTopicNamespace));
  while (true) {
    LS_CO_ASSIGN(const std::optional<std::vector<MetadataRecord>> page, co_await pages.Next(context));
    if (!page) co_return OkStatus();
    for (const MetadataRecord& record : *page) {
      std::string name = record.key.substr(prefix);
      if (!IsTopicStreamName(name)) continue;
      const auto known = streams_.find(name);
      const auto [at, added] = streams->emplace(std::move(name), known != streams_.end() ? known->second : Stream());
      Stream& stream = at->second;
      // Repairing a partition's records does not change the config record.
      const bool retry = stream.unreadable && Now() >= stream.loaded_at + kRescanInterval;
      if (!added || (stream.version == record.version && !retry)) continue;
      stream.loaded_at = Now();
      stream.version = record.version;
      stream.created_ms = record.created_ms;
      const Result<StreamConfigRecord> config = DecodeStreamConfig(record.value.text(), record.key);
      stream.unreadable = !config.ok();
      if (!config.ok()) {
        LogMessage(LogLevel::kWarning, "cannot read the definition of a topic", config.status());
        continue;
      }
      stream.unfinished = config->state != ProvisioningState::kActive;
      if (stream.unfinished) {
        stream.topic = nullptr;
      } else {
        changed->push_back(at);
      }
    }
  }
}

Task<Status> TopicCache::Impl::LoadTopic(OpContext context, std::string stored_name, Stream* stream) {
  Result<StreamMetadata> loaded = co_await AwaitOrCancel(runtime_, context, catalog_.LoadStream(stored_name));
  const StatusCode code = loaded.status().code();
  stream->unreadable = !loaded.ok() && code != StatusCode::kNotFound;
  if (code == StatusCode::kNotFound) {
    stream->topic = nullptr;
    co_return OkStatus();
  }
  if (code == StatusCode::kCorrupt || code == StatusCode::kInvalidArgument) {
    // One damaged topic must not hide the others.
    LogMessage(LogLevel::kWarning, "cannot load a topic", loaded.status());
    co_return OkStatus();
  }
  if (!loaded.ok()) {
    stream->version = -1;  // makes the next round load it
    co_return loaded.status();
  }
  const Result<Binding> binding = loaded->binding();
  stream->unreadable = !binding.ok();
  auto topic = std::make_shared<Topic>();
  topic->name = TopicOfStreamName(stored_name);
  if (!binding.ok() || *binding != Binding::kKafka || !CheckTopicName(topic->name).ok()) co_return OkStatus();
  topic->id_text = stored_name.substr(stored_name.size() - kTopicIdLength);
  topic->id = TopicIdOfStream(stored_name);
  topic->config = configs.Parse(loaded->properties);
  topic->stream = *std::move(loaded);
  stream->topic = std::move(topic);
  co_return OkStatus();
}

void TopicCache::Impl::Publish() {
  // A scan is not a snapshot, so it can see two incarnations of a topic.
  std::map<std::string_view, const Stream*> newest;
  Index next;
  for (const auto& [stored_name, stream] : streams_) {
    if (stream.unfinished) next.unfinished.emplace(TopicOfStreamName(stored_name), stored_name);
    if (stream.topic == nullptr && stream.unreadable) next.complete = false;
    if (stream.topic == nullptr) continue;
    const Stream*& best = newest[stream.topic->name];
    if (best == nullptr || best->created_ms < stream.created_ms) best = &stream;
  }
  for (const auto& [name, stream] : newest) {
    next.by_name.emplace_hint(next.by_name.end(), name, stream->topic);
    next.by_id.emplace(stream->topic->id, stream->topic);
  }
  std::vector<std::pair<TopicPtr, TopicPtr>> changes;
  for (const auto& [id, topic] : index.by_id) {
    if (!next.by_id.contains(id)) changes.emplace_back(topic, nullptr);
  }
  for (const auto& [id, topic] : next.by_id) {
    const auto before = index.by_id.find(id);
    if (before == index.by_id.end()) {
      changes.emplace_back(nullptr, topic);
    } else if (before->second != topic) {
      changes.emplace_back(before->second, topic);
    }
  }
  {
    const std::lock_guard lock(index_mutex);
    std::swap(index, next);
  }
  if (!changes.empty()) ++generation;
  if (!std::exchange(loaded_, true)) return;
  for (const auto& [before, after] : changes) {
    for (const Observer& observer : observers) observer(before, after);
  }
}

Task<void> TopicCache::Impl::Follow() {
  constexpr Duration kMinGap = std::chrono::milliseconds(20);
  constexpr Duration kRetryDelay = std::chrono::milliseconds(500);
  const OpContext context = OpContext().WithCancel(stop_.get_token());
  while (!stop_.stop_requested()) {
    const std::uint64_t hint = metadata_.ChangeHint(change_partition_);
    const MonotonicTime started = Now();
    const Status synced = co_await Sync(context, false);
    // The gap keeps a burst of changes from spending all the time on scans.
    const Duration gap = synced.ok() ? std::clamp(4 * (Now() - started), kMinGap, kRetryDelay) : kRetryDelay;
    (void)co_await SleepFor(runtime_, context, gap);
    if (!synced.ok()) continue;
    (void)co_await metadata_.AwaitChange(context.WithDeadline(Now() + kChangePoll), change_partition_, hint);
  }
}

Task<Status> TopicCache::Impl::Start(OpContext context) {
  LS_CO_TRY(co_await Sync(std::move(context), true));
  gate_.Spawn(Follow());
  co_return OkStatus();
}

TopicCache::TopicCache(GatewayContext& gateway) : impl_(std::make_unique<Impl>(gateway)) {}
TopicCache::~TopicCache() = default;

TopicPtr TopicCache::Find(std::string_view name) const {
  const std::shared_lock lock(impl_->index_mutex);
  const auto found = impl_->index.by_name.find(name);
  return found == impl_->index.by_name.end() ? nullptr : found->second;
}

TopicPtr TopicCache::Find(const Uuid& id) const {
  const std::shared_lock lock(impl_->index_mutex);
  const auto found = impl_->index.by_id.find(id);
  return found == impl_->index.by_id.end() ? nullptr : found->second;
}

std::vector<TopicPtr> TopicCache::List() const {
  std::vector<TopicPtr> topics;
  const std::shared_lock lock(impl_->index_mutex);
  topics.reserve(impl_->index.by_name.size());
  for (const auto& [name, topic] : impl_->index.by_name) topics.push_back(topic);
  return topics;
}

std::vector<std::string> TopicCache::UnfinishedStreams(std::string_view name) const {
  std::vector<std::string> streams;
  const std::shared_lock lock(impl_->index_mutex);
  for (auto [at, end] = impl_->index.unfinished.equal_range(name); at != end; ++at) streams.push_back(at->second);
  return streams;
}

std::size_t TopicCache::size() const {
  const std::shared_lock lock(impl_->index_mutex);
  return impl_->index.by_name.size();
}

bool TopicCache::complete() const {
  const std::shared_lock lock(impl_->index_mutex);
  return impl_->index.complete;
}

std::uint64_t TopicCache::generation() const { return impl_->generation; }

Task<Status> TopicCache::Refresh(OpContext context) {
  return impl_->Sync(context.WithDeadline(impl_->Now() + kRefreshTimeout), false);
}

Task<Status> TopicCache::Rescan(OpContext context) { return impl_->Sync(std::move(context), true); }

Task<Result<TopicPtr>> TopicCache::Load(OpContext context, std::string name) {
  LS_CO_TRY(co_await Refresh(std::move(context)));
  co_return Find(name);
}

Task<Result<TopicPtr>> TopicCache::Load(OpContext context, Uuid id) {
  LS_CO_TRY(co_await Refresh(std::move(context)));
  co_return Find(id);
}

void TopicCache::OnChange(Observer observer) { impl_->observers.push_back(std::move(observer)); }
const TopicConfigs& TopicCache::configs() const { return impl_->configs; }
Task<Status> TopicCache::Start(OpContext context) { return impl_->Start(std::move(context)); }
Task<void> TopicCache::Stop() { return impl_->Stop(); }

}  // namespace lakestream::server

#include "meta/oxia/oxia_metadata_store.h"

#include <algorithm>
#include <atomic>

#include "base/logging.h"
#include "base/try.h"
#include "meta/checks.h"
#include "meta/oxia/oxia_url.h"
#include "meta/oxia/requests.h"
#include "meta/oxia/sequenced_puts.h"
#include "meta/oxia/session.h"

namespace lakestream {
namespace oxia {
namespace {

constexpr std::string_view kGatewayKeyPrefix = "/lakestream/gateway/nodes/";

std::string_view DirectoryOf(std::string_view key) { return key.substr(0, key.rfind('/') + 1); }

Status CheckOptions(const OxiaOptions& options) {
  if (options.servers.empty()) return InvalidArgument("no Oxia server is configured");
  for (const std::string& server : options.servers) {
    LS_ASSIGN(const std::string normalized, ParseOxiaServer(server));
    if (normalized != server) return InvalidArgument("Oxia server must be HOST:PORT").With("server", server);
  }
  if (!IsOxiaName(options.name_space))
    return InvalidArgument("invalid Oxia namespace").With("namespace", options.name_space);
  if (options.cert_file.empty() != options.key_file.empty()) {
    return InvalidArgument("an Oxia client certificate needs both cert_file and key_file");
  }
  for (const Duration timeout : {options.connect_timeout, options.request_timeout}) {
    if (timeout <= Duration::zero() || timeout > std::chrono::hours(24)) {
      return InvalidArgument("Oxia timeouts must be positive and at most 24h").With("timeout", FormatDuration(timeout));
    }
  }
  return OkStatus();
}

class Store final : public OxiaMetadataStore {
 public:
  explicit Store(std::shared_ptr<Client> client) : client_(std::move(client)), sequenced_(*client_) {}
  ~Store() override { StopNow(); }

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    return ReadRecords(*client_, std::move(context), std::move(requests));
  }

  Task<Result<WriteAnswer>> Put(OpContext context, Partition partition, std::string key, Buffer value,
                                WriteGuard guard) override {
    const PutFields put{partition.name(), key, value.text()};
    LS_CO_TRY(CheckPut(partition, key, value));
    co_return co_await SendPut(context, partition, put, guard);
  }

  Task<Result<WriteAnswer>> CreateIfAbsent(OpContext context, Partition partition, std::string key, Buffer value,
                                           WriteGuard guard) override {
    const PutFields put{partition.name(), key, value.text(), kVersionAbsent};
    LS_CO_TRY(CheckPut(partition, key, value));
    co_return co_await SendPut(context, partition, put, guard);
  }

  Task<Result<WriteAnswer>> CompareAndSet(OpContext context, Partition partition, std::string key, Buffer value,
                                          std::int64_t version, WriteGuard guard) override {
    const PutFields put{partition.name(), key, value.text(), version};
    LS_CO_TRY(CheckPut(partition, key, value));
    LS_CO_TRY(CheckExpectedVersion(version));
    co_return co_await SendPut(context, partition, put, guard);
  }

  Task<Result<WriteAnswer>> CreateEphemeral(OpContext context, Partition partition, std::string key, Buffer value,
                                            std::shared_ptr<MetadataSession> session) override {
    LS_CO_TRY(CheckPut(partition, key, value));
    if (!session) co_return InvalidArgument("an ephemeral record needs a session");
    LS_CO_TRY(context.Check(client_->runtime().Now()));
    if (key.starts_with(kGatewayKeyPrefix)) WarnOfReplicas();
    // The argument may be a wrapper around this store's session.
    const std::shared_ptr<Session> own = FindSession(session->id());
    if (!own) co_return Fenced("the session has ended").With("session", session->id());
    const ShardId shard = ShardIdOf(partition);
    LS_CO_ASSIGN(const std::int64_t id, co_await own->IdOn(context, shard));
    const PutFields put{partition.name(), key, value.text(), kVersionAbsent, id, own->id()};
    const WriteGuard unguarded;
    Result<WriteAnswer> created = co_await SendPut(context, partition, put, unguarded, shard);
    if (created.status().code() == StatusCode::kAlreadyExists) {
      // If the record is an orphan, reading it deletes it.
      const Result<ReadAnswer> holder = co_await Get(context, partition, key);
      if (holder.ok() && !*holder) created = co_await SendPut(context, partition, put, unguarded, shard);
    }
    if (created.status().code() == StatusCode::kFenced) own->End();
    co_return created;
  }

  Task<Status> Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) override {
    LS_CO_TRY(CheckMetadataKey(key));
    LS_CO_TRY(CheckOxiaKey(partition, key));
    if (guard.delete_version) LS_CO_TRY(CheckExpectedVersion(*guard.delete_version));
    std::string encoded = EncodeDelete(partition.name(), key, guard.delete_version);
    LS_CO_ASSIGN(const WriteResult result, co_await Send(context, ShardIdOf(partition), partition, key,
                                                         WriteKind::kDelete, std::move(encoded), guard));
    const bool absent = result.status == OpStatus::kKeyNotFound;
    if (result.status == OpStatus::kOk || (absent && !guard.delete_version)) co_return OkStatus();
    if (!absent && result.status != OpStatus::kUnexpectedVersion) co_return RejectedWrite(result.status, key);
    co_return PreconditionFailed("the record is absent or has another version").With("key", key);
  }

  Task<Status> DeleteRange(OpContext context, Partition partition, std::string from, std::string to,
                           WriteGuard guard) override {
    LS_CO_TRY(CheckMetadataRange(from, to));
    LS_CO_TRY(CheckOxiaKey(from));
    LS_CO_TRY(CheckOxiaKey(to));
    LS_CO_TRY(context.Check(client_->runtime().Now()));
    if (!MetadataKeyLess(from, to)) co_return OkStatus();
    // Oxia sorts keys by depth first, so other bounds would include unrelated records.
    if (DirectoryOf(from) != DirectoryOf(to) || from.ends_with("//")) {
      co_return InvalidArgument("the bounds of a range to delete must be siblings").With("from", from).With("to", to);
    }
    LS_CO_ASSIGN(const WriteResult result, co_await Send(context, ShardIdOf(partition), partition, from,
                                                         WriteKind::kDeleteRange, EncodeDeleteRange(from, to), guard));
    co_return result.status == OpStatus::kOk ? OkStatus() : RejectedWrite(result.status, from);
  }

  Task<Result<KeyPage>> List(OpContext context, KeyRange range, std::string cursor, int limit) override {
    LS_CO_ASSIGN(ScanPage found,
                 co_await ReadPage(*client_, context, std::move(range), std::move(cursor), limit, false));
    KeyPage page;
    page.keys.reserve(found.records.size());
    for (MetadataRecord& record : found.records) page.keys.push_back(std::move(record.key));
    page.next = std::move(found.next);
    co_return page;
  }

  Task<Result<ScanPage>> Scan(OpContext context, KeyRange range, std::string cursor, int limit) override {
    return ReadPage(*client_, std::move(context), std::move(range), std::move(cursor), limit, true);
  }

  Task<std::vector<Result<SequencedPutAnswer>>> SequencedPut(OpContext context,
                                                             std::vector<SequencedPutRequest> requests) override {
    return sequenced_.Put(std::move(context), std::move(requests));
  }

  Task<Status> Barrier(OpContext context, Partition partition) override {
    return client_->Barrier(std::move(context), ShardIdOf(partition));
  }

  Task<Result<std::shared_ptr<MetadataSession>>> OpenSession(OpContext context, Duration timeout) override {
    LS_CO_TRY(CheckSessionTimeout(timeout));
    LS_CO_TRY(context.Check(client_->runtime().Now()));
    client_->NoteWriter();
    const auto session = std::make_shared<Session>(client_, timeout);
    const MutexLock lock(mutex_);
    if (stopped_) co_return Unavailable("the Oxia client is stopped");
    std::erase_if(sessions_, [](const auto& entry) { return entry.second.expired(); });
    sessions_.emplace(session->id(), session);
    co_return std::shared_ptr<MetadataSession>(session);
  }

  std::uint64_t ChangeHint(const Partition& partition) override { return client_->hints().OfPartition(partition); }
  std::uint64_t PrefixHint(std::string_view prefix) override { return client_->hints().OfPrefix(prefix); }
  Task<Status> AwaitChange(OpContext context, Partition partition, std::uint64_t seen) override {
    return client_->hints().Await(std::move(context), std::move(partition), seen);
  }

  std::vector<Partition> ShardPartitions() const override { return client_->map()->partitions(); }
  ShardId ShardIdOf(const Partition& partition) const override { return client_->map()->ShardOf(partition); }
  std::uint64_t ShardMapEpoch() const override { return client_->map()->epoch(); }

  Task<Status> FindOrphans(OpContext context, bool remove, OrphanSink found) override {
    const std::shared_ptr<const ShardMap> map = client_->map();
    for (const ShardMap::Shard& shard : map->shards()) {
      LS_CO_TRY(co_await FindOrphansOn(*client_, context, shard.id, remove, found));
    }
    co_return OkStatus();
  }

  bool ShowsSplit() const override { return client_->map()->ShowsSplit(); }
  bool LooksReplicated() const override { return client_->LooksReplicated(); }
  Status Divergence() const override { return client_->Divergence(); }

  Task<Status> Stop(OpContext) override {
    StopNow();
    co_return OkStatus();
  }

  MetadataCapabilities capabilities() const override {
    MetadataCapabilities capabilities;
    capabilities.max_clock_skew = std::chrono::seconds(5);
    capabilities.sorts_by_depth = true;
    capabilities.complete_hints = true;  // a notification stream loses nothing, and a ping releases what it holds
    return capabilities;
  }

 private:
  static Status CheckPut(const Partition& partition, std::string_view key, const Buffer& value) {
    LS_TRY(CheckMetadataWrite(key, value));
    return CheckOxiaKey(partition, key);
  }

  /// Only a gateway warns, when it joins its cluster. Other commands run too often for that.
  void WarnOfReplicas() {
    if (!LooksReplicated() || warned_.exchange(true)) return;
    LogMessage(LogLevel::kWarning, std::string(kReplicatedOxiaFinding) + "; " + std::string(kReplicatedOxiaRemedy));
  }

  // The references of these two point into the frame of a caller that awaits them.
  Task<Result<WriteResult>> Send(OpContext context, ShardId shard, const Partition& partition, std::string_view key,
                                 WriteKind kind, std::string encoded, const WriteGuard& guard) {
    const auto group = std::make_shared<WriteGroup>(client_->runtime().executor);
    WriteOp& op = group->ops.emplace_back();
    op.kind = kind;
    op.encoded = std::move(encoded);
    op.admit = &guard.admit;
    client_->NoteWriter();
    sequenced_.Forget(key);
    co_await client_->Write(context, shard, group);
    sequenced_.Forget(key);
    if (op.result->ok() && (*op.result)->status == OpStatus::kOk) client_->hints().Written(partition, key);
    co_return *op.result;
  }

  /// A session's ID is valid on one shard only, so an ephemeral put names the shard.
  Task<Result<WriteAnswer>> SendPut(OpContext context, const Partition& partition, const PutFields& put,
                                    const WriteGuard& guard, std::optional<ShardId> session_shard = std::nullopt) {
    const ShardId shard = session_shard ? *session_shard : ShardIdOf(partition);
    LS_CO_ASSIGN(const WriteResult result,
                 co_await Send(context, shard, partition, put.key, WriteKind::kPut, EncodePut(put), guard));
    if (result.status == OpStatus::kOk) co_return WriteAnswer{result.version, result.created_ms};
    if (result.status == OpStatus::kNoSession) co_return Fenced("the session has ended").With("session", put.identity);
    if (result.status != OpStatus::kUnexpectedVersion) co_return RejectedWrite(result.status, put.key);
    if (put.expected_version == kVersionAbsent) co_return AlreadyExists("the record exists").With("key", put.key);
    co_return PreconditionFailed("the record is absent or has another version").With("key", put.key);
  }

  std::shared_ptr<Session> FindSession(const std::string& id) {
    const MutexLock lock(mutex_);
    const auto found = sessions_.find(id);
    return found == sessions_.end() ? nullptr : found->second.lock();
  }

  void StopNow() {
    client_->Stop();
    const MutexLock lock(mutex_);
    stopped_ = true;
    for (const auto& [id, weak] : sessions_) {
      if (const std::shared_ptr<Session> session = weak.lock()) session->End();
    }
  }

  const std::shared_ptr<Client> client_;
  SequencedPuts sequenced_;
  std::atomic<bool> warned_{false};

  Mutex mutex_;
  bool stopped_ LS_GUARDED_BY(mutex_) = false;
  std::map<std::string, std::weak_ptr<Session>> sessions_ LS_GUARDED_BY(mutex_);
};

}  // namespace
}  // namespace oxia

Task<Result<std::unique_ptr<OxiaMetadataStore>>> OpenOxiaMetadataStore(Runtime& runtime, OpContext context,
                                                                       OxiaOptions options) {
  LS_CO_TRY(oxia::CheckOptions(options));
  auto client = std::make_shared<oxia::Client>(runtime, std::move(options));
  LS_CO_TRY(co_await client->Connect(context));
  co_return std::unique_ptr<OxiaMetadataStore>(std::make_unique<oxia::Store>(std::move(client)));
}

}  // namespace lakestream

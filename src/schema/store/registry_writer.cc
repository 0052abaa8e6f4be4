#include "schema/store/registry_writer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/try.h"
#include "meta/iterators.h"
#include "meta/record_update.h"
#include "runtime/backoff.h"

namespace lakestream::schema {
namespace {

// Below the store's 4 MiB by what soft deletes can add, so that a full bucket can be emptied.
constexpr std::size_t kFullBucketBytes = std::size_t{7} << 19;
constexpr std::size_t kRecentChanges = 32;
constexpr std::int64_t kSweepInterval = 256;
constexpr int kMaxResolveAttempts = 8;
constexpr Backoff kResolveBackoff{std::chrono::milliseconds(10), std::chrono::seconds(1)};

struct CommitPlan {
  RegistryHead head;
  std::vector<std::pair<std::string, std::string>> parts;  // names and values
  std::set<std::string> replaced;
  std::set<std::string> live;  // all parts of the new state, if this change sweeps
};

Result<CommitPlan> PlanCommit(const RegistryState& base, RegistryChange change, std::uint64_t nonce) {
  CommitPlan plan;
  plan.head = base.head;
  const std::string name = change.subject.name;
  const std::size_t index = BucketOf(name);
  const std::string bucket = PartName(++plan.head.revision, nonce);
  if (!base.head.buckets[index].empty()) plan.replaced.insert(base.head.buckets[index]);
  plan.head.buckets[index] = bucket;
  plan.head.recent.insert(plan.head.recent.begin(), bucket);
  if (plan.head.recent.size() > kRecentChanges) plan.head.recent.resize(kRecentChanges);

  std::set<std::string_view> kept;
  for (const SubjectVersion& version : change.subject.versions) {
    kept.insert(version.part);
    plan.head.next_id = std::max(plan.head.next_id, std::int64_t{version.id} + 1);
  }
  const Subject* const before = base.Find(name);
  const bool grows = before == nullptr || change.subject.versions.size() > before->versions.size();
  if (before != nullptr) {
    const auto elsewhere = [before](const VersionPlace& place) { return place.subject != before; };
    for (const SubjectVersion& version : before->versions) {
      if (!kept.contains(version.part) && std::ranges::none_of(base.FindId(version.id), elsewhere)) {
        plan.replaced.insert(version.part);
      }
    }
  }
  if (plan.head.revision % kSweepInterval == 0) {
    plan.live.insert(plan.head.buckets.begin(), plan.head.buckets.end());
    plan.live.insert(change.text_part);
    for (const std::shared_ptr<const Bucket>& other : base.buckets) {
      for (const auto& [id, place] : other->by_id) plan.live.insert(place.version->part);
    }
  }

  SubjectMap subjects = base.buckets[index]->subjects;
  subjects.erase(name);
  const Subject& subject = change.subject;
  if (!subject.versions.empty() || subject.has_settings()) {
    subjects.emplace(name, std::move(change.subject));
  }
  std::string value = EncodeBucket(subjects);
  if (grows && value.size() > kFullBucketBytes)
    return ResourceExhausted("the subject and its neighbors have too many versions");
  if (!change.text_part.empty()) plan.parts.emplace_back(change.text_part, std::move(change.text));
  plan.parts.emplace_back(bucket, std::move(value));
  return plan;
}

Task<Status> WriteHead(MetadataStore& metadata, OpContext op, std::int64_t version, const RegistryHead& head) {
  const std::string key(kRegistryHeadKey);
  const Buffer value(EncodeRegistryHead(head));
  const std::optional<std::int64_t> read = version < 0 ? std::nullopt : std::optional(version);
  const Result<WriteAnswer> written = co_await WriteIfUnchanged(metadata, op, Partition::OfKey(key), key, value, read);
  const Status status = written.status();
  co_return status.code() == StatusCode::kAlreadyExists ? status.As(StatusCode::kPreconditionFailed) : status;
}

/// Learns the outcome of an in-doubt write. Repeating it leaves one winner of the revision, which later heads name.
Task<Status> ResolveHead(Runtime& runtime, MetadataStore& metadata, OpContext op, std::int64_t version,
                         const RegistryHead& head) {
  const std::string key(kRegistryHeadKey);
  for (int attempt = 0; attempt < kMaxResolveAttempts; ++attempt) {
    const Status slept = co_await kResolveBackoff.Sleep(runtime, op, attempt);
    if (!slept.ok()) break;
    const Status repeated = co_await WriteHead(metadata, op, version, head);
    if (repeated.ok()) co_return repeated;
    const Result<ReadAnswer> record = co_await metadata.Get(op, Partition::OfKey(key), key);
    if (!record.ok() || !*record) continue;
    const Result<RegistryHead> now = DecodeRegistryHead((*record)->value.text());
    if (!now.ok() || now->revision < head.revision) continue;
    const auto age = static_cast<std::size_t>(now->revision - head.revision);
    if (age >= now->recent.size()) break;
    co_return now->recent[age] == head.recent[0] ? OkStatus() : PreconditionFailed("the schema registry has changed");
  }
  co_return Indeterminate("the change may or may not have been stored");
}

/// Adds the parts that interrupted changes left behind. Parts of later revisions may yet be used.
Task<Status> FindOrphans(MetadataStore& metadata, OpContext op, CommitPlan& plan) {
  const KeyRange range{std::nullopt, PartKey(PartName(0, 0)), PartKey(PartName(plan.head.revision + 1, 0))};
  LS_CO_FOR_EACH(const std::string& key, IterateKeys(metadata, op, range)) {
    std::string name = key.substr(kRegistryPartPrefix.size());
    if (!plan.live.contains(name)) plan.replaced.insert(std::move(name));
  }
  co_return OkStatus();
}

}  // namespace

Task<Status> CommitChange(Runtime& runtime, MetadataStore& metadata, OpContext op, const RegistryState& base,
                          RegistryChange change) {
  const std::uint64_t nonce = runtime.random.Next();
  Task<Result<CommitPlan>> planning = RunBlocking(runtime, [&] { return PlanCommit(base, std::move(change), nonce); });
  LS_CO_ASSIGN(CommitPlan plan, co_await planning);
  Status status;
  for (auto& part : plan.parts) {
    const std::string key = PartKey(part.first);
    const Buffer value(std::move(part.second));
    const Result<WriteAnswer> written = co_await metadata.Put(op, Partition::OfKey(key), key, value);
    status = written.status();
    if (!status.ok()) break;
  }
  // A part changes nothing until a head names it.
  if (status.code() == StatusCode::kIndeterminate) status = status.As(StatusCode::kUnavailable);
  if (status.ok()) status = co_await WriteHead(metadata, op, base.head_version, plan.head);
  if (status.code() == StatusCode::kIndeterminate) {
    status = co_await ResolveHead(runtime, metadata, op, base.head_version, plan.head);
  }
  if (status.code() == StatusCode::kIndeterminate) co_return status;
  if (!status.ok()) {
    plan.replaced.clear();
    for (const auto& part : plan.parts) plan.replaced.insert(part.first);
  } else if (!plan.live.empty()) {
    (void)co_await FindOrphans(metadata, op, plan);
  }
  for (const std::string& name : plan.replaced) {
    const std::string key = PartKey(name);
    const Status deleted = co_await metadata.Delete(op, Partition::OfKey(key), key);
    if (!deleted.ok()) break;  // a later sweep finds the rest
  }
  co_return status;
}

}  // namespace lakestream::schema

#include "cli/group_reader.h"

#include <algorithm>

#include "base/try.h"
#include "codec/base64url.h"
#include "format/mirror_marks.h"
#include "format/topic_record.h"
#include "runtime/wait.h"
#include "server/transactions/open_transactions.h"

namespace lakestream {
namespace {

namespace groups = server::groups;

constexpr Duration kGroupReadTimeout = std::chrono::seconds(30);
constexpr int kGroupsPerPage = 64;
constexpr Duration kGroupAgesTime = std::chrono::seconds(10);

}  // namespace

GroupReader::GroupReader(Environment& environment, Deployment& deployment)
    : environment_(environment),
      metadata_(deployment.metadata()),
      topics_(deployment.reader()),
      store_(environment.runtime(), metadata_) {}

Status GroupReader::MeasureWaits(const std::string& id, GroupPartitions& partitions, std::size_t max_reads) {
  Runtime& runtime = environment_.runtime();
  if (!stuck_) {
    LS_ASSIGN(stuck_, Wait(groups::ReadStuckPartitions(metadata_, Call())));
    ages_deadline_ = runtime.Now() + kGroupAgesTime;
  }
  groups::LagAges ages(runtime, topics_, append_times_, ToMillis(runtime.clock.Wall()), ages_deadline_ - runtime.Now(),
                       max_reads);
  WantWaits(id, *stuck_, ages, partitions);
  Wait(ages.Measure(Call()));
  return OkStatus();
}

Status GroupReader::LoadTopicNames() {
  LS_ASSIGN(const std::vector<StreamListing> streams, environment_.catalog().ListStreams("default").Get());
  for (const StreamListing& stream : streams) {
    const std::string& stored = stream.id.name;
    if (stream.state != LifecycleState::kActive || stored.size() <= stream.logical_name.size() + kTopicIdLength) {
      continue;
    }
    const std::string id = stored.substr(stored.size() - kTopicIdLength);
    const Result<std::string> bytes = Base64UrlDecode(id);
    if (!bytes.ok()) continue;
    names_[id] = stream.logical_name;
    std::ranges::copy(AsBytes(*bytes), ends_[stream.logical_name].id.bytes.begin());
  }
  return OkStatus();
}

Result<std::vector<std::string>> GroupReader::Ids() const {
  std::vector<std::string> ids;
  for (int slot = 0; slot < groups::kSlots; ++slot) {
    for (auto listing = store_.Iterate(OpContext(), slot, kGroupsPerPage, unlimited_); !listing.done();) {
      listing.set_context(Call());
      LS_ASSIGN(std::vector<groups::GroupSummary> page, Wait(listing.NextPage()));
      for (groups::GroupSummary& group : page) ids.push_back(std::move(group.id));
    }
  }
  std::ranges::sort(ids);
  return ids;
}

Result<groups::Group> GroupReader::Load(const std::string& id) const {
  LS_ASSIGN(groups::StoredGroup stored, Wait(store_.Load(Call(), groups::GroupKey::Of(id), unlimited_)));
  LS_TRY(stored.damage.With("group", id));
  return std::move(stored.group);
}

Result<GroupPartitions> GroupReader::Partitions(const std::string& id, const groups::Group& group) {
  GroupPartitions result;
  LS_TRY(AddShares(id, group, result));
  group.offsets().ForEach([&](const groups::TopicPartition& partition, const groups::CommittedOffset& committed) {
    const auto name = names_.find(Base64UrlEncode(partition.topic.bytes));
    if (name == names_.end()) return;
    GroupPartition& out = result[{name->second, partition.partition}];
    out.progress = groups::GroupProgress::Committed(committed.offset);
    out.commit_ms = committed.commit_ms;
  });
  ForEachMember(group, [&result](const groups::AssignedMember& member) {
    for (const auto& [topic, indexes] : member.assigned) {
      for (const std::int32_t index : indexes) result[{topic, index}].member_id = member.id;
    }
  });
  std::vector<GroupPartition*> beyond;
  std::vector<LogId> logs;
  for (auto& [key, partition] : result) {
    LS_ASSIGN(const TopicLogs* topic, Logs(key.first));
    if (key.second < 0 || key.second >= std::ssize(topic->ranges)) continue;
    partition.log = topic->logs[static_cast<std::size_t>(key.second)];
    partition.topic_partitions = std::ssize(topic->logs);
    partition.fillers = topic->fillers;
    partition.range = topic->ranges[static_cast<std::size_t>(key.second)];
    if (partition.range && partition.progress.IsBeyond(*partition.range)) {
      beyond.push_back(&partition);
      logs.push_back(partition.log);
    }
  }
  // A busy group has often passed a range that was read before it.
  LS_ASSIGN(const Ranges fresh, ReadRanges(logs));
  for (std::size_t i = 0; i < beyond.size(); ++i) beyond[i]->range = fresh[i];
  return result;
}

Result<groups::LagCauses> GroupReader::Causes(const std::string& id, const GroupPartitions& partitions) {
  std::vector<LogId> blocked;
  groups::LagCauses causes = CausesOf(partitions, blocked);
  causes.transactional_ids = Wait(server::txn::FindBlockingTransactions(metadata_, Call(), blocked));
  if (TotalLag(partitions).waiting_dead_letters == 0) return causes;
  LS_ASSIGN(const groups::GroupRulesPtr rules, Wait(groups::RulesForLag(configs_, Call(), id)));
  causes.dead_letter_topic = rules->dead_letter_topic;
  if (causes.dead_letter_topic.empty()) return causes;
  const Result<StreamMetadata> topic = environment_.catalog().LoadStream(causes.dead_letter_topic).Get();
  if (topic.ok() || topic.status().code() == StatusCode::kNotFound) {
    causes.dead_letter_refusal = groups::DeadLetterRefusal(topic.ok() ? &*topic : nullptr);
  }
  return causes;
}

Status GroupReader::FreeShares(const std::string& id, const groups::ShareTopics& topics, MetadataStore& metadata) {
  const groups::ShareStore shares(environment_.runtime(), metadata, groups::GroupKey::Of(id).digest);
  for (const auto& [topic_id, shared] : topics) {
    LS_ASSIGN(const TopicLogs* topic, Logs(shared.name));
    LS_TRY(Wait(shares.Delete(Call(), topic->logs, shared.incarnation)));
  }
  return OkStatus();
}

OpContext GroupReader::Call() const {
  return OpContext().WithDeadline(environment_.runtime().Now() + kGroupReadTimeout);
}

Status GroupReader::AddShares(const std::string& id, const groups::Group& group, GroupPartitions& result) {
  if (group.share() == nullptr) return OkStatus();
  LS_ASSIGN(const groups::GroupRulesPtr rules, Wait(groups::RulesForLag(configs_, Call(), id)));
  const groups::ShareStore shares(environment_.runtime(), metadata_, groups::GroupKey::Of(id).digest);
  for (const auto& [topic_id, shared] : group.share()->state().topics) {
    if (!names_.contains(Base64UrlEncode(topic_id.bytes))) continue;
    LS_ASSIGN(const TopicLogs* topic, Logs(shared.name));
    LS_ASSIGN(const std::vector<groups::StoredShare> stored, Wait(shares.Read(Call(), topic->logs)));
    for (std::size_t index = 0; index < stored.size(); ++index) {
      if (!stored[index].record.ok()) environment_.Warn(stored[index].record.status().With("group", id).message());
      const auto partition = static_cast<std::int32_t>(index);
      result[{shared.name, partition}].progress =
          groups::GroupProgress::Shared(stored[index], partition, shared.incarnation, shared.first_partitions, *rules);
    }
  }
  return OkStatus();
}

Result<GroupReader::Ranges> GroupReader::ReadRanges(const std::vector<LogId>& logs) const {
  LS_ASSIGN(const std::vector<Result<PartitionRange>> read, Wait(topics_.Ranges(Call(), logs, ReadScope::kLog)));
  Ranges ranges;
  for (const Result<PartitionRange>& range : read) {
    // The topic may be deleted meanwhile.
    const StatusCode code = range.status().code();
    if (code != StatusCode::kFenced && code != StatusCode::kNotFound) LS_TRY(range.status());
    ranges.push_back(range.ok() ? std::optional(*range) : std::nullopt);
  }
  return ranges;
}

Result<const GroupReader::TopicLogs*> GroupReader::Logs(const std::string& name) {
  TopicLogs& topic = ends_[name];
  if (topic.id.IsZero() || !topic.logs.empty()) return &topic;
  const Result<StreamMetadata> stream = environment_.catalog().LoadStream(name).Get();
  if (stream.status().code() == StatusCode::kNotFound) return &topic;
  LS_TRY(stream.status());
  LS_ASSIGN(topic.ranges, ReadRanges(stream->logs));
  topic.logs = stream->logs;
  topic.fillers = MayHaveFillers(stream->properties);
  return &topic;
}

}  // namespace lakestream

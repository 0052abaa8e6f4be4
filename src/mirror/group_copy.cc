#include "mirror/group_copy.h"

#include "base/try.h"
#include "codec/base64url.h"
#include "codec/hex.h"
#include "format/gateway_keys.h"
#include "format/mirror_permit.h"
#include "log/catalog/binding.h"
#include "meta/iterators.h"
#include "mirror/remedies.h"
#include "model/config_value.h"
#include "server/security/scram.h"

namespace lakestream::mirror {
namespace {

/// By topic and partition: a list of the offsets that the mirror may have left there.
using CopiedOffsets = std::map<std::string, Properties>;

std::string CopiedOffsetsKey(const StreamMetadata& stream, const std::string& group) {
  return CopiedOffsetsRange(stream).from + HexEncode(AsBytes(server::Sha256(group)));
}

Task<Result<std::map<GroupName, CopiedOffsets>>> ReadCopiedOffsets(MetadataStore& meta, OpContext context,
                                                                   const std::vector<StreamMetadata>& mirrors) {
  std::map<GroupName, CopiedOffsets> copied;
  for (const StreamMetadata& stream : mirrors) {
    LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, context, CopiedOffsetsRange(stream))) {
      LS_CO_ASSIGN(JsonFields fields, JsonFields::Parse(record.value.text(), record.key));
      GroupName name;
      LS_CO_ASSIGN(name.id, fields.TakeString("group"));
      LS_CO_ASSIGN(name.share, fields.TakeOptionalBool("share", false));
      LS_CO_ASSIGN(const StringMap offsets, fields.TakeStringMap("offsets"));
      copied[name][ValueOf(stream.properties, kTopicNameProperty)].insert(offsets.begin(), offsets.end());
    }
  }
  co_return copied;
}

class GroupPass {
 public:
  GroupPass(const GroupCopy& copy, OpContext context, const std::string& permit)
      : copy_(copy), context_(std::move(context)), gateway_{copy.gateway, permit} {}

  Task<Status> Load(const SourceGroups& groups) {
    LS_CO_ASSIGN(const wire::MetadataResponse metadata, co_await copy_.gateway.Metadata(context_));
    std::set<std::string> served;
    for (const auto& topic : metadata.topics) served.insert(Base64UrlEncode(topic.topic_id.bytes));
    const TopicReader reader(copy_.here.deployment->reader());
    for (const StreamMetadata& stream : copy_.mirrors) {
      const std::string topic = ValueOf(stream.properties, kTopicNameProperty);
      // Otherwise a wrong address would change the groups of another cluster.
      if (!served.contains(ValueOf(stream.properties, kTopicIdProperty))) {
        co_return Unavailable(
            "the gateway does not show the mirror; check that --gateway belongs to this deployment, and its ACLs")
            .With("topic", topic);
      }
      topics_[topic].stream = &stream;
      LS_CO_ASSIGN(topics_[topic].ranges, co_await reader.Ranges(context_, stream.logs));
    }
    LS_CO_ASSIGN(copied_, co_await ReadCopiedOffsets(copy_.here.deployment->metadata(), context_, copy_.mirrors));
    for (const auto& group : groups) copied_.try_emplace(group.first);
    co_return OkStatus();
  }

  Task<Status> CopyGroup(const GroupName& name, SourceGroup& source, GroupReport& report) {
    LS_CO_TRY(source.problem);
    CopiedOffsets& copied = copied_.at(name);
    const auto unrelated = [this](const auto& topic) { return !topics_.contains(topic.first); };
    const bool unused = source.offsets.empty();
    std::erase_if(source.offsets, unrelated);
    if (unused && !source.configs.empty()) LS_CO_TRY(co_await CopyConfigs(name.id, source.configs, true, report));
    if (source.offsets.empty() && copied.empty()) co_return OkStatus();
    LS_CO_ASSIGN(GroupOffsets present, co_await ReadOffsets(gateway_, context_, name, true));
    const bool used_here = std::erase_if(present, unrelated) > 0;
    const bool own = HasCommitted(name, present, copied);
    if (name.share && !unused) LS_CO_TRY(co_await CopyConfigs(name.id, source.configs, own || used_here, report));
    if (copy_.last && !own) LS_CO_TRY(co_await DeleteStale(name, source, present));
    if (copy_.thorough && !copy_.last) LS_CO_TRY(co_await ForgetExpired(name, source.offsets, present));
    LS_CO_ASSIGN(GroupOffsets changes, Changes(source.offsets, present, own, false));
    const bool required = !own && !changes.empty();
    if (copy_.thorough && !name.share) {
      LS_CO_ASSIGN(changes, Changes(source.offsets, present, own, true));
    }
    if (!changes.empty()) {
      LS_CO_TRY(co_await Record(name, changes, present, copied));
      const Status written = co_await WriteOffsets(gateway_, context_, name, changes);
      if (required || written.code() != StatusCode::kPreconditionFailed) LS_CO_TRY(written);
      LS_CO_TRY(co_await Record(name, changes, GroupOffsets(), copied));
    }
    if (!source.offsets.empty()) (own ? report.kept : report.copied).push_back(name.id);
    if (source.active && copy_.last)
      report.warnings.push_back("the group " + name.id + " still has members at the source, and may repeat records");
    co_return OkStatus();
  }

 private:
  struct Mirrored {
    const StreamMetadata* stream = nullptr;
    std::vector<Result<PartitionRange>> ranges;
  };

  Result<PartitionRange> RangeOf(const std::string& topic, std::int32_t index) const {
    const auto& ranges = topics_.at(topic).ranges;
    if (index < 0 || index >= std::ssize(ranges))
      return Unavailable("the mirror lacks a partition").With("topic", topic);
    return ranges[static_cast<std::size_t>(index)];
  }

  bool HasCommitted(const GroupName& name, const GroupOffsets& present, CopiedOffsets& copied) const {
    for (const auto& [topic, partitions] : present) {
      for (const auto& [index, one] : partitions) {
        const std::vector<std::string> ours = model::SplitList(ValueOf(copied[topic], std::to_string(index)));
        const Result<PartitionRange> range = RangeOf(topic, index);
        // A share group's start rises with that of the log.
        const bool pushed = name.share && range.ok() && one.offset <= range->start.value();
        if (!pushed && std::ranges::count(ours, std::to_string(one.offset)) == 0) return true;
      }
    }
    return false;
  }

  Result<GroupOffsets> Changes(const GroupOffsets& wanted, GroupOffsets& present, bool own, bool all) const {
    GroupOffsets changes;
    for (const auto& [topic, partitions] : wanted) {
      for (auto [index, one] : partitions) {
        if (one.offset < 0) return Unavailable("an open transaction at the source has offsets of the group");
        LS_ASSIGN(const PartitionRange range, RangeOf(topic, index));
        // After a forced promotion, new records take the offsets from there on.
        one.offset = std::min(one.offset, range.end.value());
        const auto found = present[topic].find(index);
        const LogId log = topics_.at(topic).stream->logs[static_cast<std::size_t>(index)];
        if (copy_.unconfirmed.contains(log)) {
          one.offset = std::min(one.offset, found == present[topic].end() ? range.start.value() : found->second.offset);
        }
        if (found == present[topic].end() || (!own && (all || found->second != one))) changes[topic][index] = one;
      }
    }
    return changes;
  }

  /// Until a commit is confirmed, the offsets that it replaces count as the mirror's too.
  Task<Status> Record(const GroupName& name, const GroupOffsets& changes, GroupOffsets replaced,
                      CopiedOffsets& copied) {
    for (const auto& topic : changes) {
      Properties& offsets = copied[topic.first];
      auto& earlier = replaced[topic.first];
      for (const auto& [index, one] : topic.second) {
        offsets[std::to_string(index)] =
            std::to_string(one.offset) + (earlier.contains(index) ? "," + std::to_string(earlier[index].offset) : "");
      }
      JsonValue json = JsonValue::Object();
      json.Add("group", JsonValue::String(name.id)).Add("share", JsonValue::Bool(name.share));
      json.Add("offsets", ToJson(StringMap(offsets.begin(), offsets.end())));
      const StreamMetadata& stream = *topics_.at(topic.first).stream;
      LS_CO_TRY(co_await copy_.here.Put(context_, stream.logs[0], CopiedOffsetsKey(stream, name.id), json));
    }
    co_return OkStatus();
  }

  Task<Status> ForgetExpired(const GroupName& name, const GroupOffsets& wanted, GroupOffsets& present) {
    // A group of the other type would share the records.
    if (copied_.contains({name.id, !name.share})) co_return OkStatus();
    for (const auto& topic : copied_.at(name)) {
      if (wanted.contains(topic.first) || !present[topic.first].empty()) continue;
      const StreamMetadata& stream = *topics_.at(topic.first).stream;
      LS_CO_TRY(co_await copy_.here.deployment->metadata().Delete(
          context_, Partition::OfLog(stream.logs[0]), CopiedOffsetsKey(stream, name.id), copy_.here.session));
    }
    co_return OkStatus();
  }

  Task<Status> DeleteStale(const GroupName& name, SourceGroup source, GroupOffsets& present) {
    GroupOffsets stale;
    for (auto& [topic, partitions] : present) {
      for (const auto& one : partitions) {
        if (source.unknown[topic].contains(one.first)) {
          const Status unknown = Unavailable("the source reports no value for a start offset that was copied");
          co_return RefuseForGroups(unknown.With("topic", topic).With("partition", one.first));
        }
        if (!source.offsets[topic].contains(one.first)) stale[topic].insert(one);
      }
      if (name.share && stale.contains(topic)) partitions.clear();
    }
    if (stale.empty()) co_return OkStatus();
    co_return co_await DeleteOffsets(gateway_, context_, name, stale);
  }

  Task<Status> CopyConfigs(std::string group, Properties changes, bool only_absent, GroupReport& report) {
    LS_CO_ASSIGN(const Properties present, co_await ReadShareConfigs(copy_.gateway, context_, group));
    for (const auto& [name, value] : present) {
      if (changes.try_emplace(name).first->second == value || only_absent) changes.erase(name);
    }
    if (changes.empty()) co_return OkStatus();
    const Status together = co_await WriteShareConfigs(copy_.gateway, context_, group, changes);
    if (together.code() != StatusCode::kInvalidArgument) co_return together;
    for (const auto& change : changes) {
      const Status alone = co_await WriteShareConfigs(copy_.gateway, context_, group, Properties(&change, &change + 1));
      if (alone.code() != StatusCode::kInvalidArgument) LS_CO_TRY(alone);
      if (!alone.ok())
        report.warnings.push_back("the group " + group + " lacks " + change.first + ": " +
                                  std::string(alone.message()));
    }
    co_return OkStatus();
  }

  const GroupCopy& copy_;
  const OpContext context_;
  const Coordinators gateway_;
  std::map<std::string, Mirrored> topics_;
  std::map<GroupName, CopiedOffsets> copied_;
};

}  // namespace

KeyRange CopiedOffsetsRange(const StreamMetadata& stream) {
  const LogId log = stream.logs[0];
  return {Partition::OfLog(log), GatewayLogKey(log, "mirror-"), GatewayLogKey(log, "mirror.")};
}

Task<Result<std::set<GroupName>>> CopiedGroups(MetadataStore& meta, OpContext context,
                                               const std::vector<StreamMetadata>& mirrors) {
  LS_CO_ASSIGN(const auto copied, co_await ReadCopiedOffsets(meta, std::move(context), mirrors));
  std::set<GroupName> names;
  for (const auto& group : copied) names.insert(group.first);
  co_return names;
}

Task<Result<GroupReport>> GroupCopy::Run(OpContext context, SourceGroups groups) const {
  const std::string permit = std::string(kPermitClientPrefix) + here.runtime->random.Uuid();
  GroupPass pass(*this, context, permit);
  LS_CO_TRY(co_await pass.Load(groups));
  std::vector<SourceGroups::value_type*> listed;
  for (auto& group : groups) listed.push_back(&group);
  std::vector<GroupReport> reports(listed.size());
  const IndexedWork copy = [&](std::size_t i) -> Task<Status> {
    if (interrupted()) co_return Cancelled("the copy of the groups was interrupted");
    const Status status = co_await pass.CopyGroup(listed[i]->first, listed[i]->second, reports[i]);
    co_return status.With("group", listed[i]->first.id);
  };
  LS_CO_TRY(co_await here.WithPermit(context, permit, ForEach(*here.runtime, listed.size(), 16, copy)));
  GroupReport all;
  for (const GroupReport& one : reports) {
    all.copied.insert(all.copied.end(), one.copied.begin(), one.copied.end());
    all.kept.insert(all.kept.end(), one.kept.begin(), one.kept.end());
    all.warnings.insert(all.warnings.end(), one.warnings.begin(), one.warnings.end());
  }
  co_return all;
}

}  // namespace lakestream::mirror

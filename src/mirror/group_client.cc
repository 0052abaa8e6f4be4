#include "mirror/group_client.h"

#include "base/try.h"
#include "kafka/protocol/messages/alter_share_group_offsets.h"
#include "kafka/protocol/messages/delete_share_group_offsets.h"
#include "kafka/protocol/messages/describe_configs.h"
#include "kafka/protocol/messages/describe_share_group_offsets.h"
#include "kafka/protocol/messages/find_coordinator.h"
#include "kafka/protocol/messages/incremental_alter_configs.h"
#include "kafka/protocol/messages/list_config_resources.h"
#include "kafka/protocol/messages/list_groups.h"
#include "kafka/protocol/messages/offset_commit.h"
#include "kafka/protocol/messages/offset_delete.h"
#include "kafka/protocol/messages/offset_fetch.h"

namespace lakestream::mirror {
namespace {

constexpr std::int8_t kGroupResource = 32;

Task<Status> CallCoordinator(const Coordinators& at, OpContext context, std::string group, Rpc rpc) {
  const wire::FindCoordinatorRequest request{.key = std::move(group)};
  wire::FindCoordinatorResponse found;
  LS_CO_TRY(co_await at.client.CallAny(context, Rpc(request, found, 3)));
  LS_CO_TRY(Refusal(found.error_code, "find the group's coordinator"));
  rpc.client_id = at.permit;
  co_return co_await at.client.Call(context, AddressOf(found.host, found.port), rpc);
}

Status GroupRefusal(wire::ErrorCode error) {
  using enum wire::ErrorCode;
  if (error == kUnknownMemberId || error == kNonEmptyGroup || error == kGroupSubscribedToTopic) {
    return PreconditionFailed("the group has members here, so its offsets cannot be set; stop them");
  }
  return Refusal(error, "copy the group's offsets");
}

template <class Topics>
Status FirstRefusal(wire::ErrorCode of_group, const Topics& topics) {
  LS_TRY(GroupRefusal(of_group));
  for (const auto& topic : topics) {
    for (const auto& partition : topic.partitions) LS_TRY(GroupRefusal(partition.error_code));
  }
  return OkStatus();
}

Task<Result<GroupOffsets>> ReadStartOffsets(const Coordinators& at, OpContext context, std::string group, bool stable) {
  wire::DescribeShareGroupOffsetsRequest request;
  request.groups.push_back({group});
  wire::DescribeShareGroupOffsetsResponse response;
  LS_CO_TRY(co_await CallCoordinator(at, context, group, Rpc(request, response)));
  GroupOffsets offsets;
  for (const auto& found : response.groups) {
    if (found.error_code != wire::ErrorCode::kGroupIdNotFound) LS_CO_TRY(FirstRefusal(found.error_code, found.topics));
    for (const auto& topic : found.topics) {
      for (const auto& one : topic.partitions) {
        if (stable || one.start_offset >= 0) offsets[topic.topic_name][one.partition_index].offset = one.start_offset;
      }
    }
  }
  co_return offsets;
}

Task<Status> ReadGroup(Client& source, OpContext context, GroupName name, bool stable, SourceGroup& group) {
  const Coordinators coordinators{source};
  LS_CO_ASSIGN(group.offsets, co_await ReadOffsets(coordinators, context, name, stable));
  if (!name.share) co_return OkStatus();
  for (const auto& [topic, partitions] : std::exchange(group.offsets, GroupOffsets())) {
    for (const auto& one : partitions) (one.second.offset < 0 ? group.unknown : group.offsets)[topic].insert(one);
  }
  LS_CO_ASSIGN(group.configs, co_await ReadShareConfigs(source, context, name.id));
  co_return OkStatus();
}

/// The leaders of these topics are the coordinators. A user without the ACL to describe them sees no fault.
Status CheckCoordinators(const wire::MetadataResponse& metadata) {
  for (const auto& topic : metadata.topics) {
    const std::string name = topic.name.value_or("");
    if (name != "__consumer_offsets" && name != "__share_group_state") continue;
    for (const auto& one : topic.partitions) {
      if (one.leader_id < 0)
        return Unavailable("some groups of the source have no coordinator")
            .With("topic", name)
            .With("partition", one.partition_index);
    }
  }
  return OkStatus();
}

}  // namespace

Task<Result<GroupOffsets>> ReadOffsets(const Coordinators& at, OpContext context, GroupName group, bool stable) {
  if (group.share) co_return co_await ReadStartOffsets(at, context, group.id, stable);
  const wire::OffsetFetchRequest request{.group_id = group.id, .topics = std::nullopt, .require_stable = stable};
  wire::OffsetFetchResponse response;
  LS_CO_TRY(co_await CallCoordinator(at, context, group.id, Rpc(request, response, 7)));
  if (response.error_code != wire::ErrorCode::kGroupIdNotFound) LS_CO_TRY(GroupRefusal(response.error_code));
  GroupOffsets offsets;
  for (const auto& topic : response.topics) {
    for (const auto& one : topic.partitions) {
      const bool pending = one.error_code == wire::ErrorCode::kUnstableOffsetCommit;
      if (!pending) LS_CO_TRY(GroupRefusal(one.error_code));
      if (pending || one.committed_offset >= 0)
        offsets[topic.name][one.partition_index] = {pending ? -1 : one.committed_offset, one.metadata.value_or("")};
    }
  }
  co_return offsets;
}

Task<Status> WriteOffsets(const Coordinators& at, OpContext context, GroupName group, GroupOffsets offsets) {
  wire::OffsetCommitRequest commit{.group_id = group.id};
  wire::AlterShareGroupOffsetsRequest alter{.group_id = group.id};
  for (const auto& [topic, partitions] : offsets) {
    commit.topics.push_back({topic});
    alter.topics.push_back({topic});
    for (const auto& [index, one] : partitions) {
      // The source's leader epochs mean nothing here.
      commit.topics.back().partitions.push_back({index, one.offset, -1, one.metadata});
      alter.topics.back().partitions.push_back({index, one.offset});
    }
  }
  wire::OffsetCommitResponse committed;
  wire::AlterShareGroupOffsetsResponse altered;
  const Rpc rpc = group.share ? Rpc(alter, altered) : Rpc(commit, committed, 8);
  LS_CO_TRY(co_await CallCoordinator(at, context, group.id, rpc));
  co_return group.share ? FirstRefusal(altered.error_code, altered.responses) : FirstRefusal({}, committed.topics);
}

Task<Status> DeleteOffsets(const Coordinators& at, OpContext context, GroupName group, GroupOffsets offsets) {
  wire::OffsetDeleteRequest of_consumers{.group_id = group.id};
  wire::DeleteShareGroupOffsetsRequest of_share{.group_id = group.id};
  for (const auto& [topic, partitions] : offsets) {
    of_consumers.topics.push_back({topic});
    of_share.topics.push_back({topic});
    for (const auto& one : partitions) of_consumers.topics.back().partitions.push_back({one.first});
  }
  wire::OffsetDeleteResponse consumers;
  wire::DeleteShareGroupOffsetsResponse share;
  const Rpc rpc = group.share ? Rpc(of_share, share) : Rpc(of_consumers, consumers);
  LS_CO_TRY(co_await CallCoordinator(at, context, group.id, rpc));
  for (const auto& topic : share.responses) LS_CO_TRY(GroupRefusal(topic.error_code));
  co_return FirstRefusal(group.share ? share.error_code : consumers.error_code, consumers.topics);
}

Task<Result<Properties>> ReadShareConfigs(Client& client, OpContext context, std::string group) {
  constexpr std::int8_t kSetOnGroup = 8;
  wire::DescribeConfigsRequest request;
  request.resources.push_back({kGroupResource, group, std::nullopt});
  wire::DescribeConfigsResponse response;
  LS_CO_TRY(co_await client.CallAny(context, Rpc(request, response)));
  Properties configs;
  for (const auto& result : response.results) {
    LS_CO_TRY(Refusal(result.error_code, "read the group's configs"));
    for (const auto& config : result.configs) {
      const bool of_share = config.name.starts_with("share.") || config.name.starts_with("errors.");
      if (of_share && config.config_source == kSetOnGroup && config.value) configs[config.name] = *config.value;
    }
  }
  co_return configs;
}

Task<Status> WriteShareConfigs(Client& client, OpContext context, std::string group, Properties configs) {
  wire::IncrementalAlterConfigsRequest request;
  request.resources.push_back({kGroupResource, group});
  for (const auto& [name, value] : configs)
    request.resources[0].configs.push_back({name, static_cast<std::int8_t>(value.empty()), value});
  wire::IncrementalAlterConfigsResponse response;
  LS_CO_TRY(co_await client.CallAny(context, Rpc(request, response)));
  for (const auto& result : response.responses) {
    if (result.error_code == wire::ErrorCode::kInvalidConfig)
      co_return InvalidArgument(result.error_message.value_or("a config is invalid"));
    LS_CO_TRY(Refusal(result.error_code, "set the group's configs"));
  }
  co_return OkStatus();
}

Task<Result<GroupSurvey>> ReadGroups(Client& source, OpContext context, bool stable, std::set<GroupName> known) {
  LS_CO_ASSIGN(const wire::MetadataResponse metadata, co_await source.Metadata(context));
  SourceGroups groups;
  for (const GroupName& name : known) groups.try_emplace(name);
  const wire::ListGroupsRequest list;
  for (const auto& broker : metadata.brokers) {
    wire::ListGroupsResponse response;
    LS_CO_TRY(co_await source.Call(context, AddressOf(broker.host, broker.port), Rpc(list, response)));
    LS_CO_TRY(Refusal(response.error_code, "list the groups"));
    for (const auto& one : response.groups)
      groups[{one.group_id, one.protocol_type == "share"}].active =
          !one.group_state.empty() && one.group_state != "Empty";
  }
  std::vector<SourceGroups::value_type*> listed;
  for (auto& group : groups) listed.push_back(&group);
  const IndexedWork read = [&](std::size_t i) -> Task<Status> {
    listed[i]->second.problem = co_await ReadGroup(source, context, listed[i]->first, stable, listed[i]->second);
    co_return OkStatus();
  };
  LS_CO_TRY(co_await ForEach(source.runtime(), listed.size(), 8, read));
  // Brokers before 4.1 cannot list these, and it needs an ACL on the cluster.
  wire::ListConfigResourcesRequest list_configs;
  list_configs.resource_types.push_back(kGroupResource);
  wire::ListConfigResourcesResponse configured;
  const Status asked = co_await source.CallAny(context, Rpc(list_configs, configured));
  if (asked.code() != StatusCode::kUnimplemented) LS_CO_TRY(asked);
  for (const auto& one : configured.config_resources) {
    const GroupName name{one.resource_name, true};
    if (one.resource_type != kGroupResource || groups.contains(name)) continue;
    const Result<Properties> configs = co_await ReadShareConfigs(source, context, name.id);
    if (!configs.ok()) groups[name].problem = configs.status();
    if (configs.ok() && !configs->empty()) groups[name].configs = *configs;
  }
  co_return GroupSurvey{std::move(groups), CheckCoordinators(metadata)};
}

}  // namespace lakestream::mirror

#include "server/group_state/group.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "cli/command.h"
#include "cli/environment.h"
#include "cli/group_reader.h"
#include "cli/tree_text.h"
#include "format/json.h"
#include "runtime/wait.h"
#include "server/group_state/group_deletion.h"

namespace lakestream {
namespace {

namespace groups = server::groups;

struct GroupOptions {
  std::string id;
  bool json = false;
  bool force = false;
};

JsonValue NullableInt(const std::optional<std::int64_t>& value) {
  return value ? JsonValue::Int(*value) : JsonValue::Null();
}

JsonValue NullableText(const std::optional<std::string>& value) {
  return value ? JsonValue::String(*value) : JsonValue::Null();
}

void AddLag(JsonValue& object, const groups::GroupLag& lag, bool json) {
  const bool marked = !json && lag.age.ms && !lag.age.exact;
  object.Add("lag", NullableInt(lag.known()))
      .Add("lag_ms", marked ? JsonValue::String(">=" + DumpJson(NullableInt(lag.age.ms))) : NullableInt(lag.age.ms));
  if (json) object.Add("lag_ms_exact", JsonValue::Bool(lag.age.exact));
}

JsonValue GroupSummary(const std::string& id, const groups::Group& group, const groups::GroupLag& lag,
                       std::int64_t uncommitted, bool as_json) {
  JsonValue json = JsonValue::Object();
  json.Add("group", JsonValue::String(id))
      .Add("type", JsonValue::String(group.TypeName()))
      .Add("state", JsonValue::String(group.StateName()))
      .Add("member_count", JsonValue::Int(static_cast<std::int64_t>(group.size())));
  AddLag(json, lag, as_json);
  json.Add("uncommitted_partitions", JsonValue::Int(uncommitted))
      .Add("dead_letters", group.share() != nullptr ? JsonValue::Int(lag.dead_letters) : JsonValue::Null());
  return json;
}

JsonValue GroupMembers(const groups::Group& group) {
  JsonValue list = JsonValue::Array();
  ForEachMember(group, [&list](const groups::AssignedMember& member) {
    std::int64_t partitions = 0;
    for (const auto& [topic, indexes] : member.assigned) partitions += std::ssize(indexes);
    list.items.emplace_back(JsonValue::Object())
        .Add("member_id", JsonValue::String(member.id))
        .Add("instance_id", NullableText(member.client.instance_id))
        .Add("client_id", JsonValue::String(member.client.id))
        .Add("host", JsonValue::String(member.client.host.substr(member.client.host.starts_with('/') ? 1 : 0)))
        .Add("partitions", JsonValue::Int(partitions));
  });
  return list;
}

Status ListGroups(Environment& environment, const GroupOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.OpenToRead());
  GroupReader reader(environment, *deployment);
  LS_TRY(reader.LoadTopicNames());
  LS_ASSIGN(const std::vector<std::string> ids, reader.Ids());
  JsonValue list = JsonValue::Array();
  JsonValue all_problems = JsonValue::Array();
  for (const std::string& id : ids) {
    const Result<groups::Group> group = reader.Load(id);
    if (group.status().code() == StatusCode::kCorrupt) {
      environment.Warn(group.status().message());
      continue;
    }
    LS_TRY(group.status());
    LS_ASSIGN(GroupPartitions partitions, reader.Partitions(id, *group));
    if (!group->exists()) continue;
    LS_TRY(reader.MeasureWaits(id, partitions, groups::LagAges::kReads));
    const groups::GroupLag lag = TotalLag(partitions);
    LS_ASSIGN(const groups::LagCauses causes, reader.Causes(id, partitions));
    JsonValue problems = groups::DescribeProblems(lag, causes);
    JsonValue summary = GroupSummary(id, *group, lag, CountUncommitted(partitions), options.json);
    if (options.json) summary.Add("deleted_unread", JsonValue::Int(lag.deleted)).Add("problems", problems);
    list.Append(std::move(summary));
    for (JsonValue& problem : problems.items) {
      problem.members.insert(problem.members.begin(), {"group", JsonValue::String(id)});
      all_problems.Append(std::move(problem));
    }
  }
  if (options.json) {
    environment.out().Write(DumpJson(list) + "\n");
    return OkStatus();
  }
  // A table's row cannot have a list, so the problems get a table of their own.
  JsonValue tree = JsonValue::Object();
  tree.Add("groups", std::move(list));
  if (!all_problems.items.empty()) tree.Add("problems", std::move(all_problems));
  environment.out().Write(TreeText(tree));
  return OkStatus();
}

Status DescribeGroup(Environment& environment, const GroupOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.OpenToRead());
  GroupReader reader(environment, *deployment);
  LS_ASSIGN(const groups::Group group, reader.Load(options.id));
  if (!group.exists()) return NotFound("no such group; see \"lakestream group list\"").With("group", options.id);
  LS_TRY(reader.LoadTopicNames());
  LS_ASSIGN(GroupPartitions partitions, reader.Partitions(options.id, group));
  LS_TRY(reader.MeasureWaits(options.id, partitions, SIZE_MAX));

  LS_ASSIGN(const groups::LagCauses causes, reader.Causes(options.id, partitions));
  const groups::GroupLag lag = TotalLag(partitions);
  JsonValue json = GroupSummary(options.id, group, lag, CountUncommitted(partitions), options.json);
  json.Add("deleted_unread", JsonValue::Int(lag.deleted));
  json.Add("protocol_type", JsonValue::String(group.ProtocolType()));
  if (const groups::ShareGroup* share = group.share()) {
    json.Add("assignor", JsonValue::String(groups::kShareAssignor)).Add("epoch", JsonValue::Int(share->state().epoch));
  } else if (const groups::ConsumerGroup* consumer = group.consumer()) {
    json.Add("assignor", JsonValue::String(consumer->Assignor())).Add("epoch", JsonValue::Int(consumer->state().epoch));
  } else {
    const groups::ClassicState& state = group.classic()->state();
    json.Add("assignor", NullableText(state.protocol_name)).Add("epoch", JsonValue::Int(state.generation));
  }
  json.Add("members", GroupMembers(group));
  JsonValue offsets = JsonValue::Array();
  for (const auto& [key, partition] : partitions) {
    const std::optional<PartitionRange>& range = partition.range;
    const groups::GroupLag own = partition.lag();
    JsonValue row = JsonValue::Object();
    row.Add("topic", JsonValue::String(key.first))
        .Add("partition", JsonValue::Int(key.second))
        .Add("offset", NullableInt(partition.progress.OffsetIn(range)))
        .Add("end_offset", range ? JsonValue::Int(range->end.value()) : JsonValue::Null());
    AddLag(row, own, options.json);
    row.Add("committed_ms", NullableInt(partition.commit_ms))
        .Add("member_id", NullableText(partition.member_id))
        .Add("stable_offset", range ? JsonValue::Int(range->stable.value()) : JsonValue::Null())
        .Add("deleted_unread", JsonValue::Int(own.deleted));
    offsets.Append(std::move(row));
  }
  json.Add("offsets", std::move(offsets)).Add("problems", groups::DescribeProblems(lag, causes));
  environment.out().Write(options.json ? DumpJson(json) + "\n" : TreeText(json));
  return OkStatus();
}

Status DeleteGroup(Environment& environment, const GroupOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.Open(false));
  GroupReader reader(environment, *deployment);
  // A group that cannot be loaded can still be deleted.
  const Result<groups::Group> group = reader.Load(options.id);
  const Status deleted =
      Wait(groups::DeleteStoredGroup(environment.runtime(), deployment->sessions(), options.id, options.force));
  LS_TRY(deleted.With("group", options.id));
  environment.NoteChanged("the group was deleted");
  if (group.ok() && group->share() != nullptr) {
    Status freed = reader.LoadTopicNames();
    if (freed.ok()) freed = reader.FreeShares(options.id, group->share()->state().topics, deployment->sessions());
    if (!freed.ok()) environment.Warn("unused records of the group remain: " + std::string(freed.message()));
  }
  if (!environment.quiet()) PrintNote("deleted group " + options.id);
  return OkStatus();
}

int RunGroupDelete(Environment& environment, const GroupOptions& options) {
  return Ended(DeleteGroup(environment, options));
}

int RunGroupList(Environment& environment, const GroupOptions& options) {
  return Ended(ListGroups(environment, options));
}

int RunGroupDescribe(Environment& environment, const GroupOptions& options) {
  return Ended(DescribeGroup(environment, options));
}

}  // namespace

void DefineGroup(Command& root) {
  Command& group = root.Subcommand("group", "Show consumer and share groups and their lag, or change them");
  group.Details("Works on the stores, so no gateway needs to run.");
  group.Examples("  lakestream group list\n");
  group.Hints({{"ls", "list"}, {"info", "describe"}, {"lag", "describe"}, {"rm", "delete"}, {"seek", "reset"}});

  Command& list = group.Subcommand("list", "List groups with their state and total lag");
  list.Examples("  lakestream group list\n");
  list.Flag("--json", &list.Runs(RunGroupList).json, "Print a JSON array");
  list.CommonFlags();

  Command& describe = group.Subcommand("describe", "Show a group's members, committed offsets and lag");
  describe.Examples("  lakestream group describe billing\n");
  GroupOptions& options = describe.Runs(RunGroupDescribe);
  describe.Text("GROUP", &options.id, "The group ID").Required();
  describe.Flag("--json", &options.json, "Print one JSON object");
  describe.CommonFlags();

  Command& remove = group.Subcommand("delete", "Delete a group and its committed offsets");
  remove.Details("If a gateway coordinates the group, it pauses a few other groups for a moment, without a rebalance.");
  remove.Examples("  lakestream group delete billing\n");
  GroupOptions& removal = remove.Runs(RunGroupDelete);
  remove.Text("GROUP", &removal.id, "The group ID").Required();
  remove.Flag("--force", &removal.force, "Delete it even if it has members; those still running start a new group");
  remove.CommonFlags();
}

}  // namespace lakestream

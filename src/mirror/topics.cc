#include "mirror/topics.h"

#include "base/try.h"
#include "format/mirror_marks.h"
#include "log/catalog/binding.h"
#include "log/catalog/catalog_changes.h"
#include "log/catalog/dropped_topics.h"
#include "log/catalog/mirror_activity.h"
#include "log/catalog/stream_lister.h"
#include "log/fields/log_fields.h"
#include "mirror/remedies.h"
#include "model/cleaning_defaults.h"
#include "model/topic_config_table.h"
#include "topic/topic_properties.h"

namespace lakestream::mirror {
namespace {

using Surveys = std::map<std::string, TopicSurvey>;

std::string OriginOf(const StreamMetadata& stream) {
  return ValueOf(stream.properties, kMirrorProperty, ValueOf(stream.properties, kPromotedProperty));
}

Task<Status> SurveyStream(Destination here, OpContext context, StreamMetadata stream, const MirrorStalls& stalls,
                          TopicSurvey& topic) {
  const TopicReader reader(here.deployment->reader());
  LS_CO_ASSIGN(const auto ranges, co_await reader.Ranges(context, stream.logs));
  LS_CO_ASSIGN(const auto records,
               co_await ReadLogFields(here.deployment->metadata(), context, stream.logs, LogQuery(&CopyState::Key)));
  topic.partitions.resize(ranges.size());
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    LS_CO_ASSIGN(topic.partitions[i].here, ranges[i]);
    LS_CO_ASSIGN(topic.partitions[i].state, CopyState::Decode(records[i].stored(&CopyState::Key)));
    if (stalls.contains(stream.logs[i])) topic.partitions[i].stall = Unavailable(stalls.at(stream.logs[i]));
  }
  topic.stream = std::move(stream);
  co_return OkStatus();
}

Task<Status> SurveyHere(Destination here, OpContext context, const TopicFilter& selected,
                        std::optional<std::string> cluster, Surveys& topics) {
  LS_CO_ASSIGN(const MirrorActivity activity, co_await ReadMirrorActivity(here.deployment->metadata(), context));
  StreamLister lister = here.deployment->catalog().ListStreams(std::string(kTopicNamespace));
  while (true) {
    LS_CO_ASSIGN(const std::vector<StreamListing> page, co_await lister.Next(context));
    if (page.empty()) co_return OkStatus();
    for (const StreamListing& listing : page) {
      if (listing.state != LifecycleState::kActive || !selected(listing.logical_name)) continue;
      LS_CO_ASSIGN(const StreamMetadata stream, co_await here.deployment->catalog().LoadStream(context, listing.id));
      const bool related = cluster ? IsMirror(stream.properties) && SourceClusterOf(stream) == *cluster
                                   : MayHaveFillers(stream.properties) && !IsOfRecovery(OriginOf(stream));
      if (!related && !topics.contains(listing.logical_name)) continue;
      TopicSurvey& topic = topics[listing.logical_name];
      topic.running = activity.claimed.contains(stream.logs[0]);
      if (topic.source && topic.problem.ok()) topic.problem = CheckOrigin(stream, *topic.source);
      if (!topic.source && cluster)
        topic.problem = PreconditionFailed("the source no longer has the topic, or hides it from this user");
      if (MayHaveFillers(stream.properties))
        LS_CO_TRY(co_await SurveyStream(here, context, stream, activity.stalls, topic));
    }
  }
}

}  // namespace

std::string SourceClusterOf(const StreamMetadata& stream) {
  return OriginOf(stream).substr(0, OriginOf(stream).rfind('/'));
}

Status CheckOrigin(const StreamMetadata& stream, const SourceTopic& topic) {
  const std::string origin = OriginOf(stream);
  if (origin.empty())
    return PreconditionFailed(
        "a topic of this name exists here and is no mirror, so it is left alone; leave it out with --exclude");
  // A topic gets its ID when Kafka is upgraded to 2.8.
  if (origin == topic.origin || (origin.ends_with('/') && topic.origin.starts_with(origin))) return OkStatus();
  if (!IsMirror(stream.properties))
    return PreconditionFailed("the topic here was promoted from another topic than the source's, and is left alone");
  // A mistyped address must not end in advice to drop every mirror.
  const bool same_cluster = topic.origin.starts_with(SourceClusterOf(stream) + "/");
  return PreconditionFailed(same_cluster ? "the source has created the topic again; " + KeepOrCopyAnew(topic.name)
                                         : "the mirror was copied from another cluster; check the source's address")
      .With("copied", origin)
      .With("found", topic.origin);
}

Task<Result<StreamMetadata>> LoadOrCreate(Destination here, OpContext context, const SourceTopic& topic) {
  CatalogStore& catalog = here.deployment->catalog();
  const StreamIdentifier id{.name = topic.name};
  Result<StreamMetadata> stream = co_await catalog.LoadStream(context, id);
  // A creation that was interrupted makes the stream unavailable, and is resumed.
  if (stream.status().code() != StatusCode::kNotFound && stream.status().code() != StatusCode::kUnavailable)
    co_return stream;
  Properties properties = topic.configs.values;
  AddNewTopicProperties(properties);
  if (topic.replicas > 1) properties.emplace(kReplicationFactorProperty, std::to_string(topic.replicas));
  properties.emplace(kBindingProperty, BindingName(Binding::kKafka));
  properties.emplace(kMirrorProperty, topic.origin);
  stream = co_await catalog.CreateStream(context, id, static_cast<int>(topic.partitions.size()), properties);
  if (stream.ok()) LS_CO_TRY(co_await AnnounceStreamChange(*here.runtime, here.deployment->metadata(), context, id));
  co_return stream;
}

Task<Status> Align(Destination here, OpContext context, const SourceTopic& topic, StreamMetadata& stream) {
  CatalogStore& catalog = here.deployment->catalog();
  PropertyChange change;
  change.revision = stream.revision;
  const Properties stored = model::WithoutCleaningCopies(stream.properties);
  for (const auto& [name, value] : topic.configs.values) {
    if (ValueOf(stored, name, "?") != value) change.set[name] = value;
  }
  for (const auto& property : stored) {
    const bool of_kafka =
        model::FindTopicConfig(property.first) != nullptr && !property.first.starts_with("lakestream.");
    if (of_kafka && !topic.configs.values.contains(property.first)) change.remove.push_back(property.first);
  }
  const bool changes = !change.set.empty() || !change.remove.empty();
  const bool grows = topic.partitions.size() > stream.logs.size();
  if (!changes && !grows) co_return OkStatus();
  if (changes) LS_CO_TRY((co_await catalog.SetProperties(context, stream.id, change)).status());
  if (grows) {
    Properties promoted = stream.properties;
    promoted.erase(std::string(kMirrorProperty));
    LS_CO_TRY(CheckTopicGrowth(promoted));
    LS_CO_TRY((co_await catalog.GrowStream(context, stream.id, static_cast<int>(topic.partitions.size()))).status());
  }
  LS_CO_ASSIGN(stream, co_await catalog.LoadStream(context, stream.id));
  co_return co_await AnnounceStreamChange(*here.runtime, here.deployment->metadata(), context, stream.id);
}

Task<Result<std::vector<TopicSurvey>>> Survey(Destination here, Client* source, OpContext context,
                                              TopicFilter selected) {
  Surveys topics;
  std::optional<std::string> cluster;
  if (source != nullptr) {
    LS_CO_ASSIGN(SourceView view, co_await DescribeSource(*source, context, selected));
    cluster = view.cluster_id;
    std::vector<SourceTopic*> listed;
    for (auto& [name, topic] : view.topics) listed.push_back(&topics[name].source.emplace(std::move(topic)));
    LS_CO_TRY(co_await ReadConfigs(*source, context, listed));
    for (auto& [name, topic] : topics) topic.problem = topic.source->problem;
  }
  if (here.deployment != nullptr) LS_CO_TRY(co_await SurveyHere(here, context, selected, cluster, topics));
  std::vector<SourcePartition> partitions;
  for (auto& [name, topic] : topics) {
    topic.name = name;
    if (!topic.source || !topic.problem.ok()) continue;
    topic.partitions.resize(std::max(topic.partitions.size(), topic.source->partitions.size()));
    partitions.insert(partitions.end(), topic.source->partitions.begin(), topic.source->partitions.end());
  }
  if (source != nullptr) {
    const std::vector<Result<SourceRange>> ranges = co_await ReadRanges(*source, context, partitions);
    for (std::size_t i = 0; i < ranges.size(); ++i)
      topics[partitions[i].topic].partitions[static_cast<std::size_t>(partitions[i].index)].there = ranges[i];
  }
  std::vector<TopicSurvey> list;
  for (auto& topic : topics) list.push_back(std::move(topic.second));
  co_return list;
}

}  // namespace lakestream::mirror

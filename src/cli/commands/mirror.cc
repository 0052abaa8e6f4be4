#include <fmt/format.h>
#include <re2/re2.h>

#include <filesystem>

#include "base/try.h"
#include "cli/command.h"
#include "cli/command_thread.h"
#include "cli/counted.h"
#include "cli/environment.h"
#include "cli/mirror_schemas.h"
#include "cli/service_manager.h"
#include "cli/settings/setting_files.h"
#include "cli/tree_text.h"
#include "codec/utf8.h"
#include "format/cluster_id.h"
#include "format/mirror_marks.h"
#include "mirror/comparison.h"
#include "mirror/promotion.h"
#include "mirror/remedies.h"
#include "mirror/runner.h"
#include "mirror/topic_kinds.h"
#include "mirror/topics.h"
#include "model/topic_config_table.h"
#include "runtime/thread_runtime.h"
#include "runtime/wait.h"
#include "topic/config/property_text.h"

namespace lakestream {
namespace {

struct MirrorOptions {
  std::optional<std::string> source;
  std::optional<std::string> gateway;
  std::shared_ptr<const RE2> topics;
  std::shared_ptr<const RE2> exclude;
  RegistryAddress registry;
  std::vector<std::string> set;
  int quiet_seconds = 10;
  bool dry_run = false;
  bool accept_loss = false;
  bool force = false;
  bool json = false;
};

/// Whether a pattern that matches the topic does so on purpose, unlike ".*".
bool PatternNamesTopic(const RE2& pattern, const std::string& topic) {
  std::string text = pattern.pattern();
  std::erase_if(text, [](char c) { return c == '[' || c == ']' || c == '\\'; });
  return text.find(topic) != std::string::npos || !RE2::FullMatch("x" + topic, pattern);
}

JsonValue DescribeDefaults(const std::vector<mirror::DifferingDefault>& defaults) {
  JsonValue list = JsonValue::Array();
  for (const mirror::DifferingDefault& one : defaults) {
    list.items.emplace_back(JsonValue::Object())
        .Add("config", JsonValue::String(one.config))
        .Add("source", JsonValue::String(one.there))
        .Add("here", one.here.empty() ? JsonValue::Null() : JsonValue::String(one.here))
        .Add("gateway_setting", JsonValue::String(model::FindTopicConfig(one.config)->broker_name));
  }
  return list;
}

class MirrorCommand {
 public:
  MirrorCommand(Environment& environment, const MirrorOptions& options)
      : environment_(environment), options_(options) {}

  Status Run() {
    LS_TRY(Connect());
    if (options_.dry_run) return Plan();
    IgnoreHangUpUnlessOnTerminal();
    environment_.AdjustOptions([](DeploymentOptions& deployment) {
      deployment.writes_mirrors = true;
      deployment.writer.staging.enabled = deployment.writer.staging.enabled.value_or(true);
      deployment.writer.max_queued_bytes =
          std::min(deployment.writer.max_queued_bytes, 2 * deployment.writer.max_entry_bytes);
      deployment.reader.cache_bytes = std::min(deployment.reader.cache_bytes, std::int64_t{32} << 20);
    });
    LS_TRY(Use(environment_.Open(gateway_ == nullptr)));
    LS_TRY(here_.CheckSupported());
    LS_ASSIGN(const mirror::SourceView view, Wait(mirror::DescribeSource(*source_, OpContext(), Filter())));
    if (view.topics.empty())
      environment_.Warn("the source shows no such topic yet; check --topics and the user's ACLs");
    if (gateway_ == nullptr) environment_.Warn("without --gateway, the offsets of groups are not copied");
    mirror::Runner runner(here_, {*source_, gateway_.get(), Filter(), options_.accept_loss});
    LS_TRY(environment_.ServeMetrics(*here_.deployment, nullptr, [&](SampleWriter& out) { Collect(runner, out); }));
    CommandThread thread(environment_);
    const Status ended = thread.Run(RunWithProgress(runner, thread));
    environment_.EndMetrics();
    if (runner.started()) environment_.NoteChanged("records may have been copied");
    return ended;
  }

  Status ShowStatus() {
    LS_ASSIGN(const std::vector<mirror::TopicSurvey> topics, SurveyMirrors());
    for (const mirror::TopicSurvey& topic : topics) {
      const bool promoted = !IsMirror(topic.stream->properties);
      bool stopped = !promoted && !Note(topic.name, -1, topic.problem);
      bool known = !promoted && !stopped && source_ != nullptr;
      bool stalled = false;
      std::int64_t lag = 0;
      JsonValue ends = JsonValue::Array();
      for (const mirror::PartitionSurvey& one : topic.partitions) {
        const std::int64_t index = std::ssize(ends.items);
        if (!promoted && !one.state.stop.empty()) {
          stopped = !Note(topic.name, index, mirror::StopOf(one.state, topic.name));
        } else if (!promoted && !one.stall.ok() && topic.problem.ok()) {
          stalled = !Note(topic.name, index, one.stall);
        }
        known = known && Note(topic.name, index, one.there.status());
        lag += one.lag();
        ends.Append(JsonValue::Int(one.here.end.value()));
      }
      JsonValue& row = AddRow(topic);
      row.Add("state", JsonValue::String(promoted        ? "promoted"
                                         : stopped       ? "stopped"
                                         : stalled       ? "stalled"
                                         : topic.running ? "running"
                                                         : "paused"));
      row.Add("lag_offsets", known ? JsonValue::Int(lag) : JsonValue::Null());
      if (options_.json) row.Add("end_offsets", std::move(ends));
    }
    return Print("some partitions are not being copied");
  }

  Status Verify() {
    JsonValue deleted = JsonValue::Array();
    std::atomic<Duration> patience = Duration(std::chrono::minutes(1));
    LS_ASSIGN(const std::vector<mirror::TopicSurvey> topics, SurveyMirrors());
    for (const mirror::TopicSurvey& topic : topics) {
      if (!Note(topic.name, -1, topic.problem)) continue;
      // Until promotion, a new partition is only lag.
      const Result<mirror::Comparison> absent = IsMirror(topic.stream->properties)
                                                    ? Result<mirror::Comparison>(mirror::Comparison())
                                                    : NotFound("only the source has this partition");
      std::vector<Result<mirror::Comparison>> found(topic.source->partitions.size(), absent);
      const mirror::IndexedWork compare = [&](std::size_t i) -> Task<Status> {
        found[i] = co_await mirror::Compare(here_, *source_, OpContext(), *topic.stream, topic.source->partitions[i],
                                            Offset(0), patience.load());
        // A lasting outage is not waited for again in each partition.
        if (found[i].status().code() == StatusCode::kUnavailable) patience = Duration();
        co_return OkStatus();
      };
      LS_TRY(Wait(mirror::ForEach(*here_.runtime, std::min(found.size(), topic.stream->logs.size()), 4, compare)));
      std::int64_t equal = 0;
      std::int64_t lag = 0;
      for (std::size_t i = 0; i < found.size(); ++i) {
        const mirror::CopyState& state = topic.partitions[i].state;
        const auto index = static_cast<std::int64_t>(i);
        const bool same = Note(topic.name, index, found[i].ok() ? found[i]->difference : found[i].status());
        if (same && IsMirror(topic.stream->properties)) Note(topic.name, index, mirror::StopOf(state, topic.name));
        if (found[i].ok() && found[i]->deleted_from < found[i]->deleted_until) {
          deleted.items.emplace_back(JsonValue::Object())
              .Add("topic", JsonValue::String(topic.name))
              .Add("partition", JsonValue::Int(index))
              .Add("first_offset", JsonValue::Int(found[i]->deleted_from.value()))
              .Add("end_offset", JsonValue::Int(found[i]->deleted_until.value()));
        }
        equal += found[i].ok() ? found[i]->equal : 0;
        lag += topic.partitions[i].lag();
      }
      AddRow(topic).Add("equal_records", JsonValue::Int(equal)).Add("lag_offsets", JsonValue::Int(lag));
    }
    AddSection("deleted_only_here", std::move(deleted));
    const bool same = problems_.items.empty();
    CompareSchemas();
    return Print(same ? "some schemas differ, or could not be compared"
                      : "some partitions differ, or could not be compared");
  }

  Status Promote() {
    LS_ASSIGN(const mirror::Properties configs, ParseProperties(options_.set, true));
    if (!options_.force) LS_TRY(Connect());
    LS_TRY(Use(environment_.Open(false)));
    const bool checks_schemas = has_registry() && !options_.force;
    // Producers of topics that stay at the source go on registering schemas there.
    const bool leaves_gap = !checks_schemas || options_.topics || options_.exclude;
    std::optional<std::int64_t> next_id;
    const auto protect_schemas = [&] {
      return schemas_->PreparePromotion(checks_schemas, leaves_gap ? &next_id : nullptr);
    };
    const mirror::PromoteOptions promotion{source_.get(),
                                           gateway_.get(),
                                           Filter(),
                                           options_.topics != nullptr,
                                           std::chrono::seconds(options_.quiet_seconds),
                                           configs,
                                           protect_schemas};
    LS_ASSIGN(const mirror::Promoted done, Wait(mirror::Promote(here_, OpContext(), promotion)));
    environment_.NoteChanged("the mirrors were promoted");
    for (const std::string& warning : done.groups.warnings) environment_.Warn(warning);
    JsonValue json = JsonValue::Object();
    std::string text = done.topics.empty() ? "already promoted\n" : "";
    const auto list = [&](const char* field, const std::string& prefix, const std::vector<std::string>& names) {
      JsonValue array = JsonValue::Array();
      for (const std::string& name : names) {
        array.Append(JsonValue::String(name));
        text += prefix + Printable(name) + "\n";
      }
      json.Add(field, std::move(array));
    };
    list("copied_groups", "copied the offsets of ", done.groups.copied);
    list("kept_groups", "kept the offsets that were committed here by ", done.groups.kept);
    JsonValue raised = JsonValue::Array();
    for (const mirror::OutgrownLimit& limit : done.raised) {
      raised.items.emplace_back(JsonValue::Object())
          .Add("topic", JsonValue::String(limit.topic))
          .Add("config", JsonValue::String(limit.config))
          .Add("from", JsonValue::Int(limit.value))
          .Add("to", JsonValue::Int(limit.raised));
      text += fmt::format("raised {} of {} from {} to {}, to keep all copied records\n", limit.config,
                          Printable(limit.topic), limit.value, limit.raised);
    }
    json.Add("raised_limits", std::move(raised));
    json.Add("differing_defaults", DescribeDefaults(done.kept_defaults));
    for (const mirror::DifferingDefault& one : done.kept_defaults) {
      text += fmt::format("kept the source's default {}={} as a topic config; the default here is {}\n", one.config,
                          one.there, one.here.empty() ? "unknown" : one.here);
    }
    json.Add("next_schema_id", next_id ? JsonValue::Int(*next_id) : JsonValue::Null());
    if (next_id) text += fmt::format("new schemas get IDs from {}, since the source may use lower ones\n", *next_id);
    list("promoted", "promoted ", done.topics);
    environment_.out().Write(options_.json ? DumpJson(json) + "\n" : text);
    return OkStatus();
  }

 private:
  bool has_registry() const { return !options_.registry.url.empty(); }

  bool Matches(const std::string& name) const {
    return (!options_.topics || RE2::FullMatch(name, *options_.topics)) &&
           (!options_.exclude || !RE2::FullMatch(name, *options_.exclude));
  }

  mirror::TopicFilter Filter() const {
    return [this](const std::string& name) {
      return Matches(name) && (!mirror::IsVendorTopic(name) || vendor_mirrors_.contains(name) ||
                               (options_.topics && PatternNamesTopic(*options_.topics, name)));
    };
  }

  /// Returns the cluster's ID.
  Result<std::string> Reach(const std::string& argument, std::unique_ptr<mirror::Client>& client) {
    mirror::Properties properties = {{"bootstrap.servers", argument}};
    std::error_code error;
    if (argument.find(':') == std::string::npos || std::filesystem::exists(argument, error)) {
      const Result<mirror::Properties> loaded = LoadJavaProperties(argument);
      if (loaded.status().code() == StatusCode::kNotFound)
        return NotFound("file not found; give a file of client properties, or HOST:PORT").With("file", argument);
      LS_ASSIGN(properties, loaded);
      LS_TRY(ResolvePlaceholders(properties));
    }
    const Result<mirror::ClientConfig> config = mirror::ParseClientConfig(network_, properties);
    LS_TRY(config.status().With("in", argument));
    client = std::make_unique<mirror::Client>(environment_.runtime(), *config);
    LS_ASSIGN(const auto metadata, Wait(client->Metadata(OpContext())));
    // One broker may be down, but if none responds at its advertised address, nothing would ever be copied.
    Status reached;
    for (const auto& broker : metadata.brokers) {
      const mirror::wire::ApiVersionsRequest hello;
      mirror::wire::ApiVersionsResponse versions;
      reached = Wait(client->Call(OpContext(), mirror::AddressOf(broker.host, broker.port), {hello, versions, 0}));
      if (reached.ok()) return metadata.cluster_id.value_or("");
    }
    return reached;
  }

  Status Connect() {
    if (has_registry()) LS_TRY(OpenRegistryEndpoint(options_.registry).status());
    if (!options_.source) return OkStatus();
    LS_ASSIGN(source_cluster_, Reach(*options_.source, source_));
    if (!options_.gateway) return OkStatus();
    LS_ASSIGN(gateway_cluster_, Reach(*options_.gateway, gateway_));
    return source_cluster_ != gateway_cluster_ ? OkStatus()
                                               : InvalidArgument("the source and --gateway are the same cluster");
  }

  Status Use(const Result<Deployment*>& opened) {
    LS_ASSIGN(here_.deployment, opened);
    const std::string cluster = ClusterIdOf(here_.deployment->id());
    if (source_cluster_ == cluster)
      return InvalidArgument("the source is this deployment; name the cluster to copy from, or check --deployment");
    if (gateway_ != nullptr && gateway_cluster_ != cluster)
      return InvalidArgument("--gateway is not a gateway of this deployment; check it and --deployment");
    schemas_ =
        std::make_unique<MirrorSchemas>(*here_.runtime, network_, here_.deployment->metadata(), options_.registry);
    const auto of_vendor = [this](const std::string& name) { return Matches(name) && mirror::IsVendorTopic(name); };
    LS_ASSIGN(const auto mirrored, Wait(mirror::Survey(here_, nullptr, OpContext(), of_vendor)));
    for (const mirror::TopicSurvey& topic : mirrored) vendor_mirrors_.insert(topic.name);
    return OkStatus();
  }

  void CompareSchemas() {
    if (!has_registry()) return;
    if (schemas_ == nullptr) return environment_.Warn("the schemas are not checked, since there is no deployment yet");
    const Result<MirrorSchemas::Report> found = Wait(schemas_->Copy(OpContext(), true));
    if (!Note("", -1, found.status())) return;
    for (const std::string& line : found->left_out) Note("", -1, PreconditionFailed("the schema " + line));
    sections_.Add("schemas", JsonValue::Object()
                                 .Add("equal_versions", JsonValue::Int(found->versions - found->missing))
                                 .Add("versions_to_copy", JsonValue::Int(found->missing)));
  }

  Status CompareConfigs(const std::vector<const mirror::SourceTopic*>& topics) {
    BrokerConfigs gateways;
    if (here_.deployment != nullptr) {
      LS_ASSIGN(gateways, Wait(mirror::ReadGatewayDefaults(here_.deployment->metadata(), OpContext())));
    }
    std::vector<mirror::DifferingDefault> defaults;
    std::map<std::pair<std::string, std::string>, std::vector<std::string>> unused;
    for (const mirror::SourceTopic* topic : topics) {
      mirror::AddDifferingDefaults(topic->configs, gateways, defaults);
      for (const auto& config : topic->configs.without_effect) unused[config].push_back(topic->name);
    }
    JsonValue list = JsonValue::Array();
    for (const auto& [config, names] : unused) {
      list.items.emplace_back(JsonValue::Object())
          .Add("config", JsonValue::String(Printable(config.first)))
          .Add("value", JsonValue::String(Printable(config.second)))
          .Add("topics", JsonValue::Int(std::ssize(names)))
          .Add("first_topic", JsonValue::String(names[0]));
    }
    AddSection("configs_without_effect", std::move(list));
    AddSection("differing_defaults", DescribeDefaults(defaults));
    return OkStatus();
  }

  Result<std::vector<mirror::TopicSurvey>> SurveyMirrors() {
    LS_TRY(Connect());
    LS_TRY(Use(environment_.OpenToRead()));
    LS_ASSIGN(auto topics, Wait(mirror::Survey(here_, source_.get(), OpContext(), Filter())));
    JsonValue absent = JsonValue::Array();
    for (const mirror::TopicSurvey& topic : topics) {
      if (topic.stream) continue;
      absent.items.emplace_back(JsonValue::Object()).Add("topic", JsonValue::String(topic.name));
      // Without --topics, it is unknown whether a run has selected the topic.
      Note(topic.name, -1, topic.problem.ok() && options_.topics ? NotFound("it has no mirror") : topic.problem);
    }
    AddSection("not_mirrored", std::move(absent));
    std::erase_if(topics, [](const mirror::TopicSurvey& topic) { return !topic.stream; });
    if (topics.empty() && problems_.items.empty())
      return NotFound("there is no such mirror; start \"lakestream mirror run\"");
    return topics;
  }

  Status Plan() {
    const Result<Deployment*> opened = environment_.OpenToRead();
    if (opened.status().code() != StatusCode::kNotFound) {
      LS_TRY(Use(opened));
      Note("", -1, here_.CheckSupported());
    }
    LS_ASSIGN(const auto topics, Wait(mirror::Survey(here_, source_.get(), OpContext(), Filter())));
    if (topics.empty()) return NotFound("the source shows no such topic; check --topics and the user's ACLs");
    std::vector<mirror::SourcePartition> partitions;
    for (const mirror::TopicSurvey& topic : topics) {
      if (topic.source)
        partitions.insert(partitions.end(), topic.source->partitions.begin(), topic.source->partitions.end());
    }
    const auto sizes = Wait(mirror::ReadSizes(*source_, OpContext(), partitions));
    LS_ASSIGN(const mirror::GroupSurvey listed, Wait(mirror::ReadGroups(*source_, OpContext(), false, {})));
    const mirror::SourceGroups& groups = listed.groups;
    Note("", -1, listed.incomplete);
    for (const auto& [name, group] : groups) Note("", -1, group.problem.With("group", name.id));
    std::vector<const mirror::SourceTopic*> copied;
    for (const mirror::TopicSurvey& topic : topics) {
      if (!Note(topic.name, -1, topic.problem) || (topic.stream && !IsMirror(topic.stream->properties))) continue;
      std::int64_t offsets = 0;
      std::int64_t index = 0;
      for (const mirror::PartitionSurvey& one : topic.partitions) {
        if (Note(topic.name, index++,
                 one.state.stop.empty() ? one.there.status() : mirror::StopOf(one.state, topic.name)))
          offsets += one.lag();
      }
      const mirror::SourceTopic& there = *copied.emplace_back(&*topic.source);
      if (!there.partitions.empty() && topic.partitions[0].there.ok()) {
        const Offset end = topic.partitions[0].there->end;
        Note(topic.name, -1, Wait(mirror::CheckReadable(*source_, OpContext(), there.partitions[0], end)));
      }
      // Brokers report only what is on their own disks.
      const bool measured = sizes.contains(topic.name) && !there.configs.tiered;
      const auto reads_it = [&topic](const auto& group) { return group.second.offsets.contains(topic.name); };
      AddRow(topic)
          .Add("offsets_to_copy", JsonValue::Int(offsets))
          .Add("source_bytes", measured ? JsonValue::Int(sizes.at(topic.name)) : JsonValue::Null())
          .Add("groups", JsonValue::Int(std::ranges::count_if(groups, reads_it)));
    }
    const auto skipped = [this](const std::string& name) { return Matches(name) && !Filter()(name); };
    LS_ASSIGN(const mirror::SourceView vendor, Wait(mirror::DescribeSource(*source_, OpContext(), skipped)));
    JsonValue names = JsonValue::Array();
    for (const auto& topic : vendor.topics)
      names.items.emplace_back(JsonValue::Object()).Add("topic", JsonValue::String(topic.first));
    AddSection("vendor_topics_left_out", std::move(names));
    LS_TRY(CompareConfigs(copied));
    CompareSchemas();
    if (!environment_.quiet()) {
      PrintNote("never copied: users, ACLs, quotas, and open or aborted transactions");
      if (!has_registry()) PrintNote("without --registry, schemas are not copied");
    }
    return Print("not everything can be copied");
  }

  Task<Status> RunWithProgress(mirror::Runner& runner, CommandThread& thread) {
    std::string shown;
    const auto show = [&](OpContext /*context*/) -> Task<void> {
      mirror::TopicProgress sum;
      for (const auto& [name, one] : runner.progress())
        sum = {sum.partitions + one.partitions, sum.stopped + one.stopped, sum.lag + one.lag};
      const std::string line = fmt::format(
          "{}, {} stopped, {} behind, {:.1f} MiB copied", Counted(sum.partitions, "partition"), sum.stopped,
          Counted(sum.lag, "offset"), static_cast<double>(here_.deployment->writer().stats().bytes) / (1 << 20));
      if (std::exchange(shown, line) != line && !environment_.quiet()) thread.Do([line] { PrintNote(line); });
      co_return;
    };
    BackgroundWork work(*here_.runtime);
    work.Spawn(RepeatEvery(*here_.runtime, work.context(), std::chrono::seconds(5), show));
    const auto holds_mirrors = [&runner] {
      return std::ranges::any_of(runner.progress(), [](const auto& topic) { return topic.second.partitions > 0; });
    };
    if (has_registry()) work.Spawn(schemas_->Follow(work.context(), holds_mirrors));
    const Status ended = co_await runner.Run(thread.context());
    co_await work.Stop();
    co_return ended;
  }

  void Collect(const mirror::Runner& runner, SampleWriter& out) const {
    const auto seconds = [](Duration time) { return std::chrono::duration<double>(time).count(); };
    for (const auto& [name, topic] : runner.progress()) {
      const SampleWriter::Labels labels = {{"topic", name}};
      out.Gauge("lakestream_mirror_lag_offsets", "Offsets that the source has and the mirror lacks.",
                static_cast<double>(topic.lag), labels);
      out.Gauge("lakestream_mirror_lag_seconds", "The mirror has everything that the source had this long ago.",
                seconds(topic.age), labels);
      out.Gauge("lakestream_mirror_stopped_partitions", "Partitions that need an operator.",
                static_cast<double>(topic.stopped), labels);
    }
    if (has_registry()) {
      out.Gauge("lakestream_mirror_schemas_lag_seconds", "Time since all schemas were copied.",
                seconds(schemas_->age()), {});
    }
    if (gateway_ == nullptr) return;
    out.Gauge("lakestream_mirror_groups_lag_seconds", "Time since the offsets of all groups were copied.",
              seconds(runner.groups_age()), {});
  }

  JsonValue& AddRow(const mirror::TopicSurvey& topic) {
    JsonValue& row = rows_.items.emplace_back(JsonValue::Object());
    return row.Add("topic", JsonValue::String(topic.name))
        .Add("partitions", JsonValue::Int(std::ssize(topic.partitions)));
  }

  /// Returns whether there is no problem.
  bool Note(const std::string& topic, std::int64_t partition, const Status& problem) {
    if (problem.ok()) return true;
    problems_.items.emplace_back(JsonValue::Object())
        .Add("topic", topic.empty() ? JsonValue::Null() : JsonValue::String(topic))
        .Add("partition", partition < 0 ? JsonValue::Null() : JsonValue::Int(partition))
        .Add("problem", JsonValue::String(Printable(problem.message())));
    return false;
  }

  void AddSection(const char* name, JsonValue list) {
    if (options_.json || !list.items.empty()) sections_.Add(name, std::move(list));
  }

  Status Print(std::string_view failure) {
    JsonValue json = JsonValue::Object();
    json.Add("topics", rows_);
    AddSection("problems", problems_);
    json.members.insert(json.members.end(), sections_.members.begin(), sections_.members.end());
    environment_.out().Write(options_.json ? DumpJson(json) + "\n" : TreeText(json));
    environment_.out().Flush();
    return problems_.items.empty() ? OkStatus() : PreconditionFailed(failure);
  }

  Environment& environment_;
  const MirrorOptions& options_;
  mirror::Destination here_{&environment_.runtime(), nullptr};
  // Each broker's Fetch waits on a thread, which must not be one that the stores need.
  ThreadRuntime threads_{{.executor_threads = 1, .blocking_threads = 256}};
  Runtime network_{here_.runtime->executor, here_.runtime->clock, here_.runtime->random, threads_.runtime().blocking};
  std::unique_ptr<mirror::Client> source_;
  std::unique_ptr<mirror::Client> gateway_;
  std::unique_ptr<MirrorSchemas> schemas_;
  std::set<std::string> vendor_mirrors_;
  std::string source_cluster_;
  std::string gateway_cluster_;
  JsonValue rows_ = JsonValue::Array();
  JsonValue sections_ = JsonValue::Object();
  JsonValue problems_ = JsonValue::Array();
};

template <Status (MirrorCommand::*kStep)()>
int RunMirrorStep(Environment& environment, const MirrorOptions& options) {
  return Ended((MirrorCommand(environment, options).*kStep)());
}

MirrorOptions& MirrorArguments(Command& command, int (*run)(Environment&, const MirrorOptions&), bool needs_source) {
  MirrorOptions& options = command.Runs(run);
  command.Text("SOURCE", &options.source, "A file of Kafka client properties, or HOST:PORT").Value("FILE").required =
      needs_source;
  const auto pattern = [](std::shared_ptr<const RE2>& parsed) {
    return [&parsed](const std::string& text) {
      parsed = std::make_shared<const RE2>(text, RE2::Quiet);
      const bool list = text.find(',') != std::string::npos && text.find('{') == std::string::npos;
      return parsed->ok() && !list ? OkStatus()
                                   : InvalidArgument("must be a regular expression, such as 'orders|users.*'");
    };
  };
  command
      .Custom("--topics", pattern(options.topics),
              "A regular expression for whole names (default: all but vendors' topics)")
      .Value("PATTERN");
  command.Custom("--exclude", pattern(options.exclude), "Leave out the topics that this regular expression matches")
      .Value("PATTERN");
  command.Flag("--json", &options.json, "Print the report as one JSON object");
  return options;
}

void SourceRegistryArguments(Command& command, MirrorOptions& options, const char* help) {
  command.Text("--registry", &options.registry.url, help).Value("URL");
  command
      .Text("--registry-credential", &options.registry.credential_file, "A file with USER:PASSWORD for that registry")
      .Value("FILE");
  command.Text("--registry-ca", &options.registry.ca_file, "A PEM file with the certificates to trust for it")
      .Value("FILE");
}

}  // namespace

void DefineMirror(Command& root) {
  Command& command = root.Subcommand("mirror", "Copy topics from Kafka or Lakestream, with their offsets");
  command.Details("See docs/reference/mirror.md and docs/guides/second-region.md.");
  command.Examples("  lakestream mirror run source.properties --gateway localhost:9092\n");
  const char* const gateway_help = "Client properties or HOST:PORT of a gateway here, to copy groups' offsets";

  Command& run = command.Subcommand("run", "Create mirrors, and follow the source until stopped");
  run.Examples(
      "  lakestream mirror run source.properties --dry-run\n"
      "  lakestream mirror run source.properties --gateway localhost:9092\n");
  MirrorOptions& running = MirrorArguments(run, RunMirrorStep<&MirrorCommand::Run>, true);
  run.Text("--gateway", &running.gateway, gateway_help).Value("FILE");
  SourceRegistryArguments(run, running, "The source's schema registry, to copy its schemas");
  run.Flag("--dry-run", &running.dry_run, "Only report what would be copied, and what cannot be");
  run.Flag("--accept-loss", &running.accept_loss,
           "In every selected topic, skip records that the source deleted before their copy, and delete the copied "
           "records before them");
  run.MetricsFlag();
  run.Check(
      [&running] { return running.json && !running.dry_run ? InvalidArgument("--json needs --dry-run") : OkStatus(); });

  Command& status = command.Subcommand("status", "Show the lag of mirrors, and why partitions have stopped");
  status.Examples("  lakestream mirror status source.properties\n");
  MirrorArguments(status, RunMirrorStep<&MirrorCommand::ShowStatus>, false);

  Command& verify = command.Subcommand("verify", "Compare every copied record with the source");
  verify.Examples("  lakestream mirror verify source.properties --topics orders\n");
  MirrorOptions& verifying = MirrorArguments(verify, RunMirrorStep<&MirrorCommand::Verify>, true);
  SourceRegistryArguments(verify, verifying, "The source's schema registry, to compare its schemas");

  Command& promote = command.Subcommand("promote", "Make complete mirrors ordinary topics");
  promote.Details(
      "Stop the source's producers and consumers first, and leave \"mirror run\" running. It cannot be undone.");
  promote.Examples(
      "  lakestream mirror promote source.properties --gateway localhost:9092\n"
      "  lakestream mirror promote --force --topics orders\n");
  MirrorOptions& promoting = MirrorArguments(promote, RunMirrorStep<&MirrorCommand::Promote>, false);
  promote.Text("--gateway", &promoting.gateway, gateway_help).Value("FILE");
  SourceRegistryArguments(promote, promoting, "The source's schema registry, to check that all its schemas are here");
  promote.Number("--idle-seconds", &promoting.quiet_seconds, {0, 86400},
                 "How long the source must get no record (default: 10)");
  promote.Text("--set", &promoting.set, "A config for every selected topic, in place of the source's; may be repeated")
      .Repeated()
      .Value("NAME=VALUE");
  promote.Flag("--force", &promoting.force,
               "Do not ask the source, and give up what any selected topic has not yet copied");
  promote.Check([&promoting] {
    return promoting.source || promoting.force ? OkStatus()
                                               : InvalidArgument(
                                                     "name the source; if it is lost, --force gives up what is not yet "
                                                     "copied, in every mirror unless --topics selects some");
  });
  for (Command& one : command.subcommands()) one.CommonFlags();
}

}  // namespace lakestream

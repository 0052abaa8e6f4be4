#include "topic/salvage/salvage_targets.h"

#include <vector>

#include "base/try.h"
#include "format/salvaged_name.h"
#include "log/catalog/binding.h"
#include "log/catalog/stream_lister.h"

namespace lakestream {
namespace {

constexpr const char* kSalvagedNamespace = "salvaged";
constexpr const char* kSalvagedFromProperty = "lakestream.salvaged.from";

std::string SuffixOf(SalvagedKind kind) {
  if (kind == SalvagedKind::kRecords) return "";
  return kind == SalvagedKind::kTransactional ? ".transactional" : ".raw";
}

bool IsUnusableName(const Status& status) {
  const StatusCode code = status.code();
  return code == StatusCode::kInvalidArgument || code == StatusCode::kAlreadyExists || code == StatusCode::kFenced;
}

}  // namespace

Task<Status> SalvageTargets::Load(OpContext context) {
  StreamLister lister = catalog_.ListStreams();
  while (true) {
    LS_CO_ASSIGN(const std::vector<StreamListing> page, co_await lister.Next(context));
    if (page.empty()) co_return OkStatus();
    for (const StreamListing& listing : page) {
      if (listing.state != LifecycleState::kActive) continue;
      const Result<StreamMetadata> stream = co_await catalog_.LoadStream(context, listing.id);
      if (stream.status().code() == StatusCode::kNotFound) continue;
      LS_CO_TRY(stream.status());
      LS_CO_ASSIGN(const Binding binding, BindingOf(*stream));
      const bool is_target = stream->properties.contains(kSalvagedFromProperty);
      const auto source =
          std::make_shared<const Source>(Source{LogicalIdOf(*stream), binding, listing.partitions, is_target});
      for (std::size_t i = 0; i < stream->logs.size(); ++i) sources_[stream->logs[i]] = {source, i};
    }
  }
}

std::vector<LogId> SalvageTargets::KafkaLogs() const {
  std::vector<LogId> logs;
  for (const auto& [log, source] : sources_) {
    if (source.first->binding == Binding::kKafka) logs.push_back(log);
  }
  return logs;
}

bool SalvageTargets::IsTarget(LogId log) const {
  const auto found = sources_.find(log);
  return found != sources_.end() && found->second.first->is_target;
}

std::optional<Binding> SalvageTargets::BindingOfLog(LogId log) const {
  const auto found = sources_.find(log);
  if (found == sources_.end()) return std::nullopt;
  return found->second.first->binding;
}

Task<Result<SalvageTarget>> SalvageTargets::TargetOf(OpContext context, LogId log, SalvagedKind kind) {
  const std::pair key(log, kind);
  if (const auto known = targets_.find(key); known != targets_.end()) co_return known->second;
  if (const auto found = sources_.find(log); found != sources_.end()) {
    const Source& source = *found->second.first;
    const std::size_t partition = found->second.second;
    StreamIdentifier id{source.id.ns, source.id.name + std::string(kSalvagedSuffix)};
    if (kind == SalvagedKind::kTransactional) id = {kSalvagedNamespace, source.id.name + SuffixOf(kind)};
    const Result<std::vector<LogId>> logs =
        co_await Provide(context, id, source.id.ToString(), source.partitions, kind);
    if (logs.ok() && partition < logs->size()) {
      co_return targets_[key] = SalvageTarget{id.ToString(), (*logs)[partition]};
    }
    if (!IsUnusableName(logs.status())) LS_CO_TRY(logs.status());
  }
  const StreamIdentifier id{kSalvagedNamespace, "log-" + log.ToString() + SuffixOf(kind)};
  LS_CO_ASSIGN(const std::vector<LogId> logs, co_await Provide(context, id, "log " + log.ToString(), 1, kind));
  co_return targets_[key] = SalvageTarget{id.ToString(), logs.front()};
}

Task<Result<std::vector<LogId>>> SalvageTargets::Provide(OpContext context, StreamIdentifier id, std::string source,
                                                         int partitions, SalvagedKind kind) {
  const Status taken = AlreadyExists("another stream has the name for salvaged records").With("stream", id.ToString());
  if (const auto known = provided_.find(id); known != provided_.end()) {
    if (known->second.first != source) co_return taken;
    co_return known->second.second;
  }
  const Binding binding = kind == SalvagedKind::kRaw ? Binding::kRaw : Binding::kKafka;
  std::map<std::string, std::string> properties = {{std::string(kBindingProperty), std::string(BindingName(binding))},
                                                   {kSalvagedFromProperty, source},
                                                   {"retention.ms", "-1"},
                                                   {"retention.bytes", "-1"}};
  if (binding == Binding::kKafka) properties["cleanup.policy"] = "delete";
  Result<StreamMetadata> stream = co_await catalog_.CreateStream(context, id, partitions, properties);
  if (stream.status().code() == StatusCode::kAlreadyExists) {
    LS_CO_ASSIGN(StreamMetadata earlier, co_await catalog_.LoadStream(context, id));
    LS_CO_ASSIGN(const Binding earlier_binding, BindingOf(earlier));
    if (earlier.properties[kSalvagedFromProperty] != source || earlier_binding != binding) co_return taken;
    if (std::ssize(earlier.logs) < partitions)
      LS_CO_TRY((co_await catalog_.GrowStream(context, id, partitions)).status());
    stream = co_await catalog_.LoadStream(context, id);
  }
  LS_CO_TRY(stream.status());
  provided_[id] = {source, stream->logs};
  co_return stream->logs;
}

}  // namespace lakestream

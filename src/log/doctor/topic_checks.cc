#include "log/doctor/topic_checks.h"

#include <fmt/format.h>

#include <map>
#include <string>
#include <vector>

#include "base/try.h"
#include "format/catalog_records.h"
#include "log/catalog/catalog_changes.h"
#include "log/catalog/stream_lister.h"
#include "log/deployment/leader_epochs.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"
#include "model/cleaning.h"

namespace lakestream {
namespace {

constexpr std::size_t kTopicsNamed = 10;

struct UncompactedTopics {
  std::vector<std::string> first;
  std::size_t count = 0;
};

Task<Result<UncompactedTopics>> FindUncompactedTopics(MetadataStore& meta, OpContext context) {
  UncompactedTopics found;
  const std::size_t prefix = StreamConfigKey(kTopicNamespace, "").size();
  LS_CO_FOR_EACH(const MetadataRecord& stored,
                 IterateRecords(meta, context, InAllShards(StreamConfigKeys(kTopicNamespace)))) {
    const Result<StreamConfigRecord> config = DecodeStreamConfig(stored.value.text(), stored.key);
    if (!config.ok() || config->state != ProvisioningState::kActive) continue;
    const std::map<std::string, std::string> properties(config->properties.begin(), config->properties.end());
    if (!model::IsCleaningTurnedOff(properties)) continue;
    if (++found.count <= kTopicsNamed) found.first.push_back(LogicalNameOf(stored.key.substr(prefix), properties));
  }
  co_return found;
}

}  // namespace

Task<void> CheckTopics(MetadataStore& meta, OpContext context, const DeploymentRecord& record, Checklist& list) {
  const Result<bool> rise = co_await LeaderEpochsRise(meta, context, record);
  if (rise.ok() && !*rise) {
    list.Add("leader_epochs", Health::kWarning, std::string(kLeaderEpochFinding), std::string(kLeaderEpochRemedy));
  }
  const Result<UncompactedTopics> off = co_await FindUncompactedTopics(meta, context);
  if (!off.ok()) co_return list.Fail("compaction", off.status(), "run \"lakestream fsck\"");
  if (off->count == 0) co_return;
  list.Add(
      "compaction", Health::kWarning,
      fmt::format("topics with cleanup.policy=compact keep every record because of lakestream.cleaning=false: {}{}",
                  fmt::join(off->first, ", "),
                  off->count > kTopicsNamed ? fmt::format(" and {} more", off->count - kTopicsNamed) : ""),
      "a tool may have sent that value back; to compact one, run \"lakestream stream set NAME "
      "lakestream.cleaning=true\", which deletes all but the latest record of each key");
}

}  // namespace lakestream

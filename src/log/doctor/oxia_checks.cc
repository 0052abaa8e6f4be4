#include "log/doctor/oxia_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "log/deployment/oxia_connection.h"

namespace lakestream {
namespace {

/// Oxia 0.17 gives up on a silent leader after three probes of 5 s, and then holds an election.
constexpr Duration kSlowestOxiaFailover = std::chrono::seconds(20);

void CheckFailoverTime(const OxiaConnectionOptions& options, Checklist& list) {
  const Duration patience = std::min(FailoverTimeout(options), options.request_timeout);
  const std::string detail = "calls wait up to " + FormatDuration(patience) + " for a new shard leader";
  if (patience >= kSlowestOxiaFailover) return list.Add("failover", Health::kOk, detail);
  list.Add("failover", Health::kWarning, detail + ", but Oxia 0.17 can take 20s to replace one that hangs",
           "set oxia.connect_timeout to at least 8s and oxia.request_timeout to at least 30s");
}

}  // namespace

Task<void> CheckOxia(OxiaMetadataStore& store, OxiaConnectionOptions options, Checklist& list) {
  if (store.LooksReplicated()) {
    list.Add("replicas", Health::kWarning, std::string(kReplicatedOxiaFinding), std::string(kReplicatedOxiaRemedy));
  }
  CheckFailoverTime(options, list);
  std::int64_t orphans = 0;
  const OrphanSink count = [&orphans](const MetadataRecord&) { ++orphans; };
  const Status scanned = co_await store.FindOrphans(OpContext(), false, count);
  if (!scanned.ok()) {
    list.Fail("splits", scanned, "check that every shard has a leader");
  } else if (orphans > 0) {
    list.Add("splits", Health::kWarning,
             fmt::format("a shard split left ephemeral records without sessions: {}", orphans),
             "run \"lakestream fsck --remove-orphans\", and keep autoSplit off in Oxia's cluster configuration");
  } else if (store.ShowsSplit()) {
    list.Add("splits", Health::kWarning, "a shard has been split, which is unsafe up to Oxia 0.17.1",
             "run \"lakestream fsck\" once, and keep autoSplit off in Oxia's cluster configuration");
  } else {
    list.Add("splits", Health::kOk, "no trace of a shard split; autoSplit must stay off up to Oxia 0.17.1");
  }
}

}  // namespace lakestream

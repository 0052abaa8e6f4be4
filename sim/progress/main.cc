// Checks that maintenance keeps its promises over days of virtual time (docs/internals/testing.md#progress).

#include <fmt/format.h>

#include <cstdio>
#include <string_view>
#include <vector>

#include "base/logging.h"
#include "format/log_records.h"
#include "sim/mutants/rule.h"
#include "sim/progress/days.h"
#include "sim/progress/situations.h"

namespace lakestream::progress {
namespace {

constexpr std::string_view kUsage = R"(usage: lakestream-progress [--log] [--sparse] COMMAND
  seeds FIRST LAST [DAYS]   every promise must be kept; 4 days, or up to 100
  situations SEED [NAME]    the same in short, scripted situations
  sabotage [NAME]           each promise must be broken when its job is switched off
  mutants [NAME]            the same for former faults; needs the build of tools/mutants.py
)";

/// A fault, and the promise that it must break with this seed.
struct Fault {
  std::string_view name;
  std::string_view promise;
  std::uint64_t seed;
  Sabotage sabotage;
  Rule rule = Rule::kNone;
  /// For a fault that few seeds show. The adjusted story must keep the promise without the fault.
  void (*adjust)(Story&) = nullptr;
};

void BurstEarly(Story& story) {
  story.sparse = false;
  story.burst = story.retention = 30min;
  story.length = 3h;
}

/// The burst gives the busy partitions files, behind which the hold then keeps trimmed records.
void HoldBusyPartitions(Story& story) {
  story.burst = 1h;
  story.retention = 2h;
  story.length = 47h;
  story.hold = {2h, story.length};
}

constexpr Fault kFaults[] = {
    {"no_collection", "deleted", 3, Sabotage::kCollection},
    {"no_space_freed", "space", 3, Sabotage::kCollection, Rule::kNone, BurstEarly},
    {"no_retention", "trimmed", 3, Sabotage::kRetention},
    {"no_repacking", "repacked", 1, Sabotage::kRepacking},
    {"no_batching", "files", 1, Sabotage::kBatching},
    {"no_sweeps", "reads", 2, Sabotage::kSweeps},
    {"no_pins", "restorable", 3, Sabotage::kPins},
    {"no_reports", "reported", 3, Sabotage::kReports},
    {"backup_ends_deletions", "deleted", 1, Sabotage::kNone, Rule::kLaterBackupsDelayNothing},
    {"locked_object_ends_deletions", "deleted", 3, Sabotage::kNone, Rule::kLockedObjectKeepsNoOther},
    {"unsettled_records_cause_sweeps", "files", 1, Sabotage::kNone, Rule::kOnlySettledRecordsCount, BurstEarly},
    {"sweeps_leave_last_records", "repacked", 1, Sabotage::kNone, Rule::kOverdueSweepTakesLastRecords},
    {"blocked_logs_join_sweeps", "files", 1, Sabotage::kNone, Rule::kBlockedLogsAreSweptApart, HoldBusyPartitions},
};

int RunSeeds(std::int64_t first, std::int64_t last, std::int64_t days, bool sparse) {
  int status = 0;
  for (std::int64_t seed = first; seed <= last; ++seed) {
    const Outcome outcome = RunDays({static_cast<std::uint64_t>(seed), static_cast<int>(days), sparse});
    fmt::print("seed {}: {}\n", seed, outcome.summary);
    for (const auto& [promise, how] : outcome.broken) fmt::print("  BROKEN {}: {}\n", promise, how);
    if (!outcome.broken.empty()) status = 1;
  }
  return status;
}

bool IsNoticed(const Fault& fault) {
  Trial trial{.seed = fault.seed, .sparse = true, .adjust = fault.adjust, .until = std::string(fault.promise)};
  if (fault.adjust != nullptr) {
    const Outcome control = RunDays(trial);
    if (control.broken.contains(trial.until)) {
      fmt::print("BROKEN WITHOUT {}: {}\n", fault.name, control.broken.at(trial.until));
      return false;
    }
  }
  trial.sabotage = fault.sabotage;
  broken_rule = fault.rule;
  const Outcome outcome = RunDays(trial);
  broken_rule = Rule::kNone;
  const bool broke = outcome.broken.contains(trial.until);
  fmt::print("{} {} {}: {}\n", fault.name, broke ? "breaks" : "DOES NOT BREAK", fault.promise,
             broke ? outcome.broken.at(trial.until) : outcome.summary);
  return broke;
}

int RunFaults(bool mutants, std::string_view only) {
  int tried = 0;
  int noticed = 0;
  for (const Fault& fault : kFaults) {
    if ((fault.rule != Rule::kNone) != mutants || (!only.empty() && only != fault.name)) continue;
    ++tried;
    noticed += IsNoticed(fault) ? 1 : 0;
  }
  if (tried == 0) fmt::print(stderr, "there is no fault named {}\n", only);
  return tried > 0 && noticed == tried ? 0 : 1;
}

int Main(std::vector<std::string_view> arguments) {
  const LogLevel level = std::erase(arguments, "--log") > 0 ? LogLevel::kInfo : LogLevel::kError;
  SetLogSink(level, [](LogLevel, std::string_view line) { fmt::print("{}\n", line); });
  const bool sparse = std::erase(arguments, "--sparse") > 0;
  const std::size_t given = arguments.size();
  arguments.resize(4);
  const std::string_view command = arguments[0];
  if ((command == "sabotage" || command == "mutants") && given <= 2)
    return RunFaults(command == "mutants", arguments[1]);
  const std::int64_t first = ParseDecimal(arguments[1]).value_or(-1);
  if (command == "situations" && given <= 3 && first >= 0)
    return RunSituations(static_cast<std::uint64_t>(first), arguments[2]) ? 0 : 1;
  const std::int64_t last = ParseDecimal(arguments[2]).value_or(-1);
  const std::int64_t days = given == 3 ? Trial().days : ParseDecimal(arguments[3]).value_or(0);
  if (command == "seeds" && given <= 4 && first >= 0 && first <= last && days >= 4 && days <= 100)
    return RunSeeds(first, last, days, sparse);
  fmt::print(stderr, "{}", kUsage);
  return 2;
}

}  // namespace
}  // namespace lakestream::progress

int main(int argc, char** argv) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  return lakestream::progress::Main({argv + 1, argv + argc});
}

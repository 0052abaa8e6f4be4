#include <fmt/format.h>

#include "sim/properties/property.h"

namespace lakestream::sim::nothing_corrupt {
namespace {

/// Of a record that is wholly trimmed, the files go before it: a trim that came no further leaves it without them.
bool MayLackItsFiles(const FinalRecord& record, const FinalLog& log) {
  return record.compacted && record.end <= log.marker;
}

bool SaysDamaged(const Status& status) {
  return status.code() == StatusCode::kCorrupt || status.code() == StatusCode::kInternal;
}

/// They scan the index, and a scan that ends early without a word looks like records that are lost.
Contradiction CheckJobs(const Evidence& evidence) {
  if (evidence.met.cut_scans()) return std::nullopt;
  for (const auto& [log, status] : evidence.retention_failures) {
    if (SaysDamaged(status) && !IsDeleted(evidence, log)) return "retention: " + status.ToString();
  }
  for (const CompactionPass& pass : evidence.passes) {
    for (const CompactionOutcome& outcome : pass.outcomes) {
      if (!SaysDamaged(outcome.status) || IsDeleted(evidence, outcome.log)) continue;
      return fmt::format("the pass of {} that began at {}: {}", pass.process, pass.began, outcome.status.ToString());
    }
  }
  for (const Collection& pass : evidence.collections) {
    if (!SaysDamaged(pass.status)) continue;
    return fmt::format("the collection of {} that began at {}: {}", pass.process, pass.began, pass.status.ToString());
  }
  return std::nullopt;
}

Contradiction Check(const Evidence& evidence) {
  for (const auto& [log, final] : evidence.final) {
    for (const FinalRecord& record : final.records) {
      if (record.trouble.empty() || IsDeleted(evidence, log) || MayLackItsFiles(record, final)) continue;
      return fmt::format("log {}: the record that ends at {} cannot be read at the end: {}", log.value(),
                         record.end.value(), record.trouble);
    }
  }
  // That reads succeed once the answers are right again is for comes_to_rest to demand.
  if (evidence.met.damaged_answers()) return std::nullopt;
  for (const Operation& operation : evidence.operations) {
    if (!operation.ended || IsDeleted(evidence, operation.log)) continue;
    if (SaysDamaged(operation.status)) return ToString(operation);
  }
  return CheckJobs(evidence);
}

const PropertyRegistration kRegistered(
    Property{"nothing_corrupt", "nothing is found damaged where nothing does damage (P16, P27)", Check});

}  // namespace
}  // namespace lakestream::sim::nothing_corrupt

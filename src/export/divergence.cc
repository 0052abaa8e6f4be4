#include "export/divergence.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "api/engine_access.h"
#include "base/try.h"
#include "format/deployment_record.h"
#include "format/restore_points.h"
#include "format/transaction_records.h"
#include "log/deployment/deployment.h"
#include "log/reader/log_reader.h"
#include "runtime/wait.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr std::size_t kPartitionsCheckedAtOnce = 128;
constexpr std::string_view kDivergenceRemedy =
    "export to a new folder or, for a topic's table, set lakestream.table=none, run \"lakestream table drop\" and set "
    "the config again; dropping a table deletes its rows, and a new one gets only the records that the topic still has";

/// What a log shows about one partition of a copy.
struct LogEvidence {
  bool same_entry = false;  ///< It has the copy's last entry, with the same append time.
  bool transactional = false;
  RestorePoints points;
};

/// Calls `lookup` for all of `partitions`, a bounded number at a time.
template <class T, class Lookup>
Result<std::vector<T>> LookUpPartitions(Runtime& runtime, const std::vector<std::size_t>& partitions, Lookup lookup) {
  std::vector<T> found;
  while (found.size() < partitions.size()) {
    std::vector<Task<Result<T>>> tasks;
    const std::size_t end = std::min(partitions.size(), found.size() + kPartitionsCheckedAtOnce);
    tasks.reserve(end - found.size());
    for (std::size_t i = found.size(); i < end; ++i) tasks.push_back(lookup(partitions[i]));
    for (Result<T>& result : Wait(WhenAll(runtime, std::move(tasks)))) {
      LS_TRY(result.status());
      found.push_back(*std::move(result));
    }
  }
  return found;
}

/// The append time of the entry that holds `offset`; 0 if it is gone or damaged, which other reads report.
Task<Result<std::int64_t>> ReadAppendTimeAt(LogReader& reader, LogId log, Offset offset) {
  const ReadBounds bounds{.until = offset + 1, .max_entries = 1, .headers_only = true, .include_trimmed = true};
  std::vector<ReadTarget> targets;
  targets.push_back(ReadTarget{log, offset, bounds});
  const auto reads = co_await reader.ReadMany(OpContext(), std::move(targets), bounds.max_bytes);
  const Status status = reads.ok() ? reads->front().status : reads.status();
  const StatusCode code = status.code();
  if (code == StatusCode::kCorrupt || code == StatusCode::kNotFound || code == StatusCode::kFenced) {
    co_return std::int64_t{0};
  }
  LS_CO_TRY(status);
  const std::vector<LogEntry>& entries = reads->front().read.entries;
  const bool found = !entries.empty() && entries.front().header.offset <= offset;
  co_return found ? entries.front().header.timestamp_ms : std::int64_t{0};
}

Task<Result<LogEvidence>> ReadLogEvidence(Deployment& deployment, std::size_t partition, PartitionProgress progress,
                                          bool with_points) {
  LogEvidence evidence;
  if (progress.last_append_ms != 0 && progress.next > Offset(0)) {
    LS_CO_ASSIGN(const std::int64_t append_ms,
                 co_await ReadAppendTimeAt(deployment.reader(), progress.log, progress.next - 1));
    evidence.same_entry = append_ms == progress.last_append_ms;
    if (append_ms != 0 && !evidence.same_entry) co_return LogDivergedFromExport(partition, progress.next);
  }
  if (!with_points) co_return evidence;
  std::vector<ReadRequest> requests;
  requests.push_back(ReadRequest{Partition::OfLog(progress.log), RestorePointsKey(progress.log)});
  requests.push_back(ReadRequest{Partition::OfLog(progress.log), LedgerKey(progress.log)});
  LS_CO_ASSIGN(const std::vector<ReadAnswer> answers,
               co_await deployment.metadata().Read(OpContext(), std::move(requests)));
  if (const ReadAnswer& stored = answers[0]; stored) {
    LS_CO_ASSIGN(evidence.points, DecodeRestorePoints(stored->value.text(), stored->key));
  }
  evidence.transactional = answers[1].has_value();
  co_return evidence;
}

/// Below `whole_from` a table leaves out the records that later ones have superseded, so it depends on those too.
Offset ReachOf(const PartitionProgress& progress) { return std::max(progress.next, progress.whole_from); }

Status CheckWithinPoint(std::size_t partition, const PartitionProgress& progress, const RestorePoint& point) {
  if (ReachOf(progress) <= point.stable) return OkStatus();
  return LogDivergedFromExport(partition, progress.next).With("restored_end", point.stable.value());
}

Status CheckAgainstRestore(std::size_t partition, const PartitionProgress& progress, const LogEvidence& log,
                           std::string_view made_after) {
  const RestorePoint* const point = FindRestorePoint(log.points, made_after);
  if (point != nullptr) return CheckWithinPoint(partition, progress, *point);
  // The copy's restore was itself undone, or an earlier release made the next one. The same last entry means the same
  // entries before it, but says nothing about the outcomes of their transactions.
  if (log.same_entry && !log.transactional && ReachOf(progress) == progress.next) return OkStatus();
  return PreconditionFailed("the copy cannot be verified against its stream, which was restored since; " +
                            std::string(kDivergenceRemedy))
      .With("partition", partition);
}

}  // namespace

Status LogDivergedFromExport(std::size_t partition, Offset exported_end) {
  return PreconditionFailed("the stream no longer holds the records that were copied, as after a restore; " +
                            std::string(kDivergenceRemedy))
      .With("partition", partition)
      .With("exported_end", exported_end.value());
}

Result<std::string> ReadRestoreId(const StreamCatalog& catalog) {
  Deployment& deployment = DeploymentOf(catalog);
  const auto get = [&deployment](std::string_view key) {
    return Wait(deployment.metadata().Get(OpContext(), Partition::OfKey(key), std::string(key)));
  };
  LS_ASSIGN(const ReadAnswer restore, get(kRestoreKey));
  // PostgreSQL still answers a process that predates a restore, whose caches hold records that are gone.
  LS_ASSIGN(const ReadAnswer stored, get(kDeploymentKey));
  if (restore && stored) {
    LS_ASSIGN(const DeploymentRecord record, DecodeDeploymentRecord(stored->value.text()));
    if (record.epoch != deployment.record().epoch) {
      return PreconditionFailed("the deployment was restored or moved; start this process again");
    }
  }
  return std::string(restore ? restore->value.text() : std::string_view());
}

Status MatchPartitions(const std::vector<LogId>& logs, const std::vector<LogRange>& ranges,
                       ExportCheckpoint& checkpoint) {
  std::vector<PartitionProgress>& partitions = checkpoint.partitions;
  const auto is_lost = [&](std::size_t p) { return p >= logs.size() || partitions[p].log != logs[p]; };
  // What the positions of header changes mean depends on the number of partitions.
  while (partitions.size() > 1 && checkpoint.header_changes.empty() && is_lost(partitions.size() - 1) &&
         partitions.back().next == Offset(0)) {
    partitions.pop_back();
  }
  for (std::size_t p = 0; p < partitions.size(); ++p) {
    if (is_lost(p) || partitions[p].next > ranges[p].end) return LogDivergedFromExport(p, partitions[p].next);
  }
  return OkStatus();
}

Status CheckHistory(const StreamCatalog& catalog, const ExportCheckpoint& checkpoint, std::string_view restore) {
  const std::vector<PartitionProgress>& partitions = checkpoint.partitions;
  const bool restored = checkpoint.restore.value_or("") != restore;
  std::vector<std::size_t> begun;
  for (std::size_t p = 0; p < partitions.size(); ++p) {
    if (ReachOf(partitions[p]) > Offset(0)) begun.push_back(p);
  }
  const auto read = [&](std::size_t p) { return ReadLogEvidence(DeploymentOf(catalog), p, partitions[p], restored); };
  LS_ASSIGN(const std::vector<LogEvidence> logs, LookUpPartitions<LogEvidence>(RuntimeOf(catalog), begun, read));
  if (!restored) return OkStatus();
  if (checkpoint.restore) {
    for (std::size_t i = 0; i < begun.size(); ++i) {
      LS_TRY(CheckAgainstRestore(begun[i], partitions[begun[i]], logs[i], *checkpoint.restore));
    }
    return OkStatus();
  }
  // An earlier release wrote the checkpoint. It predates a restore unless it ends in an entry that was appended since.
  std::set<std::string_view> earlier_restores;
  for (std::size_t i = 0; i < begun.size(); ++i) {
    for (const RestorePoint& point : logs[i].points) {
      if (logs[i].same_entry && partitions[begun[i]].next > point.end) earlier_restores.insert(point.previous);
    }
  }
  for (std::size_t i = 0; i < begun.size(); ++i) {
    for (const RestorePoint& point : logs[i].points) {
      if (!earlier_restores.contains(point.previous)) LS_TRY(CheckWithinPoint(begun[i], partitions[begun[i]], point));
    }
  }
  return OkStatus();
}

Status CompleteAppendTimes(const StreamCatalog& catalog, const ExportCheckpoint* committed,
                           std::vector<PartitionProgress>& partitions) {
  std::vector<std::size_t> unknown;
  for (std::size_t p = 0; p < partitions.size(); ++p) {
    PartitionProgress& progress = partitions[p];
    if (progress.last_append_ms != 0 || progress.next == Offset(0)) continue;
    if (committed != nullptr && p < committed->partitions.size() && committed->partitions[p].next == progress.next) {
      progress.last_append_ms = committed->partitions[p].last_append_ms;
    } else {
      unknown.push_back(p);
    }
  }
  LogReader& reader = DeploymentOf(catalog).reader();
  const auto read = [&](std::size_t p) { return ReadAppendTimeAt(reader, partitions[p].log, partitions[p].next - 1); };
  LS_ASSIGN(const std::vector<std::int64_t> times, LookUpPartitions<std::int64_t>(RuntimeOf(catalog), unknown, read));
  for (std::size_t i = 0; i < unknown.size(); ++i) partitions[unknown[i]].last_append_ms = times[i];
  return OkStatus();
}

}  // namespace lakestream

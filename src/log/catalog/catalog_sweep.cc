#include "log/catalog/catalog_sweep.h"

#include <bit>
#include <limits>
#include <utility>
#include <vector>

#include "base/half_done.h"
#include "base/try.h"
#include "log/catalog/binding.h"
#include "log/catalog/stream_drop.h"
#include "log/catalog/stream_lister.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

/// One look: a log that somebody has a lease on stays.
DrainOptions NoWaiting() {
  DrainOptions drain;
  drain.timeout = Duration(0);
  return drain;
}

bool IsHeld(const Status& status) { return status.code() == StatusCode::kPreconditionFailed; }

std::optional<std::int32_t> PartitionOfSuffix(std::string_view digits) {
  const std::optional<std::int64_t> number = ParseDecimal(digits);
  if (!number || *number > std::numeric_limits<std::int32_t>::max()) return std::nullopt;
  return static_cast<std::int32_t>(*number);
}

std::int64_t RemainsFound(const SweepReport& report) { return report.finished_drops + report.partitions + report.held; }

}  // namespace

void SweepSchedule::Begin(WallTime now) {
  began_ms_ = ToMillis(now);
  found_unclean_.clear();
  overdue_.reset();
}

void SweepSchedule::NoteHeld(const StreamIdentifier& id, const MetadataRecord& tombstone) {
  constexpr std::int64_t kOverdueAfterMs = 120'000;
  if (overdue_ || began_ms_ - tombstone.created_ms < kOverdueAfterMs) return;
  overdue_ = id;
  if (IsTopicStreamName(id.name)) overdue_->name = TopicOfStreamName(id.name);
}

bool SweepSchedule::IsDue(const MetadataRecord& tombstone) const {
  if (!swept_ms_ || began_ms_ < *swept_ms_ || tombstone.created_ms >= recheck_from_ms_) return true;
  const auto magnitude = [&](std::int64_t ms) {
    return std::bit_width(static_cast<std::uint64_t>(ms - tombstone.created_ms));
  };
  return magnitude(began_ms_) != magnitude(*swept_ms_) || unclean_.contains(tombstone.key);
}

void SweepSchedule::Complete() {
  swept_ms_ = recheck_from_ms_ = began_ms_;
  unclean_ = std::exchange(found_unclean_, {});
}

Task<Result<SweepReport>> CatalogSweep::Run(OpContext context, std::optional<StreamIdentifier> only) {
  if (only) schedule_ = nullptr;
  if (schedule_ != nullptr) schedule_->Begin(access_.runtime().clock.Wall());
  Task<Status> sweep = SweepTombstones(context, only);
  const Status listed = co_await sweep;
  if (schedule_ != nullptr && listed.ok()) schedule_->Complete();
  const Status& swept = first_failure_.ok() ? listed : first_failure_;
  if (swept.ok()) co_return report_;
  co_return report_.dropped_streams == 0 ? swept : HalfDone(swept);
}

Task<Status> CatalogSweep::SweepTombstones(OpContext context, std::optional<StreamIdentifier> only) {
  const KeyBounds bounds = only ? StreamTombstoneKeys(only->ns) : AllStreamTombstoneKeys();
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(access_.meta(), context, InAllShards(bounds))) {
    const std::optional<StreamIdentifier> parsed = ParseStreamTombstoneKey(record.key);
    if (!parsed) continue;
    const StreamIdentifier& id = *parsed;
    const bool topic = only && IsTopicStreamName(id.name) && TopicOfStreamName(id.name) == only->name;
    if (only && id.name != only->name && !topic) continue;
    if (schedule_ != nullptr && !schedule_->IsDue(record)) continue;
    const SweepReport before = report_;
    Task<Status> sweep = SweepStream(context, id, record);
    const Status swept = co_await sweep;
    const bool checked = swept.ok() && report_.dropped_streams > before.dropped_streams;
    if (schedule_ != nullptr && (!checked || RemainsFound(report_) != RemainsFound(before))) schedule_->NoteUnclean(record);
    if (schedule_ != nullptr && report_.held > before.held) schedule_->NoteHeld(id, record);
    if (first_failure_.ok()) first_failure_ = swept;
  }
  co_return OkStatus();
}

Task<Status> CatalogSweep::SweepStream(OpContext context, StreamIdentifier id, MetadataRecord tombstone) {
  LS_CO_ASSIGN(const StreamConfigRecord dropped, DecodeStreamConfig(tombstone.value.text(), tombstone.key));
  if (!dropped.purge_requested) co_return OkStatus();
  ++report_.dropped_streams;
  StreamDrop drop(access_, id, NoWaiting());
  Task<Result<StreamDropped>> finish = drop.Finish(context);
  const Result<StreamDropped> finished = co_await finish;
  if (!finished.ok() && IsHeld(finished.status())) {
    ++report_.held;
    co_return OkStatus();
  }
  LS_CO_TRY(finished.status());
  if (finished->found) ++report_.finished_drops;
  for (const ReadRequest& mapping : MappingReads(id, 0)) {
    LS_CO_TRY(co_await SweepPartitions(context, id, mapping.partition, mapping.key));
  }
  co_return co_await SweepPartitions(context, id, std::nullopt, PartitionKeyOf(id.ns, id.name, 0));
}

/// Drops each partition that has a key like `first_key`, which is that of partition 0.
Task<Status> CatalogSweep::SweepPartitions(OpContext context, StreamIdentifier id, std::optional<Partition> home,
                                           std::string first_key) {
  const std::string prefix = first_key.substr(0, first_key.size() - 1);
  const KeyRange range{std::move(home), prefix, prefix + ":"};
  StreamDrop drop(access_, id, NoWaiting());
  for (auto records = IterateRecords(access_.meta(), context, range); !records.done();) {
    LS_CO_ASSIGN(const std::vector<MetadataRecord> page, co_await records.NextPage());
    for (std::size_t next = 0; next < page.size();) {
      std::vector<Task<Result<StreamDrop::Found>>> drops;
      for (; next < page.size() && std::cmp_less(drops.size(), kPartitionsAtOnce); ++next) {
        const std::optional<std::int32_t> partition = PartitionOfSuffix(std::string_view(page[next].key).substr(prefix.size()));
        if (partition) drops.push_back(drop.DropPartition(context, *partition));
      }
      const std::vector<Result<StreamDrop::Found>> results = co_await WhenAll(access_.runtime(), std::move(drops));
      for (const Result<StreamDrop::Found>& found : results) {
        if (!found.ok() && IsHeld(found.status())) {
          ++report_.held;
          continue;
        }
        LS_CO_TRY(found.status());
        if (*found == StreamDrop::Found::kLate) ++report_.late_logs;
        if (*found != StreamDrop::Found::kNothing) ++report_.partitions;
      }
    }
  }
  co_return OkStatus();
}

}  // namespace lakestream

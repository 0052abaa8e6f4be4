#include "mirror/size_limits.h"

#include "base/try.h"
#include "log/catalog/binding.h"
#include "log/reader/segment_reader.h"
#include "model/retention.h"
#include "topic/append_rules.h"

namespace lakestream::mirror {
namespace {

/// Retention deletes a partition's oldest entry or segment once what follows it reaches the limit.
struct RetainedAmount {
  void Prepend(std::int64_t amount) { after_oldest = std::exchange(total, total + amount); }

  std::int64_t total = 0;
  std::int64_t after_oldest = -1;
};

struct RetainedSize {
  RetainedAmount bytes;
  RetainedAmount records;
};

/// Reads at most one entry's header, however long the partition is.
Task<Status> MeasurePartition(Destination here, OpContext context, LogId log, PartitionRange range,
                              RetainedSize& size) {
  LogReader& reader = here.deployment->reader();
  const Offset from = std::max(range.start, range.covered);
  if (from < range.end) {
    const std::vector<ReadTarget> first(1, ReadTarget{log, from, {.max_entries = 1, .headers_only = true}});
    LS_CO_ASSIGN(const std::vector<TargetRead> reads, co_await reader.ReadMany(context, first, 1));
    LS_CO_TRY(reads[0].status);
    if (reads[0].read.entries.empty()) co_return Unavailable("the log was trimmed during a read");
    const LogEntryHeader& oldest = reads[0].read.entries[0].header;
    size.bytes.total = range.cumulative_size - oldest.cumulative_size;
    size.records.total = range.end - oldest.end();
    size.bytes.Prepend(oldest.entry_size);
    size.records.Prepend(oldest.number_of_records);
  }
  if (range.covered <= range.start) co_return OkStatus();
  LS_CO_ASSIGN(const auto cleaned, co_await reader.segments().Record(context, log, range.covered, true));
  for (auto one = cleaned->segments.rbegin(); one != cleaned->segments.rend() && one->end > range.start; ++one) {
    size.bytes.Prepend(one->payload_bytes);
    size.records.Prepend(one->records);
  }
  co_return OkStatus();
}

}  // namespace

Task<Result<std::vector<OutgrownLimit>>> FindOutgrownLimits(Destination here, OpContext context,
                                                            const StreamMetadata& mirror, const Properties& promoted) {
  std::vector<OutgrownLimit> outgrown;
  LS_CO_ASSIGN(model::RetentionRules rules, model::ParseRetentionRules(promoted));
  // Both sides count the same offsets, unless the source counts only the survivors of its compaction.
  if (!HasCleanupPolicy(mirror.properties, "compact")) rules.records.reset();
  if (!rules.bytes && !rules.records) co_return outgrown;

  const TopicReader reader(here.deployment->reader());
  LS_CO_ASSIGN(const auto ranges, co_await reader.Ranges(context, mirror.logs));
  std::vector<RetainedSize> sizes(ranges.size());
  const IndexedWork measure = [&](std::size_t i) -> Task<Status> {
    LS_CO_ASSIGN(const PartitionRange range, ranges[i]);
    if (!rules.records && range.covered <= range.start && range.cumulative_size < rules.bytes) co_return OkStatus();
    co_return (co_await MeasurePartition(here, context, mirror.logs[i], range, sizes[i])).With("partition", i);
  };
  LS_CO_TRY(co_await ForEach(*here.runtime, sizes.size(), 32, measure));

  const auto check = [&](std::string_view config, std::int64_t limit, RetainedAmount RetainedSize::* unit) {
    bool deletes = false;
    std::int64_t largest = 0;
    for (const RetainedSize& size : sizes) {
      deletes = deletes || (size.*unit).after_oldest >= limit;
      largest = std::max(largest, (size.*unit).total);
    }
    if (deletes)
      outgrown.push_back({ValueOf(mirror.properties, kTopicNameProperty), std::string(config), limit, largest + limit});
  };
  if (rules.bytes) check(model::kRetentionBytesProperty, *rules.bytes, &RetainedSize::bytes);
  if (rules.records) check(model::kRetentionRecordsProperty, *rules.records, &RetainedSize::records);
  co_return outgrown;
}

}  // namespace lakestream::mirror

#include "topic/config/deletion_preview.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/mirror_marks.h"
#include "log/deployment/deployment.h"
#include "log/retention/cleaned_log.h"
#include "log/retention/retention_walk.h"
#include "log/upkeep/stored_default.h"
#include "model/cleaning_defaults.h"
#include "model/table_config.h"
#include "runtime/when_all.h"
#include "topic/config/property_text.h"

namespace lakestream {
namespace {

constexpr Duration kCountingTime = std::chrono::seconds(5);
constexpr int kCountedAtOnce = 32;

bool IsStricter(std::optional<std::int64_t> before, std::optional<std::int64_t> after) {
  return after && (!before || *after < *before);
}

bool IsStricter(const model::RetentionRules& before, const model::RetentionRules& after) {
  const auto wait = [](const model::RetentionRules& rules) { return rules.table ? rules.table->ms : 0; };
  return IsStricter(before.ms, after.ms) || IsStricter(before.bytes, after.bytes) ||
         IsStricter(before.records, after.records) || (after.any() && wait(after) < wait(before));
}

/// Counts the offsets that readers would lose. Unlike a dry run of Retainer, that includes those of a topic's last
/// index record, which stays in storage.
class ExpiryCount {
 public:
  ExpiryCount(Runtime& runtime, Deployment& deployment, const StreamMetadata& stream, model::RetentionRules rules)
      : parts_{runtime,           deployment.metadata(), deployment.wal(), deployment.compacted(), deployment.leases(),
               deployment.homes()},
        stream_(stream),
        rules_(rules),
        has_gaps_(MayHaveFillers(stream.properties)) {}

  Task<Status> Work(OpContext context) {
    for (std::size_t i = next_++; i < stream_.logs.size(); i = next_++) {
      LS_CO_TRY(context.Check(parts_.runtime.Now()));
      const Status status = co_await Count(context, stream_.logs[i]);
      if (status.ok()) ++counted_;
    }
    co_return OkStatus();
  }

  std::string Describe() const {
    std::string text;
    if (expired_ > 0) text = std::to_string(expired_) + " of the " + std::to_string(total_);
    if (expired_ > 0) text = has_gaps_ ? "the records at " + text + " offsets" : text + " records";
    if (counted_ == stream_.logs.size()) return text;
    return text + (text.empty() ? "" : " that were counted, and ") + "an unknown number of records in " +
           std::to_string(stream_.logs.size() - counted_) + " of the " + std::to_string(stream_.logs.size()) +
           " partitions";
  }

 private:
  static ReaderOptions WithoutCache() {
    ReaderOptions options;
    options.index_cache_age = Duration::zero();
    return options;
  }

  Task<Status> Count(OpContext context, LogId log) {
    std::optional<LogEntryHeader> first_kept;
    RetentionWalk walk(parts_.meta, index_, entries_, log, rules_, ToMillis(parts_.runtime.clock.Wall()), &first_kept);
    LS_CO_ASSIGN(const RetentionLook look, co_await walk.Run(context));
    LS_CO_TRY(look.flaw);
    if (!look.last_start) co_return OkStatus();
    Offset start = std::max(look.marker, look.start_record.start);
    Offset kept = look.log_start.value_or(look.keep_from);
    if (look.start_record.cleaned) {
      CleanedLog cleaned(parts_, segments_, {log, rules_}, {look.cumulative_size, look.end, *look.last_start}, true);
      LS_CO_TRY(co_await cleaned.Run(context));
      start = cleaned.start_before();
      // Up to `covered`, readers use the segments.
      if (kept <= look.start_record.covered) kept = cleaned.start_after();
      has_gaps_ = true;
    }
    expired_ += std::max(kept, start) - start;
    total_ += look.end - start;
    co_return OkStatus();
  }

  const RetainerParts parts_;
  const StreamMetadata& stream_;
  const model::RetentionRules rules_;
  LogIndex index_{parts_.runtime, parts_.meta, WithoutCache()};
  EntrySource entries_{parts_.runtime, parts_.wal, parts_.compacted, parts_.homes, std::int64_t{8} << 20};
  CacheBudget no_cache_{0};
  SegmentReader segments_{parts_.runtime, parts_.meta, parts_.compacted, parts_.homes, no_cache_};
  std::atomic<bool> has_gaps_;
  std::atomic<std::size_t> next_ = 0;
  std::atomic<std::size_t> counted_ = 0;
  std::atomic<std::int64_t> expired_ = 0;
  std::atomic<std::int64_t> total_ = 0;
};

Task<std::string> CountExpired(Runtime& runtime, Deployment& deployment, OpContext context,
                               const StreamMetadata& stream, model::RetentionRules rules) {
  ExpiryCount count(runtime, deployment, stream, rules);
  std::vector<Task<Status>> workers;
  workers.reserve(kCountedAtOnce);
  for (int i = 0; i < kCountedAtOnce; ++i) workers.push_back(count.Work(context));
  (void)co_await WhenAll(runtime, std::move(workers));
  co_return count.Describe();
}

}  // namespace

Task<std::string> PreviewMaintenance(Runtime& runtime, Deployment& deployment, OpContext context,
                                     StreamMetadata stream) {
  context = context.WithDeadline(runtime.Now() + kCountingTime);
  const model::DefaultRetention fallback = co_await ReadDefaultRetention(runtime, deployment.metadata(), context);
  const Result<model::RetentionRules> rules = model::RetentionRulesOf(stream.properties, fallback);
  std::string text;
  if (rules.ok() && rules->any()) text = co_await CountExpired(runtime, deployment, context, stream, *rules);
  if (model::IsCompactedByKey(stream.properties)) {
    text += text.empty() ? "" : ", and ";
    text += "all but the latest record of each key";
  }
  co_return text;
}

Task<std::string> PreviewDeletion(Runtime& runtime, Deployment& deployment, OpContext context, StreamMetadata stream,
                                  std::map<std::string, std::string> after) {
  context = context.WithDeadline(runtime.Now() + kCountingTime);
  const model::DefaultRetention fallback = co_await ReadDefaultRetention(runtime, deployment.metadata(), context);
  // With an invalid limit, retention deletes nothing.
  const Result<model::RetentionRules> had = model::RetentionRulesOf(stream.properties, fallback);
  const Result<model::RetentionRules> rules = model::RetentionRulesOf(after, fallback);
  std::string text;
  if (rules.ok() && IsStricter(had.ok() ? *had : model::RetentionRules(), *rules)) {
    text = co_await CountExpired(runtime, deployment, context, stream, *rules);
  }
  const std::optional<model::TableConfig> had_table = model::ParseTableConfig(stream.properties);
  const std::optional<model::TableConfig> table = model::ParseTableConfig(after);
  if (had_table && table && IsStricter(had_table->row_retention_ms, table->row_retention_ms)) {
    text += text.empty() ? "" : ", and ";
    text += "any rows that the table got more than " + ConfigInWords(".ms", std::to_string(*table->row_retention_ms)) +
            " ago";
  }
  co_return text;
}

}  // namespace lakestream

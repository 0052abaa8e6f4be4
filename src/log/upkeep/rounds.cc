#include "log/upkeep/rounds.h"

#include <algorithm>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/try.h"
#include "log/upkeep/job_pass.h"
#include "log/upkeep/sweeper.h"

namespace lakestream {
namespace {

/// A log whose end cannot be read gets no limit, and its pass reports the cause.
Task<LogEndOffsets> ReadEndOffsets(const CompactorParts& parts, OpContext context, const std::vector<NamedLog>& named) {
  std::vector<LogId> logs;
  for (const NamedLog& log : named) logs.push_back(log.log());
  const LogQuery query(LastIndexKey);
  const std::vector<Result<LogFields>> fields =
      co_await ReadLogFieldsByShard(parts.runtime, parts.meta, context, logs, query, kJobShardTimeout);
  LogEndOffsets ends;
  for (std::size_t i = 0; i < logs.size(); ++i) {
    const Result<Offset> end = fields[i].ok() ? fields[i]->end() : fields[i].status();
    ends.emplace(logs[i], end.ok() ? *end : Offset(INT64_MAX));
  }
  co_return ends;
}

/// With ranges of any size, all logs are due. Their ordinary passes then make up for a sweep that has failed.
Task<Status> SweepIfDue(Compactor& compactor, OpContext context, const std::vector<NamedLog>* logs,
                        const LogEndOffsets& ends, CompactionTold told, CompactionRound& round) {
  std::vector<StreamCache::StreamPtr> streams;
  for (const NamedLog& log : *logs) {
    if (log.partition == 0) streams.push_back(log.stream);
  }
  const bool at_once = compactor.options().plan.small_range_cost == 0;
  SummaryTable table(compactor.parts().runtime, compactor.parts().meta, Duration::zero());
  const TableScope all;
  Sweeper sweeper(compactor, table);
  for (const NamedLog& log : *logs) {
    if (at_once) sweeper.Urge(log.log());
  }
  // Otherwise a fast producer would make another sweep due during each one.
  const auto ignore_later_records = [&ends](LogRow& row) {
    std::optional<model::PlanRecord>& oldest = row.facts.summary.oldest;
    if (oldest && oldest->start >= ends.at(row.log())) oldest.reset();
  };
  Status status;
  do {
    round.more = false;
    if (!sweeper.running()) {
      co_await table.Refresh(context, streams, all);
      table.ForEach(ignore_later_records);
    }
    status = co_await sweeper.Pass(context, SweepShare(), told, round);
  } while (status.ok() && round.more);
  round.more = false;
  co_return at_once ? context.Check(compactor.parts().runtime.Now()) : status;
}

/// The rules of each log of a group; a stream that cannot be understood is told of once, with its first partition.
class GroupRules {
 public:
  GroupRules(const std::vector<NamedLog>& group, const model::DefaultRetention& fallback, const RetentionTold& told,
             RetentionRound* round) {
    for (const NamedLog& one : group) {
      const Result<model::RetentionRules> rules = model::RetentionRulesOf(one.stream->properties, fallback);
      if (rules.ok()) {
        logs_.push_back(RetainedLog{one.log(), *rules});
        of_.emplace(one.log(), Of{&one, *rules});
      } else if (one.partition == 0) {
        ++round->failed;
        told.refused(*one.stream, rules.status());
      }
    }
    round->logs += static_cast<std::int64_t>(logs_.size());
  }

  struct Of {
    const NamedLog* log;
    model::RetentionRules rules;
  };
  const std::vector<RetainedLog>& logs() const { return logs_; }
  const Of& of(LogId log) const { return of_.at(log); }

 private:
  std::vector<RetainedLog> logs_;
  std::unordered_map<LogId, Of> of_;
};

void Count(const RetentionOutcome& outcome, RetentionRound* round) {
  round->records += outcome.records;
  round->bytes += outcome.bytes;
  round->index_records += outcome.index_records;
  round->files += outcome.files;
  round->reclaimed_bytes += outcome.reclaimed_bytes;
  if (outcome.after > outcome.before || outcome.index_records > 0) ++round->trimmed_logs;
  if (outcome.kind == RetentionOutcome::Kind::kFailed) ++round->failed;
}

}  // namespace

void AddTo(CompactionRound* sum, const CompactionRound& round) {
  sum->totals.Add(round.totals);
  sum->logs += round.logs;
  sum->files += round.files;
  sum->more = round.more;
}

void AddTo(RetentionRound* sum, const RetentionRound& round) {
  sum->logs += round.logs;
  sum->trimmed_logs += round.trimmed_logs;
  sum->records += round.records;
  sum->bytes += round.bytes;
  sum->index_records += round.index_records;
  sum->files += round.files;
  sum->reclaimed_bytes += round.reclaimed_bytes;
  sum->failed += round.failed;
}

Task<Status> CompactGroup(Compactor& compactor, OpContext context, std::vector<NamedLog> group,
                          const LogEndOffsets* drain_to, CompactionTold told, CompactionRound& round) {
  round.logs += static_cast<std::int64_t>(group.size());
  std::vector<LogId> logs;
  std::unordered_map<LogId, const NamedLog*> named;
  for (const NamedLog& one : group) {
    logs.push_back(one.log());
    named.emplace(one.log(), &one);
  }
  while (!logs.empty()) {
    std::vector<LogId> more;
    const CompactionObserver observer = [&](const CompactionOutcome& outcome) {
      const Offset reached = outcome.kind == CompactionOutcome::Kind::kCompacted ? outcome.range.end : outcome.trimmed_to;
      const bool drained = drain_to != nullptr && reached > drain_to->at(outcome.log);
      if (NeedsAnotherPass(outcome) && !drained) more.push_back(outcome.log);
      round.files += static_cast<std::int64_t>(outcome.files.size());
      told(*named.at(outcome.log), outcome);
    };
    Task<Result<CompactionTotals>> pass = compactor.Pass(context, std::exchange(logs, std::vector<LogId>()), observer);
    LS_CO_ASSIGN(const CompactionTotals totals, co_await pass);
    round.totals.Add(totals);
    if (drain_to != nullptr) {
      logs = std::move(more);
    } else if (!more.empty()) {
      round.more = true;
    }
  }
  co_return OkStatus();
}

Task<Status> CompactAll(Compactor& compactor, OpContext context, LogGroups groups, bool drain,
                        CompactionTold told, CompactionRound& round) {
  std::vector<NamedLog> logs;
  while (true) {
    LS_CO_ASSIGN(const std::vector<NamedLog> group, co_await groups.Next(context));
    if (group.empty()) break;
    logs.insert(logs.end(), group.begin(), group.end());
  }
  const LogEndOffsets ends = co_await ReadEndOffsets(compactor.parts(), context, logs);
  const LogEndOffsets* const drain_to = drain ? &ends : nullptr;
  // Every other outcome of a sweep is repeated by the pass that follows it.
  std::set<LogId> failed;
  const CompactionTold swept = [&](const NamedLog& log, const CompactionOutcome& outcome) {
    const bool stuck = outcome.kind == CompactionOutcome::Kind::kStuck;
    if (stuck && !outcome.again_at_once) failed.insert(outcome.log);
    if (stuck || outcome.has_more()) told(log, outcome);
  };
  const CompactorOptions& options = compactor.options();
  if (options.plan.small_range_cost > 0 || logs.size() > options.sort.unsorted_logs) {
    LS_CO_TRY(co_await SweepIfDue(compactor, context, &logs, ends, swept, round));
  }
  round.totals.waiting = 0;
  round.logs += static_cast<std::int64_t>(std::erase_if(logs, [&](const NamedLog& log) { return failed.contains(log.log()); }));
  for (std::size_t from = 0; from < logs.size(); from += LogGroups::kMost) {
    std::vector<NamedLog> group(logs.data() + from, logs.data() + std::min(logs.size(), from + LogGroups::kMost));
    LS_CO_TRY(co_await CompactGroup(compactor, context, std::move(group), drain_to, told, round));
  }
  co_return OkStatus();
}

Task<Status> RetainGroup(Retainer& retainer, OpContext context, std::vector<NamedLog> group,
                         model::DefaultRetention fallback, RetentionTold told, RetentionRound& round) {
  // Like a sweep, it deletes index records in the order in which they are stored.
  std::ranges::sort(group, {}, &NamedLog::log);
  const GroupRules rules(group, fallback, told, &round);
  const RetentionObserver observer = [&](const RetentionOutcome& outcome) {
    Count(outcome, &round);
    const GroupRules::Of& of = rules.of(outcome.log);
    told.log(*of.log, of.rules, outcome);
  };
  Task<Status> pass = retainer.Pass(std::move(context), rules.logs(), observer);
  co_return co_await pass;
}

Task<Status> RetainAll(Runtime& runtime, MetadataStore& meta, Retainer& retainer, OpContext context, LogGroups groups,
                       RetentionTold told, RetentionRound& round) {
  model::DefaultRetention fallback = co_await ReadDefaultRetention(runtime, meta, context);
  while (true) {
    LS_CO_ASSIGN(std::vector<NamedLog> group, co_await groups.Next(context));
    if (group.empty()) co_return OkStatus();
    fallback = co_await RecheckDefaultRetention(runtime, meta, context, fallback);
    LS_CO_TRY(co_await RetainGroup(retainer, context, std::move(group), fallback, told, round));
  }
}

}  // namespace lakestream

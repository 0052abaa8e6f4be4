#include "log/compactor/log_planner.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/checked.h"
#include "base/try.h"
#include "format/index_key.h"
#include "log/compactor/pooled_scan.h"
#include "meta/scan_digest.h"
#include "runtime/scan_steps.h"

namespace lakestream {

namespace {

constexpr int kRecordsPerPage = 500;

KeyRange IndexRange(LogId log, std::string from, std::string to) {
  KeyRange range;
  range.partition = Partition::OfLog(log);
  range.from = std::move(from);
  range.to = std::move(to);
  return range;
}

struct Decoded {
  model::PlanRecord plan;
  RangeRecord record;
};

Result<Decoded> Decode(const MetadataRecord& stored) {
  Decoded decoded;
  LS_ASSIGN(const IndexKey key, IndexKey::Decode(stored.key));
  LS_ASSIGN(decoded.record.index, DecodeEntryIndex(stored.value.span(), stored.key));
  LS_ASSIGN(decoded.record.span, model::SpanOf(key, decoded.record.index));
  LS_ASSIGN(decoded.plan, model::PlanRecordOf(key, decoded.record.index, stored.created_ms));
  decoded.record.key = stored.key;
  decoded.record.created_ms = stored.created_ms;
  return decoded;
}

/// What can be part of the range.
bool Candidate(const Decoded& decoded, const CompactionLook& look, Offset next) {
  return decoded.plan.kind == FileType::kRaw && decoded.plan.end > std::max(next, look.trim_marker);
}

}  // namespace

Task<Result<LogPlan>> PlanLog(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, CompactionLook look,
                              model::CompactionOptions options, std::int64_t now_ms, const PlanProgress* from) {
  model::CompactionSituation situation;
  situation.state = look.state();
  if (const auto* idle = std::get_if<CompactionIdle>(&look.record.state)) situation.next = idle->next;
  situation.quarantined = look.record.quarantined;
  situation.trim_marker = look.trim_marker;
  situation.now_ms = now_ms;
  model::CompactionPlan plan = from != nullptr ? from->plan : model::CompactionPlan(options, situation);
  if (from != nullptr) plan.Resume(options, situation);
  LogPlan answer;
  // From the record that ends at `next` on, for its time.
  Offset end = from != nullptr ? from->end : situation.next;
  const KeyRange range = IndexRange(log, IndexKeyFloorOf(log, end), LastIndexKey(log));
  const PageConsumer add = [&](const std::vector<MetadataRecord>& page) -> Result<bool> {
    for (const MetadataRecord& stored : page) {
      if (!IsIndexKeyOf(stored.key, log)) continue;
      LS_ASSIGN(Decoded decoded, Decode(stored));
      if (from != nullptr && decoded.plan.end <= from->end) continue;
      if (!answer.progress && !plan.Settled(decoded.plan)) answer.progress = PlanProgress{plan, end};
      end = decoded.plan.end;
      const bool candidate = from == nullptr && Candidate(decoded, look, situation.next);
      plan.Add(std::move(decoded.plan));
      if (candidate) answer.records.emplace_back(std::move(decoded.record)).fingerprint = FingerprintOf(stored);
      if (!plan.wants_more()) return false;
    }
    return true;
  };
  if (plan.wants_more()) LS_CO_TRY(co_await ScanOnPool(runtime, IterateRecords(meta, context, range, kRecordsPerPage), add));
  if (!answer.progress) answer.progress = PlanProgress{plan, end};
  answer.decision = plan.Finish();
  const std::function<Status()> keep_range = [&answer] {
    if (answer.decision.kind != model::CompactionDecision::Kind::kCompact) answer.records.clear();
    std::erase_if(answer.records, [&](const RangeRecord& record) {
      return record.span.start < answer.decision.range.start || record.span.end > answer.decision.range.end;
    });
    answer.records.shrink_to_fit();
    // The plan has not judged the record that it read after its range.
    if (std::ssize(answer.records) > answer.decision.index_records) {
      return Corrupt("an index record overlaps the one before it").With("object", answer.records.back().key);
    }
    for (const RangeRecord& record : answer.records) answer.digest.Add(record.fingerprint);
    return OkStatus();
  };
  LS_CO_TRY(co_await RunScanStep(runtime, answer.records.size(), keep_range));
  co_return answer;
}

Task<Result<model::RangeCheck::Answer>> CheckRange(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log,
                                                   CompactionRange range, std::int64_t cumulative_after,
                                                   ScanDigest planned, Offset trim_marker) {
  model::RangeCheck check(range, cumulative_after, trim_marker);
  const KeyRange keys = IndexRange(log, IndexKeyFloorOf(log, range.start + 1), IndexKeyCeilingOf(log, range.end));
  LS_CO_ASSIGN(const ScanDigest stored_now, co_await DigestRange(runtime, meta, context, keys));
  if (planned == stored_now) co_return model::RangeCheck::Answer::kHolds;
  // Only the records show whether a trim explains the difference.
  const PageConsumer add = [&](const std::vector<MetadataRecord>& page) -> Result<bool> {
    for (const MetadataRecord& stored : page) {
      if (!IsIndexKeyOf(stored.key, log)) continue;
      LS_ASSIGN(const Decoded decoded, Decode(stored));
      check.Add(decoded.plan);
    }
    return true;
  };
  LS_CO_TRY(co_await ScanOnPool(runtime, IterateRecords(meta, context, keys, kRecordsPerPage), add));
  co_return check.Finish();
}

Task<std::int64_t> PinnedBytes(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log) {
  const KeyRange keys = IndexRange(log, FirstIndexKey(log), LastIndexKey(log));
  std::int64_t bytes = 0;
  const PageConsumer add = [&bytes](const std::vector<MetadataRecord>& page) {
    for (const MetadataRecord& stored : page) {
      const Result<Decoded> decoded = Decode(stored);
      if (!decoded.ok() || decoded->plan.kind != FileType::kRaw) continue;
      bytes = CheckedAdd(bytes, decoded->plan.region_bytes).value_or(bytes);
    }
    return true;
  };
  (void)co_await ScanOnPool(runtime, IterateRecords(meta, context, keys, kRecordsPerPage), add);
  co_return bytes;
}

}  // namespace lakestream

#include "log/compactor/compaction_look.h"

#include <utility>
#include <vector>

#include "base/try.h"
#include "format/log_records.h"
#include "log/fields/stored_offsets.h"
#include "model/read_plan.h"

namespace lakestream {

namespace {

std::string OwnerOf(const CompactionRecord& record) {
  if (const auto* working = std::get_if<CompactionWorking>(&record.state)) return working->owner;
  if (const auto* installing = std::get_if<CompactionInstalling>(&record.state)) return installing->owner;
  return std::string();
}

}  // namespace

model::CompactionState CompactionLook::state() const {
  using State = model::CompactionState;
  if (!version) return State::kAbsent;
  if (std::holds_alternative<CompactionWorking>(record.state)) return State::kWorking;
  if (std::holds_alternative<CompactionInstalling>(record.state)) return State::kInstalling;
  return std::holds_alternative<CompactionDropped>(record.state) ? State::kDropped : State::kIdle;
}

Offset FirstUncompacted(const CompactionRecord& record) {
  if (const auto* working = std::get_if<CompactionWorking>(&record.state)) return working->range.start;
  if (const auto* installing = std::get_if<CompactionInstalling>(&record.state)) return installing->range.end;
  const auto* idle = std::get_if<CompactionIdle>(&record.state);
  return idle != nullptr ? idle->next : Offset(0);
}

Task<Result<CompactionLook>> LookAtCompaction(MetadataStore& meta, OpContext context, LogId log,
                                              std::string own_session) {
  const Partition partition = Partition::OfLog(log);
  const LogQuery query(CompactionRecordKey, TrimMarkerKey, LogStartKey, LastIndexKey, WriteFenceKey);
  LS_CO_ASSIGN(const LogFields fields, co_await ReadCheckedOffsets(meta, context, log, query));
  CompactionLook look;
  if (const ReadAnswer& stored = fields.stored(CompactionRecordKey)) {
    look.value = std::string(stored->value.text());
    look.version = stored->version;
    LS_CO_ASSIGN(look.record, DecodeCompactionRecord(look.value, log));
    look.owner = OwnerOf(look.record);
  }
  LS_CO_ASSIGN(look.trim_marker, fields.trim_marker());
  if (const Result<StoredIndex> last = fields.last(); last.ok()) {
    const Result<model::IndexSpan> span = model::SpanOf(last->key, last->index);
    if (span.ok()) look.last_start = span->start;
  }
  look.fenced = fields.fenced();
  look.owner_lives = look.owner == own_session;
  if (look.owner.empty() || look.owner_lives) co_return look;
  const std::string claim_key = CompactionClaimKey(log, look.owner);
  LS_CO_ASSIGN(const ReadAnswer claim, co_await meta.Get(std::move(context), partition, claim_key));
  look.owner_lives = claim.has_value();
  co_return look;
}

Task<Status> SwapCompaction(MetadataStore& meta, OpContext context, LogId log, CompactionRecord record,
                            std::optional<std::int64_t> version, std::shared_ptr<MetadataSession> session) {
  LS_CO_ASSIGN(std::string value, EncodeCompactionRecord(record, log));
  const Partition partition = Partition::OfLog(log);
  const std::string key = CompactionRecordKey(log);
  const Buffer bytes(std::move(value));
  const WriteGuard guard(std::move(session));
  if (!version) {
    const Result<WriteAnswer> created = co_await meta.CreateIfAbsent(std::move(context), partition, key, bytes, guard);
    co_return created.status();
  }
  const Result<WriteAnswer> set =
      co_await meta.CompareAndSet(std::move(context), partition, key, bytes, *version, guard);
  co_return set.status();
}

}  // namespace lakestream

#include "log/reader/segment_reader.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/log_records.h"
#include "log/fields/log_fields.h"

namespace lakestream {
namespace {

constexpr Duration kCleaningRecordAge = std::chrono::seconds(10);
constexpr Duration kSegmentPatience = std::chrono::seconds(1);
constexpr int kSegmentReadAttempts = 4;

std::string SegmentBlockKey(const std::string& name, const SegmentBlock& block) {
  return name + "@" + std::to_string(block.position);
}

/// What is left of a read's bounds.
class SegmentAllowance {
 public:
  explicit SegmentAllowance(const ReadBounds& bounds) : left_(bounds) {}

  bool Take(const LogEntryHeader& header) {
    if (header.offset >= left_.until) return false;
    left_.max_bytes -= header.entry_size;
    left_.max_records -= header.number_of_records;
    --left_.max_entries;
    return std::exchange(first_, false) || std::min({left_.max_bytes, left_.max_records, left_.max_entries}) >= 0;
  }
  std::int64_t bytes() const { return left_.max_bytes; }
  bool spent() const { return !first_ && std::min({left_.max_bytes, left_.max_records, left_.max_entries}) <= 0; }

 private:
  ReadBounds left_;
  bool first_ = true;
};

/// Returns whether the read has reached the end of the block.
bool TakeSegmentEntries(const std::vector<LogEntry>& entries, const SegmentBlock& block, SegmentAllowance& allowance,
                        LogRead* read) {
  const auto begin =
      std::ranges::upper_bound(entries, read->next, {}, [](const LogEntry& e) { return e.header.end(); });
  auto end = begin;
  std::int64_t bytes = 0;
  for (; end != entries.end() && allowance.Take(end->header); ++end) bytes += end->header.entry_size;
  // A small part must not keep the whole block in memory.
  const bool copy = bytes < block.uncompressed_bytes / 4;
  for (auto at = begin; at != end; ++at) {
    read->entries.push_back(copy ? LogEntry{at->header, Buffer::CopyOf(at->payload.span())} : *at);
    read->next = at->header.end();
  }
  return end == entries.end();
}

}  // namespace

SegmentReader::SegmentReader(Runtime& runtime, MetadataStore& meta, ObjectStore& compacted, LogHomes& homes,
                             CacheBudget& budget, BackgroundTasks* background)
    : runtime_(runtime),
      meta_(meta),
      compacted_(compacted),
      homes_(homes),
      budget_(budget),
      background_(background),
      records_(runtime, budget, background),
      footers_(runtime, budget, background),
      blocks_(runtime, budget, background) {}

Task<Result<ReadAnswer>> SegmentReader::StartRecord(OpContext context, LogId log) {
  return meta_.Get(std::move(context), Partition::OfLog(log), LogStartKey(log));
}

Task<Result<SegmentReader::RecordPtr>> SegmentReader::Record(OpContext context, LogId log, Offset covered, bool fresh) {
  const std::string key = CleaningKey(log);
  const auto known = fresh ? nullptr : records_.Find(key);
  if (known && known->end >= covered && runtime_.Now() - known->loaded <= kCleaningRecordAge)
    co_return RecordPtr(known);
  const LogQuery query(CleaningKey, WriteFenceKey);
  LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(meta_, std::move(context), log, query));
  const ReadAnswer& stored = fields.stored(CleaningKey);
  if (!stored && fields.fenced()) co_return Fenced("the log has been deleted").With("log", log.value());
  if (!stored) co_return Corrupt("the cleaning record is missing").With("object", key);
  LS_CO_ASSIGN(CleaningRecord decoded, DecodeCleaningRecord(stored->value.text(), key));
  if (decoded.end < covered) {
    co_return Corrupt("the cleaning record does not match the log start record").With("object", key);
  }
  co_return RecordPtr(records_.Keep(key, LoadedRecord{std::move(decoded), runtime_.Now()}, stored->value.size()));
}

Task<Result<std::int64_t>> SegmentReader::PayloadBytes(OpContext context, LogId log, Offset start, Offset covered) {
  RecordPtr record = records_.Find(CleaningKey(log));
  if (record == nullptr || record->end < covered) {
    LS_CO_ASSIGN(record, co_await Record(std::move(context), log, covered, true));
  }
  std::int64_t bytes = 0;
  for (const SegmentInfo& segment : record->segments) bytes += segment.end > start ? segment.payload_bytes : 0;
  co_return bytes;
}

Task<Status> SegmentReader::PrefetchRecords(OpContext context, std::vector<ReadTarget> targets) {
  std::vector<LogId> logs;
  for (const ReadTarget& target : targets) {
    const RecordPtr known = records_.Find(CleaningKey(target.log));
    if (known == nullptr || known->end < target.from) logs.push_back(target.log);
  }
  LogQuery query(CleaningKey);
  query.logs_per_call = logs.size();
  LS_CO_ASSIGN(const std::vector<LogFields> found, co_await ReadLogFields(meta_, std::move(context), logs, query));
  for (const LogFields& fields : found) {
    const ReadAnswer& stored = fields.stored(CleaningKey);
    if (!stored) continue;
    Result<CleaningRecord> decoded = DecodeCleaningRecord(stored->value.text(), stored->key);
    if (decoded.ok()) records_.Keep(stored->key, {*std::move(decoded), runtime_.Now()}, stored->value.size());
  }
  co_return OkStatus();
}

Task<Result<Buffer>> SegmentReader::Get(OpContext context, LogId log, std::string name, std::int64_t position,
                                        std::int64_t bytes) {
  LS_CO_ASSIGN(const LogHome home, co_await homes_.Find(context, log));
  const ByteRange range{static_cast<std::uint64_t>(position), static_cast<std::uint64_t>(bytes)};
  co_return co_await compacted_.Get(std::move(context), home.directory + "/" + name, range);
}

Task<Result<SegmentReader::FooterPtr>> SegmentReader::FetchFooter(OpContext context, LogId log, SegmentInfo segment) {
  const std::int64_t position = segment.bytes - segment.footer_bytes;
  LS_CO_ASSIGN(const Buffer bytes, co_await Get(std::move(context), log, segment.name, position, segment.footer_bytes));
  LS_CO_ASSIGN(std::vector<SegmentBlock> blocks, DecodeSegmentFooter(bytes.span(), segment));
  co_return footers_.Keep(segment.name, std::move(blocks), 2 * bytes.size());
}

Task<Result<SegmentReader::BlockPtr>> SegmentReader::FetchBlock(OpContext context, LogId log, std::string name,
                                                                SegmentBlock block, bool ahead) {
  LS_CO_ASSIGN(const Buffer bytes, co_await Get(std::move(context), log, name, block.position, block.bytes));
  const auto decode = [bytes, block, name] { return DecodeSegmentBlock(bytes.span(), block, name); };
  Task<Result<std::vector<LogEntry>>> decoding = RunBlocking(runtime_, decode);
  LS_CO_ASSIGN(std::vector<LogEntry> entries, co_await decoding);
  const std::size_t size = static_cast<std::size_t>(block.uncompressed_bytes) + entries.capacity() * sizeof(LogEntry);
  co_return blocks_.Keep(SegmentBlockKey(name, block), std::move(entries), size, ahead);
}

Task<Result<SegmentReader::FooterPtr>> SegmentReader::Footer(OpContext context, LogId log, SegmentInfo segment) {
  if (FooterPtr known = footers_.Find(segment.name)) co_return known;
  const auto fetch = [&](OpContext own) { return FetchFooter(std::move(own), log, segment); };
  Task<Result<FooterPtr>> shared = footers_.Load(std::move(context), segment.name, fetch);
  co_return co_await shared;
}

Task<Result<SegmentReader::BlockPtr>> SegmentReader::Block(OpContext context, LogId log, std::string name,
                                                           SegmentBlock block, bool ahead) {
  const std::string key = SegmentBlockKey(name, block);
  if (BlockPtr known = blocks_.Find(key, !ahead)) co_return known;
  const auto fetch = [&](OpContext own) { return FetchBlock(std::move(own), log, name, block, ahead); };
  Task<Result<BlockPtr>> shared = blocks_.Load(std::move(context), key, fetch);
  co_return co_await shared;
}

Task<Status> SegmentReader::Prefetch(OpContext context, LogId log, std::string name, SegmentBlock block) {
  const Result<BlockPtr> fetched = co_await Block(std::move(context), log, std::move(name), block, true);
  co_return fetched.status();
}

Task<Status> SegmentReader::ReadSegments(OpContext context, ReadTarget target, RecordPtr record, int ahead,
                                         LogRead* read) {
  SegmentAllowance allowance(target.bounds);
  const Offset until = std::max(target.from, std::min(record->end, target.bounds.until));
  auto segment = std::ranges::upper_bound(record->segments, target.from, {}, &SegmentInfo::end);
  int blocks = 0;
  for (; segment != record->segments.end() && segment->first < until && !allowance.spent(); ++segment) {
    LS_CO_ASSIGN(const FooterPtr footer, co_await Footer(context, target.log, *segment));
    read->places.push_back(
        EntryPlace{segment->first, std::make_shared<const std::string>(segment->name), FileType::kParquet});
    auto block = std::ranges::upper_bound(*footer, target.from, {}, &SegmentBlock::end);
    for (; block != footer->end() && block->first < until && !allowance.spent(); ++block) {
      const std::string key = SegmentBlockKey(segment->name, *block);
      // A read that is nearly full would take little of this block, which may be evicted before the log's next turn.
      const bool sliver =
          allowance.bytes() < std::min<std::int64_t>(target.bounds.max_bytes, block->uncompressed_bytes) / 4;
      if (sliver && blocks_.Find(key, false) == nullptr) break;
      // A long read, or one that continues another, is likely to be continued.
      const bool sequential = background_ != nullptr && (++blocks > 2 || blocks_.Find(key, false) != nullptr);
      for (auto next = block + 1; sequential && next != footer->end() && next - block <= ahead; ++next) {
        if (next->first >= until || blocks_.Find(SegmentBlockKey(segment->name, *next), false) != nullptr) continue;
        background_->Spawn(Prefetch(background_->ContextFor(OpContext()), target.log, segment->name, *next));
      }
      LS_CO_ASSIGN(const BlockPtr entries, co_await Block(context, target.log, segment->name, *block));
      if (!TakeSegmentEntries(*entries, *block, allowance, read)) break;
      blocks_.Retire(key);
    }
    footers_.Protect(segment->name, block != footer->end());
    if (block != footer->end()) break;
  }
  if (read->entries.empty()) read->next = until;
  co_return OkStatus();
}

Task<Result<LogRead>> SegmentReader::Read(OpContext context, ReadTarget target, Offset covered, int ahead,
                                          ReadPace pace) {
  const bool impatient = pace.impatient && background_ != nullptr && background_->running();
  const OpContext own = impatient ? context.WithDeadline(runtime_.Now() + kSegmentPatience) : context;
  const bool hurried = impatient && histories_.Recall(target.log, target.from, runtime_.Now()).slow();
  LogRead read;
  read.next = target.from;
  const Status status = co_await ReadCurrent(own, target, covered, ahead, hurried, &read);
  const bool deferred = impatient && histories_.Remember(target.log, target.from, read, status, false, runtime_.Now());
  if (status.ok() || deferred || !read.entries.empty()) co_return read;
  co_return status;
}

Task<Status> SegmentReader::ReadCurrent(OpContext context, ReadTarget target, Offset covered, int ahead, bool hurried,
                                        LogRead* read) {
  RecordPtr failed;
  for (int attempt = 0; attempt < kSegmentReadAttempts; ++attempt) {
    LS_CO_ASSIGN(const RecordPtr record, co_await Record(context, target.log, covered, attempt > 0));
    read->places.assign(
        1, EntryPlace{Offset(0), std::make_shared<const std::string>(CleaningKey(target.log)), FileType::kParquet});
    // The lookup of the record is not hurried, because it would not continue in the background.
    const OpContext fetching =
        hurried ? context.WithDeadline(runtime_.Now() + SlowLogPatience(budget_, kSegmentPatience)) : context;
    const Status status = co_await ReadSegments(fetching, target, record, ahead, read);
    if (status.ok() || !read->entries.empty()) co_return status;
    if (status.code() != StatusCode::kNotFound && status.code() != StatusCode::kCorrupt) co_return status;
    // The first failure may come from an old record or a bad response. A third shows that the segment was referenced
    // both before and after the second.
    if (attempt > 1 && failed->segments == record->segments) {
      co_return status.As(StatusCode::kCorrupt).With("log", target.log.value());
    }
    failed = record;
  }
  co_return Unavailable("the segments of the log keep changing; try again").With("log", target.log.value());
}

Task<Result<std::optional<LogEntryHeader>>> SegmentReader::FindAppendTime(OpContext context, LogId log,
                                                                          RecordPtr record, Offset from,
                                                                          std::int64_t ms) {
  std::optional<LogEntryHeader> found;
  for (const SegmentInfo& segment : record->segments) {
    if (segment.end <= from || segment.newest_ms < ms) continue;
    if (segment.first >= from && segment.first_ms >= ms) {
      found.emplace().offset = segment.first;
      found->timestamp_ms = segment.first_ms;
      co_return found;
    }
    LS_CO_ASSIGN(const FooterPtr footer, co_await Footer(context, log, segment));
    for (const SegmentBlock& block : *footer) {
      if (block.end <= from || block.newest_ms < ms) continue;
      LS_CO_ASSIGN(const BlockPtr entries, co_await Block(context, log, segment.name, block));
      for (const LogEntry& entry : *entries) {
        if (entry.header.end() > from && entry.header.timestamp_ms >= ms) co_return std::optional(entry.header);
      }
    }
  }
  co_return found;
}

}  // namespace lakestream

#include "export/block_reader.h"

#include <memory>
#include <utility>

#include "base/try.h"
#include "runtime/wait_for_value.h"
#include "schema/store/writer_schemas.h"

namespace lakestream {
namespace {

constexpr std::size_t kBlocksAhead = 3;

}  // namespace

BlockReader::BlockReader(Runtime& runtime, StreamScanner& scanner, HeaderScreen& screen, const TableSchema& schema,
                         std::shared_ptr<schema::WriterSchemas> key_writers, std::function<bool()> should_stop)
    : runtime_(runtime),
      scanner_(scanner),
      screen_(screen),
      writers_(schema.writers),
      key_writers_(std::move(key_writers)),
      builder_(schema),
      should_stop_(std::move(should_stop)) {}

BlockReader::~BlockReader() {
  for (const Pending& pending : ahead_) (void)WaitForValue(pending.rows);
}

Status BlockReader::NoteKeySchema(const kafka::Record& record) {
  const std::string_view prefix = schema::FramePrefixOf(schema::SchemaNamedBy(*record.key, record.headers, true));
  if (prefix.empty() || prefix == last_key_prefix_) return OkStatus();
  if (key_writers_->NeedsLoad(prefix)) LS_TRY(Wait(key_writers_->Load(OpContext(), prefix)));
  last_key_prefix_ = prefix;
  // A number often looks as if it started with an ID.
  if (key_writers_->Find(prefix).ok()) key_schemas_.emplace(prefix);
  return OkStatus();
}

Status BlockReader::FillBlock() {
  last_key_prefix_.clear();
  while (!builder_.full()) {
    const Result<bool> more = scanner_.Next();
    read_error_ = more.status();
    scan_ended_ = !more.ok() || !*more;
    if (scan_ended_) return OkStatus();
    const kafka::Record& record = scanner_.record();
    if (writers_ != nullptr && record.value) {
      const std::string_view named = schema::SchemaNamedBy(*record.value, record.headers, false);
      if (writers_->NeedsLoad(named)) LS_TRY(Wait(writers_->Load(OpContext(), named)));
    }
    if (key_writers_ != nullptr && record.key) LS_TRY(NoteKeySchema(record));
    switch (screen_.Screen(record)) {
      case HeaderScreen::Verdict::kDecode: LS_TRY(builder_.Add(scanner_.partition(), record)); break;
      case HeaderScreen::Verdict::kFlag:
        LS_TRY(builder_.AddFlagged(scanner_.partition(), record, screen_.error()));
        break;
      case HeaderScreen::Verdict::kSkip: builder_.CountHeaderLine(); break;
      case HeaderScreen::Verdict::kUnknownHeader: return PreconditionFailed("the CSV header line has changed");
    }
  }
  scan_ended_ = should_stop_();
  return OkStatus();
}

Status BlockReader::ReadAhead() {
  while (!scan_ended_ && ahead_.size() < kBlocksAhead && (ahead_.empty() || !ahead_.back().oversized)) {
    LS_TRY(FillBlock());
    const bool oversized = builder_.oversized();
    LS_ASSIGN(RowBlockBuilder::Parse parse, builder_.Seal());
    const Future<Result<RowBlock>> parsed(runtime_.executor);
    ahead_.push_back(Pending{parsed, oversized, scanner_.progress(), scanner_.trimmed(), scanner_.superseded(),
                             scanner_.overtaken(), std::exchange(key_schemas_, {})});
    runtime_.blocking.Submit([parsed, parse = std::move(parse)]() mutable {
      // The function shares arrays with the rows. Arrow's reference counts are hidden from TSan, so release it first.
      Result<RowBlock> rows = std::exchange(parse, nullptr)();
      parsed.Set(std::move(rows));
    });
  }
  return OkStatus();
}

Result<bool> BlockReader::NextIsOversized() {
  LS_TRY(ReadAhead());
  return ahead_.front().oversized;
}

Result<BlockReader::Block> BlockReader::Next() {
  LS_TRY(ReadAhead());
  Pending next = std::move(ahead_.front());
  ahead_.pop_front();
  LS_ASSIGN(RowBlock rows, std::move(WaitForValue(next.rows)));
  return Block{std::move(rows), std::move(next.progress), next.trimmed,
               next.superseded, next.overtaken,           std::move(next.key_schemas)};
}

}  // namespace lakestream

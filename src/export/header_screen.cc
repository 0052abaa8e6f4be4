#include "export/header_screen.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "export/decode/value_text.h"

namespace lakestream {
namespace {

// A record's timestamp is taken a little before it is appended, unless the producer chose its own.
constexpr std::int64_t kMaxAppendDelayMs = 60'000;

CsvHeaderMatcher MatcherOf(const TableSchema& schema) {
  return CsvHeaderMatcher(schema.dialect, schema.header_line, HasTypedColumn(schema.columns));
}

/// Whether `exported` includes entries of other partitions that may be newer than the scanner's record.
bool IsOvertaken(const StreamScanner& scanner, const std::vector<PartitionProgress>& exported) {
  const PartitionProgress& own = scanner.progress()[static_cast<std::size_t>(scanner.partition())];
  const std::int64_t timestamp = scanner.record().timestamp_ms;
  const bool recent = timestamp < own.last_append_ms && timestamp > own.last_append_ms - kMaxAppendDelayMs;
  const std::int64_t since = recent ? timestamp : own.last_append_ms;
  return std::ranges::any_of(
      exported, [&](const PartitionProgress& other) { return other.log != own.log && other.last_append_ms >= since; });
}

}  // namespace

HeaderScreen::HeaderScreen(const ExportCheckpoint& checkpoint, bool first_file)
    : changes_(checkpoint.header_changes),
      partitioned_(checkpoint.partitions.size() > 1),
      guessed_(checkpoint.schema.header_guessed),
      awaits_first_header_(first_file) {
  if (!checkpoint.schema.header_line.empty()) matcher_.emplace(MatcherOf(checkpoint.schema));
}

HeaderScreen::Verdict HeaderScreen::Flag(std::string_view error) {
  error_ = error;
  return Verdict::kFlag;
}

HeaderScreen::Verdict HeaderScreen::ScreenLine(const kafka::Record& record) {
  const CsvLineKind kind = matcher_->Classify(StripLineFraming(*record.value));
  if (kind == CsvLineKind::kOwnHeader) {
    if (std::exchange(awaits_first_header_, false) || !guessed_) return Verdict::kSkip;
    return Flag("the value repeats the guessed header line; if that is one, confirm it with --columns");
  }
  const bool changed =
      !changes_.empty() && changes_.Covers(HeaderPosition(partitioned_, record.offset, record.timestamp_ms));
  if (kind == CsvLineKind::kData) {
    return changed ? Flag("the value follows a header line whose columns differ from the table's") : Verdict::kDecode;
  }
  if (changed) return Flag("the value is a header line whose columns differ from the table's");
  met_unknown_header_ = true;
  return Verdict::kUnknownHeader;
}

Result<std::optional<std::int64_t>> SurveyHeaderLines(StreamScanner& scanner, ExportCheckpoint* checkpoint) {
  const bool partitioned = checkpoint->partitions.size() > 1;
  const HeaderChanges known = checkpoint->header_changes;
  CsvHeaderMatcher matcher = MatcherOf(checkpoint->schema);
  CsvHeaderSurvey survey(partitioned, &checkpoint->header_changes);
  std::optional<std::int64_t> overtaken;
  for (;;) {
    LS_ASSIGN(const bool more, scanner.Next());
    if (!more) return overtaken;
    const kafka::Record& record = scanner.record();
    if (!record.value) continue;
    const CsvLineKind kind = matcher.Classify(StripLineFraming(*record.value));
    const std::int64_t position = HeaderPosition(partitioned, record.offset, record.timestamp_ms);
    survey.Add(kind, scanner.partition(), position);
    if (kind == CsvLineKind::kOtherHeader && !known.Covers(position) && IsOvertaken(scanner, checkpoint->partitions)) {
      overtaken = std::min(overtaken.value_or(position), position);
    }
  }
}

}  // namespace lakestream

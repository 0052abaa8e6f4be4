#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "export/checkpoint.h"
#include "export/decode/csv_header.h"
#include "export/stream_scanner.h"
#include "lakestream/status.h"

namespace lakestream {

/// Decides what CSV header lines mean for the records of a scan. Not thread-safe.
///
/// A header line with other columns affects records that the scan may have passed in other partitions. So on meeting an
/// unknown one the exporter abandons its file, calls SurveyHeaderLines, and scans again.
class HeaderScreen {
 public:
  enum class Verdict : std::uint8_t { kDecode, kSkip, kFlag, kUnknownHeader };

  /// `first_file`: nothing has been exported, so a guessed header line is still to come.
  HeaderScreen(const ExportCheckpoint& checkpoint, bool first_file);

  Verdict Screen(const kafka::Record& record) {
    return matcher_ && record.value ? ScreenLine(record) : Verdict::kDecode;
  }
  /// The parse_error for the last kFlag.
  std::string_view error() const { return error_; }
  bool met_unknown_header() const { return met_unknown_header_; }

 private:
  Verdict ScreenLine(const kafka::Record& record);
  Verdict Flag(std::string_view error);

  std::optional<CsvHeaderMatcher> matcher_;
  const HeaderChanges changes_;
  const bool partitioned_;
  const bool guessed_;
  bool awaits_first_header_;
  bool met_unknown_header_ = false;
  std::string_view error_;
};

/// Adds the header lines of a scan that starts at `checkpoint` to it. Returns the timestamp of the earliest new header
/// line with other columns, if other partitions were already exported beyond it. Errors: those of the scan.
Result<std::optional<std::int64_t>> SurveyHeaderLines(StreamScanner& scanner, ExportCheckpoint* checkpoint);

}  // namespace lakestream

#pragma once

#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "export/decode/csv_row.h"
#include "export/header_changes.h"

namespace lakestream {

enum class CsvLineKind : std::uint8_t {
  kData,
  kOwnHeader,    ///< the table's names in the table's order, however they are quoted
  kOtherHeader,  ///< as many fields, but with the names in another order, or with some of them replaced
};

/// Whether a field is neither null, a number, a time nor a boolean.
bool IsPlainCsvText(std::string_view field);

/// Recognizes header lines among a stream's values. Not thread-safe.
class CsvHeaderMatcher {
 public:
  /// `typed`: data has more than text, so a line of text alone is already suspect.
  CsvHeaderMatcher(CsvDialect dialect, std::string_view header_line, bool typed);

  /// `line` is without its framing.
  CsvLineKind Classify(std::string_view line) {
    if (line == header_line_ && !line.empty()) return CsvLineKind::kOwnHeader;
    return MayBeHeader(line) ? CompareNames(line) : CsvLineKind::kData;
  }

 private:
  bool MayBeHeader(std::string_view line) const;
  CsvLineKind CompareNames(std::string_view line);

  const std::string header_line_;
  const char delimiter_;
  const bool typed_;
  CsvRow row_;
  std::vector<std::string> names_;
  std::multiset<std::string> lowercase_names_;
  // For each first byte of a name, a bit for its length modulo 64.
  std::array<std::uint64_t, 256> name_shapes_{};
  bool names_need_quotes_ = false;
};

/// A record's position in HeaderChanges.
inline std::int64_t HeaderPosition(bool partitioned, std::int64_t offset, std::int64_t timestamp_ms) {
  return partitioned ? timestamp_ms : offset;
}

/// Finds the header changes in records that are shown to it, each partition in offset order.
class CsvHeaderSurvey {
 public:
  /// `partitioned`: the stream has several partitions. `changes` outlives this.
  CsvHeaderSurvey(bool partitioned, HeaderChanges* changes) : partitioned_(partitioned), changes_(changes) {}

  void Add(CsvLineKind kind, int partition, std::int64_t position);

 private:
  const bool partitioned_;
  HeaderChanges* const changes_;
  std::int64_t previous_position_ = -1;  // in partition 0
};

}  // namespace lakestream

#include "format/log_start_record.h"

#include <array>
#include <cstdint>
#include <optional>

#include "base/try.h"
#include "format/log_records.h"

namespace lakestream {
namespace {

constexpr std::int64_t kLogStartVersion = 2;
constexpr std::int64_t kCleanedFlag = 1;
constexpr std::int64_t kLedgerFlag = 2;

}  // namespace

LogStart LogStart::Merged(const LogStart& other) const {
  return LogStart{.start = std::max(start, other.start),
                  .covered = std::max(covered, other.covered),
                  .cleaned = cleaned || other.cleaned,
                  .has_ledger = has_ledger || other.has_ledger};
}

std::string EncodeLogStart(const LogStart& record) {
  if (record == LogStart{.start = record.start}) return EncodeTrimMarker(record.start);
  const std::int64_t flags = (record.cleaned ? kCleanedFlag : 0) | (record.has_ledger ? kLedgerFlag : 0);
  return std::to_string(kLogStartVersion) + " " + EncodeTrimMarker(record.start) + " " +
         EncodeTrimMarker(record.covered) + " " + std::to_string(flags);
}

Result<LogStart> DecodeLogStart(std::string_view value, std::string_view object) {
  if (value.find(' ') == std::string_view::npos) {
    LS_ASSIGN(const Offset start, DecodeTrimMarker(value, object));
    return LogStart{.start = start};
  }
  std::array<std::optional<std::int64_t>, 4> fields;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    const std::string_view field = i + 1 < fields.size() ? value.substr(0, value.find(' ')) : value;
    fields[i] = ParseDecimal(field);
    value.remove_prefix(std::min(field.size() + 1, value.size()));
  }
  const auto& [version, start, covered, flags] = fields;
  if (version > kLogStartVersion || flags > (kCleanedFlag | kLedgerFlag)) {
    return Unimplemented("the log start record was written by a newer release").With("object", object);
  }
  if (version != kLogStartVersion || !start || !covered || !flags) {
    return Corrupt("the log start record is damaged").With("object", object).With("field", "value");
  }
  return LogStart{.start = Offset(*start),
                  .covered = Offset(*covered),
                  .cleaned = (*flags & kCleanedFlag) != 0,
                  .has_ledger = (*flags & kLedgerFlag) != 0};
}

}  // namespace lakestream

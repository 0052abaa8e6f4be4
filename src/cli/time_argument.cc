#include "cli/time_argument.h"

#include <time.h>

#include <optional>

#include "base/try.h"
#include "base/words.h"
#include "cli/tree_text.h"

namespace lakestream {
namespace {

constexpr std::string_view kDigitCharacters = "0123456789";
// As milliseconds, these are in 1973 and 5138; as seconds, the first is in 5138.
constexpr std::int64_t kFirstPlausibleMs = 100'000'000'000;
constexpr std::int64_t kLastPlausibleMs = 100'000'000'000'000;

Status NotATime() {
  return InvalidArgument(
      "expected a date such as 2026-11-30 or 2026-11-30T12:00:00Z, milliseconds since 1970, or an age such as 1h30m");
}

/// Consumes the parts of a date from left to right.
class DateScanner {
 public:
  explicit DateScanner(std::string_view text) : rest_(text) {}

  std::string_view rest() const { return rest_; }
  std::size_t DigitsAhead() const { return std::min(rest_.find_first_not_of(kDigitCharacters), rest_.size()); }

  bool Skip(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }

  /// A number of `min` to `max` digits.
  Result<int> Number(std::size_t min, std::size_t max) {
    const std::size_t count = std::min(DigitsAhead(), max);
    if (count < min) return NotATime();
    int value = 0;
    for (const char digit : rest_.substr(0, count)) value = value * 10 + (digit - '0');
    rest_.remove_prefix(count);
    return value;
  }

 private:
  std::string_view rest_;
};

/// Days since the Unix epoch.
Result<std::int64_t> ScanDate(DateScanner& text) {
  const bool basic = text.DigitsAhead() == 8;
  LS_ASSIGN(const int year, text.Number(4, 4));
  const std::string_view separator = basic ? "" : text.rest().substr(0, 1);
  text.Skip(separator);
  LS_ASSIGN(const int month, text.Number(1, 2));
  if (!text.Skip(separator)) return NotATime();
  LS_ASSIGN(const int day, text.Number(1, 2));
  const std::chrono::year_month_day date{std::chrono::year(year), std::chrono::month(static_cast<unsigned>(month)),
                                         std::chrono::day(static_cast<unsigned>(day))};
  if (!date.ok()) return InvalidArgument("no such date; the order is year, month, day");
  return static_cast<std::int64_t>(std::chrono::sys_days(date).time_since_epoch().count());
}

/// Milliseconds since midnight.
Result<std::int64_t> ScanTimeOfDay(DateScanner& text) {
  LS_ASSIGN(const int hour, text.Number(1, 2));
  text.Skip(":");
  LS_ASSIGN(const int minute, text.Number(2, 2));
  int second = 0;
  int millis = 0;
  if (text.Skip(":") || text.DigitsAhead() > 0) {
    LS_ASSIGN(second, text.Number(2, 2));
    if (text.Skip(".") || text.Skip(",")) {
      if (text.DigitsAhead() == 0) return NotATime();
      for (int scale = 100; text.DigitsAhead() > 0; scale /= 10) millis += *text.Number(1, 1) * scale;
    }
  }
  if (hour > 23 || minute > 59 || second > 59) return InvalidArgument("no such time of day");
  return std::int64_t{((hour * 60 + minute) * 60 + second) * 1000 + millis};
}

/// Minutes east of UTC, or nothing if the text ends here.
Result<std::optional<int>> ScanZone(DateScanner& text) {
  text.Skip(" ");
  if (text.rest().empty()) return std::optional<int>();
  const bool utc = text.Skip("z") || text.Skip("utc") || text.Skip("gmt");
  if (utc && text.rest().empty()) return std::optional<int>(0);
  if (text.rest() == "am" || text.rest() == "pm") return InvalidArgument("write the time of day in 24-hour form");
  if (!utc && text.rest()[0] >= 'a' && text.rest()[0] <= 'z') {
    return InvalidArgument("time zone names are ambiguous; write Z or an offset such as +01:00");
  }
  const bool west = text.Skip("-");
  if (!west && !text.Skip("+")) return NotATime();
  LS_ASSIGN(const int hours, text.Number(1, 2));
  int minutes = 0;
  if (text.Skip(":") || text.DigitsAhead() > 0) {
    LS_ASSIGN(minutes, text.Number(2, 2));
  }
  if (!text.rest().empty() || hours > 23 || minutes > 59) return NotATime();
  return std::optional<int>((hours * 60 + minutes) * (west ? -1 : 1));
}

bool LocalTimeIsUtc(std::int64_t ms) {
  const time_t seconds = ms / 1000;
  tm local = {};
  return localtime_r(&seconds, &local) == nullptr || local.tm_gmtoff == 0;
}

Result<TimeArgument> ParseMoment(std::string_view lower) {
  DateScanner text(lower);
  LS_ASSIGN(const std::int64_t days, ScanDate(text));
  TimeArgument time{false, days * 86'400'000};
  if (text.Skip("t") || (text.Skip(" ") && text.DigitsAhead() > 0)) {
    LS_ASSIGN(const std::int64_t since_midnight, ScanTimeOfDay(text));
    time.ms += since_midnight;
  }
  LS_ASSIGN(const std::optional<int> zone, ScanZone(text));
  time.ms -= std::int64_t{zone.value_or(0)} * 60'000;
  if (time.ms < 0) return InvalidArgument("times before 1970 are not supported");
  if (!zone && !LocalTimeIsUtc(time.ms)) {
    time.warning = "has no time zone and is read as UTC, not local time; add Z or an offset such as +01:00";
  }
  return time;
}

TimeArgument FromMilliseconds(std::int64_t ms) {
  TimeArgument time{false, ms};
  if (ms > 0 && ms < kFirstPlausibleMs) {
    const std::string number = std::to_string(ms);
    time.warning = "is in milliseconds since 1970, so " + number + " means " + UtcText(ms) + "; for seconds write @" +
                   number + ", for an age add a unit, for a date write YYYY-MM-DD";
  } else if (ms >= kLastPlausibleMs) {
    time.warning = "is in milliseconds since 1970, but " + std::to_string(ms) + " looks like microseconds or nanoseconds";
  }
  return time;
}

}  // namespace

Result<TimeArgument> ParseTimeArgument(std::string_view text) {
  text = Trimmed(text);
  const std::string lower = Lowercase(text);
  if (lower == "now") return TimeArgument{true, 0};
  if (lower == "today" || lower == "yesterday") {
    return InvalidArgument("the start of a day depends on the time zone; write the date, or an age such as 1d");
  }
  if (const std::optional<std::int64_t> number = ParseWholeNumber(text.substr(text.starts_with('@') ? 1 : 0))) {
    if (*number < 0) return InvalidArgument("times before 1970 are not supported");
    return FromMilliseconds(text.starts_with('@') && *number < kFirstPlausibleMs ? *number * 1000 : *number);
  }
  const std::size_t digits = DateScanner(lower).DigitsAhead();
  const char next = digits < lower.size() ? lower[digits] : '\0';
  const bool date = next == '-' || next == '/' || (next == '.' && lower.find('.', digits + 1) <= digits + 3);
  if ((digits == 4 && date) || (digits == 8 && next == 't')) return ParseMoment(lower);
  if (digits > 0 && date) return InvalidArgument("the order of day and month is ambiguous; write YYYY-MM-DD");
  if (digits > 0 && next == ':') return InvalidArgument("a time of day needs a date, as in 2026-11-30T12:00");
  if (lower.ends_with(" ago")) text.remove_suffix(4);
  if (text.starts_with('-')) text.remove_prefix(1);
  const Result<Duration> age = ParseDuration(text);
  if (age.ok()) return TimeArgument{true, ToMillis(*age)};
  const std::string cause = CauseOf(age.status());
  return cause.starts_with("invalid duration") ? NotATime() : InvalidArgument(cause);
}

}  // namespace lakestream

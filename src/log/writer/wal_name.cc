#include "log/writer/wal_name.h"

#include <fmt/format.h>

#include <charconv>

#include "format/pack.h"

namespace lakestream {

namespace {

constexpr std::string_view kUuidForm = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
constexpr std::size_t kTagOffset = 9;
constexpr std::size_t kTagDigits = 4;

/// `form` has a 0 for each digit, an x for each hexadecimal digit, and else what must stand there.
bool HasForm(std::string_view name, std::string_view form) {
  if (name.size() != form.size()) return false;
  for (std::size_t i = 0; i < form.size(); ++i) {
    const char c = name[i];
    const bool digit = c >= '0' && c <= '9';
    const bool right = form[i] == '0' ? digit : form[i] == 'x' ? digit || (c >= 'a' && c <= 'f') : c == form[i];
    if (!right) return false;
  }
  return true;
}

}  // namespace

std::string WalObjectName(WallTime wall, std::string_view uuid, bool embedded) {
  const CivilTime t = ToCivil(wall);
  const std::string hour = fmt::format("{:04}/{:02}/{:02}/{:02}", t.year, t.month, t.day, t.hour);
  if (embedded) return fmt::format("{}/{:02}{:02}-{}", hour, t.minute, t.second, uuid);
  return fmt::format("{}/{:02}/{:02}/{}", hour, t.minute, t.second, uuid);
}

std::string UuidInOrder(WallTime wall, std::string_view uuid) {
  const Duration in_second = wall - std::chrono::floor<std::chrono::seconds>(wall);
  return fmt::format("{:08x}{}", in_second.count(), uuid.substr(8));
}

std::string UuidWithTag(std::string uuid, std::optional<std::uint16_t> tag) {
  if (tag) uuid.replace(kTagOffset, kTagDigits, fmt::format("{:04x}", *tag));
  return uuid;
}

std::uint16_t TagOfWalName(std::string_view name) {
  if (IsPackName(name)) name.remove_suffix(kPackSuffix.size());
  std::uint16_t tag = 0;
  if (!IsWalObjectName(name)) return tag;
  const char* const digits = name.data() + name.size() - kUuidForm.size() + kTagOffset;
  std::from_chars(digits, digits + kTagDigits, tag, 16);
  return tag;
}

bool IsWalObjectName(std::string_view name) {
  if (name.size() < kUuidForm.size()) return false;
  const std::string_view time = name.substr(0, name.size() - kUuidForm.size());
  return (HasForm(time, "0000/00/00/00/0000-") || HasForm(time, "0000/00/00/00/00/00/")) &&
         HasForm(name.substr(time.size()), kUuidForm);
}

bool IsPackName(std::string_view name) {
  return name.ends_with(kPackSuffix) && IsWalObjectName(name.substr(0, name.size() - kPackSuffix.size()));
}

std::optional<WallTime> TimeOfWalName(std::string_view name) {
  if (!IsWalObjectName(name) && !IsPackName(name)) return std::nullopt;
  const auto take = [&name](std::size_t digits) {
    if (name.starts_with('/')) name.remove_prefix(1);
    int number = 0;
    std::from_chars(name.data(), name.data() + digits, number);
    name.remove_prefix(digits);
    return number;
  };
  const std::chrono::year year(take(4));
  const std::chrono::month month(static_cast<unsigned>(take(2)));
  const std::chrono::day day(static_cast<unsigned>(take(2)));
  std::chrono::seconds time = std::chrono::sys_days(year / month / day).time_since_epoch();
  for (const int unit : {3600, 60, 1}) time += std::chrono::seconds(unit * take(2));
  return WallTimeFromMillis(1000 * time.count());
}

}  // namespace lakestream

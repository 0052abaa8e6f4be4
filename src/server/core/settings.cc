#include "server/core/settings.h"

#include <algorithm>
#include <cctype>
#include <charconv>

namespace lakestream::server {
namespace {

bool EqualIgnoringCase(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, [](unsigned char x, unsigned char y) { return std::tolower(x) == std::tolower(y); });
}

}  // namespace

Settings::Entry& Settings::Declare(const std::string& name, Type type, const std::string& default_value) {
  const auto given = given_.find(name);
  const bool is_given = given != given_.end();
  return entries_[name] = Entry{type, is_given ? given->second : default_value, default_value, is_given};
}

std::int64_t Settings::Int(const std::string& name, std::int64_t default_value, std::int64_t min, std::int64_t max) {
  const Entry& entry = Declare(name, Type::kInt, std::to_string(default_value));
  if (!entry.given) return default_value;
  const std::string_view text = entry.value;
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), value);
  if (error == std::errc() && end == text.end() && value >= min && value <= max) return value;
  Reject(name, "must be a whole number from " + std::to_string(min) + " to " + std::to_string(max));
  return default_value;
}

Duration Settings::Millis(const std::string& name, std::int64_t default_ms, std::int64_t min_ms) {
  constexpr std::int64_t kTenYearsMs = std::int64_t{3650} * 24 * 3600 * 1000;
  return std::chrono::milliseconds(Int(name, default_ms, min_ms, kTenYearsMs));
}

bool Settings::Bool(const std::string& name, bool default_value) {
  const Entry& entry = Declare(name, Type::kBool, default_value ? "true" : "false");
  if (EqualIgnoringCase(entry.value, "true")) return true;
  if (EqualIgnoringCase(entry.value, "false")) return false;
  Reject(name, "must be true or false");
  return default_value;
}

std::string Settings::Text(const std::string& name, const std::string& default_value) {
  return Declare(name, Type::kText, default_value).value;
}

std::string Settings::Choice(const std::string& name, const std::vector<std::string>& choices) {
  const Entry& entry = Declare(name, Type::kText, choices.front());
  std::string all;
  for (const std::string& choice : choices) {
    if (EqualIgnoringCase(entry.value, choice)) return choice;
    all += (all.empty() ? "" : ", ") + choice;
  }
  Reject(name, "must be one of: " + all);
  return choices.front();
}

void Settings::Reject(const std::string& name, const std::string& reason) {
  if (first_error_.ok()) first_error_ = InvalidArgument("the setting " + name + " " + reason);
}

Status Settings::Check() const {
  for (const auto& [name, value] : given_) {
    if (!entries_.contains(name)) {
      return InvalidArgument("unknown gateway setting; docs/configuration.md lists them").With("name", name);
    }
  }
  return first_error_;
}

}  // namespace lakestream::server

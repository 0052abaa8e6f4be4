#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/time.h"
#include "lakestream/status.h"

namespace lakestream::server {

/// The gateway's settings, under Kafka's broker property names where Kafka has them. Each service reads its own in its
/// constructor; Check then reports invalid values and unknown names. After that the object is read-only.
class Settings {
 public:
  enum class Type : std::uint8_t { kBool, kInt, kText };
  /// A setting that some service has read.
  struct Entry {
    Type type = Type::kText;
    std::string value;
    std::string default_value;
    bool given = false;
  };

  explicit Settings(std::map<std::string, std::string> given = {}) : given_(std::move(given)) {}

  /// Each returns the default in place of an invalid value.
  std::int64_t Int(const std::string& name, std::int64_t default_value, std::int64_t min, std::int64_t max);
  /// A setting in milliseconds, at most ten years.
  Duration Millis(const std::string& name, std::int64_t default_ms, std::int64_t min_ms = 0);
  bool Bool(const std::string& name, bool default_value);
  std::string Text(const std::string& name, const std::string& default_value = "");
  /// One of `choices`, in any letter case; returned as it is spelled there. The first is the default.
  std::string Choice(const std::string& name, const std::vector<std::string>& choices);
  /// Reports a value that its reader found invalid. `reason` starts with "must".
  void Reject(const std::string& name, const std::string& reason);

  /// Errors: invalid_argument.
  Status Check() const;
  const std::map<std::string, Entry>& entries() const { return entries_; }

 private:
  Entry& Declare(const std::string& name, Type type, const std::string& default_value);

  std::map<std::string, std::string> given_;
  std::map<std::string, Entry> entries_;
  Status first_error_;
};

}  // namespace lakestream::server

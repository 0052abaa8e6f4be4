#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "format/backup_pins.h"
#include "format/json.h"
#include "log/space/reserve.h"
#include "log/space/usage.h"

namespace lakestream {

JsonValue PinsJson(const std::vector<BackupPin>& pins);
/// One line, without its end.
std::string PinText(const BackupPin& pin);

/// Why a deployment takes the space that it does, and when that will shrink.
struct UsageReport {
  Usage usage;
  std::int64_t metadata_bytes = 0;  ///< 0 unless the metadata is in a local file
  Duration grace{};
  std::vector<Volume> volumes;
  Backlog backlog;

  JsonValue Json() const;
  std::string Text() const;
};

}  // namespace lakestream

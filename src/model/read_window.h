#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

// Chooses what one window of a read takes from its logs (docs/adr/0011). This decides the cost, never the entries.

namespace lakestream::model {

/// A reader whose next record is younger than this is not lagging.
inline constexpr std::int64_t kTailLagMs = 5000;
inline constexpr std::size_t kFewObjects = 8;

/// A section of a WAL object, or a compacted file.
struct WindowPart {
  std::uint32_t object = 0;      ///< numbered from 0; the members of a pack have the same number
  std::int64_t appended_ms = 0;  ///< 0 for a compacted file, which comes before all WAL objects
  std::int64_t bytes = 0;        ///< that the read wants
  std::int64_t pack_bytes = 0;   ///< of a member's pack, up to the end of the member
};

struct WindowLog {
  enum class Then : std::uint8_t { kUnknown, kEnd, kLimit };

  std::vector<WindowPart> parts;
  Then then = Then::kUnknown;  ///< what follows the parts; kLimit is the log's own limit in this read
  bool follows = false;        ///< the reader has no fixed end, so it cannot wait for older logs to finish
  /// Since a read first left it at this position with records to spare. Empty if none has.
  std::optional<std::int64_t> waited_ms = std::nullopt;
};

struct WindowLimits {
  std::int64_t bytes = 0;
  std::size_t objects = 64;
  std::size_t parts = 16'384;
  /// The packs of a window should stay cached for the readers of their other logs.
  std::int64_t pack_bytes = std::int64_t{32} << 20;
  bool serves_first = true;  ///< the first log with a part gets it, whatever its age
};

struct Window {
  std::vector<std::uint32_t> order;  ///< for each chosen part, its log; a log's parts are chosen from its first on
  std::vector<std::size_t> taken;    ///< for each log, the number of its chosen parts
};

/// Chooses at least one part if there is any. Logs that are served out of turn can double `objects` and `pack_bytes`.
Window PlanWindow(std::span<const WindowLog> logs, const WindowLimits& limits);

/// Whether the log's requests may use the places that lagging readers leave free.
bool IsTail(const WindowLog& log, std::int64_t now_ms);

}  // namespace lakestream::model

#include "server/core/admin_log.h"

#include <string>

#include "base/logging.h"
#include "server/core/request_context.h"

namespace lakestream::server {
namespace {

std::string CutForLog(std::string_view text) {
  constexpr std::size_t kMaxBytes = 2048;
  return std::string(text.substr(0, kMaxBytes)) + (text.size() > kMaxBytes ? "..." : "");
}

}  // namespace

void LogAdminChange(const RequestContext& context, const AdminChange& change, AdminDetails details) {
  const ClientSession& client = context.session();
  // A Status escapes the values.
  Status line = Internal("administrative change")
                    .With("action", change.action)
                    .With("resource", std::string(change.type) + ":" + CutForLog(change.name))
                    .With("principal", client.principal)
                    .With("host", client.host);
  for (const auto& [key, value] : details) line = line.With(key, CutForLog(value));
  if (change.in_doubt) line = line.With("outcome", "unknown");
  LogMessage(LogLevel::kInfo, line.message());
}

void LogOffsetResets(const RequestContext& context, std::string_view group, std::span<const OffsetReset> resets,
                     bool in_doubt) {
  constexpr std::size_t kPerLine = 50;
  while (!resets.empty()) {
    const std::string_view topic = resets.front().topic;
    std::string before;
    std::string after;
    std::size_t count = 0;
    for (; count < kPerLine && count < resets.size() && resets[count].topic == topic; ++count) {
      const std::string prefix = (count == 0 ? "" : ",") + std::to_string(resets[count].partition) + ":";
      before.append(prefix).append(std::to_string(resets[count].before));
      after.append(prefix).append(std::to_string(resets[count].after));
    }
    LogAdminChange(context, {"reset_offsets", "Group", group, in_doubt},
                   {{"topic", topic}, {"partitions", std::to_string(count)}, {"old", before}, {"new", after}});
    resets = resets.subspan(count);
  }
}

}  // namespace lakestream::server

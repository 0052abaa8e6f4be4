#include "mirror/remedies.h"

namespace lakestream::mirror {
namespace {

/// Of the characters of a topic's name, only the dot has a meaning in a pattern.
std::string OnlyTopic(const std::string& topic) {
  std::string pattern;
  for (const char c : topic) pattern += c == '.' ? "[.]" : std::string(1, c);
  return "--topics '" + pattern + "'";
}

}  // namespace

std::string KeepOrCopyAnew(const std::string& topic) {
  return "this may be the only copy of some records. On this deployment, \"lakestream mirror promote --force " +
         OnlyTopic(topic) + "\" keeps it and gives up what the topic has not yet copied; \"lakestream stream drop " +
         topic + "\" deletes the records and committed offsets of all its partitions, so that it is copied anew";
}

Status StopOf(const CopyState& state, const std::string& topic) {
  if (state.stop.empty()) return OkStatus();
  if (state.stop == CopyState::kFailed) return PreconditionFailed(state.reason + "; the next run tries again");
  if (state.stop != CopyState::kLost) return PreconditionFailed(state.reason + "; " + KeepOrCopyAnew(topic));
  return PreconditionFailed(state.reason + "; to give up what was missed, stop \"mirror run\", and run it with \"" +
                            OnlyTopic(topic) +
                            " --accept-loss\" until this topic has caught up, which also deletes its copied records "
                            "below the source's log start");
}

Status RefuseForGroups(const Status& cause) {
  if (cause.ok()) return cause;
  return Status(
      cause.code(),
      std::string(cause.message()) +
          "; nothing is promoted, so repeat this when the source can report its groups. If you add --force instead, "
          "all groups keep the offsets that were last copied, and one that has none may skip records");
}

}  // namespace lakestream::mirror

#include "server/groups/cached_topics.h"

#include <re2/re2.h>

namespace lakestream::server::groups {
namespace {

// Matching can cost this much per character, and it runs on the executor.
constexpr int kMaxRegexInstructions = 5000;

RE2::Options RegexOptions() {
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(std::int64_t{1} << 20U);
  options.set_never_capture(true);
  return options;
}

}  // namespace

std::optional<TopicInfo> CachedTopics::Find(const std::string& name) const {
  const TopicPtr topic = cache_.Find(name);
  if (!topic) return std::nullopt;
  return TopicInfo{topic->id, topic->partitions()};
}

std::vector<std::string> CachedTopics::Match(const std::string& regex) const {
  const RE2 pattern(regex, RegexOptions());
  std::vector<std::string> names;
  for (const TopicPtr& topic : cache_.List()) {
    if (request_.Allowed(AclOperation::kDescribe, ResourceType::kTopic, topic->name) &&
        RE2::FullMatch(topic->name, pattern)) {
      names.push_back(topic->name);
    }
  }
  return names;
}

std::optional<std::string> RegexError(const std::string& regex) {
  const RE2 pattern(regex, RegexOptions());
  if (!pattern.ok()) return pattern.error();
  if (pattern.ProgramSize() > kMaxRegexInstructions) return "it is too complex";
  return std::nullopt;
}

}  // namespace lakestream::server::groups

#include "server/groups/cached_topics.h"

#include <re2/re2.h>

#include <algorithm>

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
  const Result<TopicPtr> topic = cache_.Lookup(name);
  if (topic.ok()) return *topic ? std::optional(TopicInfo{(*topic)->id, (*topic)->partitions()}) : std::nullopt;
  for (const UnreadableTopic& unreadable : cache_.ListUnreadable()) {
    if (unreadable.name == name) return TopicInfo{unreadable.id, TopicInfo::kUnreadable};
  }
  return std::nullopt;
}

std::vector<std::string> CachedTopics::Match(const std::string& regex) const {
  const RE2 pattern(regex, RegexOptions());
  std::vector<std::string> names;
  const auto consider = [&](const std::string& name) {
    if (request_.Allowed(AclOperation::kDescribe, ResourceType::kTopic, name) && RE2::FullMatch(name, pattern)) {
      names.push_back(name);
    }
  };
  for (const UnreadableTopic& topic : cache_.ListUnreadable()) consider(topic.name);
  for (const TopicPtr& topic : cache_.List()) consider(topic->name);
  std::ranges::sort(names);
  return names;
}

std::optional<std::string> RegexError(const std::string& regex) {
  const RE2 pattern(regex, RegexOptions());
  if (!pattern.ok()) return pattern.error();
  if (pattern.ProgramSize() > kMaxRegexInstructions) return "it is too complex";
  return std::nullopt;
}

}  // namespace lakestream::server::groups

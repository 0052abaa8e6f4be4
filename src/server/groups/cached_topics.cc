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

// Kafka's RE2/J also reads a named group as (?<name>...), for which this RE2 knows only (?P<name>...).
std::string WithRe2Groups(std::string_view regex) {
  std::string out;
  bool in_class = false;
  while (!regex.empty()) {
    std::size_t length = 1;
    if (regex.starts_with("\\Q")) {
      length = std::min(regex.find("\\E"), regex.size());
    } else if (regex.front() == '\\') {
      length = 2;
    } else if (in_class) {
      if (regex.starts_with("[:") && regex.find(":]") != std::string_view::npos) length = regex.find(":]") + 2;
      in_class = regex.front() != ']';
    } else if (regex.front() == '[') {
      in_class = true;
      length = regex.starts_with("[^") ? 3 : 2;  // the first member may be a bracket
      if (length <= regex.size() && regex[length - 1] != ']') --length;
    } else if (regex.starts_with("(?<")) {
      out += "(?P";
      regex.remove_prefix(2);
    }
    out += regex.substr(0, length);
    regex.remove_prefix(std::min(length, regex.size()));
  }
  return out;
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
  const RE2 pattern(WithRe2Groups(regex), RegexOptions());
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

std::function<bool(const std::string&)> RegexMatcher(const std::string& regex) {
  return [pattern = std::make_shared<const RE2>(WithRe2Groups(regex), RegexOptions())](const std::string& name) {
    return RE2::FullMatch(name, *pattern);
  };
}

std::optional<std::string> RegexError(const std::string& regex) {
  const RE2 pattern(WithRe2Groups(regex), RegexOptions());
  if (!pattern.ok()) return pattern.error();
  if (pattern.ProgramSize() > kMaxRegexInstructions) return "it is too complex";
  return std::nullopt;
}

}  // namespace lakestream::server::groups

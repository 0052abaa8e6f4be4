#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/core/request_context.h"
#include "server/group_state/step.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server::groups {

/// The topic cache as the client of one request sees it.
class CachedTopics final : public TopicLookup {
 public:
  CachedTopics(const TopicCache& cache, const RequestContext& request) : cache_(cache), request_(request) {}

  std::optional<TopicInfo> Find(const std::string& name) const override;
  std::vector<std::string> Match(const std::string& regex) const override;
  std::uint64_t generation() const override { return cache_.generation(); }

 private:
  const TopicCache& cache_;
  const RequestContext& request_;
};

/// Why the regular expression (RE2 syntax) is invalid or too large, if it is.
std::optional<std::string> RegexError(const std::string& regex);
/// Tests whether a whole name matches.
std::function<bool(const std::string&)> RegexMatcher(const std::string& regex);

}  // namespace lakestream::server::groups

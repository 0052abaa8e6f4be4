#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace lakestream::server {

/// The established connections of each user, to decide who gives way at the limit. Thread safety: none.
class ConnectionShares {
 public:
  void Add(const std::string& user, std::uint64_t id) { size_ += by_user_[user].insert(id).second ? 1 : 0; }
  void Remove(const std::string& user, std::uint64_t id) {
    const auto found = by_user_.find(user);
    if (found == by_user_.end()) return;
    size_ -= static_cast<std::int64_t>(found->second.erase(id));
    if (found->second.empty()) by_user_.erase(found);
  }
  std::int64_t size() const { return size_; }

  /// The newest connection of the user with the most, unless that user would then have fewer than `newcomer`.
  std::optional<std::uint64_t> GivesWayTo(const std::string& newcomer) const {
    const auto most = std::ranges::max_element(by_user_, {}, [](const auto& user) { return user.second.size(); });
    const auto own = by_user_.find(newcomer);
    const std::size_t wanted = 1 + (own == by_user_.end() ? 0 : own->second.size());
    if (most == by_user_.end() || most->second.size() <= wanted) return std::nullopt;
    return *most->second.rbegin();
  }

 private:
  std::map<std::string, std::set<std::uint64_t>> by_user_;
  std::int64_t size_ = 0;
};

}  // namespace lakestream::server

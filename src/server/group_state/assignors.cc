#include "server/group_state/assignors.h"

#include <algorithm>
#include <functional>
#include <map>
#include <numeric>
#include <optional>
#include <queue>
#include <set>
#include <utility>

namespace lakestream::server::groups {
namespace {

std::vector<std::vector<std::size_t>> SubscribersByTopic(std::size_t topics,
                                                         const std::vector<AssignorMember>& members) {
  std::vector<std::vector<std::size_t>> subscribers(topics);
  for (std::size_t member = 0; member < members.size(); ++member) {
    for (const std::size_t topic : members[member].topics) subscribers[topic].push_back(member);
  }
  return subscribers;
}

class UniformAssignment {
 public:
  UniformAssignment(const std::vector<TopicInfo>& topics, const std::vector<AssignorMember>& members)
      : topics_(topics), members_(members), held_(members.size()), load_(members.size()) {
    taken_.reserve(topics.size());
    for (const TopicInfo& topic : topics) taken_.emplace_back(static_cast<std::size_t>(topic.partitions));
  }

  std::vector<PartitionList> Build() {
    KeepCurrent();
    PlaceUnassigned();
    while (Balance()) {
    }
    std::vector<PartitionList> result(members_.size());
    for (std::size_t member = 0; member < members_.size(); ++member) {
      for (const auto& [topic, partitions] : held_[member]) {
        for (const std::int32_t partition : partitions) result[member].push_back({topics_[topic].id, partition});
      }
      std::ranges::sort(result[member]);
    }
    return result;
  }

 private:
  using Load = std::pair<std::size_t, std::size_t>;  // partitions, member

  bool Subscribes(std::size_t member, std::size_t topic) const {
    return std::ranges::binary_search(members_[member].topics, topic);
  }

  void Give(std::size_t member, std::size_t topic, std::int32_t partition) {
    held_[member][topic].push_back(partition);
    taken_[topic][static_cast<std::size_t>(partition)] = true;
    ++load_[member];
  }

  void KeepCurrent() {
    std::map<Uuid, std::size_t> index;
    for (std::size_t topic = 0; topic < topics_.size(); ++topic) index[topics_[topic].id] = topic;
    for (std::size_t member = 0; member < members_.size(); ++member) {
      for (const TopicPartition& current : members_[member].current) {
        const auto it = index.find(current.topic);
        if (it == index.end() || !Subscribes(member, it->second)) continue;
        const auto partition = static_cast<std::size_t>(current.partition);
        const std::vector<bool>& taken = taken_[it->second];
        if (partition < taken.size() && !taken[partition]) Give(member, it->second, current.partition);
      }
    }
  }

  // Topics with the fewest subscribers go first, since they leave the least choice.
  void PlaceUnassigned() {
    const auto subscribers = SubscribersByTopic(topics_.size(), members_);
    std::vector<std::size_t> order(topics_.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::sort(order, {}, [&](std::size_t topic) { return std::pair(subscribers[topic].size(), topic); });
    for (const std::size_t topic : order) {
      std::priority_queue<Load, std::vector<Load>, std::greater<>> lightest;
      for (std::int32_t partition = 0; partition < topics_[topic].partitions; ++partition) {
        if (taken_[topic][static_cast<std::size_t>(partition)] || subscribers[topic].empty()) continue;
        if (lightest.empty()) {
          for (const std::size_t member : subscribers[topic]) lightest.emplace(load_[member], member);
        }
        const std::size_t member = lightest.top().second;
        lightest.pop();
        Give(member, topic, partition);
        lightest.emplace(load_[member], member);
      }
    }
  }

  // The topic that `from` has most of compared with `to`, so that each topic is spread out as well.
  std::optional<std::size_t> TopicToMove(std::size_t from, std::size_t to) const {
    std::optional<std::size_t> best;
    std::ptrdiff_t best_excess = 0;
    for (const auto& [topic, partitions] : held_[from]) {
      if (partitions.empty() || !Subscribes(to, topic)) continue;
      const auto other = held_[to].find(topic);
      const std::ptrdiff_t excess = std::ssize(partitions) - (other == held_[to].end() ? 0 : std::ssize(other->second));
      if (best && excess <= best_excess) continue;
      best = topic;
      best_excess = excess;
    }
    return best;
  }

  // Moves partitions from the heaviest members to the lightest that can take them, and returns whether any moved. Each
  // move lowers the sum of the squared loads, so repeating this ends.
  bool Balance() {
    std::set<Load> all;
    for (std::size_t member = 0; member < members_.size(); ++member) all.emplace(load_[member], member);
    std::set<Load> donors = all;
    bool moved = false;
    while (!donors.empty()) {
      const std::size_t from = donors.extract(std::prev(donors.end())).value().second;
      for (auto it = all.begin(); it != all.end() && it->first + 2 <= load_[from]; ++it) {
        const std::size_t to = it->second;
        const std::optional<std::size_t> topic = TopicToMove(from, to);
        if (!topic) continue;
        for (const std::size_t member : {from, to}) {
          all.erase({load_[member], member});
          donors.erase({load_[member], member});
        }
        Give(to, *topic, held_[from][*topic].back());
        held_[from][*topic].pop_back();
        --load_[from];
        for (const std::size_t member : {from, to}) {
          all.emplace(load_[member], member);
          donors.emplace(load_[member], member);
        }
        moved = true;
        break;
      }
    }
    return moved;
  }

  const std::vector<TopicInfo>& topics_;
  const std::vector<AssignorMember>& members_;
  std::vector<std::map<std::size_t, std::vector<std::int32_t>>> held_;  // by member, then topic
  std::vector<std::size_t> load_;
  std::vector<std::vector<bool>> taken_;  // by topic, then partition
};

}  // namespace

std::vector<PartitionList> AssignUniform(const std::vector<TopicInfo>& topics,
                                         const std::vector<AssignorMember>& members) {
  return UniformAssignment(topics, members).Build();
}

std::vector<PartitionList> AssignRange(const std::vector<TopicInfo>& topics,
                                       const std::vector<AssignorMember>& members) {
  std::vector<PartitionList> result(members.size());
  const auto subscribers = SubscribersByTopic(topics.size(), members);
  for (std::size_t topic = 0; topic < topics.size(); ++topic) {
    const auto count = static_cast<std::int32_t>(subscribers[topic].size());
    const std::int32_t partitions = topics[topic].partitions;
    std::int32_t next = 0;
    for (std::int32_t i = 0; i < count; ++i) {
      PartitionList& out = result[subscribers[topic][static_cast<std::size_t>(i)]];
      const std::int32_t end = next + (partitions / count) + (i < partitions % count ? 1 : 0);
      for (; next < end; ++next) out.push_back({topics[topic].id, next});
    }
  }
  for (PartitionList& partitions : result) std::ranges::sort(partitions);
  return result;
}

}  // namespace lakestream::server::groups

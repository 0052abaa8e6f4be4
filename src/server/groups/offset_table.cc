#include "server/groups/offset_table.h"

namespace lakestream::server::groups {

const CommittedOffset* OffsetTable::Find(const TopicPartition& partition) const {
  const auto it = page_of_.find(partition);
  return it == page_of_.end() ? nullptr : &pages_.at(it->second).at(partition);
}

void OffsetTable::Put(const TopicPartition& partition, CommittedOffset offset) {
  const auto [it, added] = page_of_.try_emplace(partition, 0);
  if (added) {
    while (pages_[it->second].size() >= kPageSize) ++it->second;
  }
  pages_[it->second][partition] = std::move(offset);
  MarkDirty(it->second);
  changed_.push_back(partition);
}

void OffsetTable::Erase(const TopicPartition& partition) {
  const auto it = page_of_.find(partition);
  if (it == page_of_.end()) return;
  pages_[it->second].erase(partition);
  MarkDirty(it->second);
  changed_.push_back(partition);
  page_of_.erase(it);
}

void OffsetTable::EraseIf(const std::function<bool(const TopicPartition&, const CommittedOffset&)>& predicate) {
  std::vector<TopicPartition> matches;
  ForEach([&](const TopicPartition& partition, const CommittedOffset& offset) {
    if (predicate(partition, offset)) matches.push_back(partition);
  });
  for (const TopicPartition& partition : matches) Erase(partition);
}

void OffsetTable::Clear() {
  for (const auto& [partition, number] : page_of_) changed_.push_back(partition);
  page_of_.clear();
  for (auto& [number, page] : pages_) {
    page.clear();
    MarkDirty(number);
  }
}

void OffsetTable::ForEach(const std::function<void(const TopicPartition&, const CommittedOffset&)>& visit) const {
  for (const auto& [partition, number] : page_of_) visit(partition, pages_.at(number).at(partition));
}

void OffsetTable::Restore(std::int32_t number, OffsetPage page) {
  for (const auto& [partition, offset] : page) {
    Erase(partition);
    page_of_[partition] = number;
  }
  pages_[number] = std::move(page);
  restored_.insert(number);
}

void OffsetTable::MarkDirty(std::int32_t number) {
  dirty_.insert(number);
  restored_.erase(number);
}

}  // namespace lakestream::server::groups

#include "server/group_state/group_memory.h"

#include <algorithm>
#include <utility>

namespace lakestream::server::groups {
namespace {

constexpr std::size_t kMaxGroupResponseBytes = std::size_t{100} << 20U;

}  // namespace

GroupMemory::GroupMemory(Limits& limits, std::size_t max_bytes, std::size_t max_groups)
    : memory_limit_(limits.Add("group_memory", "group.memory.bytes")),
      count_limit_(limits.Add("group_count", "group.max.active")),
      group_limit_(limits.Add("group_size", "group.memory.bytes")),
      response_limit_(limits.Add("group_response", nullptr)),
      evictions_(limits.Add("group_eviction", "group.memory.bytes or group.max.active")),
      max_bytes_(max_bytes),
      max_groups_(max_groups) {}

GroupMemory::Charge::Charge(GroupMemory& memory, const std::string& user, Kind kind) : memory_(memory), kind_(kind) {
  const MutexLock lock(memory_.mutex_);
  memory_.Attach(*this, user);
}

void GroupMemory::Charge::SetLoading(bool loading) {
  const MutexLock lock(memory_.mutex_);
  loading_ = loading;
}

void GroupMemory::Charge::Release() {
  const MutexLock lock(memory_.mutex_);
  if (!released_) memory_.Detach(*this);
  released_ = true;
}

void GroupMemory::Attach(Charge& charge, const std::string& user) {
  charge.account_ = accounts_.try_emplace(user).first;
  Account& account = charge.account_->second;
  ++account.charges;
  account.bytes += charge.bytes_;
  bytes_ += charge.bytes_;
  account.groups += charge.counted_ ? 1 : 0;
  groups_ += charge.counted_ ? 1 : 0;
}

void GroupMemory::Detach(Charge& charge) {
  Enlist(charge, nullptr);
  Account& account = charge.account_->second;
  account.bytes -= charge.bytes_;
  bytes_ -= charge.bytes_;
  account.groups -= charge.counted_ ? 1 : 0;
  groups_ -= charge.counted_ ? 1 : 0;
  if (--account.charges == 0) accounts_.erase(charge.account_);
}

void GroupMemory::Resize(Charge& charge, std::size_t bytes) {
  Account& account = charge.account_->second;
  account.bytes = account.bytes - charge.bytes_ + bytes;
  bytes_ = bytes_ - charge.bytes_ + bytes;
  charge.bytes_ = bytes;
}

void GroupMemory::Enlist(Charge& charge, std::list<Charge*>* list) {
  if (charge.list_ != nullptr) charge.list_->erase(charge.place_);
  charge.list_ = list;
  if (list != nullptr) charge.place_ = list->insert(list->end(), &charge);
}

bool GroupMemory::LacksPlace(const Charge& charge) const {
  return charge.kind_ == Charge::Kind::kGroup && !charge.counted_ && groups_ >= max_groups_;
}

GroupMemory::Verdict GroupMemory::TryAdd(Charge& charge, std::size_t bytes) {
  const MutexLock lock(mutex_);
  if (charge.released_) return Verdict::kFull;
  const bool group = charge.kind_ == Charge::Kind::kGroup;
  const std::size_t largest = group ? max_bytes_ / 2 : std::min(kMaxGroupResponseBytes, shared_bytes());
  if (!charge.loading_ && charge.bytes_ + bytes > largest) return Verdict::kTooLarge;
  Account& account = charge.account_->second;
  std::size_t ceiling = group ? shared_bytes() : max_bytes_ - (max_bytes_ / 16);
  if (account.bytes + bytes <= max_bytes_ / 64) ceiling = max_bytes_;
  if (bytes_ + bytes > ceiling || LacksPlace(charge)) return Verdict::kFull;
  if (group && !std::exchange(charge.counted_, true)) {
    ++account.groups;
    ++groups_;
  }
  Resize(charge, charge.bytes_ + bytes);
  return Verdict::kAdded;
}

GroupMemory::Verdict GroupMemory::Add(Charge& charge, std::ptrdiff_t bytes) {
  if (bytes < 0) {
    const MutexLock lock(mutex_);
    if (!charge.released_) Resize(charge, charge.bytes_ - static_cast<std::size_t>(-bytes));
    return Verdict::kAdded;
  }
  const auto size = static_cast<std::size_t>(bytes);
  Verdict verdict = TryAdd(charge, size);
  // Another request can take the room that this one has made.
  for (int attempt = 0; attempt < 3 && verdict == Verdict::kFull; ++attempt) {
    MakeRoom(charge, size);
    verdict = TryAdd(charge, size);
  }
  if (verdict != Verdict::kAdded) Report(charge, verdict);
  return verdict;
}

void GroupMemory::Report(const Charge& charge, Verdict verdict) {
  MutexLock lock(mutex_);
  if (charge.released_) return;
  const std::string user = charge.account_->first;
  Limit& full = LacksPlace(charge) ? count_limit_ : memory_limit_;
  Limit& too_large = charge.kind_ == Charge::Kind::kGroup ? group_limit_ : response_limit_;
  lock.unlock();
  (verdict == Verdict::kFull ? full : too_large).Reached(user);
}

void GroupMemory::Update(Charge& charge, std::size_t bytes, bool idle) {
  const MutexLock lock(mutex_);
  if (charge.released_) return;
  Resize(charge, bytes);
  auto& [user, account] = *charge.account_;
  if (!charge.evicted_) Enlist(charge, idle || user.empty() ? &account.idle : &account.active);
}

void GroupMemory::Transfer(Charge& charge, const std::string& user) {
  const MutexLock lock(mutex_);
  if (charge.released_ || charge.account_->first == user) return;
  const bool listed = charge.list_ != nullptr;
  Detach(charge);
  Attach(charge, user);
  if (listed) Enlist(charge, &charge.account_->second.active);
}

GroupMemory::Charge* GroupMemory::ChooseVictim(const Charge* requester, std::size_t bytes, bool by_count) {
  const auto oldest = [requester](const std::list<Charge*>& list) -> Charge* {
    const auto it = std::ranges::find_if(list, [requester](const Charge* charge) { return charge != requester; });
    return it == list.end() ? nullptr : *it;
  };
  const auto weight = [by_count](const Account& account) { return by_count ? account.groups : account.bytes; };
  const Account* const own = requester != nullptr ? &requester->account_->second : nullptr;
  const Account* largest = nullptr;
  std::size_t most = own != nullptr ? weight(*own) + (by_count ? 1 : bytes) : 0;
  for (const auto& [user, account] : accounts_) {
    if (user.empty() && oldest(account.idle) != nullptr) return oldest(account.idle);
    if (weight(account) <= most || (account.idle.empty() && account.active.empty())) continue;
    largest = &account;
    most = weight(account);
  }
  Charge* victim = largest != nullptr ? oldest(largest->idle) : nullptr;
  if (victim == nullptr && own != nullptr) victim = oldest(own->idle);
  if (victim == nullptr && largest != nullptr) victim = oldest(largest->active);
  return victim;
}

void GroupMemory::Evict(const Charge* requester, std::size_t bytes) {
  // A group that is being written is released only afterward, so progress is counted here.
  MutexLock lock(mutex_);
  std::size_t excess = std::max(bytes_ + bytes, shared_bytes()) - shared_bytes();
  while (requester == nullptr || !requester->released_) {
    const bool by_count = requester != nullptr && LacksPlace(*requester);
    Charge* const victim = by_count || excess > 0 ? ChooseVictim(requester, bytes, by_count) : nullptr;
    if (victim == nullptr) return;
    excess -= std::min(excess, victim->bytes_);
    victim->evicted_ = true;
    Enlist(*victim, nullptr);
    const std::function<void()> evict = victim->evict_;
    const std::string user = victim->account_->first;
    lock.unlock();
    evict();
    evictions_.Reached(user);
    lock.lock();
  }
}

void GroupMemory::MakeRoom(const Charge& charge, std::size_t bytes) {
  {
    // Scans that evicted each other's groups would restart their timers for ever.
    const MutexLock lock(mutex_);
    if (charge.released_ || charge.account_->first.empty()) return;
  }
  Evict(&charge, bytes);
}

void GroupMemory::Trim() {
  if (bytes() > max_bytes_) Evict(nullptr, 0);
}

std::size_t GroupMemory::bytes() const {
  const MutexLock lock(mutex_);
  return bytes_;
}

std::size_t GroupMemory::groups() const {
  const MutexLock lock(mutex_);
  return groups_;
}

}  // namespace lakestream::server::groups

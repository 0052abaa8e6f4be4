#include "log/gc/object_lister.h"

#include <algorithm>
#include <chrono>

#include "base/try.h"
#include "log/writer/wal_name.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr int kKeysPerList = 1000;
/// Each page of a directory reads the whole directory.
constexpr int kFilesPerList = 10'000;
/// An hour at 10 PUTs a second is 36 pages.
constexpr std::size_t kMaxBufferedPages = 40;
constexpr std::size_t kHourPrefixSize = sizeof("yyyy/MM/dd/HH") - 1;

std::string HourPrefix(WallTime time) { return WalObjectName(time, "", false).substr(0, kHourPrefixSize); }

std::optional<WallTime> HourOf(const std::string& key) {
  if (!IsWalObjectName(key) && !IsPackName(key)) return std::nullopt;
  const auto number = [&key](std::size_t at, std::size_t digits) { return std::stoi(key.substr(at, digits)); };
  if (number(0, 4) < 1970 || number(0, 4) > 2200) return std::nullopt;
  const std::chrono::year_month_day day = std::chrono::year(number(0, 4)) / number(5, 2) / number(8, 2);
  if (!day.ok() || number(11, 2) > 23) return std::nullopt;
  return WallTime(std::chrono::sys_days(day).time_since_epoch() + std::chrono::hours(number(11, 2)));
}

}  // namespace

Task<Status> ObjectLister::Fill(Range* range) {
  while (range->state == Range::State::kMore && range->pages.size() < kMaxBufferedPages) {
    LS_CO_ASSIGN(ListPage page, co_await store_.List(context_, "", range->after, kKeysPerList));
    const auto beyond = [range](const ObjectInfo& info) { return info.key > range->until; };
    if (std::erase_if(page.objects, beyond) > 0 || (page.next && *page.next >= range->until)) {
      range->state = Range::State::kReachedUntil;
    } else if (page.next) {
      range->after = *std::move(page.next);
    } else {
      range->state = Range::State::kEndOfListing;
    }
    range->pages.push_back(std::move(page.objects));
  }
  co_return OkStatus();
}

Task<Status> ObjectLister::ListHours(WallTime first_hour) {
  std::vector<Task<Status>> fills;
  for (int i = 1; i <= hours_at_once_; ++i) {
    std::string until = HourPrefix(first_hour + std::chrono::hours(i));
    if (until <= *cursor_) continue;
    Range& range = ranges_.emplace_back();
    range.after = std::exchange(*cursor_, until);
    range.until = std::move(until);
    fills.push_back(Fill(&range));
  }
  const std::vector<Status> filled = co_await WhenAll(runtime_, std::move(fills));
  for (const Status& status : filled) LS_CO_TRY(status);
  co_return OkStatus();
}

Task<Result<std::vector<ObjectInfo>>> ObjectLister::NextAlone() {
  const int limit = store_.capabilities().keys_are_paths ? kFilesPerList : kKeysPerList;
  LS_CO_ASSIGN(ListPage page, co_await store_.List(context_, "", *cursor_, limit));
  cursor_ = std::move(page.next);
  if (cursor_ && hours_at_once_ > 1 && !page.objects.empty()) {
    // A page that spans several hours means that a request for each hour would mostly be wasted.
    const std::optional<WallTime> hour = HourOf(page.objects.back().key);
    if (hour && hour == HourOf(page.objects.front().key)) LS_CO_TRY(co_await ListHours(*hour));
  }
  co_return std::move(page.objects);
}

Task<Result<std::optional<std::vector<ObjectInfo>>>> ObjectLister::Next() {
  std::optional<std::vector<ObjectInfo>> page;
  while (!ranges_.empty() && !page) {
    Range& range = ranges_.front();
    if (!range.pages.empty()) {
      page = std::move(range.pages.front());
      range.pages.pop_front();
    } else if (range.state == Range::State::kMore) {
      LS_CO_TRY(co_await Fill(&range));
    } else if (range.state == Range::State::kReachedUntil) {
      ranges_.pop_front();
    } else {
      ranges_.clear();
      cursor_.reset();
    }
  }
  if (!page && cursor_) {
    LS_CO_ASSIGN(page, co_await NextAlone());
  }
  co_return page;
}

}  // namespace lakestream

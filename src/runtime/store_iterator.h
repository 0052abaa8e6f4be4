#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "lakestream/task.h"
#include "runtime/clock.h"
#include "runtime/op_context.h"

namespace lakestream {

inline constexpr int kDefaultPageItems = 1000;

/// Iterates over what a store returns in pages: see meta/iterators.h and objstore/iterator.h. It holds one page, and
/// requests the next only when that is needed. After an error, the next call requests the same page again.
/// Thread safety: none.
template <class T>
class StoreIterator {
 public:
  struct Page {
    std::vector<T> items;
    std::optional<std::string> next;  ///< the cursor of the next page; none after the last
  };
  using Source = std::function<Task<Result<Page>>(OpContext context, std::string cursor)>;

  StoreIterator(OpContext context, Source source, std::string cursor = std::string())
      : context_(std::move(context)), source_(std::move(source)), page_{{}, std::move(cursor)} {}

  /// Gives each request a deadline of its own, within that of the context.
  StoreIterator WithPageTimeout(const Clock& clock, Duration timeout) && {
    clock_ = &clock;
    timeout_ = timeout;
    return std::move(*this);
  }
  /// For an iterator that outlives the operation that created it.
  void set_context(OpContext context) { context_ = std::move(context); }

  /// False does not promise another item, since the remaining pages may be empty.
  bool done() const { return !buffered() && !page_.next; }
  /// For callers that work on a whole page at once. It may be empty before the end.
  Task<Result<std::vector<T>>> NextPage();
  /// All remaining items.
  Task<Result<std::vector<T>>> Collect();

  // The steps of LS_CO_FOR_EACH.
  bool buffered() const { return taken_ < page_.items.size(); }
  /// Requests a page, unless an item is buffered or the end has been reached.
  Task<Status> Fill();
  /// Requires: buffered().
  T& Take() { return page_.items[taken_++]; }

 private:
  OpContext context_;
  Source source_;
  const Clock* clock_ = nullptr;
  Duration timeout_ = Duration::zero();
  Page page_;
  std::size_t taken_ = 0;
};

/// For a Source: converts a store's own type of page, which has the members `items` and `next`.
template <class StorePage, class T>
Task<Result<typename StoreIterator<T>::Page>> AsIteratorPage(Task<Result<StorePage>> request,
                                                             std::vector<T> StorePage::* items) {
  LS_CO_ASSIGN(StorePage found, co_await request);
  typename StoreIterator<T>::Page page{std::move(found.*items), std::move(found.next)};
  co_return page;
}

// Not inline, so that `extern template` keeps callers from compiling them.

template <class T>
Task<Status> StoreIterator<T>::Fill() {
  if (buffered() || !page_.next) co_return OkStatus();
  page_.items.clear();
  taken_ = 0;
  const OpContext call = clock_ == nullptr ? context_ : context_.WithDeadline(clock_->Monotonic() + timeout_);
  LS_CO_ASSIGN(page_, co_await source_(call, *page_.next));
  co_return OkStatus();
}

template <class T>
Task<Result<std::vector<T>>> StoreIterator<T>::NextPage() {
  std::vector<T> items;
  LS_CO_TRY(co_await Fill());
  while (buffered()) items.push_back(std::move(Take()));
  co_return items;
}

template <class T>
Task<Result<std::vector<T>>> StoreIterator<T>::Collect() {
  std::vector<T> items;
  while (!done()) {
    LS_CO_TRY(co_await Fill());
    while (buffered()) items.push_back(std::move(Take()));
  }
  co_return items;
}

}  // namespace lakestream

/// A range-based `for` over a StoreIterator, which returns the store's error from this coroutine:
///
///     LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, context, range)) { ... }
///
/// The body may await, break, continue and move from the item. The loop awaits once per page, not per item.
#define LS_CO_FOR_EACH(item, ...) LS_CO_FOR_EACH_IMPL(LS_TRY_CONCAT(ls_iterator_, __LINE__), item, __VA_ARGS__)

#define LS_CO_FOR_EACH_IMPL(iterator, item, ...)         \
  for (auto iterator = (__VA_ARGS__); !iterator.done();) \
    if (!iterator.buffered()) {                          \
      LS_CO_TRY(co_await iterator.Fill());               \
    } else if (item = iterator.Take(); true)

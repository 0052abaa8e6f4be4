#include "log/reader/hidden_pages.h"

#include <algorithm>

#include "base/try.h"

namespace lakestream {
namespace {

// 16 MiB, or a page of the usual size for each of 2,000 partitions.
constexpr std::size_t kMaxCachedSerials = std::size_t{1} << 20U;

}  // namespace

HiddenPages::PagePtr HiddenPages::FindCached(LogId log, std::int64_t serial) {
  const MutexLock lock(mutex_);
  const auto at = pages_.upper_bound({log, serial});
  if (at == pages_.end() || at->first.first != log || at->second.page->first > serial) return nullptr;
  at->second.used = ++uses_;
  return at->second.page;
}

void HiddenPages::Keep(LogId log, PagePtr page) {
  const MutexLock lock(mutex_);
  if (!pages_.try_emplace({log, page->last}, Cached{page, ++uses_}).second) return;
  for (serials_ += page->hidden.size(); serials_ > kMaxCachedSerials;) {
    const auto oldest = std::ranges::min_element(pages_, {}, [](const auto& item) { return item.second.used; });
    serials_ -= oldest->second.page->hidden.size();
    pages_.erase(oldest);
  }
}

Task<Result<HiddenPages::PagePtr>> HiddenPages::Find(OpContext context, LogId log, std::int64_t serial) {
  if (PagePtr cached = FindCached(log, serial)) co_return cached;
  const Partition partition = Partition::OfLog(log);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta_.Floor(context, partition, HiddenPageKey(log, serial)));
  if (stored && IsHiddenPageKeyOf(stored->key, log)) {
    LS_CO_ASSIGN(HiddenPage decoded, DecodeHiddenPage(stored->value.span(), stored->key));
    if (decoded.first <= serial && serial < decoded.last) {
      PagePtr page = std::make_shared<const HiddenPage>(std::move(decoded));
      Keep(log, page);
      co_return page;
    }
  }
  LS_CO_ASSIGN(const ReadAnswer current, co_await meta_.Get(context, partition, LedgerKey(log)));
  if (current) {
    LS_CO_ASSIGN(const Ledger ledger, DecodeLedger(current->value.span(), current->key));
    if (ledger.floor <= serial) co_return Corrupt("a page of aborted transactions is missing").With("log", log.value());
  }
  co_return Unavailable("the log was trimmed during the read; try again").With("log", log.value());
}

}  // namespace lakestream

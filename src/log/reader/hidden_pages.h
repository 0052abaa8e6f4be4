#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "format/ledger.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// Reads and caches the pages of ledgers, which never change. Thread safety: any thread.
class HiddenPages {
 public:
  using PagePtr = std::shared_ptr<const HiddenPage>;

  explicit HiddenPages(MetadataStore& meta) : meta_(meta) {}

  /// The page of a serial that a ledger has shown as paged. Errors: unavailable if the page has been deleted since,
  /// with the batches that it describes; corrupt; the store's.
  Task<Result<PagePtr>> Find(OpContext context, LogId log, std::int64_t serial);

 private:
  struct Cached {
    PagePtr page;
    std::uint64_t used = 0;
  };

  PagePtr FindCached(LogId log, std::int64_t serial);
  void Keep(LogId log, PagePtr page);

  MetadataStore& meta_;
  Mutex mutex_;
  std::map<std::pair<LogId, std::int64_t>, Cached> pages_ LS_GUARDED_BY(mutex_);  ///< by log and HiddenPage::last
  std::size_t serials_ LS_GUARDED_BY(mutex_) = 0;
  std::uint64_t uses_ LS_GUARDED_BY(mutex_) = 0;
};

}  // namespace lakestream

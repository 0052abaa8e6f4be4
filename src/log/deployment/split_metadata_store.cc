#include "log/deployment/split_metadata_store.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/try.h"
#include "format/metadata_record.h"

namespace lakestream {
namespace {

constexpr std::array<std::string_view, 4> kCatalogPrefixes = {"/admin/streams/", "/streams/", "/compact/",
                                                              kCatalogOwnerKey};

bool IsCatalogKey(std::string_view key) {
  return std::ranges::any_of(kCatalogPrefixes, [key](std::string_view prefix) { return key.starts_with(prefix); });
}

/// True for a prefix such as "/", which keys of both stores have.
bool SpansBothStores(std::string_view prefix) {
  return !IsCatalogKey(prefix) &&
         std::ranges::any_of(kCatalogPrefixes, [prefix](std::string_view key) { return key.starts_with(prefix); });
}

void KeepOwnKeys(KeyPage& page, bool catalog) {
  std::erase_if(page.keys, [catalog](const std::string& key) { return IsCatalogKey(key) != catalog; });
}

void KeepOwnKeys(ScanPage& page, bool catalog) {
  std::erase_if(page.records, [catalog](const MetadataRecord& record) { return IsCatalogKey(record.key) != catalog; });
}

template <class Page>
using RangeCall = Task<Result<Page>> (MetadataStore::*)(OpContext, KeyRange, std::string, int);

/// Pages through the index store and then the catalog store. The cursor's first character says which is next.
template <class Page>
Task<Result<Page>> PageOfBoth(MetadataStore* index, MetadataStore* catalog, RangeCall<Page> call, OpContext context,
                              KeyRange range, std::string cursor, int limit) {
  const bool in_catalog = cursor.starts_with('c');
  cursor.erase(0, 1);
  MetadataStore* const store = in_catalog ? catalog : index;
  Task<Result<Page>> next = (store->*call)(std::move(context), std::move(range), std::move(cursor), limit);
  LS_CO_ASSIGN(Page page, co_await next);
  KeepOwnKeys(page, in_catalog);
  if (page.next) {
    page.next->insert(page.next->begin(), in_catalog ? 'c' : 'i');
  } else if (!in_catalog) {
    page.next.emplace(1, 'c');
  }
  co_return page;
}

}  // namespace

MetadataStore& SplitMetadataStore::StoreOf(std::string_view key) { return IsCatalogKey(key) ? catalog_ : inner(); }

Task<Result<std::vector<ReadAnswer>>> SplitMetadataStore::Read(OpContext context, std::vector<ReadRequest> requests) {
  std::vector<ReadAnswer> answers(requests.size());
  std::array<std::vector<ReadRequest>, 2> batches;
  std::array<std::vector<std::size_t>, 2> positions;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const std::size_t side = IsCatalogKey(requests[i].key) ? 1 : 0;
    batches[side].push_back(std::move(requests[i]));
    positions[side].push_back(i);
  }
  for (std::size_t side = 0; side < batches.size(); ++side) {
    if (batches[side].empty()) continue;
    MetadataStore& store = side == 0 ? inner() : catalog_;
    LS_CO_ASSIGN(std::vector<ReadAnswer> found, co_await store.Read(context, std::move(batches[side])));
    for (std::size_t i = 0; i < found.size(); ++i) answers[positions[side][i]] = std::move(found[i]);
  }
  co_return answers;
}

Task<Result<WriteAnswer>> SplitMetadataStore::Put(OpContext context, Partition partition, std::string key, Buffer value,
                                                  WriteGuard guard) {
  MetadataStore& store = StoreOf(key);
  return store.Put(std::move(context), std::move(partition), std::move(key), std::move(value), std::move(guard));
}

Task<Result<WriteAnswer>> SplitMetadataStore::CreateIfAbsent(OpContext context, Partition partition, std::string key,
                                                             Buffer value, WriteGuard guard) {
  MetadataStore& store = StoreOf(key);
  return store.CreateIfAbsent(std::move(context), std::move(partition), std::move(key), std::move(value),
                              std::move(guard));
}

Task<Result<WriteAnswer>> SplitMetadataStore::CompareAndSet(OpContext context, Partition partition, std::string key,
                                                            Buffer value, std::int64_t version, WriteGuard guard) {
  MetadataStore& store = StoreOf(key);
  return store.CompareAndSet(std::move(context), std::move(partition), std::move(key), std::move(value), version,
                             std::move(guard));
}

Task<Status> SplitMetadataStore::Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) {
  MetadataStore& store = StoreOf(key);
  return store.Delete(std::move(context), std::move(partition), std::move(key), std::move(guard));
}

Task<Status> SplitMetadataStore::DeleteRange(OpContext context, Partition partition, std::string from, std::string to,
                                             WriteGuard guard) {
  MetadataStore& store = StoreOf(from);
  return store.DeleteRange(std::move(context), std::move(partition), std::move(from), std::move(to), std::move(guard));
}

Task<Result<KeyPage>> SplitMetadataStore::List(OpContext context, KeyRange range, std::string cursor, int limit) {
  MetadataStore& store = StoreOf(range.from);
  if (!SpansBothStores(range.from)) return store.List(std::move(context), std::move(range), std::move(cursor), limit);
  return PageOfBoth<KeyPage>(&inner(), &catalog_, &MetadataStore::List, std::move(context), std::move(range),
                             std::move(cursor), limit);
}

Task<Result<ScanPage>> SplitMetadataStore::Scan(OpContext context, KeyRange range, std::string cursor, int limit) {
  MetadataStore& store = StoreOf(range.from);
  if (!SpansBothStores(range.from)) return store.Scan(std::move(context), std::move(range), std::move(cursor), limit);
  return PageOfBoth<ScanPage>(&inner(), &catalog_, &MetadataStore::Scan, std::move(context), std::move(range),
                              std::move(cursor), limit);
}

Task<Status> SplitMetadataStore::Barrier(OpContext context, Partition partition) {
  MetadataStore& store = StoreOf(partition.name());
  return store.Barrier(std::move(context), std::move(partition));
}

std::uint64_t SplitMetadataStore::ChangeHint(const Partition& partition) {
  return StoreOf(partition.name()).ChangeHint(partition);
}

std::uint64_t SplitMetadataStore::PrefixHint(std::string_view prefix) {
  return StoreOf(prefix).PrefixHint(prefix) + (SpansBothStores(prefix) ? catalog_.PrefixHint(prefix) : 0);
}

Task<Status> SplitMetadataStore::AwaitChange(OpContext context, Partition partition, std::uint64_t seen) {
  MetadataStore& store = StoreOf(partition.name());
  return store.AwaitChange(std::move(context), std::move(partition), seen);
}

}  // namespace lakestream

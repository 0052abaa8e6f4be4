#include "meta/iterators.h"

namespace lakestream {

template class StoreIterator<MetadataRecord>;
template class StoreIterator<std::string>;

StoreIterator<MetadataRecord> IterateRecords(MetadataStore& meta, OpContext context, KeyRange range, int page_items) {
  const auto source = [&meta, range = std::move(range), page_items](OpContext call, std::string cursor) {
    return AsIteratorPage(meta.Scan(std::move(call), range, std::move(cursor), page_items), &ScanPage::records);
  };
  return {std::move(context), source};
}

StoreIterator<std::string> IterateKeys(MetadataStore& meta, OpContext context, KeyRange range, int page_items) {
  const auto source = [&meta, range = std::move(range), page_items](OpContext call, std::string cursor) {
    return AsIteratorPage(meta.List(std::move(call), range, std::move(cursor), page_items), &KeyPage::keys);
  };
  return {std::move(context), source};
}

}  // namespace lakestream

#pragma once

#include <string>

#include "meta/metadata_store.h"
#include "runtime/store_iterator.h"

namespace lakestream {

extern template class StoreIterator<MetadataRecord>;
extern template class StoreIterator<std::string>;

/// Pass a smaller `page_items` if values are large or the caller usually stops early.
StoreIterator<MetadataRecord> IterateRecords(MetadataStore& meta, OpContext context, KeyRange range,
                                             int page_items = kDefaultPageItems);
StoreIterator<std::string> IterateKeys(MetadataStore& meta, OpContext context, KeyRange range,
                                       int page_items = kDefaultPageItems);

}  // namespace lakestream

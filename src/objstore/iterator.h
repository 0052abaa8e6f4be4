#pragma once

#include <string>

#include "objstore/object_store.h"
#include "runtime/store_iterator.h"

namespace lakestream {

extern template class StoreIterator<ObjectInfo>;

/// The objects whose keys begin with `prefix` and sort after `start_after`, in ascending order.
StoreIterator<ObjectInfo> IterateObjects(ObjectStore& store, OpContext context, std::string prefix = std::string(),
                                         std::string start_after = std::string(), int page_items = kDefaultPageItems);

}  // namespace lakestream

#include "objstore/iterator.h"

namespace lakestream {

template class StoreIterator<ObjectInfo>;

StoreIterator<ObjectInfo> IterateObjects(ObjectStore& store, OpContext context, std::string prefix,
                                         std::string start_after, int page_items) {
  const auto source = [&store, prefix = std::move(prefix), page_items](OpContext call, std::string after) {
    return AsIteratorPage(store.List(std::move(call), prefix, std::move(after), page_items), &ListPage::objects);
  };
  return {std::move(context), source, std::move(start_after)};
}

}  // namespace lakestream

#include "meta/first_keys.h"

#include <utility>

#include "meta/iterators.h"

namespace lakestream {

Task<Result<std::vector<std::string>>> FirstKeys(MetadataStore& meta, OpContext context, KeyRange range, int limit) {
  std::vector<std::string> keys;
  LS_CO_FOR_EACH(std::string& key, IterateKeys(meta, context, range, limit)) {
    keys.push_back(std::move(key));
    if (std::ssize(keys) == limit) break;
  }
  co_return keys;
}

}  // namespace lakestream

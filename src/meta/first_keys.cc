#include "meta/first_keys.h"

#include <optional>
#include <utility>

#include "base/try.h"

namespace lakestream {

Task<Result<std::vector<std::string>>> FirstKeys(MetadataStore& meta, OpContext context, KeyRange range, int limit) {
  std::vector<std::string> keys;
  std::optional<std::string> cursor = "";
  while (cursor && std::cmp_less(keys.size(), limit)) {
    LS_CO_ASSIGN(KeyPage page, co_await meta.List(context, range, *cursor, limit - static_cast<int>(keys.size())));
    keys.insert(keys.end(), page.keys.begin(), page.keys.end());
    cursor = std::move(page.next);
  }
  co_return keys;
}

}  // namespace lakestream

#include "log/staging/staged_packs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/try.h"
#include "log/staging/staged_keys.h"
#include "meta/first_keys.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

constexpr int kMaxPackOwners = 10'000;

const StagedPack* FindUnchanged(const StagedPacks* earlier, const StagedPack& pack) {
  if (earlier == nullptr) return nullptr;
  const auto found = std::ranges::lower_bound(earlier->packs, pack.last_key, {}, &StagedPack::last_key);
  return found != earlier->packs.end() && found->last_key == pack.last_key ? &*found : nullptr;
}

}  // namespace

Task<Result<StagedPacks>> ListStagedPacks(MetadataStore& meta, OpContext context, const StagedPacks* earlier) {
  StagedPacks staged;
  std::vector<StagedPack>& packs = staged.packs;
  LS_CO_FOR_EACH(std::string& key, IterateKeys(meta, context, AllStagedKeys())) {
    const std::optional<PackMember> member = MemberOfStagedKey(key);
    if (!member) continue;  // fsck reports it
    if (packs.empty() || packs.back().name != member->pack) packs.emplace_back().name = member->pack;
    packs.back().last_key = std::move(key);
    packs.back().bytes = static_cast<std::int64_t>(member->frame_offset());
    ++packs.back().records;
  }
  if (packs.empty()) co_return staged;

  // After the records, because an owner is registered before its first one.
  const KeyRange owner_keys{StagedPartition(), PackOwnerKey("!"), PackOwnerKey("~")};
  LS_CO_ASSIGN(const std::vector<std::string> owners, co_await FirstKeys(meta, context, owner_keys, kMaxPackOwners));
  staged.owners = std::ssize(owners);
  for (StagedPack& pack : packs) {
    pack.leftover = !std::ranges::binary_search(owners, PackOwnerKey(OwnerOfPack(pack.name)));
    if (const StagedPack* const known = FindUnchanged(earlier, pack)) {
      pack.bytes = known->bytes;
      continue;
    }
    LS_CO_ASSIGN(const ReadAnswer last, co_await meta.Get(context, StagedPartition(), pack.last_key));
    pack.bytes = last ? pack.bytes + static_cast<std::int64_t>(last->value.size()) : 0;
  }
  std::erase_if(packs, [](const StagedPack& pack) { return pack.bytes == 0; });  // packed meanwhile
  co_return staged;
}

}  // namespace lakestream

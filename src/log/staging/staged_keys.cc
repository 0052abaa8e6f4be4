#include "log/staging/staged_keys.h"

#include <fmt/format.h>

#include <algorithm>

namespace lakestream {
namespace {

constexpr std::size_t kUuidBytes = 36;

/// Both bounds of a range must have the same bytes up to their last slash, so the name gets none.
std::string StagedPrefix(std::string_view pack) {
  std::string flat(pack);
  std::ranges::replace(flat, '/', '_');
  return std::string(kStagedKeyPrefix) + flat;
}

}  // namespace

std::string PackOwnerKey(std::string_view owner_id) { return std::string(kPackOwnerKeyPrefix).append(owner_id); }

std::string_view OwnerOfPack(std::string_view pack) {
  const std::size_t tail = kUuidBytes + kPackSuffix.size();
  return pack.size() < tail ? std::string_view() : pack.substr(pack.size() - tail, kPackOwnerIdBytes);
}

std::string StagedKey(const PackMember& member) {
  return fmt::format("{}@{:010}", StagedPrefix(member.pack), member.offset);
}

std::optional<PackMember> MemberOfStagedKey(std::string_view key) {
  if (!key.starts_with(kStagedKeyPrefix)) return std::nullopt;
  std::string location = std::string(key.substr(kStagedKeyPrefix.size())) + "+0";
  std::ranges::replace(location, '_', '/');
  return PackMember::Parse(location);
}

KeyRange StagedKeysOf(std::string_view pack) {
  const std::string prefix = StagedPrefix(pack);
  return KeyRange{StagedPartition(), prefix + "@", prefix + "A"};
}

KeyRange AllStagedKeys() { return KeyRange{StagedPartition(), StagedPrefix("!"), StagedPrefix("~")}; }

}  // namespace lakestream

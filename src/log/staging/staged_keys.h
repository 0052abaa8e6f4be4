#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "format/pack.h"
#include "meta/staged_record.h"

namespace lakestream {

/// An ephemeral record below this prefix says that a writer's session may still add members to its packs.
inline constexpr std::string_view kPackOwnerKeyPrefix = "/lakestream/pack-owners/";
/// The UUID in a pack's name is its owner's ID, followed by a sequence number of 12 hexadecimal digits.
inline constexpr std::size_t kPackOwnerIdBytes = 24;

std::string PackOwnerKey(std::string_view owner_id);
/// Empty if the name is too short to have one.
std::string_view OwnerOfPack(std::string_view pack);

/// The key of the record that holds a member's frame until its pack is written.
std::string StagedKey(const PackMember& member);
/// The inverse, except that the length is 0. Nothing for a malformed key.
std::optional<PackMember> MemberOfStagedKey(std::string_view key);

KeyRange StagedKeysOf(std::string_view pack);
KeyRange AllStagedKeys();

}  // namespace lakestream

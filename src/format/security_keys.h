#pragma once

#include <string_view>

// Keys of the gateway's users and ACLs (docs/format/gateway-security.md). Each lives in the partition that it names.

namespace lakestream {

inline constexpr std::string_view kAclKey = "/lakestream/gateway/acls";

/// Followed by the SHA-256 of the user's name. The values are secret and must never be printed.
inline constexpr std::string_view kUserKeyPrefix = "/lakestream/gateway/users/";

}  // namespace lakestream

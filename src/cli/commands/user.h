#pragma once

#include <string_view>

namespace lakestream {

/// For every command that adds ACLs. It cannot know the gateways' settings, so it always warns.
inline constexpr std::string_view kAclLockOutWarning =
    "if gateways set allow.everyone.if.no.acl.found, a resource that gets its first ACL is closed to all other users";

}  // namespace lakestream

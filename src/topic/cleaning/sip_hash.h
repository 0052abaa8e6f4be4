#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace lakestream {

using Hash128 = std::array<std::uint64_t, 2>;

/// SipHash-2-4 with 128 bits of output. Without the secret, nobody can construct two keys that collide.
Hash128 SipHash128(const Hash128& secret, std::string_view bytes);

}  // namespace lakestream

#pragma once

#include <array>
#include <compare>
#include <cstdint>

namespace lakestream::kafka::protocol {

/// A UUID in wire order. All zeros means "none".
struct Uuid {
  std::array<std::uint8_t, 16> bytes{};

  bool IsZero() const { return *this == Uuid(); }
  friend auto operator<=>(const Uuid&, const Uuid&) = default;
};

}  // namespace lakestream::kafka::protocol

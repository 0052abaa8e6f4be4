#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace lakestream::server {

/// An IP address or a CIDR range. IPv4 addresses equal their IPv4-mapped IPv6 form.
class Network {
 public:
  /// Ignores the zone of an IPv6 address.
  static std::optional<Network> Parse(std::string_view text);

  bool Contains(const Network& address) const;

 private:
  std::array<std::uint8_t, 16> bytes_{};
  unsigned prefix_bits_ = 128;
};

}  // namespace lakestream::server

#include "server/security/network.h"

#include <arpa/inet.h>

#include <algorithm>
#include <string>

#include "base/parse_number.h"

namespace lakestream::server {

std::optional<Network> Network::Parse(std::string_view text) {
  const std::string address(text.substr(0, text.find_first_of("%/")));
  if (address.find('\0') != std::string::npos) return std::nullopt;
  Network network;
  unsigned address_bits = 128;
  if (inet_pton(AF_INET, address.c_str(), &network.bytes_[12]) == 1) {
    network.bytes_[10] = network.bytes_[11] = 0xff;
    address_bits = 32;
  } else if (inet_pton(AF_INET6, address.c_str(), network.bytes_.data()) != 1) {
    return std::nullopt;
  }
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    const auto bits = ParseNumber<unsigned>(text.substr(slash + 1));
    if (!bits || *bits > address_bits) return std::nullopt;
    network.prefix_bits_ = 128 - address_bits + *bits;
  }
  return network;
}

bool Network::Contains(const Network& address) const {
  const unsigned whole = prefix_bits_ / 8;
  const unsigned partial = prefix_bits_ % 8;
  return std::equal(bytes_.begin(), bytes_.begin() + whole, address.bytes_.begin()) &&
         (partial == 0 || (bytes_[whole] ^ address.bytes_[whole]) >> (8 - partial) == 0);
}

}  // namespace lakestream::server

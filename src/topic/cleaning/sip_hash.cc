#include "topic/cleaning/sip_hash.h"

#include <bit>
#include <cstring>

namespace lakestream {
namespace {

static_assert(std::endian::native == std::endian::little);

struct SipState {
  std::uint64_t a, b, c, d;

  void Rounds(int count) {
    for (int i = 0; i < count; ++i) {
      a += b;
      b = std::rotl(b, 13) ^ a;
      a = std::rotl(a, 32);
      c += d;
      d = std::rotl(d, 16) ^ c;
      a += d;
      d = std::rotl(d, 21) ^ a;
      c += b;
      b = std::rotl(b, 17) ^ c;
      c = std::rotl(c, 32);
    }
  }
  void Absorb(std::uint64_t word) {
    d ^= word;
    Rounds(2);
    a ^= word;
  }
  std::uint64_t Squeeze() {
    Rounds(4);
    return a ^ b ^ c ^ d;
  }
};

}  // namespace

Hash128 SipHash128(const Hash128& secret, std::string_view bytes) {
  SipState state{secret[0] ^ 0x736f6d6570736575, secret[1] ^ 0x646f72616e646f6d ^ 0xee, secret[0] ^ 0x6c7967656e657261,
                 secret[1] ^ 0x7465646279746573};
  const std::uint64_t length = bytes.size();
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data(), 8);
    state.Absorb(word);
  }
  std::uint64_t last = 0;
  if (!bytes.empty()) std::memcpy(&last, bytes.data(), bytes.size());
  state.Absorb(last | length << 56);
  state.c ^= 0xee;
  const std::uint64_t low = state.Squeeze();
  state.b ^= 0xdd;
  return {low, state.Squeeze()};
}

}  // namespace lakestream

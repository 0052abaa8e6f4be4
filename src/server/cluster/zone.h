#pragma once

#include <cstdint>

// How a producer ID names its zone (docs/adr/0043-zones.md).

namespace lakestream::server {

/// A zone's position in the deployment's list of zones, from 1. 0 stands for no zone.
using ZoneId = std::uint8_t;

inline constexpr ZoneId kMaxZones = 31;
inline constexpr int kProducerZoneShift = 56;

/// Requires: `serial` is in [0, 2^56).
constexpr std::int64_t ProducerIdIn(ZoneId zone, std::int64_t serial) {
  return (std::int64_t{zone} << kProducerZoneShift) | serial;
}

/// The zone whose sequencers store the producer's batches, wherever the client is.
constexpr ZoneId ZoneOfProducer(std::int64_t producer_id) {
  const std::int64_t zone = producer_id >> kProducerZoneShift;
  return zone > 0 && zone <= kMaxZones ? static_cast<ZoneId>(zone) : ZoneId{0};
}

}  // namespace lakestream::server

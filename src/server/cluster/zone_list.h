#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"
#include "server/cluster/zone.h"

// The names of all zones that have had a gateway; see docs/format/gateway-zones.md.

namespace lakestream::server {

std::vector<std::string> DecodeZoneList(std::string_view text);

/// Appends the names that the stored list lacks, while it has room, and returns the list. Errors: the store's.
Task<Result<std::vector<std::string>>> RegisterZones(Runtime& runtime, MetadataStore& metadata, OpContext context,
                                                     std::vector<std::string> names);

/// 0 if the name is not listed.
ZoneId FindZone(const std::vector<std::string>& list, std::string_view name);

/// The listed zone that follows "lakestream_az=" in a client ID, or 0. The name ends at any character but a letter or a
/// digit, because frameworks append suffixes such as "-StreamThread-1-producer". The longest name wins.
ZoneId ZoneInClientId(const std::vector<std::string>& list, std::string_view client_id);

}  // namespace lakestream::server

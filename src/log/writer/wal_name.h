#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"

namespace lakestream {

/// The name of a WAL object begun at `wall` (UTC): yyyy/MM/dd/HH/mm/ss/{uuid}, or, where `embedded`,
/// yyyy/MM/dd/HH/{mmss}-{uuid}. The first form is the one that the reference's collector can parse (specification,
/// Appendix E, "Reclamation"); it cannot parse the second. The UUID makes the name unique.
std::string WalObjectName(WallTime wall, std::string_view uuid, bool embedded);

/// The UUID with the nanoseconds of `wall` in its first eight digits, so that the names of one second sort by time.
std::string UuidInOrder(WallTime wall, std::string_view uuid);

/// The UUID with the tag, if there is one, as its second group of digits.
std::string UuidWithTag(std::string uuid, std::optional<std::uint16_t> tag);
/// That group of an object's or a pack's name; 0 for any other name.
std::uint16_t TagOfWalName(std::string_view name);

/// Whether a name has one of the two forms, with a UUID in lower case.
bool IsWalObjectName(std::string_view name);
/// Whether it is such a name followed by ".pack".
bool IsPackName(std::string_view name);

/// The second in which an object or a pack was begun, by its writer's clock. Nothing for any other name.
std::optional<WallTime> TimeOfWalName(std::string_view name);

}  // namespace lakestream

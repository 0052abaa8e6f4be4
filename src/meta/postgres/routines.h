#pragma once

#include <string>

namespace lakestream::postgres {

/// SQL that creates or replaces all functions and procedures of the schema (docs/format/postgres.md).
std::string RoutinesScript();

}  // namespace lakestream::postgres

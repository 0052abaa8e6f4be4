#pragma once

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string_view>
#include <utility>

namespace lakestream::server {

class RequestContext;

/// One administrative change to one resource.
struct AdminChange {
  std::string_view action;  ///< such as "create", "alter" or "delete"
  std::string_view type;    ///< of the resource, such as "Topic"
  std::string_view name;
  bool in_doubt = false;  ///< the client was told of a timeout, but the change may have been made
};

using AdminDetails = std::initializer_list<std::pair<std::string_view, std::string_view>>;

/// Logs who made the change, at level info. Call it once the change is stored or in doubt, and pass no secret. Long
/// values are cut.
void LogAdminChange(const RequestContext& context, const AdminChange& change, AdminDetails details = {});

struct OffsetReset {
  std::string_view topic;
  std::int32_t partition = 0;
  std::int64_t before = -1;  ///< -1 if the group had no readable offset
  std::int64_t after = 0;
};

/// Takes as many lines as it needs to cut no offset, so that the reset can be undone from the log.
void LogOffsetResets(const RequestContext& context, std::string_view group, std::span<const OffsetReset> resets,
                     bool in_doubt);

}  // namespace lakestream::server

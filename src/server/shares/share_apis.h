#pragma once

#include "server/core/router.h"
#include "server/shares/share_sessions.h"

namespace lakestream::server::shares {

struct ShareLeader {
  ShareLeader(FetchState& fetch, groups::Coordinator& coordinator) : context(fetch, coordinator) {}

  ShareContext context;
  HeldShares shares{context};
  ShareSessions sessions{context};
};

// Each adds the handlers of one source file. The arguments outlive the router.

/// ShareFetch and ShareAcknowledge.
void AddShareFetchApis(Router& router, ShareLeader& leader);
/// DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets.
void AddShareOffsetApis(Router& router, ShareContext& context);

}  // namespace lakestream::server::shares

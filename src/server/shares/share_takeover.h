#pragma once

#include <span>

#include "server/shares/share_sessions.h"

namespace lakestream::server::shares {

/// A partition that a ShareFetch reads.
struct WantedShare {
  ShareSession::Slot* slot = nullptr;
  TopicPtr topic = nullptr;
  std::int32_t partition = 0;
  LogId log = {};
  ErrorCode error = ErrorCode::kNone;
};

/// Gives each slot a share, takes the records of those that are new to this gateway, and drops those that a reset or
/// another gateway has outdated. Afterwards a slot is checked or has an error, unless its share was dropped or another
/// request is taking it; the session is woken in both cases.
Task<void> TakeShares(ShareContext& context, HeldShares& shares, RequestContext& request, ShareSession& session,
                      std::span<WantedShare* const> wanted);

}  // namespace lakestream::server::shares

#pragma once

#include <string_view>

#include "lakestream/status.h"
#include "lakestream/types.h"

namespace lakestream {

inline constexpr std::string_view kSilentShardMessage = "the log's metadata shard is not responding";

/// The result for a log whose shard was slow or down in a read of several shards.
inline Status SilentShard(LogId log) { return Unavailable(kSilentShardMessage).With("log", log.value()); }

/// The shard may only be electing a leader. A read of this log alone waits for the store's timeout.
inline bool IsSilentShard(const Status& status) {
  return status.code() == StatusCode::kUnavailable && status.message().starts_with(kSilentShardMessage);
}

}  // namespace lakestream

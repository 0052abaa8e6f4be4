#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "server/topics/time_index.h"

// Lists of time spans, in offset order and without overlaps (docs/format/gateway-topics.md).

namespace lakestream::server {

/// A span grows until it has this many bytes, which is about what one search then reads.
inline constexpr std::int64_t kTimeSpanBytes = std::int64_t{4} << 20;

/// Adds a span, or extends the one before it. A span that overlaps a known one is ignored.
void InsertSpan(std::vector<TimeSpan>& spans, const TimeSpan& span);
/// Merges small neighbors, and if that is not enough drops the oldest spans, until at most `limit` remain.
void LimitSpans(std::vector<TimeSpan>& spans, std::size_t limit);

std::string EncodeSpans(const std::vector<TimeSpan>& spans);
/// Errors: corrupt, unimplemented (a later version).
Result<std::vector<TimeSpan>> DecodeSpans(ByteSpan value, std::string_view key);

}  // namespace lakestream::server

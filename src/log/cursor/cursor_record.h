#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/types.h"
#include "log/cursor/offset_set.h"

// A cursor's acknowledgements and their stored form (docs/format/cursor.md).

namespace lakestream {

inline constexpr std::size_t kMaxCursorNameBytes = 255;
inline constexpr std::size_t kMaxCursorPropertyBytes = std::size_t{64} << 10;
inline constexpr std::size_t kMaxCursorBitmapBytes = std::size_t{3} << 20;

struct CursorState {
  Offset mark_delete = Offset(-1);  ///< everything up to and including it is acknowledged
  OffsetSet individual;             ///< after Normalize: all above mark_delete + 1
  std::map<std::string, std::int64_t> properties;

  /// Advances the mark over the individual acknowledgements that follow it, and drops those it covers.
  void Normalize();
};

struct CursorRecord {
  std::string holder;  ///< a token that is unique to one open; empty if the cursor was deleted
  CursorState state;
};

/// Errors: invalid_argument.
Status CheckCursorName(std::string_view name);
Status CheckCursorProperties(const std::map<std::string, std::int64_t>& properties);

/// Errors: resource_exhausted, if the bitmap exceeds kMaxCursorBitmapBytes.
Result<Buffer> EncodeCursorRecord(std::string_view holder, const CursorState& state);
/// `object` is the record's key, for messages. Errors: corrupt, unimplemented (a newer version).
Result<CursorRecord> DecodeCursorRecord(ByteSpan value, std::string_view object,
                                        std::size_t max_bitmap_bytes = kMaxCursorBitmapBytes);

}  // namespace lakestream

#include "log/cursor/cursor_record.h"

#include <string>

#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "fuzz/fuzz_target.h"

namespace lakestream {

// An input is a record without its checksum, which a fuzzer would not guess.
void FuzzOne(ByteSpan input) {
  constexpr std::size_t kMaxBitmapBytes = 64 << 10;  // a few compressed bytes can expand to any limit
  (void)DecodeCursorRecord(input, "cursor", kMaxBitmapBytes);
  std::string sealed(AsText(input));
  AppendBigEndian(sealed, Crc32c(input), 4);
  Result<CursorRecord> record = DecodeCursorRecord(AsBytes(sealed), "cursor", kMaxBitmapBytes);
  if (!FuzzAnswer("cursor_record", record.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented}, {"object="}))
    return;

  CursorState& state = record->state;
  const Offset mark = state.mark_delete;
  const std::int64_t acknowledged = state.individual.Count();
  state.Normalize();
  LS_INVARIANT(state.mark_delete >= mark && state.individual.Count() <= acknowledged,
               "normalizing only advances the mark");
  const Result<Buffer> encoded = EncodeCursorRecord(record->holder, state);
  LS_INVARIANT(encoded.ok(), "a decoded cursor can be encoded");
  const Result<CursorRecord> again = DecodeCursorRecord(encoded->span(), "cursor");
  LS_INVARIANT(again.ok() && again->holder == record->holder && again->state.mark_delete == state.mark_delete &&
                   again->state.properties == state.properties &&
                   again->state.individual.Encode() == state.individual.Encode(),
               "a cursor survives a round trip");
}

}  // namespace lakestream

#include "format/log_start_record.h"
#include "fuzz/fuzz_target.h"

namespace lakestream {

void FuzzOne(ByteSpan input) {
  const Result<LogStart> record = DecodeLogStart(AsText(input), "o");
  if (!FuzzAnswer("log start", record.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented}, {"object=o"})) {
    return;
  }
  const Result<LogStart> again = DecodeLogStart(EncodeLogStart(*record), "o");
  LS_INVARIANT(again.ok() && *again == *record, "a record survives a rewrite");
}

}  // namespace lakestream

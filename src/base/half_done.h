#pragma once

#include "lakestream/status.h"

namespace lakestream {

/// What a change of several steps answers where one of them failed after an earlier one was done, or may have been:
/// indeterminate, with the code of the failure as `cause`. ok stays ok.
inline Status HalfDone(const Status& status) {
  if (status.ok() || status.code() == StatusCode::kIndeterminate) return status;
  return status.As(StatusCode::kIndeterminate).With("cause", StatusCodeName(status.code()));
}

}  // namespace lakestream

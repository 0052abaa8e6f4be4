#pragma once

#include <string_view>

#include "lakestream/status.h"

namespace lakestream {

// Matched only at the start of a message, where no key or server text can appear.
inline constexpr std::string_view kLostUploadMessage = "the upload must be started again";

/// The unavailable status of an upload that can never complete. Repeating the call is useless, and the store no longer
/// has the bytes, so the caller must write them to a new upload.
inline Status LostUpload(const Status& cause) { return Unavailable(kLostUploadMessage).With("cause", cause.message()); }

/// True for a status made by LostUpload, also after Status::With.
inline bool IsLostUpload(const Status& status) {
  return status.code() == StatusCode::kUnavailable && status.message().starts_with(kLostUploadMessage);
}

}  // namespace lakestream

#pragma once

#include <string>

#include "lakestream/buffer.h"
#include "lakestream/status.h"

namespace lakestream {

/// As Compress with kZstd, but at level 1, for data that is rewritten often.
Status CompressFastZstd(ByteSpan bytes, std::string* out);

}  // namespace lakestream

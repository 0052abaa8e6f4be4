#pragma once

#include "log/doctor/probes.h"

namespace lakestream {

/// Checks what S3 servers differ in: checksums, multipart uploads and their listing. Deletes what it writes.
/// Requires: the root is on S3, and ordinary writes work.
Task<void> CheckS3Server(Runtime& runtime, Root& root, ProbeLimits limits, Checklist& list);

}  // namespace lakestream

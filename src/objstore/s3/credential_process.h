#pragma once

#include <stop_token>
#include <string>

#include "base/time.h"
#include "lakestream/status.h"

namespace lakestream::s3 {

/// Runs the command with /bin/sh and returns its standard output. Its standard error is this process's. Blocks; kills
/// the command after `timeout`, on cancellation, or as soon as it tries to prompt on the terminal.
/// Errors hold neither the command nor its output: permission_denied, cancelled.
Result<std::string> RunCredentialProcess(const std::string& command, Duration timeout, const std::stop_token& cancel);

}  // namespace lakestream::s3

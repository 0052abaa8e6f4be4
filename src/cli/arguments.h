#pragma once

#include <any>

#include "cli/command.h"
#include "cli/common_options.h"
#include "lakestream/status.h"

namespace lakestream {

/// A parsed and validated command line.
struct Invocation {
  CommonOptions common;
  CommandAction action;
  bool json = false;  ///< --json was given

  /// The options of the command that was named, or null if they are of another type.
  template <class Options>
  const Options* options() const {
    return std::any_cast<Options>(&action.options);
  }
};

/// Errors: invalid_argument; the message is one line that says what is wrong and what to do.
Result<Invocation> ParseArguments(int argc, const char* const* argv);

}  // namespace lakestream

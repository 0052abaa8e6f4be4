#pragma once

#include <string>

#include "mirror/destination.h"

// Advice that can delete or give up records. Each says what, and its command selects no other topic.

namespace lakestream::mirror {

/// For a mirror that can never follow its source again.
std::string KeepOrCopyAnew(const std::string& topic);

/// Why a partition has stopped, with the remedy; ok if it has not.
Status StopOf(const CopyState& state, const std::string& topic);

/// Adds the remedy to the reason why a promotion cannot read the source's groups; ok stays ok.
Status RefuseForGroups(const Status& cause);

}  // namespace lakestream::mirror

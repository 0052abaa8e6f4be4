// Included first by each file that tools/mutants.py patches.
#pragma once

#include "../sim/mutants/rule.h"
#include "base/invariant.h"

// An invariant would end the process before a property could notice the mutant's damage.
#undef LS_INVARIANT
#define LS_INVARIANT(condition, why)                                       \
  do {                                                                     \
    if (::lakestream::Broken(::lakestream::Rule::kNone) && !(condition)) { \
      ::lakestream::DieInvariant(#condition, (why));                       \
    }                                                                      \
  } while (false)

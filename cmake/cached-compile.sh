#!/bin/sh
# The compiler launcher: cached-compile.sh CCACHE COMPILER ARGUMENTS...
set -eu

# While a precompiled header exists, ccache identifies its successor by that file instead of by the headers. It would
# then return one made from other headers, and share none with a new build tree.
case " $* " in
  *" -x c++-header "*)
    previous=''
    for argument; do
      if [ "$previous" = -o ]; then rm -f -- "$argument"; fi
      previous=$argument
    done
    ;;
esac

# What ccache needs to know to take a precompiled header for unchanged.
CCACHE_SLOPPINESS=pch_defines,time_macros exec "$@"

#!/usr/bin/env bash
# cached_compile_test.sh ROOT: a precompiled header from ccache has the headers as they are now.
set -euo pipefail

launcher=$1/cmake/cached-compile.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
export CCACHE_DIR=$work/cache
echo '#include "value.h"' >pch.hxx
echo >pch.cxx

# Precompiles a header with this value, as CMake does, and checks what a source then sees.
build() {
  echo "constexpr int kValue = $1;" >value.h
  touch -d '1 minute ago' value.h pch.hxx pch.cxx # ccache distrusts new files
  sh "$launcher" ccache g++ -fpch-preprocess -x c++-header -include "$work/pch.hxx" -o pch.hxx.gch -c pch.cxx
  echo "static_assert(kValue == $1);" | g++ -Werror=invalid-pch -include "$work/pch.hxx" -fsyntax-only -x c++ -
}

for edited in 2 3; do
  rm -f pch.hxx.gch
  build 1
  build "$edited"
done

#!/usr/bin/env bash
# Pins the newest dependencies of a row of tools/setup.sh, in tools/pins. Run it after adding or changing the row.
#   tools/pin.sh wheel NAME==VERSION            needs uv, which resolves for every Python from 3.11 on
#   tools/pin.sh npm NAME==VERSION [PACKAGE]    PACKAGE is npm's name, if that is not NAME
set -euo pipefail
if [[ ! ${1:-} =~ ^(wheel|npm)$ || ${2:-} != ?*==?* ]]; then
  sed -n '2,/^set /{ /^set /d; s/^# \{0,1\}//p }' "$0" >&2
  exit 2
fi
pins=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/pins/${2/==/-}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

if [ "$1" = wheel ]; then
  uv pip compile - --universal --python-version 3.11 --only-binary :all: --no-header --no-annotate \
    --no-emit-package "${2%%[[=]*}" <<<"$2" >resolved
  # A wheel without dependencies has no file.
  grep '^[a-z0-9]' resolved >"$pins.txt" || rm "$pins.txt"
else
  echo '{"name": "lakestream-tests"}' >package.json
  # Without URLs, the lock file works with any mirror of the registry.
  npm install --package-lock-only --omit-lockfile-registry-resolved --save-exact --ignore-scripts --no-audit --no-fund \
    "${3:-${2%==*}}@${2#*==}"
  cp package-lock.json "$pins.json"
fi

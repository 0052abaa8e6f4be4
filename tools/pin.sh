#!/usr/bin/env bash
# Pins the newest dependencies of a row of tools/setup.sh, in tools/pins. Run it after adding or changing the row.
#   tools/pin.sh wheel NAME==VERSION            needs uv, which resolves for the Python of .python-version
#   tools/pin.sh npm NAME==VERSION [PACKAGE]    PACKAGE is npm's name, if that is not NAME
#   tools/pin.sh conda                          tools/conda-forge.txt, for x86-64; needs micromamba
set -euo pipefail
if [[ $* != conda && (! ${1:-} =~ ^(wheel|npm)$ || ${2:-} != ?*==?*) ]]; then
  sed -n '2,/^set /{ /^set /d; s/^# \{0,1\}//p }' "$0" >&2
  exit 2
fi
tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=${2:-conda-forge-linux-64}
pins=$tools/pins/${name/==/-}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

if [ "$1" = conda ]; then
  sed 's/PLATFORM/linux-64/' "$tools/conda-forge.txt" >wanted.txt
  CONDA_OVERRIDE_GLIBC=2.34 micromamba create --dry-run --json --yes --prefix "$work/unused" --platform linux-64 \
    --override-channels --channel conda-forge --file wanted.txt >resolved
  # The list of certificate authorities must stay current.
  python3 -c 'import json, sys
for package in json.load(sys.stdin)["actions"]["LINK"]: print("{name}={version}={build}".format(**package))' <resolved |
    grep -v '^ca-certificates=' | LC_ALL=C sort >"$pins.txt"
elif [ "$1" = wheel ]; then
  uv pip compile - --universal --python-version "$(cat "$tools/../.python-version")" --only-binary :all: --no-header --no-annotate \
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

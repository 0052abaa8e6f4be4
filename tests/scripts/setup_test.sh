#!/usr/bin/env bash
# tools/setup.sh chooses among the names that apt offers, or else conda-forge. apt and dpkg get a repository and a state of their own.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
command -v apt-get >/dev/null || { echo 'SKIP: this system has no apt'; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{repository,lists/partial,etc/{apt.conf,preferences}.d}
touch "$work/status"
echo "deb [trusted=yes] file:$work/repository ./" >"$work/etc/sources.list"
printf '%s "%s";\n' Dir::Etc "$work/etc" Dir::State "$work" Dir::State::status "$work/status" Dir::Cache "$work" \
  APT::Sandbox::User "$(id -un)" >"$work/apt.conf"
export APT_CONFIG=$work/apt.conf DPKG_ADMINDIR=$work

fields='Version: 1\nArchitecture: all\nMaintainer: none\nDescription: none'
offer() {
  printf "Package: %s\n$fields\n\n" "$@" >"$work/repository/Packages"
  apt-get -qq update
}
# expect SET NAMES
expect() {
  local chosen
  chosen=$("$root/tools/setup.sh" --list "$1" | awk '/boost|postgresql|clang-format|pyiceberg/ { print $2 }' | xargs)
  [ "${chosen/pyiceberg-*/pyiceberg}" = "$2" ] || { echo "the set $1 has \"$chosen\" instead of \"$2\""; exit 1; }
}

expect run 'libboost1.81-dev'
expect test 'libboost1.81-dev postgresql-15 clang-format-22 pyiceberg'
offer libboost1.{74,83,88,100}-dev libboost1.82-all-dev postgresql-{17,16-cron} clang-format-19
expect demo 'libboost1.83-dev pyiceberg'
expect test 'libboost1.83-dev postgresql-17 pyiceberg'
printf "Package: %s\nStatus: install ok installed\n$fields\n\n" libboost1.88-dev postgresql-14 clang-format-22 >"$work/status"
expect test 'libboost1.88-dev postgresql-17 clang-format-22 pyiceberg'

# missing SET PATTERN: what set-up reports with an empty cache.
missing() { { "$root/tools/setup.sh" --check "$1" 2>&1 || true; } | tail -n 1 | grep -qE "^setup: $2" || { echo "set-up did not say: $2"; exit 1; }; }
unset LAKESTREAM_PACKAGES
export XDG_CACHE_HOME=$work/cache
# The programs in front depend on what this machine has.
programs='(g\+\+ )?(cmake )?python3'
missing run "missing: $programs libc6-dev "
LAKESTREAM_PACKAGES=none missing run "missing: $programs pyarrow[^ ]*$"
mkdir "$work/old"
printf '#!/bin/sh\necho "g++ (Debian 12.2.0-14) 12.2.0"\n' >"$work/old/g++"
chmod +x "$work/old/g++"
PATH=$work/old:$PATH missing run 'missing: g\+\+ '
offer libprotobuf-dev  # in version 1
missing run 'missing: conda-forge pyarrow[^ ]*$'
missing test "apt's libraries are too old, and only"
LAKESTREAM_PACKAGES=apt missing run "missing: $programs libc6-dev "
: >"$work/status"
missing test 'this system has no apt'

if grep -rlE '"resolved"|^--' "$root/tools/pins"; then
  echo 'these pins name a registry, so they would not work with its mirrors'
  exit 1
fi

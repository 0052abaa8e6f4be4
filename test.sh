#!/usr/bin/env bash
# Installs what is missing, builds and runs the tests.
#   ./test.sh                    the unit tests, and a short end-to-end test of every feature (tests/short.txt)
#   ./test.sh --changed [REV]    the same, lint, and the folders of tests that the changes since REV can affect
#                                (tests/changed.txt). REV defaults to the branch's upstream, or to HEAD
#   ./test.sh --ci               the gate: lint, and then all deterministic tests. With CI=true, a skipped test fails
#   ./test.sh --deep [PART...]   the deep tier, or some of its parts:
#       long      tests labelled "deep": long fault runs and slow suites
#       repeats   what the gate shortens: 40 fixed simulator seeds, simulated days, and each header compiled alone
#       seeds     the simulator and the store comparisons on fresh seeds; LAKESTREAM_SEED=N repeats a run
#       mutants   the simulator must detect each violation of a protocol rule
#       asan      g++ with ASan and UBSan, on the unit tests, the simulator, tests/short.txt and the Python package
#       tsan      clang with TSan, on the tests labelled "tsan", the gateway, export and the S3 and Oxia clients
#       clang     clang with ASan and all UBSan checks
#       traces    a fresh seed must give the same simulator trace with each compiler
#       arm64     a cross-compiled build under QEMU: tests/arm64, and the same simulator trace as on x86-64
#       fuzz      live fuzzing of every target
#   ./test.sh --deep [PART...] FOLDER...   asan, tsan and clang run the tests of these folders only (default: asan tsan)
#   ./test.sh --deep --resume ...          continues an earlier run: what has passed, at any commit, is not repeated
# LAKESTREAM_JOBS is the number of cores to use (default 2). To repeat one test: ctest --test-dir build/release -R NAME
set -euo pipefail

sets=(test)
case "$#:${1:-}" in
  0:)
    sets=(short)
    echo 'On two cores this takes about 25 minutes the first time, of which ./run.sh may have done half, and about 5 minutes afterwards.'
    ;;
  1:--ci | [12]:--changed) ;;
  *:--deep)
    sets=(deep)
    if [[ $* == --deep || $* == "--deep --resume" || " $* " == *" long "* ]]; then sets+=(long); fi
    if [[ $* == --deep || $* == "--deep --resume" || " $* " == *" arm64 "* ]]; then sets+=(arm64); fi
    ;;
  1:-h | 1:--help) sed -n '2,/^set /{ /^set /d; s/^# \{0,1\}//p }' "$0"; exit 0 ;;
  *) echo 'test.sh: usage: ./test.sh [--changed [REV] | --ci | --deep [--resume] [PART or FOLDER...]]' >&2; exit 2 ;;
esac

root=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
"$root/tools/setup.sh" "${sets[@]}"
# shellcheck source=/dev/null
. "$root/tools/environment.sh"
exec python3 -B "$root/tools/run_tests.py" "$@"

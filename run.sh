#!/usr/bin/env bash
# Installs what is missing, builds the command, and runs the main job: append a file to a stream, read it back, tail, trim,
# compact it into Parquet, read it back again, and export it as an Iceberg table.
#   ./run.sh                          with 5,000 rows of flight data
#   ./run.sh FILE                     with a file of yours; each line becomes one record
#   ./run.sh --s3                     on nothing but a bucket of a temporary MinIO server; then a gateway loses its disk
#   ./run.sh --postgres               on PostgreSQL and MinIO on loopback, after killing one of three gateways under load
#   ./run.sh --cluster                on three Oxia replicas and MinIO on loopback, after killing the leader under load
#   ./run.sh --deployment FILE.toml   on your own deployment, for example in a bucket (docs/reference/s3.md)
#   ./run.sh serve [ARGS]             only builds the command, then runs "lakestream serve ARGS": the Kafka gateway
# By default streams are kept in ./data of the project; every run makes new ones, so runs never disturb each other.
# Environment: LAKESTREAM_DATA=DIR        another folder for the demo; "serve" takes --deployment DIR instead
#              LAKESTREAM_JOBS=N          compilers at once; by default one per core, as far as memory allows
#              LAKESTREAM_SKIP_BUILD=1    use the command as it is; LAKESTREAM_BINARY=PATH names another one
set -euo pipefail
export LC_ALL=C

root=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

fail() { printf 'run.sh: %s\n' "$*" >&2; exit 1; }

# --- arguments --------------------------------------------------------------------------------------------------------

usage='usage: ./run.sh [FILE]'
on_minio='' on_cluster='' serve='' config='' files=() serve_arguments=()
if [ "${1:-}" = serve ]; then
  serve=1
  serve_arguments=("${@:2}")
  set --
fi
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) sed -n '2,/^set /{ /^set /d; s/^# \{0,1\}//p }' "$0"; exit 0 ;;
    --s3) on_minio=1 ;;
    --cluster | --postgres) on_cluster=${1#--} ;;
    --deployment=*) set -- --deployment "${1#*=}" "${@:2}"; continue ;;
    --deployment)
      [[ ${2:-} == *.[Tt][Oo][Mm][Ll] ]] || fail '--deployment needs a configuration file whose name ends in .toml'
      [ -f "$2" ] || fail "no such file: $2"
      config=$(realpath --no-symlinks -- "$2")
      shift
      ;;
    *)
      [[ $1 != -?* || -e $1 ]] || fail "unknown option \"$1\"; $usage"
      files+=("$1")
      ;;
  esac
  shift
done
set -- "${files[@]}"
[ $# -le 1 ] || fail "more than one argument; $usage"
[ -z "$on_minio" ] || [ -z "$config" ] || fail '--s3 and --deployment exclude each other'
[ -z "$on_cluster" ] || [ -z "$on_minio$config" ] || fail "--$on_cluster excludes --s3 and --deployment"
if [ $# -eq 1 ]; then
  file=$1
  prefix=own
else
  file=$root/examples/data/flights-5000.csv
  prefix=flights
fi
[ -e "$file" ] || fail "no such file: $file"
[ -f "$file" ] || fail "not a regular file: $file"
[ -r "$file" ] || fail "cannot read: $file"
[ -s "$file" ] || fail "nothing to append, the file is empty: $file"
file=$(realpath -- "$file")

# --- MinIO ------------------------------------------------------------------------------------------------------------

cache=${XDG_CACHE_HOME:-$HOME/.cache}/lakestream
if [ -n "$on_minio$on_cluster" ] && [ ! -x "${LAKESTREAM_MINIO:-$cache/minio/bin/minio}" ] && ! command -v minio >/dev/null; then
  command -v micromamba >/dev/null || fail "--${on_minio:+s3}$on_cluster needs MinIO. Put minio on the PATH, or install micromamba
(https://mamba.readthedocs.io) and run this again, which then runs:
   micromamba create -y -p $cache/minio -c conda-forge minio-server"
  echo "Installing MinIO from conda-forge into $cache/minio"
  micromamba create -q -y -p "$cache/minio" -c conda-forge minio-server || fail 'MinIO could not be installed'
fi

if [ -n "$on_minio" ]; then
  [ -n "${LAKESTREAM_SKIP_BUILD:-}" ] || "$root/tools/setup.sh" s3
elif [ "$on_cluster" = postgres ]; then
  [ -n "${LAKESTREAM_SKIP_BUILD:-}" ] || "$root/tools/setup.sh" postgres
elif [ -n "$on_cluster" ]; then
  [ -x "$cache/oxia/bin/oxia" ] || echo 'Oxia is built from source once, which takes a few minutes'
  [ -n "${LAKESTREAM_SKIP_BUILD:-}" ] || "$root/tools/setup.sh" cluster
  [ -x "${LAKESTREAM_OXIA:-$cache/oxia/bin/oxia}" ] ||
    fail '--cluster needs Oxia. Install Go 1.27 or micromamba (https://mamba.readthedocs.io), and run this again.'
fi

# --- packages and build -----------------------------------------------------------------------------------------------

binary=${LAKESTREAM_BINARY:-$root/build/release/bin/lakestream}
if [ -z "${LAKESTREAM_SKIP_BUILD:-}" ]; then
  if [ -n "$serve" ]; then "$root/tools/setup.sh" run; else "$root/tools/setup.sh" demo; fi
  # shellcheck source=/dev/null
  . "$root/tools/environment.sh"
  cd "$root"
  options=()
  # gtest is not among this script's packages. A tree that builds tests already stays as it is.
  [ -e build/release/build.ninja ] || options=(-DLAKESTREAM_TESTS=OFF)
  said=$(cmake --preset release "${options[@]}" 2>&1) || fail "cmake failed:
$said"
  echo 'Building build/release/bin/lakestream'
  NINJA_STATUS='[%f/%t, %e s] ' cmake --build build/release -j "$("$root/tools/build-jobs.sh")" --target bin/lakestream
  cd "$OLDPWD"
fi
[ -x "$binary" ] || fail "the command is not built: $binary"

[ -z "$serve" ] || exec "$binary" serve "${serve_arguments[@]}"

# --- the demo ---------------------------------------------------------------------------------------------------------

# Each launcher starts its servers, runs the demo on them, and stops them.
demo=("$root/tools/demo.sh" "$binary" "$prefix" "$file")
[ -z "$on_cluster" ] || exec python3 -B "$root/tools/${on_cluster}_demo.py" "$binary" "$file" "${demo[@]}"
[ -z "$on_minio" ] || exec python3 -B "$root/tests/servers/with_s3.py" -- "${demo[@]}" --s3
exec "${demo[@]}" ${config:+--deployment "$config"}

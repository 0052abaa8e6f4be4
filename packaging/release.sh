#!/usr/bin/env bash
# Builds the release of this commit into build/dist, and tests it. It needs Debian 12, root and micromamba, and publishes nothing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

pythons=(3.14 3.15)

fail() { printf 'release: %s\n' "$*" >&2; exit 1; }
step() { printf '\nrelease: %s\n' "$*"; }

[ $# -eq 0 ] || fail 'it takes no arguments'
grep -qx VERSION_CODENAME=bookworm /etc/os-release || fail 'the packages are built on Debian 12'
[ "$(id -u)" -eq 0 ] || fail 'run it as root, which the image and the test installations need'
command -v micromamba >/dev/null || fail 'the wheels need micromamba (https://mamba.readthedocs.io)'
changes=$(git status --porcelain)
[ -z "$changes" ] || fail 'the clone has uncommitted changes'
version=$(grep -oP '^project\(lakestream VERSION \K\S+' CMakeLists.txt)
grep -qx "version: $version" packaging/helm/lakestream/Chart.yaml || fail "the chart's version is not $version"

tools/setup.sh release
# shellcheck source=/dev/null
. tools/environment.sh
architecture=$(dpkg --print-architecture)
work=$PWD/build/package
# Beside build/release, so that ccache can reuse its objects.
tree=$PWD/build/package-tree
# The files get their final place only once they have passed the tests.
out=$work/dist
rm -rf "$work" "$tree" build/dist
mkdir -p "$out"

step 'compiling'
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
cmake --preset release -B "$tree" -DLAKESTREAM_TESTS=OFF
cmake --build "$tree" -j "$(tools/build-jobs.sh)" --target lakestream_installables

step 'building the archive, the Debian package and the image'
packaging/pack.sh "$tree" "$out" archive deb image
archive=$out/lakestream-$version-linux-$architecture.tar.gz
deb=$out/lakestream_${version}_$architecture.deb
image=$out/lakestream-$version-image-$architecture.tar

# Last, because it configures the tree anew.
step 'building the wheels'
packaging/wheels.sh "$tree" "$out" "${pythons[@]}"
wheel=$(echo "$out"/*-cp"$(tr -d . <.python-version)"-*.whl)

# Every architecture gives the same bytes, so one file matches the checksums of each.
step 'packing the chart'
tar --create --directory packaging/helm --sort=name --mtime="@$(git log -1 --format=%ct)" --owner=0 --group=0 \
  --numeric-owner --mode=u=rwX,go=rX lakestream | gzip --no-name >"$out/lakestream-$version.tgz"

step 'listing the licenses'
python3 -m zipfile --extract "$wheel" "$work/wheel"
{
  printf 'Lakestream %s is licensed under Apache-2.0. Its packages bundle the following software.\n\n' "$version"
  printf 'The archive, the .deb and the image have this list in share/doc/lakestream/third-party.\n'
  tar --extract --to-stdout --file "$archive" "lakestream-$version/share/doc/lakestream/third-party/INDEX.txt"
  printf '\nThe image also has these.\n\n'
  packaging/sources.sh busybox ca-certificates
  printf '\nThe wheels have this list in their folder licenses/third-party.\n'
  cat "$work"/wheel/*.dist-info/licenses/third-party/INDEX.txt
} >"$out/LICENSES-$architecture.txt"

step 'installing and using the packages'
export PYTHONPATH=$PWD/tests
# CI turns a skipped test into a failure.
export CI=true LAKESTREAM_ARCHIVE=$archive LAKESTREAM_DEB=$deb LAKESTREAM_IMAGE=$image LAKESTREAM_WHEEL=$wheel
export AWS_EC2_METADATA_DISABLED=true NO_GCE_CHECK=true AZURE_TOKEN_CREDENTIALS=EnvironmentCredential
python3 -B tests/packaging/bundle_test.py -v -k kafka_clients -k postgres -k licenses -k upgrade
python3 -B tests/packaging/image_test.py -v -k size_and_user -k records_outlive
python3 -B tests/python/wheel_test.py -v -k none_of_the_libraries -k size_and_licenses -k a_folder

(cd "$out" && sha256sum -- * >"$work/sums")
mv "$work/sums" "$out/SHA256SUMS-$architecture"
mv "$out" build/dist
rm -rf "$work" "$tree"
step "version $version is in build/dist"
ls -l build/dist

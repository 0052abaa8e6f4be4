#!/usr/bin/env bash
# Builds the release of this commit into build/dist, and tests it. It needs Debian 12 and root, and publishes nothing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

fail() { printf 'release: %s\n' "$*" >&2; exit 1; }
step() { printf '\nrelease: %s\n' "$*"; }

[ $# -eq 0 ] || fail 'it takes no arguments'
grep -qx VERSION_CODENAME=bookworm /etc/os-release || fail 'the packages are built on Debian 12'
[ "$(id -u)" -eq 0 ] || fail 'run it as root, which the image and the test installations need'
changes=$(git status --porcelain)
[ -z "$changes" ] || fail 'the clone has uncommitted changes'
version=$(grep -oP '^project\(lakestream VERSION \K\S+' CMakeLists.txt)
grep -qx "version: $version" packaging/helm/lakestream/Chart.yaml || fail "the chart's version is not $version"

tools/setup.sh release
architecture=$(dpkg --print-architecture)
work=$PWD/build/package
tree=$work/tree
# The files get their final place only once they have passed the tests.
out=$work/dist
rm -rf "$work" build/dist
mkdir -p "$out"

step 'compiling'
cmake --preset release -B "$tree" -DLAKESTREAM_TESTS=OFF -DLAKESTREAM_WERROR=OFF
cmake --build "$tree" -j "$(tools/build-jobs.sh)" --target lakestream_installables

step 'building the Debian package'
cpack --config "$tree/CPackConfig.cmake"
deb=$out/lakestream_${version}_$architecture.deb
mv "$tree/${deb##*/}" "$deb"

step 'building the image'
prefix=$work/built/local
cmake --install "$tree" --prefix "$prefix" --strip >/dev/null
packages=$(packaging/container/packages.sh names "$prefix/bin/lakestream" | paste -sd,),busybox,ca-certificates
mmdebstrap --quiet --variant=essential --include="$packages" bookworm "$work/built/base.tar"
printf 'FROM scratch\nADD base.tar /\nCOPY local /usr/local\n' >"$work/built/Containerfile"
buildah=(buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs)
bud=("${buildah[@]}" bud --quiet --isolation chroot --pull-never)
"${bud[@]}" -t built "$work/built"
"${bud[@]}" -t lakestream --build-arg BUILT=built -f packaging/Containerfile .
# Not compressed, because Debian 12's Podman cannot load it then.
image=$out/lakestream-$version-image-$architecture.tar
"${buildah[@]}" push --quiet lakestream "docker-archive:$image:lakestream:$version"
image_root=$("${buildah[@]}" mount "$("${buildah[@]}" from --pull-never lakestream)")

# Last, because it configures the tree anew. With the same options, only the Python module is left to compile.
step 'building the wheel'
flags=$(grep -oP '^CMAKE_CXX_FLAGS_RELEASE:\w+=\K.*' "$tree/CMakeCache.txt")
/usr/bin/python3 -m venv "$work/venv"
"$work/venv/bin/pip" wheel --verbose . --wheel-dir "$out" --config-settings=build-dir="$tree" \
  --config-settings=cmake.define.CMAKE_CXX_FLAGS_RELEASE="$flags"
wheel=$(echo "$out"/*.whl)

# Every architecture gives the same bytes, so one file matches the checksums of each.
step 'packing the chart'
tar --create --directory packaging/helm --sort=name --mtime="@$(git log -1 --format=%ct)" --owner=0 --group=0 \
  --numeric-owner --mode=u=rwX,go=rX lakestream | gzip --no-name >"$out/lakestream-$version.tgz"

step 'listing the licenses'
/usr/bin/python3 -m zipfile --extract "$wheel" "$work/wheel"
{
  printf 'Lakestream %s is licensed under Apache-2.0. Its packages bundle the following software.\n\n' "$version"
  printf '%s\nThe licenses are in /usr/share/doc/lakestream/third-party.\n\n' "${deb##*/}"
  ls "$prefix/share/doc/lakestream/third-party"
  printf '\n%s\nThe same, below /usr/local, and these Debian packages. ' "${image##*/}"
  printf 'Their licenses are in /usr/share/doc/PACKAGE/copyright.\n\n'
  awk '$1 == "Package:" { name = $2 } $1 == "Version:" { print name, $2 }' "$image_root"/var/lib/dpkg/status.d/*
  printf '\n%s\nThe licenses are in its folder licenses/third-party.\n' "${wheel##*/}"
  cat "$work"/wheel/*.dist-info/licenses/third-party/INDEX.txt
} >"$out/LICENSES-$architecture.txt"

step 'installing and using the packages'
export PYTHONPATH=$PWD/tests
# CI turns a skipped test into a failure.
export CI=true LAKESTREAM_DEB=$deb LAKESTREAM_IMAGE=$image LAKESTREAM_WHEEL=$wheel
/usr/bin/python3 -B tests/packaging/release_test.py -v DebianPackageDeep
/usr/bin/python3 -B tests/packaging/image_test.py -v -k size_and_user -k records_outlive
/usr/bin/python3 -B tests/python/wheel_test.py -v -k none_of_the_libraries -k size_and_licenses -k a_folder

(cd "$out" && sha256sum -- * >"$work/sums")
mv "$work/sums" "$out/SHA256SUMS-$architecture"
mv "$out" build/dist
rm -rf "$work"
step "version $version is in build/dist"
ls -l build/dist

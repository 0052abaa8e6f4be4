#!/usr/bin/env bash
# Makes the tree that runs on any Linux: the programs with all their libraries, glibc and the loader. It needs Debian.
# The archive, the .deb and the image contain this tree. Usage: bundle.sh INSTALLED_PREFIX NEW_TREE
set -euo pipefail
shopt -s inherit_errexit
export LC_ALL=C
umask 022
here=$(dirname "${BASH_SOURCE[0]}")
prefix=$(realpath "$1") tree=$2
own=$tree/libexec/lakestream
licenses=$tree/share/doc/lakestream/third-party
programs=(lakestream lakestream-bench)

fail() { printf 'bundle: %s\n' "$*" >&2; exit 1; }

# linked_by FILE...: the paths of their libraries.
linked_by() {
  local listing
  listing=$(ldd "$@")
  if grep 'not found' <<<"$listing" >&2; then fail 'the libraries above are not installed'; fi
  grep -oP '^\s(\S+ => )?\K/.*(?= \(0x)' <<<"$listing" | sort -u
}

# ldd does not see the libraries that are loaded on first use, such as gRPC, but the program contains their names.
loaded_later_by() {
  local linked name
  linked=$(linked_by "$1")
  while read -r name; do
    [[ $linked != *"/$name"* ]] || continue
    /sbin/ldconfig -p | awk -v name="$name" '$1 == name && !found++ { print $NF } END { exit !found }' ||
      fail "$1 needs $name, which is not installed"
  done < <(grep -aoE 'lib[a-z0-9_+-]+\.so(\.[0-9]+)+' "$1" | sort -u)
}

found=$(loaded_later_by "$prefix/bin/lakestream")
mapfile -t libraries <<<"$found"
found=$({ echo "$found" && linked_by "${programs[@]/#/$prefix/bin/}" "${libraries[@]}"; } | sort -u)
mapfile -t libraries <<<"$found"

mkdir "$tree"
mkdir -p "$tree/bin" "$own/lib/ossl-modules"
cp --dereference "${libraries[@]}" "$own/lib"
# OpenSSL loads it for older PKCS #12 stores.
cp "$(dirname "$(grep /libcrypto.so <<<"$found")")/ossl-modules/legacy.so" "$own/lib/ossl-modules"

# A process is named after its loader, so each program has a copy. It looks for the other program beside that copy.
for program in "${programs[@]}"; do
  cp "$prefix/bin/$program" "$own"
  install -D "$own"/lib/ld-linux* "$own/loaders/$program/$program"
  for other in "${programs[@]}"; do
    [ "$other" = "$program" ] || ln -s "../../../../bin/$other" "$own/loaders/$program"
  done
  sed "s/@PROGRAM@/$program/g" "$here/launcher.sh" >"$tree/bin/$program"
  chmod 755 "$tree/bin/$program"
done

cp -r "$prefix/share" "$tree"
install -D -m 644 -t "$tree/share/lakestream" "$here/prometheus/alerts.yml"
install -D -m 644 -t "$tree/share/lakestream/systemd" "$here"/debian/{*.service,default}

# The compiler's runtime is newer than Debian's, and has the same license. Most of its size is debug information.
runtime='/lib(stdc\+\+|gcc_s|atomic)\.so'
grep -E "$runtime" <<<"$found" | sed "s|.*/|$own/lib/|" | xargs -d '\n' strip --strip-unneeded
install -D -m 644 /usr/share/doc/libstdc++6/copyright "$licenses/gcc/LICENSE.txt"
gcc=$(g++ -dumpfullversion)

# dpkg knows a file below either /lib or /usr/lib. The prefix has the licenses of Arrow and of header-only libraries.
packages=$(grep -vF "$prefix/" <<<"$found" | grep -vE "$runtime" | xargs realpath | sed -E 's|^(/usr)?|*|' |
  xargs dpkg-query --search | cut -d: -f1) ||
  fail 'a library is not from a Debian package, so its license is unknown'
for package in $packages; do
  install -D -m 644 -t "$licenses/$package" "/usr/share/doc/$package/copyright"
done
# Debian's copyright files refer to these texts.
cp -r /usr/share/common-licenses "$licenses"
{
  echo 'The bundled software, its versions, and where its source is. Each has a folder with its license beside this file.'
  echo 'The libraries are separate files in libexec/lakestream/lib, and may be replaced. Their code is unmodified.'
  echo
  [ ! -d "$licenses/arrow" ] || cat "$licenses/arrow/SOURCE.txt"
  echo "gcc $gcc https://ftp.gnu.org/gnu/gcc/gcc-$gcc/"
  for file in "$licenses"/*/copyright; do basename "${file%/*}"; done | xargs "$here/sources.sh"
} >"$licenses/INDEX.txt"
chmod -R u=rwX,go=rX "$tree"

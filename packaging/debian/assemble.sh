#!/usr/bin/env bash
# Makes the .deb's files from the tree of bundle.sh, and the C++ library. Usage: assemble.sh TREE ROOT INSTALLED_PREFIX VERSION
set -euo pipefail
umask 022
here=$(dirname "${BASH_SOURCE[0]}")
tree=$1 root=$2 prefix=$3 version=$4

mkdir -p "$root"/{DEBIAN,etc/default,etc/lakestream,lib/systemd,usr/lib/lakestream}
cp -a "$tree/." "$prefix/include" "$root/usr"
mv "$root/usr/share/lakestream/systemd/default" "$root/etc/default/lakestream"
mv "$root/usr/share/lakestream/systemd" "$root/lib/systemd/system"
cp "$root"/usr/share/doc/lakestream/{LICENSE,copyright}
# Debian's zsh does not search site-functions below /usr/share.
mv "$root"/usr/share/zsh/{site-functions,vendor-completions}

# The library runs in the user's process, so it must share that process's runtime, and libcurl with its dependencies.
# It takes the others from the bundle, because their names differ between releases.
cp -a "$prefix"/lib/{cmake,pkgconfig,liblakestream.so*} "$root/usr/lib"
needed=$(objdump -p "$prefix/lib/liblakestream.so" | awk '$1 == "NEEDED" { print $2 }')
for name in $needed; do
  [[ $name =~ ^(ld-linux|lib(c|m|gcc_s|stdc\+\+|curl|crypto|ssl|z|zstd)\.so) ]] ||
    ln -s "../../libexec/lakestream/lib/$name" "$root/usr/lib/lakestream"
done

grpc=$(basename "$tree"/libexec/lakestream/lib/libgrpc.so.*)
sed -e "s/@VERSION@/$version/; s/@ARCHITECTURE@/$(dpkg --print-architecture)/; s/@GRPC@/${grpc/.so./}/" \
  -e "s/@KIB@/$(du -sk "$root" | cut -f1)/" "$here/control" >"$root/DEBIAN/control"
install -m 644 "$here"/{conffiles,triggers} "$root/DEBIAN"
install -m 755 "$here"/{postinst,prerm,postrm} "$root/DEBIAN"
(cd "$root" && find lib usr -type f -exec md5sum {} + >DEBIAN/md5sums)

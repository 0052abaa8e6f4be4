#!/usr/bin/env bash
# Copies the image's files from this system, which has Lakestream in /usr/local. Usage: assemble.sh ROOT
set -euo pipefail
root=$1
packages=$(dirname "$0")/packages.sh
program=/usr/local/bin/lakestream

mkdir -p "$root"/{bin,etc,tmp,usr/lib/ssl,var/lib/dpkg/status.d}
chmod 1777 "$root/tmp"
{
  echo "$program" /usr/local/lib/lakestream /usr/local/share/doc/lakestream/{LICENSE,third-party}
  echo /etc/os-release /etc/ssl/certs/ca-certificates.crt
  # Debian's copyright files refer to these texts.
  echo /usr/share/common-licenses
  # OpenSSL loads it for older PKCS #12 stores.
  echo /usr/lib/*/ossl-modules/legacy.so
  "$packages" files "$program"
  "$packages" files /bin/busybox
} | tr ' ' '\n' | sort -u | xargs cp --recursive --dereference --parents --target-directory="$root"
ln -s /etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"

# A shell for credential_process, wget for health checks, and tar to copy a backup out of the container.
cp /bin/busybox "$root/bin"
for applet in sh cat ls rm tar wget; do ln -s busybox "$root/bin/$applet"; done

# The licenses, and the versions in the place where vulnerability scanners look for them.
names=$("$packages" names "$program")
for package in $names busybox ca-certificates; do
  dpkg-query --status "$package" >"$root/var/lib/dpkg/status.d/$package"
  cp --dereference --parents "/usr/share/doc/$package/copyright" "$root"
done

echo 'lakestream:x:65532:65532::/var/lib/lakestream:/bin/sh' >"$root/etc/passwd"
echo 'lakestream:x:65532:' >"$root/etc/group"

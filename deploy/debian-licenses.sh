#!/usr/bin/env bash
# Prints the version, source and licence of each Debian package of which the images without a system contain a part.
# The LGPL asks for all three for glibc. It runs on the system that has linked the programs.
set -euo pipefail

cat <<'TEXT'
The programs in this image are statically linked with the GNU C Library (glibc), which is covered by the GNU Lesser
General Public License, version 2.1 or later. You may modify that library, and link the programs with your version:
build Dockerfile.gateway, from Tandem's source, with a GOLANG_IMAGE that has it.

The image also has Debian's CA certificates.
TEXT

dpkg-query --show --showformat '${Package} ${source:Package} ${source:Version}\n' libc6-dev ca-certificates |
  while read -r package source version; do
    printf '\n== %s %s, from Debian\n\n' "$source" "$version"
    printf 'Source: https://snapshot.debian.org/package/%s/%s/\n\n' "$source" "$version"
    cat "/usr/share/doc/$package/copyright"
  done

printf '\n== The licence of glibc\n\n'
cat /usr/share/common-licenses/LGPL-2.1

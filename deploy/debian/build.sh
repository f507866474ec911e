#!/usr/bin/env bash
# Packs the binaries in bin as a Debian package for this system's release. It runs in the repository's root.
set -euo pipefail
umask 022

here=deploy/debian
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/debian/tandem
doc=$root/usr/share/doc/tandem

# last FORMAT: prints a field of the last commit, or nothing outside a git checkout.
last() { git log -1 --format="$1" 2>/dev/null || true; }

export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(last %ct)}
: "${SOURCE_DATE_EPOCH:=$(date +%s)}"
maintainer=${DEBEMAIL:+${DEBFULLNAME:-$DEBEMAIL} <$DEBEMAIL>}
: "${maintainer:=$(last '%an <%ae>')}"
: "${maintainer:=$(id -un) <$(id -un)@localhost>}"

# A development version such as v0.7.0-dev becomes 0.7.0~devCOMMIT_TIME, which sorts before the release and by commit
# time. A suffix such as +debian13 names the OS release, so that the package for a newer OS release is an upgrade.
version=$(bin/tandem version | sed -n '1s/.*\bv\([0-9][-0-9a-z.]*\).*/\1/p')
[ -n "$version" ] || { echo 'bin/tandem does not report its version' >&2; exit 1; }
version=${version/%-dev/-dev$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S)}
version=${version//-/\~}+$(. /etc/os-release && echo "$ID${VERSION_ID:-}")

deploy/install.sh install /usr "$root" >/dev/null
strip --remove-section=.comment "$root"/usr/bin/*
install -d "$root/etc/tandem"
install -D -m 755 -t "$root/DEBIAN" "$here"/{postinst,prerm,postrm}
install -m 644 "$here/copyright" ./*.md "$doc"
cp -r --no-preserve=mode docs "$doc"
install -D -m 644 "$here/alertmanager.conf" "$root/usr/lib/systemd/system/prometheus-alertmanager.service.d/tandem.conf"
install -D -m 644 "$here/needrestart.conf" "$root/etc/needrestart/conf.d/tandem.conf"
echo /etc/needrestart/conf.d/tandem.conf >"$root/DEBIAN/conffiles"

deploy/module-licenses.sh | gzip -9n >"$doc/module-licenses.gz"
gzip -9n <CHANGELOG.md >"$doc/NEWS.gz"

printf 'tandem (%s) unstable; urgency=medium\n\n  * See NEWS.gz for the changes.\n\n -- %s  %s\n' \
  "$version" "$maintainer" "$(date -uR -d "@$SOURCE_DATE_EPOCH")" >"$work/debian/changelog"
gzip -9n <"$work/debian/changelog" >"$doc/changelog.gz"
{ printf 'Source: tandem\nMaintainer: %s\n' "$maintainer"; cat "$here/control"; } >"$work/debian/control"

(
  cd "$work"
  dpkg-shlibdeps debian/tandem/usr/bin/* 2>log || { cat log >&2; exit 1; }
  dpkg-gencontrol -Pdebian/tandem
  cd "$root"
  find usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums
)

package=bin/tandem_${version}_$(dpkg --print-architecture).deb
rm -f bin/tandem_*.deb
dpkg-deb --root-owner-group -Zxz -z1 --build "$root" "$package" >/dev/null
echo "$package"

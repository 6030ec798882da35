#!/bin/sh
# Runs inside a node. Adds a source that imitates Debian's security archive, with the given
# packages in a version that is higher than any of upstream's.
# usage: security-update.sh PACKAGE...
set -eu
codename=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
mkdir -p /srv/security
cd /srv/security
for package in "$@"; do
    apt-get -qq download "$package/$codename"
    dpkg-deb --raw-extract "$package"_*.deb tree
    rm "$package"_*.deb
    sed -i 's/^Version: .*/Version: 99-1+security1/' tree/DEBIAN/control
    dpkg-deb -Znone --build tree "$package.deb"
    rm -r tree
    dpkg-deb --field "$package.deb" >>Packages
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$package.deb" "$(wc -c <"$package.deb")" \
        "$(sha256sum <"$package.deb" | cut -d ' ' -f 1)" >>Packages
done
cat >Release <<END
Origin: Debian
Label: Debian-Security
Codename: $codename-security
Date: $(date --utc --rfc-email)
SHA256:
 $(sha256sum <Packages | cut -d ' ' -f 1) $(wc -c <Packages) Packages
END
echo 'deb [trusted=yes] file:/srv/security ./' >/etc/apt/sources.list.d/security.list
apt-get update

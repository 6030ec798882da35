#!/bin/sh
# Makes DIRECTORY an apt repository, because lab nodes cannot reach a mirror. It gets the given
# packages, and the dependencies that the system in IMAGE lacks.
# usage: repository.sh DIRECTORY IMAGE PACKAGE...
set -eu
mkdir -p "$1"
cd "$1"
image=$2
shift 2
# The host's package index may be of another suite, or older than the image's packages.
apt_get() {
    apt-get -o Dir::Etc::sourcelist="$image/etc/apt/sources.list" \
        -o Dir::Etc::sourceparts="$image/etc/apt/sources.list.d" \
        -o Dir::State::lists="$image/var/lib/apt/lists" -o Dir::Cache::pkgcache= \
        -o Dir::Cache::srcpkgcache= -o Dir::State::status="$image/var/lib/dpkg/status" "$@"
}
packages=$({
    printf '%s\n' "$@"
    apt_get --simulate --no-install-recommends install "$@" | awk '$1 == "Inst" { print $2 }'
} | sort -u)
# shellcheck disable=SC2086
apt_get -qq -o Acquire::Retries=3 -o APT::Sandbox::User=root download $packages
dpkg-scanpackages . >Packages
# A rollback selects these packages by the name of the release.
cat >Release <<END
Origin: Debian
Label: Debian
Codename: $(sed -n 's/^VERSION_CODENAME=//p' "$image/usr/lib/os-release")
Date: $(date --utc --rfc-email)
SHA256:
 $(sha256sum <Packages | cut -d ' ' -f 1) $(wc -c <Packages) Packages
END

#!/bin/sh
# Unpacks Debian's pacemaker-remote into the lab's cache. The package conflicts
# with pacemaker, so it cannot be installed. Its daemon uses the installed
# Pacemaker libraries, so it is unpacked again whenever their version changes.
set -eu
cache=${SYSTOLE_LAB_CACHE:-/var/cache/systole}
target=$cache/pacemaker-remote
version=$(dpkg-query -W -f='${Version}' pacemaker)

is_current() {
    [ "$(cat "$target/version" 2>/dev/null)" = "$version" ]
}

download() {
    apt-get -q -o Acquire::Retries=3 download "pacemaker-remote=$version"
}

if is_current; then
    exit 0
fi
mkdir -p "$cache"
exec 9>"$target.lock"
flock 9
if is_current; then
    exit 0
fi

work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM HUP
cd "$work"
# apt downloads as its own user.
chown _apt .
if ! download; then
    apt-get -q update
    download
fi
dpkg-deb -x ./*.deb root
echo "$version" >root/version
rm -rf "$target"
mv root "$target"

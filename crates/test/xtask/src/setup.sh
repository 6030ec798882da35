#!/bin/sh
# Installs Debian packages without starting their services.
# usage: setup.sh PACKAGE...
#
# A policy-rc.d that denies every action is in place while dpkg runs. The previous
# one is restored afterwards, even after an interruption. The units of newly
# installed packages, including dependencies, are disabled so that the next boot
# does not start a cluster.
set -eu
policy=/usr/sbin/policy-rc.d
mark='# systole: nothing starts while packages for tests are installed'
kept=$policy.systole-kept

exec 9>/run/lock/systole-setup.lock
flock 9

restore() {
    if [ -e "$kept" ]; then
        mv -f "$kept" "$policy"
    elif grep -qsF "$mark" "$policy"; then
        rm -f "$policy"
    fi
}

# A killed run may have left its policy file behind.
restore
trap restore EXIT
trap 'exit 130' INT TERM HUP
if [ -e "$policy" ]; then
    mv "$policy" "$kept"
fi
printf '#!/bin/sh\n%s\nexit 101\n' "$mark" >"$policy"
chmod 755 "$policy"

apt() {
    DEBIAN_FRONTEND=noninteractive apt-get -y -q -o DPkg::Lock::Timeout=300 \
        -o Acquire::Retries=3 "$@"
}

installed() {
    dpkg-query -W -f='${Package} ${db:Status-Status}\n' | sed -n 's/ installed$//p' | sort
}

before=$(mktemp)
installed >"$before"
# Stale package lists may name versions that the mirror has removed, so update and retry.
if ! apt install --no-install-recommends "$@"; then
    apt update
    apt install --no-install-recommends "$@"
fi
added=$(installed | comm -13 "$before" - | grep -Ev '^(systemd|dbus|udev)' || true)
rm -f "$before"

if command -v systemctl >/dev/null; then
    for package in $added; do
        dpkg-query -L "$package" |
            sed -n 's,^\(/usr\)\?/lib/systemd/system/\([^/@]*\.\(service\|socket\|timer\)\)$,\2,p' |
            while read -r unit; do
                systemctl disable "$unit" >/dev/null 2>&1 || true
            done
    done
fi

#!/bin/sh
# Unpacks Debian packages into the lab's cache, because installing them could
# remove other packages. Their programs use the libraries of an installed
# package, so they are unpacked again whenever its version changes.
# usage: unpack.sh pacemaker-remote|hypervisor|arm-emulator|sbd-daemon|companions INSTALLED_PACKAGE
set -eu
name=$1
cache=${SYSTOLE_LAB_CACHE:-/var/cache/systole}
target=$cache/$name
version=$(dpkg-query -W -f='${Version}' "$2")

is_current() {
    [ "$(cat "$target/version" 2>/dev/null)" = "$version" ]
}

# Prints the given packages and those of their dependencies that this machine lacks.
with_dependencies() {
    printf '%s\n' "$@"
    apt-get --simulate --no-install-recommends install "$@" | awk '$1 == "Inst" { print $2 }'
}

# qemu and libvirt, and the kernel and basic tools of a guest.
hypervisor_packages() {
    with_dependencies busybox-static libvirt-daemon qemu-system-x86
    apt-cache depends linux-image-cloud-amd64 | awk '$1 == "Depends:" { print $2 }'
}

companion_packages() {
    with_dependencies booth-pacemaker corosync-notifyd corosync-qdevice corosync-qnetd \
        prometheus-hacluster-exporter
}

download() {
    case $name in
    hypervisor) hypervisor_packages | sort -u ;;
    arm-emulator) with_dependencies qemu-system-arm | sort -u ;;
    companions) companion_packages | sort -u ;;
    sbd-daemon) echo sbd libaio1 ;;
    *) echo "$name=$version" ;;
    esac | xargs apt-get -q -o Acquire::Retries=3 download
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
    rm -f ./*.deb
    apt-get -q update
    download
fi
for package in ./*.deb; do
    dpkg-deb -x "$package" root
done
echo "$version" >root/version
rm -rf "$target"
mv root "$target"

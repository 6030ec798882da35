#!/bin/bash
# Builds the kernel and the initramfs of an Arm guest in DIRECTORY. The initramfs has Systole's
# packages, and the files of the Debian packages that these depend on.
# usage: pack.sh DIRECTORY PACKAGES MIRROR
set -euo pipefail
here=$1 packages=$2 mirror=$3
work=$here/work
root=$work/root
mkdir -p "$work"/{lists/partial,cache/archives/partial,kernel} "$root"/{packages,modules}
cd "$work"

# apt gets a state of its own, so that this machine's package lists stay as they are.
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $release main" >sources.list
touch status
options=(-q -o APT::Architecture=arm64 -o APT::Architectures::=arm64 -o APT::Sandbox::User=root
    -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=/dev/null
    -o Dir::State::Lists="$work/lists" -o Dir::State::Status="$work/status" -o Dir::Cache="$work/cache")
apt-get "${options[@]}" update
cp "$packages"/*.deb "$root/packages"
rm "$root"/packages/pacemaker-remote_*
apt-get "${options[@]}" install --download-only --yes --no-install-recommends \
    '?essential' "$root"/packages/*.deb iproute2 iputils-arping kmod mawk socat
kernel=$(apt-cache "${options[@]}" depends linux-image-cloud-arm64 | awk '$1 == "Depends:" { print $2 }')
(cd kernel && apt-get "${options[@]}" download "$kernel" && dpkg-deb --extract ./*.deb .)

for directory in bin lib sbin; do
    mkdir -p "$root/usr/$directory"
    ln -s "usr/$directory" "$root/$directory"
done
for package in cache/archives/*.deb; do
    dpkg-deb --fsys-tarfile "$package" |
        tar --extract --keep-directory-symlink --directory "$root" \
            --exclude ./usr/share/doc --exclude ./usr/share/locale --exclude ./usr/share/man
done
# The maintainer scripts of Debian's packages would create these.
cp "$root/usr/share/base-passwd/passwd.master" "$root/etc/passwd"
cp "$root/usr/share/base-passwd/group.master" "$root/etc/group"
ln -sf mawk "$root/usr/bin/awk"
ln -sf which.debianutils "$root/usr/bin/which"
rmdir "$root/var/run" "$root/var/lock"
ln -s /run "$root/var/run"

find kernel -name 'virtio*.ko' -exec cp -t "$root/modules" {} + -o -name '*failover.ko' -exec cp -t "$root/modules" {} +
cp -a "$here/node" "$root/node"
install "$here/init.sh" "$root/init"
cp kernel/boot/vmlinuz-* "$here/kernel"
(cd "$root" && find . | cpio --quiet --create --format=newc) >"$here/initramfs"
rm -r "$work"

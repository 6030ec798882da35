#!/bin/sh
# Runs inside a copy of the image of full nodes, and adds what guests and the hypervisor need.
# usage: image.sh INIT_SCRIPT_TEXT KERNEL INITRAMFS
set -eu
apt-get -q update
# Debian's initramfs takes many seconds to boot under emulation, so a smaller one is built below.
INITRD=No apt-get install -y -q --no-install-recommends \
    linux-image-amd64 udev kmod busybox-static cpio e2fsprogs \
    qemu-system-x86 libvirt-daemon-system libvirt-clients \
    targetcli-fb open-iscsi sg3-utils sbd lvm2 lvm2-lockd dlm-controld gfs2-utils \
    nfs-kernel-server drbd-utils selinux-policy-default

# Guests cannot reach a mirror, and need these packages for a rollback.
mkdir /var/cache/debian-stack
(cd /var/cache/debian-stack && apt-get -q -o APT::Sandbox::User=root download \
    corosync pacemaker pacemaker-common pacemaker-cli-utils pacemaker-resource-agents)
apt-get clean
rm -r /var/lib/apt/lists/*

version=$(ls /lib/modules)
cp "/boot/vmlinuz-$version" "$2"
work=$(mktemp -d)
mkdir "$work/bin" "$work/modules"
cp /bin/busybox "$work/bin"
printf '%s' "$1" | install /dev/stdin "$work/init"
modprobe --set-version "$version" --show-depends --all \
    virtio_pci virtio_blk virtio_net crc32c_generic ext4 9p 9pnet_virtio |
    awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
    while read -r module; do
        cp "$module" "$work/modules"
        basename "$module" >>"$work/modules/order"
    done
(cd "$work" && find . | cpio --quiet --create --format=newc) >"$3"
rm -r "$work"

# Labelling a file in a node's overlay copies it, so a node labels only the files that it changes.
setfiles -F -e /proc /etc/selinux/default/contexts/files/file_contexts /

#!/bin/sh
# Turns the archive of image.sh into the initramfs of a guest that replaces this node.
# usage: guest-image.sh HYPERVISOR_PACKAGES ARCHIVE INIT INITRAMFS
set -eu
packages=$1
busybox=$packages/bin/busybox
root=$(mktemp -d)
cd "$root"
tar -xf "$2"
chmod 755 .
install "$3" init
mkdir -p dev sys modules
cp "$busybox" usr/bin
for applet in hostname insmod ip mount stty; do
    ln -s busybox "usr/bin/$applet"
done
cp -a --parents -t . /etc/hostname /etc/hosts /etc/pacemaker/authkey \
    /usr/lib/ocf/resource.d/heartbeat/Dummy /usr/lib/systole-lab/agents/heartbeat/Dummy

# The agent's wrapper sends its journal to the host and waits for the reply; see libvirt.sh.
wrapper=usr/lib/ocf/resource.d/heartbeat/Dummy
sed -i 's,>> /run/systole-lab/obs/.*,| { cat >\&3; read -r _ <\&3; } 3<>/dev/ttyS1,' $wrapper
grep -q ttyS1 $wrapper

# Each module comes after those that it depends on.
for module in virtio virtio_ring virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci failover \
    net_failover virtio_net; do
    cp "$(find "$packages/lib/modules" -name "$module.ko")" modules
    echo "$module" >>modules/order
done
find . | "$busybox" cpio -o -H newc >"$4"
rm -rf "$root"

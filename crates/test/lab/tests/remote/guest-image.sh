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

# Each module comes after those that it depends on. They differ between kernel updates.
add_module() {
    [ ! -e "modules/$1.ko" ] || return 0
    cp "$(find "$packages/lib/modules" -name "$1.ko")" modules
    for other in $(tr '\0' '\n' <"modules/$1.ko" | sed -n 's/^depends=//p' | tr , ' '); do
        add_module "$other"
    done
    echo "$1" >>modules/order
}
add_module virtio_pci
add_module virtio_net
find . | "$busybox" cpio -o -H newc >"$4"
rm -rf "$root"

#!/bin/sh
# Runs in the light node n3, and boots the Arm guest in its place on the network. The power switch
# ends qemu with the node.
# usage: boot.sh DIRECTORY QEMU_ROOT
set -eu
ip address flush dev eth0
ip link add br0 type bridge
ip tuntap add guest mode tap
for port in eth0 guest; do
    ip link set "$port" master br0 up
done
ip link set br0 up
LD_LIBRARY_PATH=$2/usr/lib/x86_64-linux-gnu:$2/lib/x86_64-linux-gnu "$2/usr/bin/qemu-system-aarch64" \
    -machine virt -cpu cortex-a72 -m 3072 -nodefaults -display none -no-reboot -daemonize \
    -netdev tap,id=cable,ifname=guest,script=no,downscript=no -device virtio-net-device,netdev=cable \
    -serial "file:$1/console" -kernel "$1/kernel" -initrd "$1/initramfs" \
    -append "console=ttyAMA0 panic=-1 quiet mitigations=off"

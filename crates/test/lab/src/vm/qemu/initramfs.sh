#!/bin/sh
# Creates the directories and the busybox commands that every guest's initramfs has.
# usage: initramfs.sh ROOT [FURTHER_BUSYBOX_COMMAND...]
set -e
root=$1
shift
for directory in bin dev lib/x86_64-linux-gnu lib64 proc root run sys tmp usr/sbin var/log/corosync; do
	mkdir -p "$root/$directory"
done
ln -s /run "$root/var/run"
cp "$(command -v busybox)" "$root/bin/busybox"
for name in sh mount ip insmod mkdir sleep cat ln hostname grep "$@"; do
	ln -s busybox "$root/bin/$name"
done

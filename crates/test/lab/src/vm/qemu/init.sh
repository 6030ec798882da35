#!/bin/sh
# The start of every guest's first process: mounts the virtual file systems and loads the modules.
# The guest's own script is appended to this one.
export PATH=/bin:/usr/sbin LD_LIBRARY_PATH=/lib/x86_64-linux-gnu
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir -p /dev/shm
mount -t tmpfs shm /dev/shm
mount -t tmpfs run /run
while read -r module; do
	insmod "/modules/$module" || echo "LAB failed: insmod $module"
done < /modules/order

#!/bin/sh
# Starts the cluster on a light node of `lab sbd`, together with Debian's sbd. The node has no
# watchdog. If sbd tries to reboot the machine, that affects only this node.
set -e
here=/run/systole-lab/sbd
service() {
	cp "$here/alive.sh" /etc/init.d/alive
	chmod 755 /etc/init.d/alive
}
service
cat "$here/settings" >> /etc/default/pacemaker
set -a
# shellcheck source=/dev/null
. "$here/settings"
set +a
# Pacemaker expects sbd in /usr/sbin.
mount -t overlay overlay -o "lowerdir=$here/bin:/usr/sbin" /usr/sbin
/usr/lib/systole-lab/lab __stack start-corosync
LD_LIBRARY_PATH=$here/lib sbd -p /run/sbd.pid watch > /var/log/sbd.out 2>&1
/usr/lib/systole-lab/lab __stack start-pacemaker

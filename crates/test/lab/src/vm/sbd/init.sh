# shellcheck shell=sh
# Continues ../qemu/init.sh in the guest of `lab sbd`: starts Debian's sbd in diskless mode on
# softdog, and the cluster software. It then serves a shell on the second serial port.
mkdir -p /run/crm /run/lock /run/resource-agents
chown hacluster:haclient /run/crm
read -r name < /etc/hostname
hostname "$name"
ip link set lo up
ip link set eth0 up
ip addr add "$(grep " $name\$" /etc/hosts | grep -o '^[^ ]*')/24" dev eth0
busybox syslogd -O /dev/console
set -a
# shellcheck source=/dev/null
. /etc/settings
set +a
corosync -f > /run/corosync.out 2>&1 &
until corosync-cmapctl -g runtime.votequorum.this_node_id > /dev/null 2>&1; do sleep 1; done
sbd -p /run/sbd.pid watch
pacemakerd > /run/pacemakerd.out 2>&1 &
echo "LAB runs"
while :; do
	sh < /dev/ttyS1 > /dev/ttyS1 2>&1
	sleep 1
done

# shellcheck shell=sh
# Continues ../qemu/init.sh in a guest of `lab dlm`: joins a ring of two, starts dlm_controld, joins
# a lockspace, and reports its progress in lines that begin with LAB.
# The kernel's command line has node=1 or node=2. The lab kills the second guest.

say() {
	echo "LAB $*"
}

# wait_for SECONDS WHAT COMMAND...: retries the command until it succeeds, or powers off on timeout.
wait_for() {
	left=$1
	what=$2
	shift 2
	until "$@" > /dev/null 2>&1; do
		left=$((left - 1))
		if [ "$left" = 0 ]; then
			say "failed: $what"
			tail -n 20 /run/corosync.log /run/dlm.log
			poweroff -f
		fi
		sleep 1
	done
	say "$what"
}

ring() {
	corosync-quorumtool -s | grep -q "^Nodes: *$1\$"
}

members() {
	[ "$(dlm_tool status | grep -c '^node [0-9]* M')" = "$1" ]
}

space() {
	dlm_tool ls | grep -q "^members *$1 *\$"
}

mkdir -p /dev/misc
read -r line < /proc/cmdline
node=${line##*node=}
node=${node%% *}
mount -t configfs config /sys/kernel/config
# Create the links that udev would create.
for device in dlm-control dlm-monitor dlm_plock dlm_lab; do
	ln -s "../$device" "/dev/misc/$device"
done
hostname "n$node"
ip link set lo up
ip link set eth0 up
ip addr add "10.88.1.$node/24" dev eth0

corosync -f > /run/corosync.log 2>&1 &
wait_for 90 "a ring of two" ring 2
# Disable fencing and quorum, so that the first node continues after the second is killed.
dlm_controld -f 0 -q 0 -D > /run/dlm.log 2>&1 &
wait_for 60 "dlm_controld has two members" members 2
dlm_tool join lab > /run/join.log 2>&1 || say "failed: $(cat /run/join.log)"
wait_for 60 "the lock space has two members" space "1 2"
if [ "$node" = 2 ]; then
	say "to be killed"
	while :; do sleep 100; done
fi
wait_for 120 "the lock space has one member" space "1"
ring 1 && say "a ring of one"
dlm_tool status
corosync-cpgtool
dlm_tool leave lab > /run/leave.log 2>&1 || say "failed: $(cat /run/leave.log)"
say "done"
poweroff -f

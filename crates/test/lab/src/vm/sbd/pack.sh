#!/bin/sh
# Runs in a light node of `lab sbd`, and packs the node's programs, libraries, configuration and
# state into a guest's initramfs. It then bridges eth0 to a tap device, so that the guest replaces
# the node on the network.
set -e
here=/run/systole-lab/sbd
root=/tmp/guest
rm -rf "$root"
cd /
sh "$here/initramfs.sh" "$root" rm chown pidof kill
mkdir -p "$root/etc/init.d" "$root/usr/lib" "$root/usr/share" "$root/var/lib" \
	"$root/var/log/pacemaker"
cp -a etc/corosync etc/pacemaker etc/hosts etc/hostname "$root/etc"
cp -a var/lib/corosync var/lib/pacemaker "$root/var/lib"
grep -E '^(root|hacluster):' etc/passwd > "$root/etc/passwd"
grep -E '^(root|haclient):' etc/group > "$root/etc/group"
cp -a usr/lib/pacemaker "$root/usr/lib"
cp -a usr/share/pacemaker "$root/usr/share"
cp "$here/alive.sh" "$root/etc/init.d/alive"
cp "$here/settings" "$root/etc/settings"
sed -i 's,^SBD_WATCHDOG_DEV=.*,SBD_WATCHDOG_DEV=/dev/watchdog,' "$root/etc/settings"
cp "$here/init.sh" "$root/init"
chmod 755 "$root/init" "$root/etc/init.d/alive"
cp -r "$here/modules" "$root/modules"
cp "$here/bin/sbd" usr/sbin/corosync usr/sbin/pacemakerd usr/sbin/corosync-cmapctl "$root/usr/sbin"
for program in "$root"/usr/sbin/* "$root"/usr/lib/pacemaker/*; do
	LD_LIBRARY_PATH=$here/lib ldd "$program" 2> /dev/null || true
done | grep -o '/[^ ]*\.so[^ ]*' | sort -u | while read -r library; do
	# The dynamic loader has a fixed path. It finds the other libraries by name.
	case $library in
	/lib64/*) cp "$library" "$root/lib64" ;;
	*) cp "$library" "$root/lib/x86_64-linux-gnu" ;;
	esac
done
cd "$root"
find . | cpio --quiet -o -H newc > "$here/memory"
rm -rf "$root"

ip addr flush dev eth0
ip link add br0 type bridge
ip link set eth0 master br0
ip tuntap add guest mode tap
ip link set guest master br0
ip link set guest up
ip link set br0 up

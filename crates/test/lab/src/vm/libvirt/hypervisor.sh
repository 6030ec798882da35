#!/bin/bash
# The first process of the hypervisor's PID namespace. It prints "ready" once libvirtd and sshd
# run, and then reaps orphans: libvirt considers qemu alive for as long as its zombie exists.
# usage: hypervisor.sh IMAGE LAB_DIRECTORY
set -eu
lab=$2
root=$lab/hypervisor/root
mkdir -p "$lab"/hypervisor/{root,upper,work}
mount -t overlay overlay \
    -o "lowerdir=$1,upperdir=$lab/hypervisor/upper,workdir=$lab/hypervisor/work" "$root"
cd "$root"
mount -t proc proc proc
# Without /sys/fs/cgroup, libvirt leaves the host's control groups alone.
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs dev
mkdir dev/net dev/pts dev/shm run/sshd
for device in null zero full random urandom tty net/tun kvm; do
    [ ! -e "/dev/$device" ] || cp -a "/dev/$device" "dev/$device"
done
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
mkdir -p "./$lab"
mount --bind "$lab" "./$lab"

# The other drivers manage devices, storage and firewalls, which the guests do not use.
find usr/lib/*/libvirt/connection-driver -name '*.so' ! -name '*_qemu.so' -delete
cat >etc/libvirt/libvirtd.conf <<END
auth_unix_ro = "none"
auth_unix_rw = "none"
unix_sock_rw_perms = "0700"
END
cat >etc/libvirt/qemu.conf <<END
user = "root"
group = "root"
security_driver = "none"
dynamic_ownership = 0
remember_owner = 0
cgroup_controllers = []
namespaces = []
stdio_handler = "file"
END
cp "$lab/hosts" etc/hosts
echo "UsePAM no" >etc/ssh/sshd_config.d/lab.conf
# The default key exchange is slow under emulation. The timeouts end commands on a lost guest.
cat >>root/.ssh/config <<END
 KexAlgorithms curve25519-sha256
 BatchMode yes
 ConnectTimeout 30
 ServerAliveInterval 5
 ServerAliveCountMax 12
END

exec chroot . bash -ec '
    libvirtd --daemon >&2
    /usr/sbin/sshd >&2
    echo ready
    while :; do sleep 3600; done'

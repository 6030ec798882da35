#!/bin/sh
# Runs inside a node's root directory after its packages are installed, and prepares it for SELinux.
set -eu
# The policy has no label for 9p.
sed -i '/ 9p /s/trans=/context=system_u:object_r:nfs_t:s0,&/' /etc/fstab
cat >/root/lab.cil <<END
(allow mount_t unlabeled_t (filesystem (relabelfrom)))
; The wrappers of the agents and the fence agent read the lab's share.
(allow pacemaker_t nfs_t (dir (getattr search)))
(allow pacemaker_t nfs_t (file (getattr open read)))
END
set -- --install /root/lab.cil
if [ -e /usr/share/systole/systole.cil ]; then
    set -- "$@" --install /usr/share/systole/systole.cil
fi
semodule --noreload "$@"
setfiles -F -e /proc /etc/selinux/default/contexts/files/file_contexts /

#!/bin/sh
# Configures podman for a light node and imports an image as localhost/lab.
# usage: podman.sh ARCHIVE
set -eu
mount -t cgroup2 none /sys/fs/cgroup

# The node's /var is an overlay, which cannot carry another one.
cat >/etc/containers/storage.conf <<END
[storage]
driver = "vfs"
runroot = "/run/containers/storage"
graphroot = "/var/lib/lab-containers"
END

# The default limits need CAP_SYS_RESOURCE, which a test machine may lack.
cat >/etc/containers/containers.conf <<END
[containers]
cgroups = "disabled"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
runtime = "crun"
cgroup_manager = "cgroupfs"
events_logger = "file"
END
podman import --quiet "$1" localhost/lab

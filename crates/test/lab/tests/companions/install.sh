#!/bin/sh
# Installs the unpacked companion packages in a lab node, and starts nothing.
# usage: install.sh UNPACKED_PACKAGES
set -eu
cp -a "$1/usr/bin" "$1/usr/sbin" "$1/usr/lib" /usr/
cp -a "$1/etc/default" "$1/etc/dbus-1" "$1/etc/ha_cluster_exporter.yaml" /etc/
if [ -d /run/systemd/system ]; then
    cp "$1"/lib/systemd/system/*.service /usr/lib/systemd/system/
    systemctl daemon-reload
    # The package corosync-qnetd creates the user that its unit runs as.
    useradd --system --user-group --no-create-home coroqnetd
    install -d -o coroqnetd -g coroqnetd -m 770 /etc/corosync/qnetd
else
    # Without systemd, no unit creates these directories.
    mkdir -p /run/corosync-qdevice /run/corosync-qnetd /run/booth /etc/corosync/qnetd
fi
